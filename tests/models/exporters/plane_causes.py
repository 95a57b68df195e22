"""What each family of the masters shows of its cause, and of no other. The cluster is that of plane.yaml."""

from kchaos.models.api.request import Identity, Request
from tests.models.exporters.plane import at

END_S = 400
"""When the masters are scraped. A cause that passes comes just before."""
WEB = "Deployment/default/web"


def create(time_s, kind, name, **fields):
    obj = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "default"}, **fields}
    return at(time_s, "apply", f"{kind}/default/{name}", object=obj)


def pod(time_s, name, **spec):
    containers = [{"name": "main", "image": "new:1", "ports": [{"containerPort": 80, "hostPort": 80}]}]
    return create(time_s, "Pod", name, spec={"containers": containers, **spec})


def stranger(cluster):
    request = Request("list", "secrets", identity=Identity("stranger", ("system:authenticated",), "stranger"))
    cluster.user.client.call(request, lambda *_: None)


ON_2 = {"nodeSelector": {"kubernetes.io/hostname": "node-2"}}
SECRET = create(10, "Secret", "new")
CAUSES = {
    "secret": [SECRET],
    "removed": [create(10, "ConfigMap", "new"), at(20, "delete", "ConfigMap/default/new")],
    "forbidden": [stranger],
    "pod": [pod(10, "new")],
    "no-node": [pod(10, "new", nodeSelector={"a": "b"})],
    "gated": [pod(10, "new", schedulingGates=[{"name": "example.com/wait"}])],
    "preempting": [pod(10, "low", **ON_2), pod(20, "new", priorityClassName="high", **ON_2)],
    "unbound": [at(0, "request-refused", "kube-scheduler", every=1), pod(10, "new")],
    "throttled": [at(0, "request-throttled", "kube-scheduler", every=1, n=2), pod(10, "new")],
    "budget": [at(390, "drain", "node-2")],
    "full": [at(0, "store-full", "deployment-controller"), at(10, "scale", WEB, replicas=4)],
    "lost": [at(0, "answer-lost", "deployment-controller", every=1), at(395, "scale", WEB, replicas=4)],
    "hook-hangs": [at(0, "webhook-timeout", "https://strict.example.com/"), SECRET],
    "hook-ignored": [at(0, "webhook-refused", "https://lenient.example.com/"), SECRET],
    "watches": [at(10, "watch-closed")],
    "stale": [at(380, "stale-apiserver", "master-2")],
    "api-crash": [at(395, "apiserver-crash", "master-2")],
    "api-restart": [at(300, "apiserver-crash", "master-2")],
    "new-leader": [at(10, "leader-crash", "kube-scheduler")],
    "apart": [at(10, "masters-apart", "master-0")],
    "halves": [at(395, "partition-halves")],
    "expired": [at(380, "certificate-expired", "node-2")],
    "cert": [at(390, "cert-expiry", "scheduler.conf")],
    "node-lost": [at(0, "node-power-loss", "node-2")],
    "node-gone": [at(10, "delete", "Node/node-1")],
    "adapter": [at(10, "scale", "Deployment/default/adapter", replicas=0)],
}

SHOWS = """
up on=apiserver@* | 3 | api-crash=2 halves=2
up on=kube-scheduler@* | 3 | halves=2 cert=2
up on=kube-controller-manager@* | 3 | halves=2
up on=etcd@* | 3 | halves=2
kubernetes_build_info git_version=v1.34.* major=1 minor=34 | 9 | api-crash=8 halves=6 cert=8
process_start_time_seconds on=apiserver@master-2 | 0 | api-restart=310
process_start_time_seconds on=kube-scheduler@master-0 | 0 | new-leader=20 apart=+
leader_election_master_status name=kube-scheduler on=*@master-0 | 1 | apart=0 cert=0
leader_election_master_status name=kube-controller-manager on=*@master-0 | 1 | apart=0
kubernetes_healthcheck name=etcd* on=*@master-0 | 4 | apart=0
apiserver_request_total verb=POST resource=secrets scope=resource code=201 | 0 | secret=1 hook-ignored=1
apiserver_request_total verb=WATCH resource=deployments group=apps version=v1 scope=cluster code=200 | 0 |
    watches=1 apart=1
apiserver_request_total code=401 | 0 |
apiserver_request_total code=403 | 0 |
apiserver_request_total code=429 | 0 | throttled=2 budget=2
apiserver_request_total code=500 | 0 | unbound=+ full=+ hook-hangs=+
apiserver_request_total code=504 | 0 | apart=+
apiserver_request_duration_seconds_sum resource=secrets verb=POST | 0 | secret=0.002 hook-hangs=3.002 hook-ignored=0.002
apiserver_request_sli_duration_seconds_sum resource=secrets verb=POST | 0 |
    secret=0.002 hook-hangs=0.002 hook-ignored=0.002
apiserver_request_terminations_total code=429 | 0 | throttled=2
apiserver_request_terminations_total code=504 | 0 | apart=+
apiserver_current_inflight_requests request_kind=mutating | 0 | lost=1
apiserver_longrunning_requests resource=deployments on=*@master-0 | 1 | apart=0
authentication_attempts result=error | 0 | expired=+ cert=+
authorization_attempts_total result=no-opinion | 0 | forbidden=1
apiserver_client_certificate_expiration_seconds_bucket le=604800 | 0 | expired=+ cert=+
apiserver_storage_objects resource=secrets on=*@master-0 | 0 | secret=1 hook-ignored=1 apart=-1
apiserver_resource_objects resource=secrets on=*@master-1 | 0 | secret=1 hook-ignored=1
apiserver_admission_webhook_request_total code=503 type=admit rejected=false | 0 | hook-ignored=1
apiserver_admission_webhook_request_total code=503 type=validating rejected=true operation=CREATE | 0 | hook-hangs=1
apiserver_admission_webhook_admission_duration_seconds_sum | 0 | hook-hangs=3
apiserver_admission_webhook_rejection_count error_type=calling_webhook_error name=strict.example.com | 0 | hook-hangs=1
apiserver_admission_webhook_fail_open_count name=lenient.example.com | 0 | hook-ignored=1
aggregator_unavailable_apiservice on=*@master-1 | 0 | adapter=1
aggregator_unavailable_apiservice_total reason=MissingEndpoints on=*@master-1 | 0 | adapter=1
etcd_requests_total resource=secrets operation=create | 0 | secret=1 hook-ignored=1
etcd_request_errors_total | 0 | unbound=+ full=+ apart=+
etcd_request_duration_seconds_count resource=configmaps operation=delete | 0 | removed=1
rest_client_requests_total code=500 on=kube-controller-manager@* | 0 | full=+
rest_client_requests_total code=401 on=kube-scheduler@* | 0 | cert=+
rest_client_requests_total code=<error> on=kube-scheduler@master-0 | 0 | apart=+
rest_client_request_duration_seconds_sum verb=PATCH on=kube-scheduler@* | 0 | no-node=+ preempting=+
scheduler_pending_pods queue=unschedulable | 0 | no-node=1
scheduler_pending_pods queue=gated | 0 | gated=1
scheduler_pending_pods queue=backoff | 0 | unbound=1
scheduler_schedule_attempts_total result=scheduled | 0 | pod=1 preempting=2 throttled=1 lost=1 node-lost=1 node-gone=1
scheduler_schedule_attempts_total result=error | 0 | unbound=+ throttled=+
scheduler_scheduling_attempt_duration_seconds_count result=unschedulable | 0 | no-node=2 preempting=1
scheduler_scheduling_algorithm_duration_seconds_count | 0 |
    pod=+ no-node=+ preempting=+ unbound=+ throttled=+ lost=+ node-lost=+ node-gone=+
scheduler_pod_scheduling_sli_duration_seconds_sum attempts=3 | 0 | throttled=+
scheduler_pod_scheduling_attempts_sum | 0 | pod=1 preempting=3 throttled=3 lost=1 node-lost=1 node-gone=1
scheduler_preemption_attempts_total | 0 | no-node=2 preempting=1
scheduler_preemption_victims_sum | 0 | preempting=1
workqueue_adds_total name=deployment | 0 | full=+ lost=+ apart=+ node-lost=+ node-gone=+ adapter=+
workqueue_retries_total name=deployment | 0 | full=+ node-lost=+ node-gone=+ adapter=+
workqueue_depth | 0 | lost=1
workqueue_queue_duration_seconds_count name=deployment | 0 | full=+ lost=+ apart=+ node-lost=+ node-gone=+ adapter=+
workqueue_work_duration_seconds_count name=deployment | 0 | full=+ apart=+ node-lost=+ node-gone=+ adapter=+
workqueue_unfinished_work_seconds | 0 | lost=+
workqueue_longest_running_processor_seconds name=deployment | 0 | lost=+
node_collector_zone_size | 3 | node-gone=2
node_collector_zone_health zone=*zone-b | 100 | node-lost=0
node_collector_unhealthy_nodes_in_zone | 0 | node-lost=1
node_collector_evictions_total | 0 | node-lost=1
taint_eviction_controller_pod_deletions_total | 0 | node-lost=1
etcd_server_has_leader on=*@master-0 | 1 | apart=0
etcd_server_is_leader on=*@master-0 | 1 | apart=0
etcd_server_leader_changes_seen_total on=*@master-1 | 1 | apart=2
etcd_server_proposals_failed_total | 0 | unbound=+ apart=+
etcd_network_peer_sent_failures_total | 0 | apart=3900 halves=50
etcd_server_quota_backend_bytes | 6442450944 | halves=4294967296
etcd_mvcc_delete_total on=*@master-1 | 0 | removed=1 preempting=1 node-gone=2 adapter=1
grpc_server_handled_total grpc_code=ResourceExhausted grpc_method=Txn | 0 | full=+
grpc_server_handled_total grpc_code=Unavailable | 0 | unbound=+ apart=+
"""
"""A query, its value in a healthy cluster, and its value after each cause that changes it; ``+`` is more."""


def table():
    """Yield the three parts of each line."""
    for line in SHOWS.replace("|\n ", "| ").strip().splitlines():
        query, healthy, changed = line.split("|")
        yield query.strip(), float(healthy), dict(one.split("=") for one in changed.split())
