# Excerpts, without the alerts' labels and annotations. Both are under the Apache License 2.0.
# Group kubernetes: github.com/prometheus-operator/kube-prometheus at 4d719f1d (from kubernetes-mixin).
# Group etcd: github.com/etcd-io/etcd at 5bec2e08, contrib/mixin, with its default settings.
groups:
  - name: kubernetes
    rules:
      - record: apiserver_request:burnrate1h
        labels: {verb: read}
        expr: |
          ( ( sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_count{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward"}[1h]))
          - ( ( sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward",scope=~"resource|",le=~"1(\\.0)?"}[1h]))
          or vector(0) ) + sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward",scope="namespace",le=~"5(\\.0)?"}[1h]))
          + sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward",scope="cluster",le=~"30(\\.0)?"}[1h]))
          ) ) + sum by (cluster) (rate(apiserver_request_total{job="apiserver",verb=~"LIST|GET",code=~"5.."}[1h])) ) /
          sum by (cluster) (rate(apiserver_request_total{job="apiserver",verb=~"LIST|GET"}[1h]))
      - record: apiserver_request:burnrate5m
        labels: {verb: read}
        expr: |
          ( ( sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_count{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward"}[5m]))
          - ( ( sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward",scope=~"resource|",le=~"1(\\.0)?"}[5m]))
          or vector(0) ) + sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward",scope="namespace",le=~"5(\\.0)?"}[5m]))
          + sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"LIST|GET",subresource!~"proxy|attach|log|exec|portforward",scope="cluster",le=~"30(\\.0)?"}[5m]))
          ) ) + sum by (cluster) (rate(apiserver_request_total{job="apiserver",verb=~"LIST|GET",code=~"5.."}[5m])) ) /
          sum by (cluster) (rate(apiserver_request_total{job="apiserver",verb=~"LIST|GET"}[5m]))
      - record: apiserver_request:burnrate1h
        labels: {verb: write}
        expr: |
          ( ( sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_count{job="apiserver",verb=~"POST|PUT|PATCH|DELETE",subresource!~"proxy|attach|log|exec|portforward"}[1h]))
          - sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"POST|PUT|PATCH|DELETE",subresource!~"proxy|attach|log|exec|portforward",le=~"1(\\.0)?"}[1h]))
          ) + sum by (cluster)
          (rate(apiserver_request_total{job="apiserver",verb=~"POST|PUT|PATCH|DELETE",code=~"5.."}[1h])) ) / sum by
          (cluster) (rate(apiserver_request_total{job="apiserver",verb=~"POST|PUT|PATCH|DELETE"}[1h]))
      - record: apiserver_request:burnrate5m
        labels: {verb: write}
        expr: |
          ( ( sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_count{job="apiserver",verb=~"POST|PUT|PATCH|DELETE",subresource!~"proxy|attach|log|exec|portforward"}[5m]))
          - sum by (cluster)
          (rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver",verb=~"POST|PUT|PATCH|DELETE",subresource!~"proxy|attach|log|exec|portforward",le=~"1(\\.0)?"}[5m]))
          ) + sum by (cluster)
          (rate(apiserver_request_total{job="apiserver",verb=~"POST|PUT|PATCH|DELETE",code=~"5.."}[5m])) ) / sum by
          (cluster) (rate(apiserver_request_total{job="apiserver",verb=~"POST|PUT|PATCH|DELETE"}[5m]))
      - alert: KubeVersionMismatch
        for: 15m
        expr: |
          count by (cluster) (count by (git_version, cluster)
          (label_replace(kubernetes_build_info{job!~"kube-dns|coredns"},"git_version","$1","git_version","(v[0-9]*.[0-9]*).*")))
          > 1
      - alert: KubeClientErrors
        for: 15m
        expr: |
          (sum(rate(rest_client_requests_total{job="apiserver",code=~"5.."}[5m])) by (cluster, instance, job,
          namespace) / sum(rate(rest_client_requests_total{job="apiserver"}[5m])) by (cluster, instance, job,
          namespace)) > 0.01
      - alert: KubeAPIErrorBudgetBurn
        for: 2m
        expr: |
          sum by(cluster) (apiserver_request:burnrate1h) > (14.40 * 0.01000) and on(cluster) sum by(cluster)
          (apiserver_request:burnrate5m) > (14.40 * 0.01000)
      - alert: KubeClientCertificateExpiration
        for: 5m
        expr: |
          histogram_quantile(0.01, sum without (namespace, service, endpoint)
          (rate(apiserver_client_certificate_expiration_seconds_bucket{job="apiserver"}[5m]))) < 604800 and on(job,
          cluster, instance) apiserver_client_certificate_expiration_seconds_count{job="apiserver"} > 0
      - alert: KubeAggregatedAPIErrors
        for: 10m
        expr: |
          sum by(cluster, instance, name,
          reason)(increase(aggregator_unavailable_apiservice_total{job="apiserver"}[1m])) > 0
      - alert: KubeAggregatedAPIDown
        for: 5m
        expr: |
          (1 - max by(name, namespace,
          cluster)(avg_over_time(aggregator_unavailable_apiservice{job="apiserver"}[10m]))) * 100 < 85
      - alert: KubeAPIDown
        for: 15m
        expr: |
          absent(up{job="apiserver"})
      - alert: KubeAPIInstanceUnreachable
        for: 15m
        expr: |
          up{job="apiserver"} == 0
      - alert: KubeAPITerminatedRequests
        for: 5m
        expr: |
          sum by(cluster) (rate(apiserver_request_terminations_total{job="apiserver"}[10m])) / ( sum by(cluster)
          (rate(apiserver_request_total{job="apiserver"}[10m])) + sum by(cluster)
          (rate(apiserver_request_terminations_total{job="apiserver"}[10m])) ) > 0.20
      - alert: KubeSchedulerDown
        for: 15m
        expr: |
          absent(up{job="kube-scheduler"})
      - alert: KubeSchedulerInstanceUnreachable
        for: 15m
        expr: |
          up{job="kube-scheduler"} == 0
      - alert: KubeControllerManagerDown
        for: 15m
        expr: |
          absent(up{job="kube-controller-manager"})
      - alert: KubeControllerManagerInstanceUnreachable
        for: 15m
        expr: |
          up{job="kube-controller-manager"} == 0
  - name: earlier  # as kubernetes-mixin had these three for years
    rules:
      - alert: EarlierKubeAPIDown
        for: 15m
        expr: |
          absent(up{job="apiserver"} == 1)
      - alert: EarlierKubeSchedulerDown
        for: 15m
        expr: |
          absent(up{job="kube-scheduler"} == 1)
      - alert: EarlierKubeControllerManagerDown
        for: 15m
        expr: |
          absent(up{job="kube-controller-manager"} == 1)
  - name: etcd
    rules:
      - alert: etcdMembersDown
        for: 20m
        expr: |
          max without (endpoint) (sum without (instance) (up{job=~".*etcd.*"} == bool 0) or count without (To) (sum
          without (instance) (rate(etcd_network_peer_sent_failures_total{job=~".*etcd.*"}[120s])) > 0.01)) > 0
      - alert: etcdInsufficientMembers
        for: 3m
        expr: |
          sum(up{job=~".*etcd.*"} == bool 1) without (instance) < ((count(up{job=~".*etcd.*"}) without (instance) + 1)
          / 2)
      - alert: etcdNoLeader
        for: 1m
        expr: |
          etcd_server_has_leader{job=~".*etcd.*"} == 0
      - alert: etcdHighNumberOfLeaderChanges
        for: 5m
        expr: |
          increase((max without (instance) (etcd_server_leader_changes_seen_total{job=~".*etcd.*"}) or
          0*absent(etcd_server_leader_changes_seen_total{job=~".*etcd.*"}))[15m:1m]) >= 4
      - alert: etcdHighNumberOfFailedGRPCRequests
        for: 5m
        expr: |
          100 * sum(rate(grpc_server_handled_total{job=~".*etcd.*",
          grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          without (grpc_type, grpc_code) / sum(rate(grpc_server_handled_total{job=~".*etcd.*"}[5m])) without
          (grpc_type, grpc_code) > 5
      - alert: etcdHighNumberOfFailedProposals
        for: 15m
        expr: |
          rate(etcd_server_proposals_failed_total{job=~".*etcd.*"}[15m]) > 5
      - alert: etcdDatabaseQuotaLowSpace
        for: 10m
        expr: |
          (last_over_time(etcd_mvcc_db_total_size_in_bytes{job=~".*etcd.*"}[5m]) /
          last_over_time(etcd_server_quota_backend_bytes{job=~".*etcd.*"}[5m]))*100 > 95
