# The advice for each kind of cause, and the fields that it names, the most important first. POD stands for the pod spec
# of a workload, and CONTAINER for one of its containers. Every row needs a test that simulates the advised change and
# shows that the finding goes away (tests/properties/test_advice_texts.py).

# a pod can't be scheduled
hostPort conflict:
  advice: "a hostPort allows one pod per node: run no more replicas than nodes (one fewer for rollouts), or use a
    Service instead"
  fields: [CONTAINER.ports, spec.replicas]
anti-affinity conflict:
  advice: make the anti-affinity preferred, or have one more node than replicas (a rollout needs an extra pod)
  fields: [POD.affinity.podAntiAffinity]
another's anti-affinity:
  advice: "the required anti-affinity of {holder} keeps it off the other nodes: make that preferred, or add a node"
  fields: [POD.affinity.podAntiAffinity]
affinity conflict:
  advice: "its required podAffinity leaves it no other node: make it preferred"
  fields: [POD.affinity.podAffinity]
spread too strictly:
  advice: "set whenUnsatisfiable: ScheduleAnyway, raise maxSkew, or have nodes in every zone that the constraint counts"
  fields: [POD.topologySpreadConstraints]
spread counts a closed node:
  advice: "set `nodeTaintsPolicy: Honor` in its topologySpreadConstraint on {topology_key}: without it, {domain} counts
    though no pod can go there"
spread needs more domains:
  advice: "remove minDomains from its topologySpreadConstraint on {topology_key}, and set `nodeTaintsPolicy: Honor`; or
    add a node that can stand in for {domain}"
spread over a lost zone:
  advice: "nothing, if the other pods can carry the load: it waits until its nodes are back. `nodeTaintsPolicy: Honor`
    in the topologySpreadConstraint lets it use the remaining nodes"
  fields: [POD.topologySpreadConstraints]
its disk's zone is full:
  advice: "the volume's zone is full: use a StorageClass that replicates across zones, or add a node to that zone"
  fields: [spec.storageClassName]
no other node in its disk's zone:
  advice: "the volume of PVC {claim} is in zone {zone}, which has no other node for it: add a node to that zone"
its disk is on a drained node:
  advice: "the volume of PVC {claim} exists only on {node}, so its pod waits for that node: keep such pods on different
    nodes, or copy the data to a network disk"
a disk in a lost zone:
  advice: use a StorageClass that replicates across zones{more}, or accept in kchaos.yaml that it goes down with its
    zone
  fields: [spec.storageClassName]
no provisioner:
  advice: "nothing provisions its volume: use a StorageClass that exists, or add a PersistentVolume (--context)"
  fields: [spec.storageClassName]
missing PVC:
  advice: "add the PVC that it refers to: it is not in these files (--context)"
  fields: [POD.volumes]
insufficient resources:
  advice: lower its requests, or use more or larger nodes ({node_options})
  fields: [CONTAINER.resources]
too many pods:
  advice: use more nodes ({node_options})
no such node:
  advice: "no node has the label it selects: describe your nodes (--topology with the output of kubectl get nodes -o
    yaml)"
  fields: [POD.nodeSelector]
a label that no node has:
  advice: "it selects {label}, and {theirs}: correct its nodeSelector or node affinity, or label a node. If these are
    not yours, describe your nodes (--topology with the output of kubectl get nodes -o yaml)"
  fields: [POD.nodeSelector]
a volume on a node that it may not use:
  advice: "the volume of PVC {claim} is on {node}, which its nodeSelector or affinity rules out: let it run there, or
    copy the data to a volume that it can reach"
  fields: [POD.nodeSelector]
its nodes are tainted:
  advice: "the nodes that its nodeName, nodeSelector or affinity allows have the taint {taint}: tolerate it"
  fields: [POD.tolerations]
a daemon has its port:
  advice: "{holder} holds hostPort {port} on each node: take another, or use a Service"
  fields: [CONTAINER.ports]
one node for all:
  advice: "no other node can run its pods: add one"
its nodes are down:
  advice: "all nodes that its nodeSelector or affinity allows are full or down: let it run on others too, or accept that
    it waits"
  fields: [POD.nodeSelector]
tainted:
  advice: tolerate the taint, or add nodes without it ({topology_option})
  fields: [POD.tolerations]
no device:
  advice: "no node has {device} available: describe your nodes (--topology with the output of kubectl get nodes -o
    yaml)"
  fields: [CONTAINER.resources]
preempted:
  advice: "leave capacity for one more pod (lower requests, more or larger nodes), or set preemptionPolicy: Never on
    PriorityClass {name} (which must be recreated for that); if these pods matter more, give them a higher
    priorityClassName"
  fields: [preemptionPolicy]

# pods can't be created
the webhook's own pods:
  advice: "exclude the webhook's own namespace (namespaceSelector), run two replicas of its backend, or set
    failurePolicy: Ignore"
refused by a policy:
  advice: change the pod template so that this admission policy accepts it, or exclude it in the binding
refused by a webhook:
  advice: change the pod template so that this webhook accepts it, or exclude it with the webhook's objectSelector
failing condition:
  advice: "correct the webhook's matchConditions: test optional fields with has()"
stated priority:
  advice: remove `priority` and `preemptionPolicy` from the pod template, and name a PriorityClass that has them
  fields: [POD.priority]
stated overhead:
  advice: "remove `overhead`: pods get it from their RuntimeClass"
  fields: [POD.overhead]
over quota:
  advice: raise the ResourceQuota {quota}, or request less
  fields: [spec.hard, CONTAINER.resources]
quota requires resources:
  advice: "the ResourceQuota requires these values on every container: set them, or give the namespace a LimitRange with
    defaults"
  fields: [CONTAINER.resources]
Pod Security violation:
  advice: add the missing settings to securityContext, or change the namespace's pod-security.kubernetes.io/enforce
  fields: [POD.securityContext]
no priority class:
  advice: "add the PriorityClass: it is not in these files (--context)"
  fields: [POD.priorityClassName]
outside LimitRange:
  advice: stay within the namespace's LimitRange
  fields: [CONTAINER.resources]
too long a name:
  advice: "give it a shorter name: the names derived from it are longer"
  fields: [metadata.name]

# a rollout is stuck
ReplicaSet over quota:
  advice: "raise the ResourceQuota: a rollout needs an extra ReplicaSet, and old ones count too (revisionHistoryLimit)"
  fields: [spec.hard]
a surge over quota:
  advice: "raise the ResourceQuota {quota} to fit one more pod, or stop an old pod first: maxUnavailable: 1 and
    maxSurge: 0"
  fields: [spec.hard, spec.strategy.rollingUpdate.maxUnavailable, spec.strategy.rollingUpdate.maxSurge]
two daemons on a node:
  advice: "the new pod does not fit beside the old one: write maxSurge: 0 and maxUnavailable: 1"
  fields: [spec.updateStrategy.rollingUpdate.maxSurge]
rollout with ReadWriteOnce:
  advice: "a ReadWriteOnce volume can't be on two nodes: use strategy: {{type: Recreate}}, or a StatefulSet with one PVC
    per pod"
  fields: [spec.strategy.type]
no room for a surge:
  advice: "or stop an old pod first: maxUnavailable: 1 and maxSurge: 0"
  fields: [spec.strategy.rollingUpdate.maxUnavailable, spec.strategy.rollingUpdate.maxSurge]

# a rollout stops all pods
Recreate:
  advice: "strategy Recreate stops all pods before it creates new ones: use RollingUpdate with maxUnavailable: 0, if a
    new pod finds room and gets ready beside an old one (not so if only the leader is ready); otherwise set the allowed
    downtime in kchaos.yaml (outage_s)"
  fields: [spec.strategy.type]
Recreate with one pod:
  advice: "one replica with strategy Recreate suggests that it must run alone: set the allowed downtime in kchaos.yaml
    (outage_s), or state `side_by_side: true` there if two of its pods may run at once"
  fields: [spec.strategy.type]
all at once:
  advice: "{setting} lets a rollout stop {whom}: set maxUnavailable: 0 and maxSurge: 1"
  fields: [spec.strategy.rollingUpdate.maxUnavailable, spec.strategy.rollingUpdate.maxSurge]
all daemons at once:
  advice: "maxUnavailable: {value} lets a rollout stop all {want} pods at once: set maxUnavailable: 1"
  fields: [spec.updateStrategy.rollingUpdate.maxUnavailable]
several members at once:
  advice: "maxUnavailable: {value} lets a rollout stop {most} of its {want} pods at once (a StatefulSet follows it since
    Kubernetes 1.37): set maxUnavailable: 1"
  fields: [spec.updateStrategy.rollingUpdate.maxUnavailable]
ready too early:
  advice: add a readinessProbe that succeeds only when the container can serve requests
  fields: [CONTAINER.readinessProbe]

# pods on one node, in one zone, or only one
all in one zone:
  advice: "spread the pods over zones: topologySpreadConstraints on topology.kubernetes.io/zone ({where}with
    matchLabelKeys: [{revision_label}])"
  fields: [POD.topologySpreadConstraints]
all on one node:
  advice: "spread the pods over nodes: topologySpreadConstraints on kubernetes.io/hostname with whenUnsatisfiable:
    DoNotSchedule ({where}also
    matchLabelKeys: [{revision_label}])"
  fields: [POD.topologySpreadConstraints]
kept in one place:
  advice: "its nodeName, nodeSelector or affinity allows only {place}: let it run elsewhere, too"
  fields: [POD.nodeSelector]
one disk for all:
  advice: "use a ReadWriteMany volume or, if no pod needs the files of another, a StatefulSet with one PVC per pod.
    Either takes a new PVC: keep {claim} until its data is copied. If it is a database, run one pod instead"
  fields: [POD.volumes]
a database twice on one disk:
  advice: "two pods of {program} must never write to the same files: run one replica, with strategy: {{type: Recreate}}"
  fields: [spec.replicas, spec.strategy.type]
one pod:
  advice: spread over nodes and zones, if two can run side by side; otherwise set the allowed downtime in kchaos.yaml
    (outage_s)
  fields: [spec.replicas]
meant to run alone:
  advice: "a StatefulSet of one suggests that it must run alone (a guess): run two only if it elects a leader or shares
    its work; or set the allowed downtime in kchaos.yaml (outage_s)"
  fields: [spec.replicas]
started by hand:
  advice: "let it start unattended (Vault: auto-unseal), or have someone on call to start it: until then it serves no
    requests"
stays on a dead node:
  advice: "it tolerates node.kubernetes.io/unreachable forever, so nothing moves it off a dead node: tolerate only the
    taints you need, or give that toleration `tolerationSeconds: 300`"
  fields: [POD.tolerations]
one pod with a disk:
  advice: "a second pod on another node can't use PVC {claim}: make it ReadWriteMany and run two, if they can share one
    disk; or set the allowed downtime in kchaos.yaml (outage_s)"
  fields: [POD.volumes]
one database:
  advice: "{how}; or set the allowed downtime in kchaos.yaml (outage_s)"
held by a dead node:
  advice: "add a manual step to your runbook: once you are sure that the node is off, `kubectl taint nodes NODE
    node.kubernetes.io/out-of-service=nodeshutdown:NoExecute` frees {what} for another node"
a bare pod:
  advice: run it as a Deployment or StatefulSet

# quorum is lost
members in few zones:
  advice: "spread the members over three zones: topologySpreadConstraints on topology.kubernetes.io/zone with
    DoNotSchedule"
  fields: [POD.topologySpreadConstraints]
four members:
  advice: "run three or five members: of four in three zones, two always share one"
  fields: [spec.replicas]
members on few nodes:
  advice: "spread the members over nodes: topologySpreadConstraints on kubernetes.io/hostname with DoNotSchedule"
  fields: [POD.topologySpreadConstraints]
no PDB:
  advice: "add a PodDisruptionBudget (apiVersion: policy/v1) with maxUnavailable: 1 for its pods: it makes the second
    drain wait"
PDB too loose:
  advice: "PDB {name} allows several evictions at once: set maxUnavailable: 1"
  fields: [spec.maxUnavailable]

# requests are lost in planned operations
ends at SIGTERM:
  advice: "keep serving while endpoints are removed: add {what}"
one container ends first:
  advice: "{whom} exits as soon as its pod is deleted, while {other} waits: give it a preStop hook too, `sleep:
    {{seconds: {seconds}}}`"
  fields: [CONTAINER.lifecycle.preStop]
unready endpoints:
  advice: remove publishNotReadyAddresses from the Service that clients use, once members that need it to find each
    other have a headless one
  fields: [spec.publishNotReadyAddresses]

# a drain is blocked
overlapping PDBs:
  advice: "PDBs {names} select the same pod, so every eviction fails: keep only one of them, or let each select its own
    pods"
  fields: [spec.selector]
PDB allows no eviction:
  advice: "PDB {name} ({key}: {value}) allows no disruption of {whom}: set maxUnavailable: 1"
PDB above replicas:
  advice: "PDB {name} requires {value} pods but selects only {expected}: set maxUnavailable: 1, or a percentage in
    quotes"
PDB with unhealthy pods:
  advice: "PDB {name} would allow it if all {expected} pods were ready: fix the {broken} not ready;
    unhealthyPodEvictionPolicy: AlwaysAllow lets unhealthy pods be evicted"
  fields: [spec.unhealthyPodEvictionPolicy]
PDB at its limit:
  advice: "PDB {name} is at its limit of {lost} of {expected} pods unavailable: uncordon each node before you drain the
    next"

# slow starts, and problems that last as long as a fault
killed while it starts:
  advice: "add a startupProbe to container {container}: the {handler} of its livenessProbe, with periodSeconds: 10 and
    failureThreshold: 30 (5 minutes; the livenessProbe waits until it has succeeded)"
  fields: [CONTAINER.startupProbe, CONTAINER.livenessProbe]
too little time to start:
  advice: "give container {container} more time to start: set periodSeconds: 10 and failureThreshold: 30 on its
    startupProbe (5 minutes)"
  fields: [CONTAINER.startupProbe]
waits for a dead node:
  advice: "set maxUnavailable: {share} in updateStrategy.rollingUpdate, so that updates continue in a cluster where some
    nodes are always down"
  fields: [spec.updateStrategy.rollingUpdate.maxUnavailable]

# pods do not come up
too slow for its livenessProbe:
  advice: add a startupProbe whose failureThreshold * periodSeconds exceeds the start time, or set the real start time
    in kchaos.yaml (start_s)
  fields: [CONTAINER.startupProbe, CONTAINER.livenessProbe]
too slow for its startupProbe:
  advice: raise failureThreshold * periodSeconds of the startupProbe above the start time, or set the real start time in
    kchaos.yaml (start_s)
  fields: [CONTAINER.startupProbe]
an init container fails:
  advice: "correct the command of that init container, or remove it: no container starts before it has succeeded"
  fields: ["POD.initContainers[*].command"]
a command fails:
  advice: correct the command of that container
  fields: [CONTAINER.command]
a container stays down:
  advice: "remove that container's restartPolicy: nothing replaces a pod in which one container stays down"
  fields: [CONTAINER.restartPolicy]
long probe delay:
  advice: "lower initialDelaySeconds: a startupProbe waits only as long as needed"
  fields: [CONTAINER.readinessProbe.initialDelaySeconds]
out of memory:
  advice: raise its memory limit, or set its real usage in kchaos.yaml (memory)
  fields: [CONTAINER.resources]

# Jobs
past its deadline:
  advice: raise activeDeadlineSeconds
  fields: [spec.activeDeadlineSeconds]
out of tries:
  advice: "raise backoffLimit, if retries are safe; with restartPolicy: Never, a podFailurePolicy with action: Ignore on
    condition DisruptionTarget does not count pods stopped by a drain or a lost node"
  fields: [spec.backoffLimit]
an index out of tries:
  advice: raise backoffLimitPerIndex, if an index is safe to retry
  fields: [spec.backoffLimitPerIndex]
a policy that fails killed pods:
  advice: "remove exit codes 137 and 143 from the FailJob rule: killed containers exit with them, and a retry may
    succeed"
  fields: [spec.podFailurePolicy]
a disk on another node:
  advice: give the other pods a required podAffinity on kubernetes.io/hostname to {holder}
  fields: [POD.affinity.podAffinity]
a disk of one pod:
  advice: "let the other pods get the data over the network: mount it only in {holder}"
  fields: [POD.volumes]

# pitfalls of drains, rollbacks and deletion
held by a finalizer:
  advice: make sure that the finalizers of its pods are removed when they terminate
behind a broken pod:
  advice: "nothing to change: this is how StatefulSets work (documented as forced rollback); after reverting a template,
    delete its broken pod"
zero grace period:
  advice: "set terminationGracePeriodSeconds: 30, or leave it out: 0 is unsafe in a StatefulSet"
  fields: [POD.terminationGracePeriodSeconds]

# webhooks that fail closed
webhook deadlock:
  advice: "exclude its own namespace: namespaceSelector: {{matchExpressions: [{{key: kubernetes.io/metadata.name,
    operator: NotIn, values: [{space}]}}]}}; or set failurePolicy: Ignore"
  fields: ["webhooks[*].namespaceSelector"]
webhook deadlock among others:
  advice: "exclude its own pods: objectSelector: {{matchExpressions: [{{key: {key}, operator: NotIn, values:
    [{value}]}}]}}. Any pod can take that label, so if it enforces a policy, move it to a namespace of its own and
    exclude that"
  fields: ["webhooks[*].objectSelector"]
webhook stays down:
  advice: "check why the webhook's backend does not recover, or set failurePolicy: Ignore"
  fields: ["webhooks[*].failurePolicy"]
a webhook of one pod:
  advice: run two or more replicas of the webhook's backend, spread over nodes

# data loss, and quorums across workloads
data in its pod:
  advice: "keep it on a volume: {how}"
  fields: [POD.volumes]
a cache:
  advice: "fine for a cache; if it holds other data too: {how}"
  fields: [POD.volumes]
members not spread:
  advice: "keep the members apart: give their pods a common label, and select it in topologySpreadConstraints on
    kubernetes.io/hostname and topology.kubernetes.io/zone and in a PodDisruptionBudget with maxUnavailable: 1, in place
    of those that they have"
  fields: [POD.topologySpreadConstraints]

# needs
hangs on one pod:
  advice: If {caller} answers without it, write `optional` under needs in kchaos.yaml
waits in a ring:
  advice: remove one wait of the ring, and let that program try again by itself
no such port:
  advice: ask a port that {target} has
another resolver:
  advice: "write dnsPolicy: ClusterFirstWithHostNet, or ClusterFirst if it has no hostNetwork"
  fields: [POD.dnsPolicy]
a policy in the way:
  advice: "allow it: ingress for the pods of {target}, and egress for the calling pods"
a policy against DNS:
  advice: add an egress rule for port 53, protocol UDP and TCP, to kube-system
what it needs has no pod:
  advice: run a pod behind {target}, or do without it
liveness asks another:
  advice: let the livenessProbe check only its own process
  fields: [CONTAINER.livenessProbe]
exits without it:
  advice: let the program try {target} again by itself, instead of exiting
readiness asks another:
  advice: "let the readinessProbe check only its own process: no other pod reaches {target} either, so users get nothing
    instead of an error page"
  fields: [CONTAINER.readinessProbe]

# nodes run out of memory
a leak:
  advice: give container {container} a memory limit and an equal request, so that it is OOM-killed alone
  fields: [CONTAINER.resources]
use above the request:
  advice: "request what it uses: set requests.memory of its containers to {used}"
  fields: [CONTAINER.resources]
limits overcommit:
  advice: make requests.memory of its containers equal to limits.memory, by changing either
  fields: [CONTAINER.resources]

# API calls
missing permission:
  advice: bind {account} to {rules}
no such account:
  advice: "recreate the ServiceAccount {account} and restart its pods: their tokens belong to the old one"
recreated account:
  advice: "restart its pods: their tokens belong to the previous ServiceAccount"
missing object:
  advice: add the object, or pass it with --context
