"""From cause to advice, in one table: what to change, and what in a message of Kubernetes names the cause.

Which cause it is, the objects and the run decide (:mod:`kchaos.properties.advice`). Each row has a test in which the advised change, simulated,
ends the finding (tests/properties/test_advice_texts.py): what can't be shown so is no advice.
"""

from __future__ import annotations

from typing import NamedTuple

SCHEDULER, API, WAITS = "scheduler", "API server", "what pods wait for"


class Remedy(NamedTuple):
    """One row. ``told``: parts of a message of ``by`` that name the cause; the first row that fits is taken."""

    cause: str
    advice: str
    by: str = ""
    told: tuple[str, ...] = ()


_TOPOLOGY = "--topology with the output of kubectl get nodes -o yaml"
TABLE: tuple[Remedy, ...] = (
    # a pod finds no node
    Remedy(
        "its port is taken",
        "a hostPort lets one pod a node in: run no more replicas than nodes (one less while rolling), or use a Service instead",
        SCHEDULER,
        ("free ports",),
    ),
    Remedy(
        "kept apart",
        "make the anti-affinity preferred, or have one node more than replicas (a rollout needs room for one more)",
        SCHEDULER,
        ("anti-affinity",),
    ),
    Remedy(
        "spread too strictly",
        "whenUnsatisfiable: ScheduleAnyway, or a larger maxSkew, or nodes in every zone the constraint counts",
        SCHEDULER,
        ("topology spread",),
    ),
    Remedy(
        "spread over a lost zone",
        "nothing, if the others can carry the load: its place is kept free until its nodes are back. `nodeTaintsPolicy: Honor` in the"
        " topologySpreadConstraint lets it go to those that are left",
    ),
    Remedy(
        "its disk's zone is full",
        "the volume's zone has no room: use a StorageClass that replicates over zones, or a node more in its zone",
        SCHEDULER,
        ("volume node affinity", "PersistentVolume's node affinity"),
    ),
    Remedy(
        "a disk in a lost zone",
        "use a StorageClass that replicates over zones, or accept in kchaos.yaml that it is away with its zone",
    ),
    Remedy(
        "nothing makes its volume",
        "nothing provides its volume: name a StorageClass that exists, or bring a PersistentVolume (--context)",
        SCHEDULER,
        ("unbound immediate",),
    ),
    Remedy(
        "no claim",
        "bring the claim it names: it is not in these files (--context)",
        SCHEDULER,
        ("persistentvolumeclaim",),
    ),
    Remedy(
        "no room", "lower its requests, or give more or larger nodes (--nodes, --topology)", SCHEDULER, ("nsufficient",)
    ),
    Remedy("too many pods", "give more nodes (--nodes, --topology)", SCHEDULER, ("Too many pods",)),
    Remedy(
        "no such node",
        f"no node has the label it selects: give your nodes ({_TOPOLOGY})",
        SCHEDULER,
        ("node affinity/selector", "node selector"),
    ),
    Remedy(
        "its nodes are down",
        "all nodes that its nodeSelector or affinity allows are full or down: let it run on others too, or accept that it waits",
    ),
    Remedy("tainted", "tolerate the taint, or give nodes without it (--topology)", SCHEDULER, ("untolerated taint",)),
    Remedy("no device", f"no node has {{device}} to give: say what yours have ({_TOPOLOGY})"),
    Remedy(
        "preempted",
        "have room for one pod more (lower requests, more or larger nodes), or give PriorityClass {name} preemptionPolicy: Never",
    ),
    # pods can't be made
    Remedy(
        "the webhook's own pods",
        "let the webhook leave its own pods' namespace out (namespaceSelector), run two replicas of what answers it,"
        " or failurePolicy: Ignore",
        API,
        ("failed calling webhook",),
    ),
    Remedy("over quota", "raise the ResourceQuota, or ask for less", API, ("exceeded quota",)),
    Remedy(
        "the quota wants numbers",
        "the ResourceQuota wants every container to say that: write it, or give the namespace a LimitRange with defaults",
        API,
        ("must specify",),
    ),
    Remedy(
        "not secure enough",
        "write into securityContext what it misses, or give the namespace another pod-security.kubernetes.io/enforce",
        API,
        ("violates PodSecurity",),
    ),
    Remedy(
        "no priority class", "bring the PriorityClass: it is not in these files (--context)", API, ("no PriorityClass",)
    ),
    Remedy("out of bounds", "keep to the bounds of the namespace's LimitRange", API, ("usage per",)),
    Remedy(
        "too long a name",
        "give it a shorter name: what is made of it gets a longer one",
        API,
        ("63 characters", "253 characters"),
    ),
    # a rollout never ends
    Remedy(
        "a set over quota",
        "raise the ResourceQuota: a rollout needs a ReplicaSet more, and old ones count too (revisionHistoryLimit)",
    ),
    Remedy(
        "a surge over quota",
        "raise the ResourceQuota by the room of one pod, or let one go first: maxUnavailable: 1 and maxSurge: 0",
    ),
    Remedy(
        "a disk for one node",
        "a ReadWriteOnce volume can't be on two nodes: strategy: {{type: Recreate}}, or a StatefulSet with a claim for each pod",
    ),
    Remedy("no room for a surge", "{advice}, or let one pod go first: maxUnavailable: 1 and maxSurge: 0"),
    # a rollout takes all pods
    Remedy(
        "Recreate",
        "strategy Recreate takes all pods away before it makes new ones: use RollingUpdate with maxUnavailable: 0",
    ),
    Remedy("all at once", "{setting} lets a rollout take {whom}: write maxUnavailable: 0 and maxSurge: 1"),
    Remedy(
        "all daemons at once",
        "maxUnavailable: {value} lets a rollout take all {want} pods at once: write maxUnavailable: 1",
    ),
    Remedy("ready too early", "add a readinessProbe that succeeds only when requests are answered"),
    # pods on one node, in one zone, or only one
    Remedy("all in one zone", "spread the pods over zones: topologySpreadConstraints on topology.kubernetes.io/zone"),
    Remedy(
        "all on one node",
        "spread the pods over nodes: topologySpreadConstraints on kubernetes.io/hostname with whenUnsatisfiable: DoNotSchedule",
    ),
    Remedy(
        "kept in one place",
        "its nodeName, nodeSelector or affinity allows only {place}: let it run elsewhere, too{more}",
    ),
    Remedy(
        "one disk for all",
        "its pods share the ReadWriteOnce claim {claim}, and so one node: a StatefulSet with a claim for each pod, or ReadWriteMany",
    ),
    Remedy(
        "one pod",
        "{more}, spread over nodes and zones, if two may work side by side; else say in kchaos.yaml how long it may be away (outage_s)",
    ),
    Remedy(
        "started by hand",
        "let it start without anybody (a vault: auto-unseal), or have somebody on call who does it: until then it serves nobody",
    ),
    Remedy(
        "stays on a dead node",
        "it tolerates node.kubernetes.io/unreachable for ever, so nothing moves it off a dead node: tolerate only the taints that are meant,"
        " or give that toleration `tolerationSeconds: 300`",
    ),
    Remedy(
        "one pod with a disk",
        "a second pod on another node can't use the ReadWriteOnce claim {claim}: make it ReadWriteMany and run two, if they"
        " may work side by side on one disk; or say in kchaos.yaml how long it may be away (outage_s)",
    ),
    Remedy(
        "one database",
        "two pods of {program} would be two databases: let it replicate by its own means, or say in kchaos.yaml how long it may be"
        " away (outage_s)",
    ),
    Remedy(
        "held by a dead node",
        "nothing does that by itself: once the node is surely off, `kubectl taint nodes NODE"
        " node.kubernetes.io/out-of-service=nodeshutdown:NoExecute` sets {what} free for another node; write it into your runbook",
    ),
    Remedy("a bare pod", "let a Deployment or StatefulSet make it{more}"),
    # fewer than a quorum
    Remedy(
        "members in few zones",
        "spread the members over three zones: topologySpreadConstraints on topology.kubernetes.io/zone with DoNotSchedule",
    ),
    Remedy(
        "members on few nodes",
        "spread the members over nodes: topologySpreadConstraints on kubernetes.io/hostname with DoNotSchedule",
    ),
    Remedy(
        "no budget",
        "let a PodDisruptionBudget (apiVersion: policy/v1) with maxUnavailable: 1 select its pods: it keeps two drains apart",
    ),
    Remedy("a budget that allows too much", "budget {name} lets several pods go at once: write maxUnavailable: 1"),
    # requests are lost when people do what they mean to do
    Remedy("ends at SIGTERM", "keep serving while endpoints are taken away: {what}"),
    Remedy(
        "one container ends first",
        "{whom} ends at once when its pod is deleted, while {other} waits: give it such a preStop hook too,"
        " `sleep: {{seconds: {seconds}}}`",
    ),
    # a drain never ends
    Remedy(
        "two budgets",
        "budgets {names} select the same pod, and no eviction works then: leave one of them, or let each select its own pods",
    ),
    Remedy(
        "a budget that lets none go",
        "budget {name} ({key}: {value}) allows no disruption of {whom}: write maxUnavailable: 1{more}",
    ),
    Remedy(
        "a budget that asks for more than there is",
        "budget {name} asks for {value} pods and there are {expected}: write maxUnavailable: 1, or a"
        " percentage in quotes{more}",
    ),
    Remedy(
        "a budget of broken pods",
        "budget {name} would allow it if all {expected} pods were ready: mend what keeps {broken} from it; "
        "unhealthyPodEvictionPolicy: AlwaysAllow lets broken pods go",
    ),
    Remedy(
        "as many away as the budget allows",
        "budget {name} allows {lost} of {expected} pods to be away, and they are: drain one node at a time, or {more}",
    ),
    # what starts slowly, and what lasts as long as a fault
    Remedy(
        "killed while it starts",
        "add a startupProbe to container {container}: the {asked} of its livenessProbe, with periodSeconds: 10 and"
        " failureThreshold: 30 (5 minutes; the livenessProbe waits until it has succeeded)",
    ),
    Remedy(
        "too little time to start",
        "give container {container} more time to start: its startupProbe with periodSeconds: 10 and failureThreshold: 30"
        " waits 5 minutes",
    ),
    Remedy(
        "waits for a dead node",
        "write maxUnavailable: {share} into updateStrategy.rollingUpdate, so that updates go on where some nodes are"
        " always down",
    ),
    # pods do not come up
    Remedy(
        "too slow for its livenessProbe",
        "add a startupProbe whose failureThreshold * periodSeconds is longer than that, or say in kchaos.yaml how long it"
        " takes: start_s",
        WAITS,
        ("liveness probe gives up",),
    ),
    Remedy(
        "too slow for its startupProbe",
        "make failureThreshold * periodSeconds of the startupProbe longer than that, or say in kchaos.yaml how long it"
        " takes: start_s",
        WAITS,
        ("startup probe gives up",),
    ),
    Remedy(
        "asked too late",
        "lower initialDelaySeconds: a startupProbe waits no longer than it must",
        WAITS,
        ("does not ask before",),
    ),
    Remedy(
        "out of memory",
        "raise its memory limit, or say in kchaos.yaml what it uses: memory",
        WAITS,
        ("more memory than its limit",),
    ),
    # Jobs
    Remedy("past its deadline", "raise activeDeadlineSeconds"),
    Remedy(
        "out of tries",
        "raise backoffLimit, if it can be repeated; with restartPolicy: Never, a podFailurePolicy with action: Ignore on condition"
        " DisruptionTarget does not count pods that a drain or a lost node ends",
    ),
    Remedy("an index out of tries", "raise backoffLimitPerIndex, if an index can be repeated"),
    Remedy(
        "a policy that fails killed pods",
        "leave exit codes 137 and 143 out of the FailJob rule: containers that are killed end with them, and a new"
        " try may succeed",
    ),
    Remedy(
        "a disk on another node",
        "give its pods a podAffinity to whoever uses the volume, so that they share its node; or a class with ReadWriteMany",
        WAITS,
        ("Multi-Attach error",),
    ),
    # what people have to know of drains, templates and deletion
    Remedy("held by a finalizer", "let the finalizers of its pods be taken away when they end"),
    Remedy(
        "behind a broken pod",
        "nothing to change: it is how StatefulSets work (documented as forced rollback); after undoing a template, delete its broken pod",
    ),
    Remedy(
        "deleted without asking",
        "write terminationGracePeriodSeconds: 30, or leave it out: 0 is unsafe in a StatefulSet",
    ),
    # webhooks that fail closed
    Remedy(
        "asked about its own pods",
        "leave its own namespace out: namespaceSelector: {{matchExpressions: [{{key: kubernetes.io/metadata.name, operator: NotIn,"
        " values: [{space}]}}]}}; or failurePolicy: Ignore",
    ),
    Remedy("a webhook that stays away", "see why what answers it does not come back; or failurePolicy: Ignore"),
    Remedy("a webhook of one pod", "run two or more replicas of what answers it, spread over nodes"),
    # data, and members of several workloads
    Remedy("data in its pod", "keep it on a volume: {how}"),
    Remedy("a cache", "right for a cache; if more is kept in it: {how}"),
    Remedy(
        "members side by side",
        "keep the members apart: give their pods a label that all share, and topologySpreadConstraints over it on kubernetes.io/hostname and"
        " topology.kubernetes.io/zone; a PodDisruptionBudget over that label with maxUnavailable: 1",
    ),
    # calls of the API server
    Remedy("a call without a right", "bind to {account} {rules}"),
    Remedy(
        "no such account",
        "bring the ServiceAccount {account} back, and restart its pods: their tokens are of the old one",
    ),
    Remedy("an account made anew", "restart its pods: their tokens are of the ServiceAccount that was there before"),
    Remedy("asks for what is not there", "add the object, or give it with --context"),
)
REMEDIES = {row.cause: row for row in TABLE}


def remedy(cause: str, **words: object) -> str:
    """Return what to change about a cause, ``words`` put in."""
    return REMEDIES[cause].advice.format(**words)


def told(by: str, message: str) -> str:
    """Return what to change from a message of the scheduler or the API server; empty if it names no known cause."""
    return REMEDIES[cause].advice if (cause := cause_told(by, message)) else ""


def cause_told(by: str, message: str) -> str:
    """Return the cause that a message of the scheduler or the API server names; empty if it is none of the table."""
    return next((row.cause for row in TABLE if row.by == by and any(part in message for part in row.told)), "")
