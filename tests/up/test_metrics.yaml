# An excerpt of kube-prometheus (https://github.com/prometheus-operator/kube-prometheus, commit 4d719f1d, Apache-2.0):
# the queries of three Grafana dashboards, and the recording rules that they need for a Deployment.
dashboards:
  k8s-resources-nodes-overview:
  - count(kube_node_info{cluster="$cluster", job="kube-state-metrics"})
  - sum(kubelet_running_pods{cluster="$cluster", job="kubelet", metrics_path="/metrics"})
  - sum(kube_node_status_allocatable{cluster="$cluster", job="kube-state-metrics", resource="cpu"})
  - sum(cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{cluster="$cluster"})
  - sum(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster"})
  - sum(kube_node_status_allocatable{cluster="$cluster", job="kube-state-metrics", resource="memory"})
  - sum(cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{cluster="$cluster"})
  - sum(node_namespace_pod_container:container_memory_working_set_bytes{cluster="$cluster", container!=""})
  - sum by (node) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster"})
    / sum by (node) (kube_node_status_allocatable{cluster="$cluster", job="kube-state-metrics", resource="cpu"})
  - sum by (node) (node_namespace_pod_container:container_memory_working_set_bytes{cluster="$cluster", container!=""})
    / sum by (node) (kube_node_status_allocatable{cluster="$cluster", job="kube-state-metrics", resource="memory"})
  k8s-resources-node:
  - sum(kube_node_status_capacity{cluster="$cluster", job="kube-state-metrics", node=~"$node", resource="cpu"})
  - sum(kube_node_status_allocatable{cluster="$cluster", job="kube-state-metrics", node=~"$node", resource="cpu"})
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster",
    node=~"$node"})) by (pod) / sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster",
    node=~"$node"})) by (pod) / sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(kube_node_status_capacity{cluster="$cluster", job="kube-state-metrics", node=~"$node", resource="memory"})
  - sum(kube_node_status_allocatable{cluster="$cluster", job="kube-state-metrics", node=~"$node", resource="memory"})
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_working_set_bytes{cluster="$cluster",
    node=~"$node", container!=""})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_rss{cluster="$cluster",
    node=~"$node", container!=""})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_working_set_bytes{cluster="$cluster",
    node=~"$node",container!=""})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_working_set_bytes{cluster="$cluster",
    node=~"$node",container!=""})) by (pod) / sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_memory:active:kube_pod_container_resource_limits{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_working_set_bytes{cluster="$cluster",
    node=~"$node",container!=""})) by (pod) / sum(max by (cluster, namespace, pod, container)(cluster:namespace:pod_memory:active:kube_pod_container_resource_limits{cluster="$cluster",
    node=~"$node"})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_rss{cluster="$cluster",
    node=~"$node",container!=""})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_cache{cluster="$cluster",
    node=~"$node",container!=""})) by (pod)
  - sum(max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_memory_swap{cluster="$cluster",
    node=~"$node",container!=""})) by (pod)
  k8s-resources-workload:
  - sum( max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster",
    namespace="$namespace"}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(kube_pod_container_resource_requests{job="kube-state-metrics",
    cluster="$cluster", namespace="$namespace", resource="cpu"}) * on(cluster, namespace, pod) group_left(workload,
    workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster",
    namespace="$namespace"}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod) /sum( max by (cluster, namespace,
    pod, container)(kube_pod_container_resource_requests{job="kube-state-metrics", cluster="$cluster", namespace="$namespace",
    resource="cpu"}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(kube_pod_container_resource_limits{job="kube-state-metrics",
    cluster="$cluster", namespace="$namespace", resource="cpu"}) * on(cluster, namespace, pod) group_left(workload,
    workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{cluster="$cluster",
    namespace="$namespace"}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod) /sum( max by (cluster, namespace,
    pod, container)(kube_pod_container_resource_limits{job="kube-state-metrics", cluster="$cluster", namespace="$namespace",
    resource="cpu"}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(container_memory_working_set_bytes{cluster="$cluster", namespace="$namespace",
    container!="", image!=""}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(kube_pod_container_resource_requests{job="kube-state-metrics",
    cluster="$cluster", namespace="$namespace", resource="memory"}) * on(cluster, namespace, pod) group_left(workload,
    workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(container_memory_working_set_bytes{cluster="$cluster", namespace="$namespace",
    container!="", image!=""}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod) /sum( max by (cluster, namespace,
    pod, container)(kube_pod_container_resource_requests{job="kube-state-metrics", cluster="$cluster", namespace="$namespace",
    resource="memory"}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(kube_pod_container_resource_limits{job="kube-state-metrics",
    cluster="$cluster", namespace="$namespace", resource="memory"}) * on(cluster, namespace, pod) group_left(workload,
    workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"} ) by (pod)
  - sum( max by (cluster, namespace, pod, container)(container_memory_working_set_bytes{cluster="$cluster", namespace="$namespace",
    container!="", image!=""}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod) /sum( max by (cluster, namespace,
    pod, container)(kube_pod_container_resource_limits{job="kube-state-metrics", cluster="$cluster", namespace="$namespace",
    resource="memory"}) * on(cluster, namespace, pod) group_left(workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster",
    namespace="$namespace", workload=~"$workload", workload_type=~"$type"} ) by (pod)
  - (sum((8 * rate(container_network_receive_bytes_total{job="kubelet", metrics_path="/metrics/cadvisor", cluster="$cluster",
    namespace="$namespace"}[$__rate_interval])) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
  - (sum((8 * rate(container_network_transmit_bytes_total{job="kubelet", metrics_path="/metrics/cadvisor", cluster="$cluster",
    namespace="$namespace"}[$__rate_interval])) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
  - (sum(rate(container_network_receive_packets_total{job="kubelet", metrics_path="/metrics/cadvisor", cluster="$cluster",
    namespace="$namespace"}[$__rate_interval]) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
  - (sum(rate(container_network_transmit_packets_total{job="kubelet", metrics_path="/metrics/cadvisor", cluster="$cluster",
    namespace="$namespace"}[$__rate_interval]) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
  - (sum(rate(container_network_receive_packets_dropped_total{job="kubelet", metrics_path="/metrics/cadvisor", cluster="$cluster",
    namespace="$namespace"}[$__rate_interval]) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
  - (sum(rate(container_network_transmit_packets_dropped_total{job="kubelet", metrics_path="/metrics/cadvisor",
    cluster="$cluster", namespace="$namespace"}[$__rate_interval]) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
  - (avg((8 * rate(container_network_receive_bytes_total{job="kubelet", metrics_path="/metrics/cadvisor", cluster="$cluster",
    namespace="$namespace"}[$__rate_interval])) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
  - (avg((8 * rate(container_network_transmit_bytes_total{job="kubelet", metrics_path="/metrics/cadvisor", cluster="$cluster",
    namespace="$namespace"}[$__rate_interval])) * on (cluster, namespace, pod) group_left(workload,workload_type)
    namespace_workload_pod:kube_pod_owner:relabel{cluster="$cluster", namespace="$namespace", workload=~"$workload",
    workload_type=~"$type"}) by (pod))
groups:
- name: recorded
  rules:
  - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m
    expr: sum by (cluster, namespace, pod, container) ( rate(container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor",
      image!=""}[5m]) ) * on (cluster, namespace, pod) group_left(node) topk by (cluster, namespace, pod) ( 1, max
      by(cluster, namespace, pod, node) (kube_pod_info{node!=""}) )
  - record: node_namespace_pod_container:container_memory_working_set_bytes
    expr: container_memory_working_set_bytes{job="kubelet", metrics_path="/metrics/cadvisor", image!=""} * on (cluster,
      namespace, pod) group_left(node) topk by(cluster, namespace, pod) (1, max by(cluster, namespace, pod, node)
      (kube_pod_info{node!=""}) )
  - record: node_namespace_pod_container:container_memory_rss
    expr: container_memory_rss{job="kubelet", metrics_path="/metrics/cadvisor", image!=""} * on (cluster, namespace,
      pod) group_left(node) topk by(cluster, namespace, pod) (1, max by(cluster, namespace, pod, node) (kube_pod_info{node!=""})
      )
  - record: node_namespace_pod_container:container_memory_cache
    expr: container_memory_cache{job="kubelet", metrics_path="/metrics/cadvisor", image!=""} * on (cluster, namespace,
      pod) group_left(node) topk by(cluster, namespace, pod) (1, max by(cluster, namespace, pod, node) (kube_pod_info{node!=""})
      )
  - record: node_namespace_pod_container:container_memory_swap
    expr: container_memory_swap{job="kubelet", metrics_path="/metrics/cadvisor", image!=""} * on (cluster, namespace,
      pod) group_left(node) topk by(cluster, namespace, pod) (1, max by(cluster, namespace, pod, node) (kube_pod_info{node!=""})
      )
  - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_requests
    expr: kube_pod_container_resource_requests{resource="memory",job="kube-state-metrics"} * on (namespace, pod,
      cluster) group_left() max by (namespace, pod, cluster) ( (kube_pod_status_phase{phase=~"Pending|Running"}
      == 1) )
  - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests
    expr: kube_pod_container_resource_requests{resource="cpu",job="kube-state-metrics"} * on (namespace, pod, cluster)
      group_left() max by (namespace, pod, cluster) ( (kube_pod_status_phase{phase=~"Pending|Running"} == 1) )
  - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_limits
    expr: kube_pod_container_resource_limits{resource="memory",job="kube-state-metrics"} * on (namespace, pod, cluster)
      group_left() max by (namespace, pod, cluster) ( (kube_pod_status_phase{phase=~"Pending|Running"} == 1) )
  - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits
    expr: kube_pod_container_resource_limits{resource="cpu",job="kube-state-metrics"} * on (namespace, pod, cluster)
      group_left() max by (namespace, pod, cluster) ( (kube_pod_status_phase{phase=~"Pending|Running"} == 1) )
  - record: namespace_workload_pod:kube_pod_owner:relabel
    expr: max by (cluster, namespace, workload, pod) ( label_replace( label_replace( kube_pod_owner{job="kube-state-metrics",
      owner_kind="ReplicaSet"}, "replicaset", "$1", "owner_name", "(.*)" ) * on(replicaset, namespace, cluster)
      group_left(owner_name) topk by(cluster, replicaset, namespace) ( 1, max by (cluster, replicaset, namespace,
      owner_name) ( kube_replicaset_owner{job="kube-state-metrics", owner_kind="Deployment"} ) ), "workload", "$1",
      "owner_name", "(.*)" ) )
    labels:
      workload_type: deployment
