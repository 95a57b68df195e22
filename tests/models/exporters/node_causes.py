"""What the families show when a container, a node or its proxy fails. causes.py says how to read the lines."""

from tests.models.exporters.causes import MESH, WEB, Cause, apply, held, patch, reported, undo
from tests.support import step

OF_WEB, OF_MESH = "web|kubelet@node-1|kube-proxy", "mesh|kubelet@node-2"

CAUSES = {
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
}
