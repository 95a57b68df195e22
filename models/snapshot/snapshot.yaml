# What is read: path of the API -> plural -> kind. A group that a cluster does not serve is passed over.
read:
  /api/v1:
    namespaces: Namespace
    nodes: Node
    persistentvolumes: PersistentVolume
    persistentvolumeclaims: PersistentVolumeClaim
    services: Service
    configmaps: ConfigMap
    limitranges: LimitRange
    resourcequotas: ResourceQuota
    replicationcontrollers: ReplicationController
    pods: Pod
  /apis/apps/v1: {replicasets: ReplicaSet, deployments: Deployment, statefulsets: StatefulSet, daemonsets: DaemonSet}
  /apis/batch/v1: {jobs: Job, cronjobs: CronJob}
  /apis/policy/v1: {poddisruptionbudgets: PodDisruptionBudget}
  /apis/autoscaling/v2: {horizontalpodautoscalers: HorizontalPodAutoscaler}
  /apis/networking.k8s.io/v1: {ingresses: Ingress, ingressclasses: IngressClass, networkpolicies: NetworkPolicy}
  /apis/storage.k8s.io/v1: {storageclasses: StorageClass}
  /apis/scheduling.k8s.io/v1: {priorityclasses: PriorityClass}
  /apis/admissionregistration.k8s.io/v1:
    mutatingwebhookconfigurations: MutatingWebhookConfiguration
    validatingwebhookconfigurations: ValidatingWebhookConfiguration
  /apis/metrics.k8s.io/v1beta1: {pods: PodMetrics}
  /apis/gateway.networking.k8s.io/v1: {gatewayclasses: GatewayClass, gateways: Gateway, httproutes: HTTPRoute}
  /apis/gateway.networking.k8s.io/v1beta1: {referencegrants: ReferenceGrant}
  /apis/postgresql.cnpg.io/v1: {clusters: Cluster}
  /apis/acid.zalan.do/v1: {postgresqls: postgresql}
  /apis/karpenter.sh/v1: {nodepools: NodePool}

# The least that a recipe needs of a resource which is known only as the owner of pods. `count` is their number.
owners:
  postgresql.cnpg.io/Cluster: {count: instances, spec: {storage: {size: 1Gi}}}

# Kinds that have not changed since their beta, so that an old cluster's can be taken for today's.
unchanged: PodDisruptionBudget PriorityClass CronJob StorageClass IngressClass

# The beginnings of annotations that are kept as they are, and of those whose values are reduced. Others are dropped.
plain_annotations: >-
  meta.helm.sh/release-name meta.helm.sh/release-namespace argocd.argoproj.io/tracking-id
  deployment.kubernetes.io/revision kubernetes.io/ingress.class container.apparmor.security.beta.kubernetes.io/
  seccomp.security.alpha.kubernetes.io/ container.seccomp.security.alpha.kubernetes.io/
  controller.kubernetes.io/pod-deletion-cost
annotations: >-
  kubernetes.io/config.source kubernetes.io/config.mirror cluster-autoscaler.kubernetes.io/ karpenter.sh/do-not-
  storageclass. ingressclass.kubernetes.io/ volume.beta.kubernetes.io/storage-class pv.kubernetes.io/provisioned-by
  service.kubernetes.io/topology- service.beta.kubernetes.io/aws-load-balancer- cloud.google.com/neg
  nginx.ingress.kubernetes.io/ alb.ingress.kubernetes.io/ konghq.com/ helm.sh/resource-policy cnpg.io/hibernation

fields:
  # Dropped wherever they are.
  dropped: >-
    caBundle binaryData managedFields ephemeralContainers podCIDR podCIDRs providerID externalIPs loadBalancerIP
    loadBalancerSourceRanges hostAliases clusterIPs ipFamilies ipFamilyPolicy description
  # Of built-in kinds: anything may be written below them, so it is reduced.
  texts: >-
    command args url repository mountOptions options volumeAttributes parameters volumeHandle httpHeaders
    windowsOptions expression
  # Of custom resources: these are kept, and all others are reduced.
  structure: >-
    name namespace kind group hostname hostnames type protocol from controllerName gatewayClassName sectionName
    matchLabels matchExpressions method teamId reasons terminationGracePeriod
  # They stay readable, so their words are not hidden elsewhere.
  names: name namespace mountPath subPath ingressClassName controller
  # For --anonymize: mappings whose keys users choose, and those whose values are quantities.
  free_keys: labels annotations matchLabels nodeSelector data parameters volumeAttributes options
  amounts: limits requests allocatable capacity hard usage
  # For --anonymize: where capitals are no constant of the API, and where even small letters are.
  chosen: name key value values path command args mountPath subPath prefix containerName
  of_the_api: fieldPath resource resources schedule timeZone kubeletVersion apiGroups divisor terminationGracePeriod

# Labels of objects that a provider installs and resets, so that nobody else can change them, and how the names of its
# namespaces begin.
of_the_provider: >-
  addonmanager.kubernetes.io/mode eks.amazonaws.com/component kubernetes.azure.com/managedby
  components.gke.io/component-name
providers_namespaces: openshift- gke- gmp-

# Words that give nothing away, and by which kchaos recognises something. Those of models/programs/ count too.
words: >-
  runtime unconfined docker container apparmor seccomp security controller deletion cost
  sh bash ash dash exec env then else elif fi do done if until while for in case esac break continue exit return true
  false set export echo printf date sleep test cat cp mv rm mkdir chown chmod touch tail trap wait kill pkill killall
  pgrep pidof grep sed awk seq eq ne lt le gt ge ec ce ex eu eux euo xe pipefail tini dumb init numactl nohup
  entrypoint run start launch gosu su timeout shutdown grace period quit quitquitquit scuttle kubexit envoy istio admin
  api nc ncat netcat curl wget nslookup dig getent ping telnet wait4x it dockerize grpc grpcurl health healthz healthy
  ready readyz live livez probe check status ok zv vz zw sf fs fsS sS qO spider fail silent resolve connect to header
  bin sbin usr etc var lib opt mnt srv home tmp temp proc dev null net tcp udp http https ws wss tls amqp amqps jdbc
  unix file sqlite sqlite3 badger bolt boltdb bbolt leveldb rocksdb conf cnf cfg ini properties yaml yml toml hcl json
  xml py js log logs pid lock sock config configmap host hosts hostname name addr addrs address addresses server
  servers endpoint endpoints url urls uri uris dsn broker brokers seed seeds quorum upstream backend proxy pass contact
  point points nodes source list port service services svc cluster local localhost default db database sql pg data dir
  directory path folder storage keys backup dump archive snapshot initdb plugin cert certs cache mail smtp migrate
  migration migrations upgrade setup flyway liquibase alembic otel otlp opentelemetry jaeger zipkin trace traces
  tracing statsd collector telemetry instana datadog newrelic sentry pushgateway pyroscope fluent logstash apm metrics
  export exporter webhook public external ext origin origins callback redirect cors allow allowed advertise advertised
  no listen listeners bind trusted whitelist audience san sans dns names common runbook documentation description xmlns
  schema base root site issuer domain front frontend self web app role password passwd secret token key auth user
  unseal bank vaults openssl cfssl certgen gen without empty class classes ingress providers kubernetesingress
  controller watch enabled disabled on off yes none auto hostip master primary leader active replica standby
  kubernetes k8s io beta alpha com sh org apps batch policy networking node kube system lease zone region topology
  failure arch os linux windows amd64 arm64 instance type control plane not unreachable unschedulable critical
  pod pods template hash revision generation index statefulset job uid metadata namespace component managed by part of
  version helm meta release keep resource argocd argoproj tracking id deployment cloud google gke nodepool neg eks
  amazonaws nodegroup azure agentpool managedby karpenter disrupt autoscaler safe evict scale down addonmanager mode
  components aws alb load balancer storageclass ingressclass is pv provisioned provisioner csi ebs efs pd disk nfs
  cephfs rbd ceph smb filestore longhorn openebs topolvm hostpath rancher lvm driver cpu memory ephemeral hugepages gpu
  nvidia requests limits count security enforce baseline restricted privileged latest scheduler mirror gateway cnpg
  instanceRole podRole hibernation acid zalan spilo postgresql alpine debug busybox debian ubuntu distroless scratch
  nginx traefik haproxy kong contour caddy ingressgateway linkerd coredns docker ghcr quay gcr registry library
