# Each defect is planted in `victim`: a healthy Deployment of three pods, with a Service and a budget (defects.py).
# `spec`, `pod`, `container`, `service` and `budget` are merge patches of those parts, and `add` has further objects.
# With a `deployer`, the defect comes in an upgrade. `finds` is the rule, the severity and the kind of cause.

budget allows no eviction:
  budget: {maxUnavailable: 0}
  faults: drain
  finds: [KC203, error, PDB allows no eviction]
budget rounds up to all pods:
  budget: {maxUnavailable: null, minAvailable: 67%}
  faults: drain
  finds: [KC203, error, PDB allows no eviction]
budget above the replicas:
  budget: {maxUnavailable: null, minAvailable: 4}
  faults: drain
  finds: [KC203, error, PDB above replicas]
two budgets:
  add:
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: victim-too}, spec: {minAvailable: 1, selector: &own {matchLabels: {app: victim}}}}
  faults: drain
  finds: [KC203, error, overlapping PDBs]
misspelt budget selector:
  budget: {selector: {matchLabels: {part: shopp}}}
  finds: [KC310, warning, selects no pod]
Recreate:
  spec: {strategy: {type: Recreate}}
  faults: rollout
  finds: [KC202, error, Recreate]
all pods unavailable:
  spec: {strategy: {rollingUpdate: {maxUnavailable: 100%}}}
  faults: rollout
  finds: [KC202, error, all at once]
no zone for the surge:
  pod: &apart {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: *own, topologyKey: topology.kubernetes.io/zone}]}}}
  faults: rollout
  finds: [KC204, error, anti-affinity conflict]
more pods than zones:
  spec: {replicas: 4}
  pod: *apart
  finds: [KC201, error, anti-affinity conflict]
all pods on one node:
  pod: {topologySpreadConstraints: null, affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: *own, topologyKey: kubernetes.io/hostname}]}}}
  faults: node-power-loss
  finds: [KC202, error, all on one node]
all pods in one zone:
  pod: {nodeSelector: {topology.kubernetes.io/zone: zone-b}}
  faults: zone-power-loss
  finds: [KC202, error, kept in one place]
misspelt architecture:
  pod: {nodeSelector: {kubernetes.io/arch: arm46}}
  finds: [KC201, error, a label that no node has]
cores instead of millicores:
  container: {resources: {requests: {cpu: "500"}}}
  finds: [KC201, error, insufficient resources]
request above the limit:
  container: {resources: {requests: {memory: 2Gi}, limits: {memory: 1Gi}}}
  finds: [KC309, error, request above limit]
quota below the replicas:
  pod: {priorityClassName: victim}
  add:
  - &class {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: victim}, value: 1}
  - {apiVersion: v1, kind: ResourceQuota, metadata: {name: victim}, spec: {hard: {pods: "2"}, scopeSelector: &scope {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [victim]}]}}}
  finds: [KC206, error, over quota]
quota without room for the surge:
  pod: {priorityClassName: victim}
  add: [*class, {apiVersion: v1, kind: ResourceQuota, metadata: {name: victim}, spec: {hard: {pods: "3"}, scopeSelector: *scope}}]
  faults: rollout
  finds: [KC204, error, a surge over quota]
quota without requests:
  pod: {priorityClassName: victim}
  add: [*class, {apiVersion: v1, kind: ResourceQuota, metadata: {name: victim}, spec: {hard: {requests.cpu: "9"}, scopeSelector: *scope}}]
  finds: [KC206, error, quota requires resources]
three pods on one disk:
  pod: {volumes: [{name: files, persistentVolumeClaim: {claimName: victim}}]}
  container: {volumeMounts: [{name: files, mountPath: /files}]}
  add:
  - {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: victim}, spec: {accessModes: [ReadWriteOncePod], resources: {requests: {storage: 1Gi}}}}
  finds: [KC201, error, one disk for all]
misspelt Service selector:
  service: {selector: {part: shopp}}
  finds: [KC310, error, selects no pod]
unknown target port:
  service: {ports: [{port: 80, targetPort: metrics}]}
  finds: [KC317, error, target-port]
unknown probe port:
  container: {readinessProbe: {tcpSocket: {port: health}}}
  finds: [KC318, error, probe-port]
misspelt field:
  spec: {replica: 3}
  finds: [KC304, error, known-fields]
missing ConfigMap:
  container: {envFrom: [{configMapRef: {name: victim-options}}]}
  finds: [KC319, warning, not in the input]
missing claim:
  pod: {volumes: [{name: logs, persistentVolumeClaim: {claimName: victim-logs}}]}
  add:
  - {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: victim-data}, spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}
  finds: [KC319, warning, not in the input]
misspelt client in a policy:
  add:
  - {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: victim}, spec: {podSelector: *own, ingress: [{from: [{podSelector: {matchLabels: {part: shopp}}}]}]}}
  finds: [KC330, warning, policies-let-through]
no readiness probe:
  container: {readinessProbe: null}
  faults: slow-start
  finds: [KC202, warning, ready too early]
impatient liveness probe:
  container: {livenessProbe: {tcpSocket: {port: 8080}}}
  faults: slow-start
  finds: [KC210, warning, killed while it starts]
no preStop hook:
  container: {lifecycle: null}
  faults: rollout
  finds: [KC205, warning, ends at SIGTERM]
autoscaler without a request:
  add:
  - {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: victim}, spec: {minReplicas: 3, maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: victim}}}
  finds: [KC325, warning, autoscalers-work]
route to a missing port:
  add:
  - {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: victim}, spec: {defaultBackend: {service: {name: victim, port: {number: 81}}}}}
  finds: [KC326, error, routes-resolve]
policy blocks DNS:
  container: {env: [{name: PAYMENTS_URL, value: "https://pay.example.com"}]}
  add:
  - {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: victim}, spec: {podSelector: *own, policyTypes: [Egress], egress: [{ports: [{port: 443}]}]}}
  finds: [KC330, warning, policies-let-through]
hook waits for the release:
  add:
  - apiVersion: batch/v1
    kind: Job
    metadata: {name: victim-migrate, annotations: {helm.sh/hook: pre-install}}
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "example/tool:1", command: [sh, -c, "until nc -z $DB_HOST 80; do sleep 1; done"], env: [{name: DB_HOST, value: victim}]}]}}}
  finds: [KC251, error, needs a later phase]
changed selector:
  spec: {selector: {matchLabels: {tier: front}}, template: {metadata: {labels: {tier: front}}}}
  deployer: ""
  finds: [KC250, error, immutable field]
Service becomes headless:
  service: {clusterIP: None}
  deployer: kubectl
  finds: [KC250, error, immutable field]
