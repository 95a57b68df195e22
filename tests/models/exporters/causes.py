"""What each family shows of its cause. A line has a query, the value without the cause, and the value with it.

The values are sums over the matching series: ``-`` for none, ``A..B`` for a range. Times count from the first step.
"""

from typing import Any, NamedTuple

import yaml

from kchaos.models.metrics import PodSample, Scrape
from tests.support import step


class Cause(NamedTuple):
    """``only`` matches each series that may change. A number among the steps waits; a function gets the session."""

    steps: tuple[Any, ...]
    only: str
    shows: str


def apply(kind, text, name="new"):
    versions = {
        "Deployment StatefulSet DaemonSet": "apps/v1",
        "Job CronJob": "batch/v1",
        "HorizontalPodAutoscaler": "autoscaling/v2",
        "PodDisruptionBudget": "policy/v1",
    }
    version = next((one for kinds, one in versions.items() if kind in kinds.split()), "v1")
    space = {} if kind in ("Namespace", "Node", "PersistentVolume") else {"namespace": "default"}
    obj = {"apiVersion": version, "kind": kind, "metadata": {"name": name, **space}, **yaml.safe_load(text)}
    return step("apply", "/".join([kind, *space.values(), name]), object=obj)


def patch(target, text):
    return step("patch", target, patch=yaml.safe_load(text))


def held(target):
    """Return the steps that delete an object which a finalizer keeps."""
    return patch(target, "metadata: {finalizers: [example.com/keep]}"), 1, step("delete", target)


def reported(resource, key, **status):
    """Return a step that writes a status, as a program would that a simulation does not have."""

    def write(session):
        control = session.cluster.control
        obj = control.store.get(resource, key)
        control.write({(resource, key): {**obj, "status": {**obj.get("status", {}), **status}}})

    return write


def undo(session):
    session.undo(0)


def load(session):
    control = session.cluster.control
    pods = [key for key in control.store.table("pods") if "web" in key]
    control.metrics.publish(WEB, Scrape(dict.fromkeys(pods, PodSample({"main": 0.2}, {"main": 1e8}))))


WEB, MESH = "Deployment/default/web", "Deployment/default/mesh"
ON_3 = "nodeSelector: {kubernetes.io/hostname: node-3}"
MAIN = "containers: [{name: main, image: 'new:1'}]"
PODS = (
    f"selector: {{matchLabels: {{app: new}}}}, template: {{metadata: {{labels: {{app: new}}}}, spec: {{{ON_3}, %s}}}}"
)
RUN = f"template: {{spec: {{{ON_3}, restartPolicy: Never, {MAIN}}}}}"
FULL = """
    initContainers: [{name: init, image: 'init:1', resources: {requests: {cpu: 50m}, limits: {memory: 1Mi}}}],
    containers: [{name: main, image: 'new:1', resources: {requests: {cpu: 250m}, limits: {cpu: 500m, memory: 1Gi}}}]"""
DEPLOYMENT = apply("Deployment", f"spec: {{replicas: 4, {PODS % FULL}}}")
STORE = apply(
    "StatefulSet",
    f"""spec: {{ordinals: {{start: 5}}, {PODS % MAIN}, volumeClaimTemplates: [{{metadata: {{name: data}},
    spec: {{storageClassName: fast, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 2Gi}}}}}}}}]}}""",
)
DAEMON = apply("DaemonSet", f"spec: {{{PODS % MAIN}}}")
VOLUME = "spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /data}}"
CRON = f"spec: {{schedule: '* * * * *', startingDeadlineSeconds: 20, jobTemplate: {{spec: {{{RUN}}}}}}}"
SCALER = "spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, minReplicas: 2, maxReplicas: 5}"
ADDRESSES = (
    "subsets: [{addresses: [{ip: 10.1.1.1}, {ip: 10.1.1.2}], notReadyAddresses: [{ip: 10.1.1.3}], ports: [{port: 80}]}]"
)
NEW, OF_WEB, OF_MESH = "new|kubelet@node-3", "web|kubelet@node-1|kube-proxy", "mesh|kubelet@node-2"

CAUSES = {
    "a pod initialises": Cause(
        (DEPLOYMENT, 1.5),
        NEW,
        """
        kube_pod_status_phase phase=Pending                                     0  4
        kube_pod_container_status_waiting                                       0  4
        kube_pod_container_status_waiting_reason                                -  4
        kube_pod_init_container_status_ready container=init                     -  0
        kube_pod_init_container_status_running container=init                   -  4
        kube_pod_init_container_info image=init:1                               -  4
        kube_pod_init_container_resource_requests resource=cpu unit=core        -  0.2
        kube_pod_init_container_resource_limits resource=memory unit=byte       -  4194304
        kube_deployment_status_replicas_unavailable                             0  4
        kubelet_started_containers_total container_type=init_container          -  4
        kubelet_running_pods on=*node-3                                         0  4
        """,
    ),
    "a Deployment is created": Cause(
        (DEPLOYMENT, 30),
        NEW,
        """
        kube_deployment_created deployment=new                                  -  0
        kube_deployment_spec_replicas                                           3  7
        kube_deployment_spec_strategy_rollingupdate_max_unavailable             0  1
        kube_deployment_spec_strategy_rollingupdate_max_surge                   2  3
        kube_deployment_status_replicas                                         3  7
        kube_deployment_status_replicas_updated                                 3  7
        kube_replicaset_created replicaset=new-*                                -  0
        kube_replicaset_owner owner_kind=Deployment owner_name=new              -  1
        kube_replicaset_spec_replicas                                           3  7
        kube_replicaset_status_replicas                                         3  7
        kube_replicaset_status_fully_labeled_replicas                           3  7
        kube_pod_created pod=new-*                                              -  0
        kube_pod_start_time pod=new-*                                           -  0
        kube_pod_info node=node-3 created_by_kind=ReplicaSet host_network=false -  4
        kube_pod_ips ip=10.244.2.* ip_family=4                                  -  4
        kube_pod_owner owner_name=new-* owner_is_controller=true                -  4
        kube_pod_restart_policy type=Always                                     3  7
        kube_pod_service_account service_account=default                        3  7
        kube_pod_scheduler name=default-scheduler                               3  7
        kube_pod_tolerations key=*unreachable toleration_seconds=300            3  7
        kube_pod_status_qos_class qos_class=Burstable                           2  6
        kube_pod_status_scheduled_time pod=new-*                                -  0
        kube_pod_status_initialized_time pod=new-*                              -  8
        kube_pod_status_container_ready_time pod=new-*                          -  12
        kube_pod_container_info image_spec=new:1                                -  4
        kube_pod_container_resource_requests resource=cpu node=node-3           -  1
        kube_pod_container_resource_limits resource=cpu                         -  2
        kube_pod_init_container_status_terminated                               0  4
        kube_pod_init_container_status_terminated_reason reason=Completed       -  4
        kubelet_running_containers container_state=running on=*node-3           0  4
        kubelet_runtime_operations_total operation_type=start_container         -  8
        kubelet_pod_start_duration_seconds_sum                                  0  12
        container_spec_cpu_period pod=new-*                                     -  400000
        container_spec_cpu_quota                                                -  200000
        container_spec_memory_limit_bytes                                       0  4294967296
        """,
    ),
    "a Deployment is paused": Cause(
        (patch(WEB, "spec: {paused: true}"), 5),
        "deployment=web",
        """
        kube_deployment_spec_paused                                             0  1
        kube_deployment_metadata_generation deployment=web                      1  2
        kube_deployment_status_observed_generation deployment=web               1  2
        kube_deployment_status_condition reason=DeploymentPaused status=unknown -  1
        """,
    ),
    "a Deployment is deleted": Cause((*held(MESH), 5), "deployment=mesh", "kube_deployment_deletion_timestamp - 1"),
    "a pod finds no node, and is deleted": Cause(
        (apply("Pod", f"spec: {{nodeSelector: {{a: b}}, {MAIN}}}"), 5, *held("Pod/default/new"), 1),
        "pod=new",
        """
        kube_pod_status_unschedulable                                           -  1
        kube_pod_status_scheduled condition=false                               0  1
        kube_pod_deletion_timestamp                                             -  6
        """,
    ),
    "a pod is gated": Cause(
        (apply("Pod", f"spec: {{schedulingGates: [{{name: later}}], {MAIN}}}"), 5),
        "pod=new",
        "kube_pod_status_reason reason=SchedulingGated 0 1",
    ),
    "a container crashes": Cause(
        (step("container-kill", WEB), 2),
        OF_WEB,
        """
        kube_pod_container_status_restarts_total                                0  1
        kube_pod_container_status_last_terminated_reason reason=Error           -  1
        kube_pod_container_status_last_terminated_exitcode                      -  137
        kube_pod_container_status_last_terminated_timestamp                     -  0
        """,
    ),
    "a container is out of memory": Cause(
        (step("oom-kill", WEB), 0.05),
        OF_WEB,
        """
        kube_pod_container_status_running                                       3  2
        kube_pod_container_status_terminated                                    0  1
        kube_pod_container_status_terminated_reason reason=OOMKilled            -  1
        """,
    ),
    "a readiness probe fails": Cause(
        (step("probe-flap", WEB), 30),
        OF_WEB,
        """
        prober_probe_total probe_type=Readiness result=failed                   -  6
        prober_probe_total probe_type=Readiness result=successful               12 6
        kube_pod_container_status_ready                                         3  2
        kube_pod_status_ready condition=false                                   0  1
        kube_deployment_status_replicas_ready                                   3  2
        kube_deployment_status_replicas_available                               3  2
        kube_replicaset_status_ready_replicas                                   3  2
        kube_endpointslice_endpoints ready=false                                -  1
        kubeproxy_sync_proxy_rules_endpoint_changes_total                       0  3
        kubeproxy_sync_proxy_rules_duration_seconds_count                       -  3
        """,
    ),
    "a liveness probe fails": Cause(
        (step("probe-flap", MESH), 100),
        OF_MESH,
        """
        prober_probe_total probe_type=Liveness result=failed                    -  3
        prober_probe_total probe_type=Startup result=failed                     -  3
        prober_probe_total probe_type=Startup result=successful                 -  1
        kube_pod_container_state_started pod=mesh-*                             -99..-1  20..35
        kube_pod_status_ready_time pod=mesh-*                                   -99..-1  26..41
        container_start_time_seconds container=main pod=mesh-*                  -99..-1  20..35
        kubelet_runtime_operations_duration_seconds_sum operation_type=stop_*   -  1
        """,
    ),
    "an image cannot be pulled": Cause(
        (step("image-pull-failure", MESH), 25),
        OF_MESH,
        """
        kube_pod_init_container_status_waiting                                  0  1
        kube_pod_init_container_status_waiting_reason reason=ImagePullBackOff   -  1
        kubelet_started_containers_errors_total code=ErrImagePull               -  2
        kubelet_runtime_operations_errors_total operation_type=pull_image       -  2
        """,
    ),
    "a node loses power": Cause(
        (step("node-power-loss", "node-2"), 70),
        "mesh|node-2",
        """
        up on=*node-2                                                           4  0
        kubelet_node_name                                                       3  2
        kubernetes_build_info                                                   6  4
        machine_cpu_cores                                                       24 16
        machine_memory_bytes on=*node-2                                         34359738368  -
        kube_node_status_condition condition=Ready status=unknown               0  1
        kube_node_spec_taint key=node.kubernetes.io/unreachable                 -  2
        """,
    ),
    "a node boots, and counts anew": Cause(
        (100, step("node-power-loss", "node-2"), 20, undo, 2),
        "mesh|node-2",
        """
        process_start_time_seconds on=kubelet@node-2                            0..1  120..121
        container_cpu_usage_seconds_total id=/ on=*node-2                       6..7  0.1..0.11
        kube_pod_init_container_status_restarts_total                           0  1
        kube_pod_init_container_status_last_terminated_reason reason=Unknown    -  1
        """,
    ),
    "a node is cut off": Cause(
        (step("one-way-to-masters", "node-3"), 25),
        "node-3",
        "up on=*node-3 4 0",
    ),
    "a node's certificate is refused": Cause(
        (step("certificate-expired", "node-3"), 25),
        "(rest_client|client_ttl).*kubelet@node-3",
        """
        rest_client_requests_total code=401                                     -  1..20
        kubelet_certificate_manager_client_ttl_seconds on=*node-3        31536000  0
        """,
    ),
    "a node's link is slow": Cause(
        (step("network-delay", "node-3"), 25),
        "rest_client.*kubelet@node-3",
        "rest_client_request_duration_seconds_sum verb=PUT on=kubelet@node-3 0..0.1 1..10",
    ),
    "a disk fills up": Cause(
        (step("disk-full", "node-2"), 5),
        "mesh|node-2",
        """
        kubelet_evictions eviction_signal=nodefs.available                      -  1
        kube_pod_status_reason reason=Evicted                                   0  1
        kube_pod_status_reason reason=TerminationByKubelet                      0  1
        kube_node_status_condition condition=DiskPressure status=true           0  1
        """,
    ),
    "a node is drained": Cause((step("drain", "node-3"), 5), "node=node-3", "kube_node_spec_unschedulable 0 1"),
    "a Node comes and goes": Cause(
        (
            apply("Node", "{}"),
            1,
            reported("nodes", "new", capacity={"memory": "1Ki"}, allocatable={"example.com/gpu": "2"}),
            patch("Node/new", "metadata: {labels: {node-role.kubernetes.io/gpu: ''}}"),
            *held("Node/new"),
            1,
        ),
        "node=new",
        """
        kube_node_created node=new                                              -  0
        kube_node_deletion_timestamp                                            -  2
        kube_node_info                                                          3  4
        kube_node_role role=gpu                                                 -  1
        kube_node_status_capacity node=new resource=memory unit=byte            -  1024
        kube_node_status_allocatable resource=example_com_gpu unit=integer      -  2
        """,
    ),
    "certificates near their end": Cause(
        (step("cert-rotation", "cluster"), 1),
        "client_ttl",
        "kubelet_certificate_manager_client_ttl_seconds on=*node-1 31536000 1..600",
    ),
    "kube-proxy has stopped": Cause(
        (step("proxy-stopped", "node-3"), step("scale", WEB, replicas=1), 20),
        OF_WEB,
        """
        kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds on=*node-3     -  0..5
        kubeproxy_sync_proxy_rules_last_timestamp_seconds                       -  2..10
        kube_replicaset_metadata_generation replicaset=web-*                    1  2
        kube_replicaset_status_observed_generation replicaset=web-*             1  2
        """,
    ),
    "kube-proxy catches up": Cause(
        (step("proxy-stopped", "node-3"), step("scale", WEB, replicas=1), 20, undo, 5),
        OF_WEB,
        "kubeproxy_network_programming_duration_seconds_sum on=*node-3 - 20..22",
    ),
    "a StatefulSet is created": Cause(
        (STORE, 30),
        f"{NEW}|pvc-|csi-",
        """
        kube_statefulset_created                                                -  0
        kube_statefulset_metadata_generation                                    -  1
        kube_statefulset_status_observed_generation                             -  1
        kube_statefulset_replicas statefulset=new                               -  1
        kube_statefulset_ordinals_start                                         -  5
        kube_statefulset_persistentvolumeclaim_retention_policy when_scaled=Retain  -  1
        kube_statefulset_status_replicas                                        -  1
        kube_statefulset_status_replicas_ready                                  -  1
        kube_statefulset_status_replicas_available                              -  1
        kube_statefulset_status_replicas_current                                -  1
        kube_statefulset_status_replicas_updated                                -  1
        kube_statefulset_status_current_revision revision=new-*                 -  1
        kube_statefulset_status_update_revision revision=new-*                  -  1
        kube_pod_spec_volumes_persistentvolumeclaims_info volume=data           -  1
        kube_pod_spec_volumes_persistentvolumeclaims_readonly                   -  0
        kube_persistentvolumeclaim_created                                      -  0
        kube_persistentvolumeclaim_info storageclass=fast volumename=pvc-*      -  1
        kube_persistentvolumeclaim_access_mode access_mode=ReadWriteOnce        -  1
        kube_persistentvolumeclaim_resource_requests_storage_bytes              -  2147483648
        kube_persistentvolumeclaim_status_phase phase=Bound                     -  1
        kube_persistentvolume_created                                           -  0..5
        kube_persistentvolume_info storageclass=fast reclaim_policy=Delete      -  1
        kube_persistentvolume_capacity_bytes                                    -  2147483648
        kube_persistentvolume_claim_ref name=data-new-5 claim_namespace=default -  1
        kube_persistentvolume_status_phase phase=Bound                          -  1
        kube_volumeattachment_created                                           -  0..5
        kube_volumeattachment_info node=node-3                                  -  1
        kube_volumeattachment_spec_source_persistentvolume volumename=pvc-*     -  1
        kube_volumeattachment_status_attached                                   -  1
        volume_manager_total_volumes plugin_name=*csi:* state=actual_*          -  1
        """,
    ),
    "a claim in use is deleted": Cause(
        (STORE, 30, step("delete", "PersistentVolumeClaim/default/data-new-5"), 1),
        f"{NEW}|pvc-|csi-",
        "kube_persistentvolumeclaim_deletion_timestamp - 30",
    ),
    "a volume is deleted": Cause(
        (apply("PersistentVolume", VOLUME), 1, *held("PersistentVolume/new"), 1),
        "persistentvolume=new",
        "kube_persistentvolume_deletion_timestamp - 2",
    ),
    "a DaemonSet is created": Cause(
        (DAEMON, 10),
        NEW,
        """
        kube_daemonset_created                                                  -  0
        kube_daemonset_metadata_generation                                      -  1
        kube_daemonset_status_observed_generation                               -  1
        kube_daemonset_status_current_number_scheduled                          -  1
        kube_daemonset_status_desired_number_scheduled                          -  1
        kube_daemonset_status_updated_number_scheduled                          -  1
        kube_daemonset_status_number_available                                  -  1
        kube_daemonset_status_number_ready                                      -  1
        """,
    ),
    "a daemon is still starting": Cause((DAEMON, 0.5), NEW, "kube_daemonset_status_number_unavailable - 1"),
    "a daemon is misplaced": Cause(
        (
            DAEMON,
            10,
            step("taint", "Node/node-3", taint={"key": "a", "effect": "NoSchedule"}),
            1,
            patch("DaemonSet/default/new", "metadata: {labels: {a: b}}"),  # the taint alone gives no reason to count
            5,
        ),
        "new|node-3",
        "kube_daemonset_status_number_misscheduled - 1",
    ),
    "a Job completes": Cause(
        (apply("Job", f"spec: {{parallelism: 2, completions: 3, {RUN}}}"), 100),
        NEW,
        """
        kube_job_created                                                        -  0
        kube_job_info job_name=new                                              -  1
        kube_job_spec_parallelism                                               -  2
        kube_job_spec_completions                                               -  3
        kube_job_status_succeeded                                               -  3
        kube_job_status_start_time                                              -  0
        kube_job_status_completion_time                                         -  10..20
        kube_job_complete condition=true                                        -  1
        kube_pod_completion_time                                                -  20..30
        """,
    ),
    "a Job fails": Cause(
        (apply("Job", f"spec: {{activeDeadlineSeconds: 3, {RUN}}}"), 20),
        NEW,
        """
        kube_job_spec_active_deadline_seconds                                   -  3
        kube_job_status_failed reason=DeadlineExceeded                          -  1
        kube_job_failed condition=true                                          -  1
        """,
    ),
    "a CronJob runs for the second time": Cause(
        (apply("CronJob", CRON), 123),
        NEW,
        """
        kube_cronjob_created                                                    -  0
        kube_cronjob_info concurrency_policy=Allow timezone=local               -  1
        kube_cronjob_metadata_resource_version                                  -  1..9999
        kube_cronjob_spec_starting_deadline_seconds                             -  20
        kube_cronjob_spec_successful_job_history_limit                          -  3
        kube_cronjob_spec_failed_job_history_limit                              -  1
        kube_cronjob_status_active                                              -  1
        kube_cronjob_status_last_successful_time                                -  65..70
        kube_cronjob_status_last_schedule_time                                  -  120
        kube_cronjob_next_schedule_time                                         -  180
        kube_job_owner owner_kind=CronJob                                       -  2
        kube_job_status_active                                                  -  1
        """,
    ),
    "a CronJob is suspended": Cause(
        (apply("CronJob", CRON), 0.1, patch("CronJob/default/new", "spec: {suspend: true}"), 120),
        "cronjob=new",
        "kube_cronjob_spec_suspend - 1",
    ),
    "an autoscaler watches a load": Cause(
        (load, apply("HorizontalPodAutoscaler", SCALER), 20),
        "autoscaler=new|^container_(cpu|memory).*node-1",
        """
        container_cpu_usage_seconds_total pod=web-*                             0.04  8
        container_memory_working_set_bytes pod=web-*                            33554432  200000000
        kube_horizontalpodautoscaler_metadata_generation                        -  0
        kube_horizontalpodautoscaler_info scaletargetref_name=web               -  1
        kube_horizontalpodautoscaler_spec_max_replicas                          -  5
        kube_horizontalpodautoscaler_spec_min_replicas                          -  2
        kube_horizontalpodautoscaler_spec_target_metric metric_name=cpu         -  80
        kube_horizontalpodautoscaler_status_target_metric metric_target_type=average  -  0.2
        kube_horizontalpodautoscaler_status_current_replicas                    -  2
        kube_horizontalpodautoscaler_status_desired_replicas                    -  2
        kube_horizontalpodautoscaler_status_condition condition=ScalingActive status=true  -  1
        """,
    ),
    "a budget is created": Cause(
        (apply("PodDisruptionBudget", "spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}"), 5),
        "budget=new",
        """
        kube_poddisruptionbudget_created                                        -  0
        kube_poddisruptionbudget_status_observed_generation                     -  1
        kube_poddisruptionbudget_status_current_healthy                         -  2
        kube_poddisruptionbudget_status_desired_healthy                         -  1
        kube_poddisruptionbudget_status_expected_pods                           -  2
        kube_poddisruptionbudget_status_pod_disruptions_allowed                 -  1
        """,
    ),
    "a quota is created": Cause(
        (apply("ResourceQuota", "spec: {hard: {pods: '10'}}"), 5),
        "quota=new",
        """
        kube_resourcequota_created                                              -  0
        kube_resourcequota resource=pods type=hard                              -  10
        kube_resourcequota resource=pods type=used                              -  3
        """,
    ),
    "a namespace is deleted": Cause(
        (apply("Namespace", "{}"), 1, *held("Namespace/new"), 1),
        "namespace=new",
        """
        kube_namespace_created namespace=new                                    -  0
        kube_namespace_status_phase phase=Terminating                           0  1
        """,
    ),
    "a Service is created": Cause(
        (
            apply("Service", "spec: {type: LoadBalancer, selector: {app: web}, ports: [{name: http, port: 81}]}"),
            5,
            reported("services", "default/new", loadBalancer={"ingress": [{"ip": "198.18.0.1"}]}),
            1,
        ),
        "=new|kube-proxy",
        """
        kube_service_created service=new                                        -  0
        kube_service_info service=new cluster_ip=10.*                           -  1
        kube_service_spec_type type=LoadBalancer                                -  1
        kube_service_status_load_balancer_ingress ip=198.18.0.1                 -  1
        kube_endpointslice_created endpointslice=new-*                          -  0
        kube_endpointslice_info endpointslice=new-* addresstype=IPv4            -  1
        kube_endpointslice_ports port_name=http port_number=81                  -  1
        kubeproxy_sync_proxy_rules_service_changes_total                        0  6
        """,
    ),
    "Endpoints are written": Cause(
        (apply("Endpoints", ADDRESSES), 5),
        "endpoint=new",
        """
        kube_endpoint_created                                                   -  0
        kube_endpoint_ports port_number=80                                      -  1
        kube_endpoint_info                                                      -  1
        kube_endpoint_address ready=true                                        -  2
        """,
    ),
}
