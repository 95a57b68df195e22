"""The rules for the user's input, with stable ids, and the notes that report them with file and line."""

from __future__ import annotations

from typing import NamedTuple

DOCS = "https://kubernetes.io/docs/"
NEEDS = "docs/applications/needs.md"
OPERATORS = "docs/applications/operators.md"
SNAPSHOTS = "docs/applications/snapshots.md"
KARMADA = "https://karmada.io/docs/userguide/scheduling/"


class Rule(NamedTuple):
    """An input rule: its stable id, its name, what it requires, and where that is documented."""

    id: str
    name: str
    claim: str
    source: str


RULES: tuple[Rule, ...] = (
    Rule("KC301", "readable", "Every input file can be read as YAML or JSON.", "https://yaml.org/spec/1.2.2/"),
    Rule(
        "KC302",
        "kubernetes-object",
        "Every document is a Kubernetes object with apiVersion, kind and a name.",
        DOCS + "concepts/overview/working-with-objects/#required-fields",
    ),
    Rule(
        "KC303",
        "served-api",
        "Every apiVersion is served by this Kubernetes version.",
        DOCS + "reference/using-api/deprecation-guide/",
    ),
    Rule(
        "KC304",
        "known-fields",
        "Every field exists. kubectl refuses unknown fields; older clients drop them silently.",
        DOCS + "reference/using-api/api-concepts/#field-validation",
    ),
    Rule(
        "KC305",
        "right-types",
        "Every field has the type that the API requires.",
        DOCS + "reference/using-api/api-concepts/#field-validation",
    ),
    Rule(
        "KC306",
        "declared-once",
        "No object is declared twice: the later file silently wins.",
        DOCS + "reference/kubectl/generated/kubectl_apply/",
    ),
    Rule(
        "KC307",
        "keys-once",
        "No key appears twice in a mapping, nor a variable in a container: the last one silently wins.",
        "https://yaml.org/spec/1.2.2/#3213-node-comparison",
    ),
    Rule("KC308", "rendered", "Templates are rendered.", "https://helm.sh/docs/helm/helm_template/"),
    Rule("KC309", "accepted", "The API server accepts every object.", DOCS + "reference/using-api/api-concepts/"),
    Rule(
        "KC310",
        "selector-matches",
        "The selector of a Service or PodDisruptionBudget matches pods.",
        DOCS + "concepts/services-networking/service/#defining-a-service",
    ),
    Rule(
        "KC311",
        "not-known",
        "The pods of every custom resource are known from these files.",
        DOCS + "concepts/extend-kubernetes/operator/",
    ),
    Rule(
        "KC312",
        "not-modelled",
        "Everything in the files that can change the verdict is modelled.",
        "docs/trust/README.md",
    ),
    Rule(
        "KC314",
        "class-exists",
        "The classes and volumes that objects name exist. Without a topology file, this is assumed.",
        DOCS + "concepts/storage/storage-classes/",
    ),
    Rule(
        "KC315",
        "known-workload",
        "Every workload and object that kchaos.yaml names is in the input, and its settings fit it.",
        "docs/applications/files.md",
    ),
    Rule(
        "KC316",
        "gates-open",
        "Something in the input removes the scheduling gates of its pods.",
        DOCS + "concepts/scheduling-eviction/pod-scheduling-readiness/",
    ),
    Rule(
        "KC317",
        "target-port",
        "The targetPort of a Service is a port of the pods that it selects.",
        DOCS + "concepts/services-networking/service/#field-spec-ports",
    ),
    Rule(
        "KC318",
        "probe-port",
        "The port that a probe names is a port of its container.",
        DOCS + "tasks/configure-pod-container/configure-liveness-readiness-startup-probes/",
    ),
    Rule(
        "KC319",
        "references-exist",
        "The ConfigMaps, Secrets, service accounts and claims that pods need exist.",
        DOCS + "tasks/configure-pod-container/configure-pod-configmap/#restrictions",
    ),
    Rule(
        "KC320",
        "governing-service",
        "The Service that a StatefulSet names exists.",
        DOCS + "concepts/workloads/controllers/statefulset/#stable-network-id",
    ),
    Rule(
        "KC321",
        "jobs-complete",
        "Every Job completes while the cluster comes up.",
        DOCS + "concepts/workloads/controllers/job/",
    ),
    Rule(
        "KC322",
        "fits-a-node",
        "A DaemonSet fits at least one node.",
        DOCS + "concepts/workloads/controllers/daemonset/#running-pods-on-select-nodes",
    ),
    Rule(
        "KC323",
        "makes-pods",
        "Every workload creates pods: it is not paused, not scaled to zero, and not deleted at once.",
        DOCS + "concepts/architecture/garbage-collection/#owners-dependents",
    ),
    Rule(
        "KC324",
        "roles-grant",
        "Bindings refer to service accounts and roles that exist, and each rule grants something.",
        DOCS + "reference/access-authn-authz/rbac/",
    ),
    Rule(
        "KC325",
        "autoscalers-work",
        "Every autoscaler has a target that exists, the requests that its metrics need, and that target to itself.",
        DOCS + "tasks/run-application/horizontal-pod-autoscale/",
    ),
    Rule(
        "KC326",
        "routes-resolve",
        "Every route of an Ingress or Gateway leads to a Service that exists, and no host and path is claimed twice.",
        DOCS + "concepts/services-networking/ingress/",
    ),
    Rule(
        "KC327",
        "selects-its-own",
        "No Service, PodDisruptionBudget, NetworkPolicy or rule of placement selects the pods of a foreign workload.",
        DOCS + "concepts/overview/working-with-objects/labels/#label-selectors",
    ),
    Rule(
        "KC328",
        "no-spare-node",
        "No workload depends on a node that only kchaos assumed, such as a spare one for its rollouts.",
        DOCS + "concepts/workloads/controllers/deployment/#max-unavailable",
    ),
    Rule(
        "KC329",
        "spread-holds",
        "A rule that keeps pods apart does so in every placement that the scheduler may choose, also after a rollout.",
        DOCS + "concepts/scheduling-eviction/topology-spread-constraints/",
    ),
    Rule(
        "KC330",
        "policies-let-through",
        "NetworkPolicies allow some client to reach every Service, and pods to reach the Services that they name.",
        DOCS + "concepts/services-networking/network-policies/",
    ),
    Rule(
        "KC331",
        "exercised",
        "Every user property is exercised: it is checked in at least one example, and its `when` becomes true.",
        "docs/applications/properties.md",
    ),
    Rule("KC332", "three-voters", "Members that vote can lose one of them.", "docs/applications/programs.md"),
    Rule(
        "KC333",
        "starts-in-order",
        "No pod waits for a quorum of pods that wait for it.",
        "docs/applications/programs.md",
    ),
    Rule(
        "KC334", "starts-unattended", "No program waits for a person after a restart.", "docs/applications/programs.md"
    ),
    Rule(
        "KC335",
        "hook-can-run",
        "The image has the shell that its command, probes and preStop hook need.",
        "docs/applications/programs.md",
    ),
    Rule("KC336", "sidecars-end", "No ordinary container keeps a Job from ending.", "docs/applications/programs.md"),
    Rule(
        "KC337",
        "renders-alike",
        "A chart draws no new password or setting at each upgrade.",
        "https://helm.sh/docs/chart_template_guide/functions_and_pipelines/#using-the-lookup-function",
    ),
    Rule("KC338", "waits-end", "What a pod needs can be reached, and does not wait for it.", NEEDS),
    Rule("KC339", "alive-alone", "No livenessProbe asks another Service.", NEEDS),
    Rule(
        "KC340",
        "policy-selects",
        "Every Karmada policy selects an object of the input, and a cluster for it.",
        KARMADA + "resource-propagating",
    ),
    Rule(
        "KC341",
        "policies-agree",
        "Karmada's policies contradict neither each other nor themselves.",
        KARMADA + "resource-propagating",
    ),
    Rule("KC342", "known-cluster", "Every cluster that a policy names exists.", "docs/applications/clusters.md"),
    Rule(
        "KC343",
        "propagated",
        "Every workload reaches a cluster, and so does what it needs there.",
        KARMADA + "propagate-dependencies",
    ),
    Rule(
        "KC344",
        "overrides-apply",
        "Every override can be applied, and gives a valid object.",
        KARMADA + "override-policy",
    ),
    Rule(
        "KC345", "clusters-known", "The input says where clusters and workloads are.", "docs/applications/clusters.md"
    ),
    Rule("KC350", "operator-accepts", "The operator of every custom resource accepts it.", OPERATORS),
    Rule("KC351", "recipes", "A recipe makes the pods of a custom resource as its operator would.", OPERATORS),
    Rule("KC352", "still-spread", "The pods of a workload run as far apart as new ones would be placed.", SNAPSHOTS),
    Rule("KC353", "all-ready", "Every pod of a real cluster is ready, so that its workload can spare one.", SNAPSHOTS),
    Rule("KC354", "spare-nodes-work", "No node whose room is needed is cordoned or not Ready.", SNAPSHOTS),
    Rule("KC355", "snapshot-whole", "A snapshot has all that decides a drain, and its copy behaves alike.", SNAPSHOTS),
    Rule(
        "KC356",
        "volume-follows",
        "A PersistentVolume in a directory of a node says which node, and the directory outlives a reboot.",
        DOCS + "concepts/storage/volumes/#hostpath",
    ),
    Rule(
        "KC357",
        "schedule-goes-on",
        "One run of a CronJob that hangs does not hold back all later ones.",
        DOCS + "concepts/workloads/controllers/cron-jobs/#concurrency-policy",
    ),
    Rule(
        "KC358", "context-fits", "A known image fits its securityContext and mounts.", "docs/applications/programs.md"
    ),
    Rule(
        "KC359",
        "definitions-first",
        "No Flux Kustomization has both a custom resource and the HelmRelease that brings its definition.",
        "https://fluxcd.io/flux/components/kustomize/kustomizations/#dependencies",
    ),
    Rule(
        "KC360",
        "stops-in-time",
        "No preStop hook waits for longer than its grace period, or than a node upgrade does.",
        DOCS + "concepts/workloads/pods/pod-lifecycle/#pod-termination",
    ),
    Rule(
        "KC361",
        "webhook-has-spare",
        "No single pod decides whether the pods of all namespaces can be created.",
        DOCS + "concepts/cluster-administration/admission-webhooks-good-practices/",
    ),
    Rule(
        "KC313", "hooks", "Helm hooks are treated as `helm install` does.", "https://helm.sh/docs/topics/charts_hooks/"
    ),
)
BY_ID = {rule.id: rule for rule in RULES}
ASSUMED = "objects that are assumed to exist"
"""The cause of notes on what pods need and the files lack. Most applications get their Secrets from elsewhere."""
UNBOUNDED = "CronJobs without a deadline"
"""The cause of KC357."""
UNGUARDED = "replicas with no budget and no spread"
"""The cause of that kind of KC329."""
FIXABLE = ("KC327", "KC328", "KC329")
"""The rules for which --fix has a recipe. No scenario shows their findings."""


class Note(NamedTuple):
    """A remark on the input. ``level`` is error, warning, info, or unknown (missing facts may affect the verdict).

    A note above info becomes a finding. If it has no ``object``, its fingerprint is made from its file and message, so
    rewording that message breaks the baselines and ``accept`` entries of users.
    """

    rule: str
    level: str
    file: str
    line: int
    message: str
    hint: str = ""
    object: str = ""
    cause: str = ""
    formerly: tuple[str, ...] = ()
    """Both as those of a violation."""
    set_by: str = ""
    input: str = ""
    """The name of the rendered text, which stands for ``file`` in the fingerprint."""

    def __str__(self) -> str:
        where = f"{self.file}:{self.line}" if self.line else self.file
        return f"{where}: {self.message}" + (f" ({self.hint})" if self.hint else "")
