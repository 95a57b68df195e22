"""What the families show when an object is created, changed or deleted. causes.py says how to read the lines."""

from tests.models.exporters.causes import MESH, WEB, Cause, apply, held, load, patch, reported
from tests.support import step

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
NEW = "new|kubelet@node-3"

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
