"""The advice for each cause, and the parts of a Kubernetes message that identify the cause.

:mod:`kchaos.properties.advice` picks the cause from the objects and the run. Every row needs a test that simulates the
advised change and shows that the finding goes away (tests/properties/test_advice_texts.py).
"""

from __future__ import annotations

from typing import NamedTuple

SCHEDULER, API, WAITS = "scheduler", "API server", "what pods wait for"
POLICY_DENIAL = "' denied request: "
"""In the refusals of admission policies, after the binding's name."""


class Remedy(NamedTuple):
    """A cause and its advice. The first row with one of its ``keywords`` in a message from ``by`` is used."""

    cause: str
    advice: str
    by: str = ""
    keywords: tuple[str, ...] = ()


ADD_PDB = "add a PodDisruptionBudget"
"""Begins the last clause of an advice. That clause is replaced if the files have a budget that is refused."""
_TOPOLOGY = "--topology with the output of kubectl get nodes -o yaml"
TABLE: tuple[Remedy, ...] = (
    # a pod can't be scheduled
    Remedy(
        "hostPort conflict",
        "a hostPort allows one pod per node: run no more replicas than nodes (one fewer for rollouts), "
        "or use a Service instead",
        SCHEDULER,
        ("free ports",),
    ),
    Remedy(
        "anti-affinity conflict",
        "make the anti-affinity preferred, or have one more node than replicas (a rollout needs an extra pod)",
        SCHEDULER,
        ("anti-affinity",),
    ),
    Remedy(
        "spread too strictly",
        "set whenUnsatisfiable: ScheduleAnyway, raise maxSkew, or have nodes in every zone that the constraint counts",
        SCHEDULER,
        ("topology spread",),
    ),
    Remedy(
        "spread over a lost zone",
        "nothing, if the other pods can carry the load: it waits until its nodes are back. "
        "`nodeTaintsPolicy: Honor` in the topologySpreadConstraint lets it use the remaining nodes",
    ),
    Remedy(
        "its disk's zone is full",
        "the volume's zone is full: use a StorageClass that replicates across zones, or add a node to that zone",
        SCHEDULER,
        ("volume node affinity", "PersistentVolume's node affinity"),
    ),
    Remedy(
        "a disk in a lost zone",
        "use a StorageClass that replicates across zones{more}, "
        "or accept in kchaos.yaml that it goes down with its zone",
    ),
    Remedy(
        "no provisioner",
        "nothing provisions its volume: use a StorageClass that exists, or add a PersistentVolume (--context)",
        SCHEDULER,
        ("unbound immediate",),
    ),
    Remedy(
        "missing PVC",
        "add the PVC that it refers to: it is not in these files (--context)",
        SCHEDULER,
        ("persistentvolumeclaim",),
    ),
    Remedy(
        "insufficient resources",
        "lower its requests, or use more or larger nodes (--nodes, --topology)",
        SCHEDULER,
        ("nsufficient",),
    ),
    Remedy("too many pods", "use more nodes (--nodes, --topology)", SCHEDULER, ("Too many pods",)),
    Remedy(
        "no such node",
        f"no node has the label it selects: describe your nodes ({_TOPOLOGY})",
        SCHEDULER,
        ("node affinity/selector", "node selector"),
    ),
    Remedy(
        "a label that no node has",
        "it selects {label}, and {theirs}: correct its nodeSelector or node affinity, or label a node. "
        f"If these are not yours, describe your nodes ({_TOPOLOGY})",
    ),
    Remedy(
        "a volume on a node that it may not use",
        "the volume of PVC {claim} is on {node}, which its nodeSelector or affinity rules out: let it run there, "
        "or copy the data to a volume that it can reach",
    ),
    Remedy(
        "its nodes are tainted",
        "the nodes that its nodeName, nodeSelector or affinity allows have the taint {taint}: tolerate it",
    ),
    Remedy("a daemon has its port", "{holder} holds hostPort {port} on each node: take another, or use a Service"),
    Remedy("one node for all", "no other node can run its pods: add one{more}"),
    Remedy(
        "its nodes are down",
        "all nodes that its nodeSelector or affinity allows are full or down: let it run on others too, "
        "or accept that it waits",
    ),
    Remedy("tainted", "tolerate the taint, or add nodes without it (--topology)", SCHEDULER, ("untolerated taint",)),
    Remedy("no device", f"no node has {{device}} available: describe your nodes ({_TOPOLOGY})"),
    Remedy(
        "preempted",
        "leave capacity for one more pod (lower requests, more or larger nodes), "
        "or set preemptionPolicy: Never on PriorityClass {name}; "
        "if these pods matter more, give them a higher priorityClassName",
    ),
    # pods can't be created
    Remedy(
        "the webhook's own pods",
        "exclude the webhook's own namespace (namespaceSelector), run two replicas of its backend, "
        "or set failurePolicy: Ignore",
        API,
        ("failed calling webhook",),
    ),
    Remedy(
        "refused by a policy",
        "change the pod template so that this admission policy accepts it, or exclude it in the binding",
        API,
        (POLICY_DENIAL,),
    ),
    Remedy(
        "refused by a webhook",
        "change the pod template so that this webhook accepts it, or exclude it with the webhook's objectSelector",
        API,
        ("denied the request",),
    ),
    Remedy(
        "failing condition",
        "correct the webhook's matchConditions: test optional fields with has()",
        API,
        ("' resulted in error: ",),
    ),
    Remedy(
        "stated priority",
        "remove `priority` and `preemptionPolicy` from the pod template, and name a PriorityClass that has them",
        API,
        ("must not be provided in pod spec",),
    ),
    Remedy("stated overhead", "remove `overhead`: pods get it from their RuntimeClass", API, ("defined Overhead",)),
    Remedy("over quota", "raise the ResourceQuota, or request less", API, ("exceeded quota",)),
    Remedy(
        "quota requires resources",
        "the ResourceQuota requires these values on every container: set them, "
        "or give the namespace a LimitRange with defaults",
        API,
        ("must specify",),
    ),
    Remedy(
        "Pod Security violation",
        "add the missing settings to securityContext, or change the namespace's pod-security.kubernetes.io/enforce",
        API,
        ("violates PodSecurity",),
    ),
    Remedy(
        "no priority class", "add the PriorityClass: it is not in these files (--context)", API, ("no PriorityClass",)
    ),
    Remedy("outside LimitRange", "stay within the namespace's LimitRange", API, ("usage per",)),
    Remedy(
        "too long a name",
        "give it a shorter name: the names derived from it are longer",
        API,
        ("63 characters", "253 characters", "63 bytes", "253 bytes"),
    ),
    # a rollout is stuck
    Remedy(
        "ReplicaSet over quota",
        "raise the ResourceQuota: a rollout needs an extra ReplicaSet, and old ones count too (revisionHistoryLimit)",
    ),
    Remedy(
        "a surge over quota",
        "raise the ResourceQuota to fit one more pod, or stop an old pod first: maxUnavailable: 1 and maxSurge: 0",
    ),
    Remedy(
        "two daemons on a node",
        "the new pod does not fit beside the old one: write maxSurge: 0 and maxUnavailable: 1",
    ),
    Remedy(
        "rollout with ReadWriteOnce",
        "a ReadWriteOnce volume can't be on two nodes: use strategy: {{type: Recreate}}, "
        "or a StatefulSet with one PVC per pod",
    ),
    Remedy("no room for a surge", "{advice}, or stop an old pod first: maxUnavailable: 1 and maxSurge: 0"),
    # a rollout stops all pods
    Remedy(
        "Recreate",
        "strategy Recreate stops all pods before it creates new ones: use RollingUpdate with maxUnavailable: 0, "
        "if a new pod finds room and gets ready beside an old one (not so if only the leader is ready); "
        "otherwise set the allowed downtime in kchaos.yaml (outage_s)",
    ),
    Remedy("all at once", "{setting} lets a rollout stop {whom}: set maxUnavailable: 0 and maxSurge: 1"),
    Remedy(
        "all daemons at once",
        "maxUnavailable: {value} lets a rollout stop all {want} pods at once: set maxUnavailable: 1",
    ),
    Remedy(
        "several members at once",
        "maxUnavailable: {value} lets a rollout stop {most} of its {want} pods at once "
        "(a StatefulSet follows it since Kubernetes 1.37): set maxUnavailable: 1",
    ),
    Remedy("ready too early", "add a readinessProbe that succeeds only when the container can serve requests"),
    # pods on one node, in one zone, or only one
    Remedy(
        "all in one zone",
        "spread the pods over zones: topologySpreadConstraints on topology.kubernetes.io/zone "
        "(in a Deployment, with matchLabelKeys: [pod-template-hash])",
    ),
    Remedy(
        "all on one node",
        "spread the pods over nodes: topologySpreadConstraints on kubernetes.io/hostname "
        "with whenUnsatisfiable: DoNotSchedule (in a Deployment, also matchLabelKeys: [pod-template-hash])",
    ),
    Remedy(
        "kept in one place",
        "its nodeName, nodeSelector or affinity allows only {place}: let it run elsewhere, too{more}",
    ),
    Remedy(
        "one disk for all",
        "use a ReadWriteMany volume or, if no pod needs the files of another, a StatefulSet with one PVC per pod. "
        "Either takes a new PVC: keep {claim} until its data is copied. If it is a database, run one pod instead",
    ),
    Remedy(
        "a database twice on one disk",
        "two pods of {program} must never write to the same files: run one replica, with strategy: {{type: Recreate}}",
    ),
    Remedy(
        "one pod",
        "{more}, spread over nodes and zones, if two can run side by side; "
        "otherwise set the allowed downtime in kchaos.yaml (outage_s)",
    ),
    Remedy(
        "meant to run alone",
        "a StatefulSet of one, or strategy Recreate, suggests that it must run alone (a guess): run two only if it "
        "elects a leader or shares its work; or set the allowed downtime in kchaos.yaml (outage_s)",
    ),
    Remedy(
        "started by hand",
        "let it start unattended (Vault: auto-unseal), or have someone on call to start it: "
        "until then it serves no requests",
    ),
    Remedy(
        "stays on a dead node",
        "it tolerates node.kubernetes.io/unreachable forever, so nothing moves it off a dead node: "
        "tolerate only the taints you need, or give that toleration `tolerationSeconds: 300`",
    ),
    Remedy(
        "one pod with a disk",
        "a second pod on another node can't use PVC {claim}: make it ReadWriteMany and run two, "
        "if they can share one disk; or set the allowed downtime in kchaos.yaml (outage_s)",
    ),
    Remedy(
        "one database",
        "{how}; or set the allowed downtime in kchaos.yaml (outage_s)",
    ),
    Remedy(
        "held by a dead node",
        "add a manual step to your runbook: once you are sure that the node is off, "
        "`kubectl taint nodes NODE node.kubernetes.io/out-of-service=nodeshutdown:NoExecute` frees {what} "
        "for another node",
    ),
    Remedy("a bare pod", "run it as a Deployment or StatefulSet{more}"),
    # quorum is lost
    Remedy(
        "members in few zones",
        "spread the members over three zones: topologySpreadConstraints on topology.kubernetes.io/zone "
        "with DoNotSchedule",
    ),
    Remedy("four members", "run three or five members: of four in three zones, two always share one"),
    Remedy(
        "members on few nodes",
        "spread the members over nodes: topologySpreadConstraints on kubernetes.io/hostname with DoNotSchedule",
    ),
    Remedy(
        "no PDB",
        f"{ADD_PDB} (apiVersion: policy/v1) with maxUnavailable: 1 for its pods: it makes the second drain wait",
    ),
    Remedy("PDB too loose", "PDB {name} allows several evictions at once: set maxUnavailable: 1"),
    # requests are lost in planned operations
    Remedy("ends at SIGTERM", "keep serving while endpoints are removed: add {what}"),
    Remedy(
        "one container ends first",
        "{whom} exits as soon as its pod is deleted, while {other} waits: give it a preStop hook too, "
        "`sleep: {{seconds: {seconds}}}`",
    ),
    Remedy(
        "unready endpoints",
        "remove publishNotReadyAddresses from the Service that clients use, once members that need it to find each "
        "other have a headless one",
    ),
    # a drain is blocked
    Remedy(
        "overlapping PDBs",
        "PDBs {names} select the same pod, so every eviction fails: keep only one of them, "
        "or let each select its own pods",
    ),
    Remedy(
        "PDB allows no eviction",
        "PDB {name} ({key}: {value}) allows no disruption of {whom}: set maxUnavailable: 1{more}",
    ),
    Remedy(
        "PDB above replicas",
        "PDB {name} requires {value} pods but selects only {expected}: set maxUnavailable: 1, "
        "or a percentage in quotes{more}",
    ),
    Remedy(
        "PDB with unhealthy pods",
        "PDB {name} would allow it if all {expected} pods were ready: fix the {broken} not ready; "
        "unhealthyPodEvictionPolicy: AlwaysAllow lets unhealthy pods be evicted",
    ),
    Remedy(
        "PDB at its limit",
        "PDB {name} is at its limit of {lost} of {expected} pods unavailable: drain one node at a time{more}",
    ),
    # slow starts, and problems that last as long as a fault
    Remedy(
        "killed while it starts",
        "add a startupProbe to container {container}: the {handler} of its livenessProbe, "
        "with periodSeconds: 10 and failureThreshold: 30 (5 minutes; the livenessProbe waits until it has succeeded)",
    ),
    Remedy(
        "too little time to start",
        "give container {container} more time to start: set periodSeconds: 10 "
        "and failureThreshold: 30 on its startupProbe (5 minutes)",
    ),
    Remedy(
        "waits for a dead node",
        "set maxUnavailable: {share} in updateStrategy.rollingUpdate, "
        "so that updates continue in a cluster where some nodes are always down",
    ),
    # pods do not come up
    Remedy(
        "too slow for its livenessProbe",
        "add a startupProbe whose failureThreshold * periodSeconds exceeds the start time, "
        "or set the real start time in kchaos.yaml (start_s)",
        WAITS,
        ("liveness probe gives up",),
    ),
    Remedy(
        "too slow for its startupProbe",
        "raise failureThreshold * periodSeconds of the startupProbe above the start time, "
        "or set the real start time in kchaos.yaml (start_s)",
        WAITS,
        ("startup probe gives up",),
    ),
    Remedy(
        "an init container fails",
        "correct the command of that init container, or remove it: no container starts before it has succeeded",
        WAITS,
        ("command of init container",),
    ),
    Remedy("a command fails", "correct the command of that container", WAITS, ("command of container",)),
    Remedy(
        "a container stays down",
        "remove that container's restartPolicy: nothing replaces a pod in which one container stays down",
        WAITS,
        ("its own restartPolicy",),
    ),
    Remedy(
        "long probe delay",
        "lower initialDelaySeconds: a startupProbe waits only as long as needed",
        WAITS,
        ("does not run before",),
    ),
    Remedy(
        "out of memory",
        "raise its memory limit, or set its real usage in kchaos.yaml (memory)",
        WAITS,
        ("more memory than its limit",),
    ),
    # Jobs
    Remedy("past its deadline", "raise activeDeadlineSeconds"),
    Remedy(
        "out of tries",
        "raise backoffLimit, if retries are safe; with restartPolicy: Never, a podFailurePolicy with action: Ignore "
        "on condition DisruptionTarget does not count pods stopped by a drain or a lost node",
    ),
    Remedy("an index out of tries", "raise backoffLimitPerIndex, if an index is safe to retry"),
    Remedy(
        "a policy that fails killed pods",
        "remove exit codes 137 and 143 from the FailJob rule: killed containers exit with them, "
        "and a retry may succeed",
    ),
    Remedy(
        "a disk on another node",
        "give the other pods a required podAffinity on kubernetes.io/hostname to {holder}{more}",
    ),
    Remedy("a disk of one pod", "let the other pods get the data over the network: mount it only in {holder}{more}"),
    # pitfalls of drains, rollbacks and deletion
    Remedy("held by a finalizer", "make sure that the finalizers of its pods are removed when they terminate"),
    Remedy(
        "behind a broken pod",
        "nothing to change: this is how StatefulSets work (documented as forced rollback); "
        "after reverting a template, delete its broken pod",
    ),
    Remedy(
        "zero grace period",
        "set terminationGracePeriodSeconds: 30, or leave it out: 0 is unsafe in a StatefulSet",
    ),
    # webhooks that fail closed
    Remedy(
        "webhook deadlock",
        "exclude its own namespace: namespaceSelector: {{matchExpressions: [{{key: kubernetes.io/metadata.name, "
        "operator: NotIn, values: [{space}]}}]}}; or set failurePolicy: Ignore",
    ),
    Remedy(
        "webhook deadlock among others",
        "exclude its own pods: objectSelector: {{matchExpressions: [{{key: {key}, operator: NotIn, "
        "values: [{value}]}}]}}. Any pod can take that label, so if it enforces a policy, move it to a namespace of "
        "its own and exclude that",
    ),
    Remedy("webhook stays down", "check why the webhook's backend does not recover, or set failurePolicy: Ignore"),
    Remedy("a webhook of one pod", "run two or more replicas of the webhook's backend, spread over nodes"),
    # data loss, and quorums across workloads
    Remedy("data in its pod", "keep it on a volume: {how}"),
    Remedy("a cache", "fine for a cache; if it holds other data too: {how}"),
    Remedy(
        "members not spread",
        "keep the members apart: give their pods a common label, and select it in topologySpreadConstraints on "
        "kubernetes.io/hostname and topology.kubernetes.io/zone and in a PodDisruptionBudget with maxUnavailable: 1, "
        "in place of those that they have{zones}",
    ),
    # needs
    Remedy("hangs on one pod", "{how}. If {caller} answers without it, write `optional` under needs in kchaos.yaml"),
    Remedy("waits in a ring", "remove one wait of the ring, and let that program try again by itself"),
    Remedy("no such port", "ask a port that {target} has"),
    Remedy("another resolver", "write dnsPolicy: ClusterFirstWithHostNet, or ClusterFirst if it has no hostNetwork"),
    Remedy("a policy in the way", "allow it: ingress for the pods of {target}, and egress for the calling pods"),
    Remedy("a policy against DNS", "add an egress rule for port 53, protocol UDP and TCP, to kube-system"),
    Remedy("what it needs has no pod", "run a pod behind {target}, or do without it"),
    Remedy("liveness asks another", "let the livenessProbe check only its own process"),
    Remedy("exits without it", "let the program try {target} again by itself, instead of exiting"),
    Remedy(
        "readiness asks another",
        "let the readinessProbe check only its own process: no other pod reaches {target} either, so users get "
        "nothing instead of an error page",
    ),
    # nodes run out of memory
    Remedy(
        "a leak",
        "give container {container} a memory limit and an equal request, so that it is OOM-killed alone",
    ),
    Remedy("use above the request", "request what it uses: set requests.memory of its containers to {used}"),
    Remedy("limits overcommit", "make requests.memory of its containers equal to limits.memory, by changing either"),
    # API calls
    Remedy("missing permission", "bind {account} to {rules}"),
    Remedy(
        "no such account",
        "recreate the ServiceAccount {account} and restart its pods: their tokens belong to the old one",
    ),
    Remedy("recreated account", "restart its pods: their tokens belong to the previous ServiceAccount"),
    Remedy("missing object", "add the object, or pass it with --context"),
)
REMEDIES = {row.cause: row for row in TABLE}


def remedy(cause: str, **values: object) -> str:
    """Return the advice for a cause, with its placeholders filled from ``values``."""
    return REMEDIES[cause].advice.format(**values)


def advice_for_message(by: str, message: str) -> str:
    """Return the advice for a message from the source ``by``; empty if the message shows no known cause."""
    return REMEDIES[cause].advice if (cause := cause_in_message(by, message)) else ""


def cause_in_message(by: str, message: str) -> str:
    """Return the cause that a message from the source ``by`` shows; empty if it is not in the table."""
    return next((row.cause for row in TABLE if row.by == by and any(part in message for part in row.keywords)), "")
