# An excerpt of kube-prometheus (github.com/prometheus-operator/kube-prometheus, commit 4d719f1d, Apache-2.0):
# manifests/kubernetesControlPlane-prometheusRule.yaml, from kubernetes-mixin. Annotations are left out.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: kubernetes-monitoring-rules, namespace: monitoring}
spec:
  groups:
  - name: kubernetes-apps
    rules:
    - alert: KubePodCrashLooping
      expr: |
        max_over_time(kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff", job="kube-state-metrics"}[5m]) >= 1
      for: 15m
      labels: {severity: warning}
    - alert: KubePodNotReady
      expr: |
        sum by (namespace, pod, job, cluster) (
          max by(namespace, pod, job, cluster) (
            kube_pod_status_phase{job="kube-state-metrics", phase=~"Pending|Unknown"}
            or
            (
              kube_pod_status_phase{job="kube-state-metrics", phase="Running"} == 1
              and on(namespace, pod, cluster)
              kube_pod_status_ready{job="kube-state-metrics", condition="true"} == 0
            )
          ) * on(namespace, pod, cluster) group_left() topk by(namespace, pod, cluster) (
            1, max by(namespace, pod, owner_kind, cluster) (kube_pod_owner{owner_kind!="Job"})
          )
        ) > 0
        unless on(namespace, pod, cluster)
        kube_pod_status_reason{job="kube-state-metrics", reason="SchedulingGated"} == 1
      for: 15m
      labels: {severity: warning}
    - alert: KubeDeploymentReplicasMismatch
      expr: |
        (
          kube_deployment_spec_replicas{job="kube-state-metrics"}
            >
          kube_deployment_status_replicas_available{job="kube-state-metrics"}
        ) and (
          changes(kube_deployment_status_replicas_updated{job="kube-state-metrics"}[10m])
            ==
          0
        )
      for: 15m
      labels: {severity: warning}
    - alert: KubeDeploymentRolloutStuck
      expr: |
        kube_deployment_status_condition{condition="Progressing", status="false",job="kube-state-metrics"}
        != 0
      for: 15m
      labels: {severity: warning}
    - alert: KubeStatefulSetReplicasMismatch
      expr: |
        (
          kube_statefulset_status_replicas_ready{job="kube-state-metrics"}
            !=
          kube_statefulset_replicas{job="kube-state-metrics"}
        ) and (
          changes(kube_statefulset_status_replicas_updated{job="kube-state-metrics"}[10m])
            ==
          0
        )
      for: 15m
      labels: {severity: warning}
    - alert: KubeStatefulSetUpdateNotRolledOut
      expr: |
        (
          max by(namespace, statefulset, job, cluster) (
            kube_statefulset_status_current_revision{job="kube-state-metrics"}
              unless
            kube_statefulset_status_update_revision{job="kube-state-metrics"}
          )
            * on(namespace, statefulset, job, cluster)
          (
            kube_statefulset_replicas{job="kube-state-metrics"}
              !=
            kube_statefulset_status_replicas_updated{job="kube-state-metrics"}
          )
        )  and on(namespace, statefulset, job, cluster) (
          changes(kube_statefulset_status_replicas_updated{job="kube-state-metrics"}[5m])
            ==
          0
        )
      for: 15m
      labels: {severity: warning}
    - alert: KubeDaemonSetRolloutStuck
      expr: |
        (
          (
            kube_daemonset_status_current_number_scheduled{job="kube-state-metrics"}
              !=
            kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics"}
          ) or (
            kube_daemonset_status_number_misscheduled{job="kube-state-metrics"}
              !=
            0
          ) or (
            kube_daemonset_status_updated_number_scheduled{job="kube-state-metrics"}
              !=
            kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics"}
          ) or (
            kube_daemonset_status_number_available{job="kube-state-metrics"}
              !=
            kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics"}
          )
        ) and (
          changes(kube_daemonset_status_updated_number_scheduled{job="kube-state-metrics"}[5m])
            ==
          0
        )
      for: 15m
      labels: {severity: warning}
    - alert: KubeContainerWaiting
      expr: |
        kube_pod_container_status_waiting_reason{reason!="CrashLoopBackOff", job="kube-state-metrics"} > 0
      for: 1h
      labels: {severity: warning}
    - alert: KubeDaemonSetNotScheduled
      expr: |
        kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics"}
          -
        kube_daemonset_status_current_number_scheduled{job="kube-state-metrics"} > 0
      for: 10m
      labels: {severity: warning}
    - alert: KubeDaemonSetMisScheduled
      expr: |
        kube_daemonset_status_number_misscheduled{job="kube-state-metrics"} > 0
      for: 15m
      labels: {severity: warning}
    - alert: KubeJobFailed
      expr: |
        kube_job_failed{job="kube-state-metrics"}  > 0
      for: 15m
      labels: {severity: warning}
  - name: kubernetes-system-kubelet
    rules:
    - alert: KubeNodeNotReady
      expr: |
        kube_node_status_condition{job="kube-state-metrics",condition="Ready",status="true"} == 0
        and on (cluster, node)
        kube_node_spec_unschedulable{job="kube-state-metrics"} == 0
      for: 15m
      labels: {severity: warning}
    - alert: KubeNodePressure
      expr: |
        kube_node_status_condition{job="kube-state-metrics",condition=~"(MemoryPressure|DiskPressure|PIDPressure)",status="true"} == 1
        and on (cluster, node)
        kube_node_spec_unschedulable{job="kube-state-metrics"} == 0
      for: 10m
      labels: {severity: info}
    - alert: KubeNodeUnreachable
      expr: |
        (kube_node_spec_taint{job="kube-state-metrics",key="node.kubernetes.io/unreachable",effect="NoSchedule"} unless ignoring(key,value) kube_node_spec_taint{job="kube-state-metrics",key=~"ToBeDeletedByClusterAutoscaler|cloud.google.com/impending-node-termination|aws-node-termination-handler/spot-itn"}) == 1
      for: 15m
      labels: {severity: warning}
    - alert: KubeNodeEviction
      expr: |
        sum(rate(kubelet_evictions{job="kubelet", metrics_path="/metrics"}[15m])) by(cluster, eviction_signal, instance)
        * on (cluster, instance) group_left(node)
        max by (cluster, instance, node) (
          kubelet_node_name{job="kubelet", metrics_path="/metrics"}
        )
        > 0
      for: 0s
      labels: {severity: info}
    - alert: KubeletInstanceUnreachable
      expr: |
        up{job="kubelet", metrics_path="/metrics"} == 0
      for: 15m
      labels: {severity: warning}
    - alert: KubeletDown
      expr: |
        count by (cluster) (kube_node_info{job="kube-state-metrics"})
        unless on (cluster)
        count by (cluster) (up{job="kubelet", metrics_path="/metrics"} == 1)
      for: 15m
      labels: {severity: critical}
