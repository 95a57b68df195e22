"""Each row of the table of advice: a finding that gives it, and the same application as advised, in which the finding is gone."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

import msgspec
import pytest

from kchaos.check.property import Severity, Violation
from kchaos.engine.environment.volume_claims import SHOWN
from kchaos.engine.inputs.settings import Settings
from kchaos.engine.simulation.boot import System
from kchaos.engine.simulation.system import build, inputs_of
from kchaos.models.topology import NodeSpec, Topology
from kchaos.properties.advice_texts import REMEDIES
from kchaos.scenario import At, Step
from tests.support import SITUATIONS, loaded, one, step

Obj = dict[str, Any]
WEB = "Deployment/default/web"
PROBE: Obj = {"readinessProbe": {"tcpSocket": {"port": 80}}}
HOOK: Obj = {"lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}
BOX: Obj = {"name": "app", "image": "registry.example/app:1", "ports": [{"containerPort": 80}], **PROBE, **HOOK}
LABELS = {"app": "web"}
SELECTOR = {"matchLabels": LABELS}


def obj(kind: str, name: str, version: str = "v1", **more: Any) -> Obj:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **more}


def app(
    kind: str = "Deployment",
    replicas: int | None = 2,
    box: Obj | None = None,
    pod: Obj | None = None,
    name: str = "web",
    **spec: Any,
) -> Obj:
    """Return a workload: what is in ``box`` goes into its container, None takes away; what is in ``pod`` into its pods."""
    container = {key: value for key, value in {**BOX, **(box or {})}.items() if value is not None}
    labels = LABELS if name == "web" else {"app": name}
    meta = {"labels": labels, **(pod or {}).pop("metadata", {})} if pod else {"labels": labels}
    template = {"metadata": meta, "spec": {"containers": [container], **(pod or {})}}
    count = {} if replicas is None else {"replicas": replicas}
    return obj(kind, name, "apps/v1", spec={**count, "selector": {"matchLabels": labels}, "template": template, **spec})


def rolling(unavailable: int | str, surge: int | str = 0) -> Obj:
    return {"strategy": {"rollingUpdate": {"maxUnavailable": unavailable, "maxSurge": surge}}}


def budget(name: str = "web", **spec: Any) -> Obj:
    return obj("PodDisruptionBudget", name, "policy/v1", spec={"selector": SELECTOR, **spec})


def claim(mode: str = "ReadWriteOnce", **spec: Any) -> Obj:
    return obj(
        "PersistentVolumeClaim",
        "data",
        spec={"accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}, **spec},
    )


def mounted(name: str = "data") -> Obj:
    return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]}


def spread(key: str, how: str = "DoNotSchedule", **more: Any) -> Obj:
    return {
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": how, "labelSelector": SELECTOR, **more}
        ]
    }


def together(key: str) -> Obj:
    """Return what packs pods where the first one is."""
    return {
        "affinity": {
            "podAffinity": {
                "preferredDuringSchedulingIgnoredDuringExecution": [
                    {"weight": 100, "podAffinityTerm": {"topologyKey": key, "labelSelector": SELECTOR}}
                ]
            }
        }
    }


def apart(how: str) -> Obj:
    term = {"topologyKey": HOST, "labelSelector": SELECTOR}
    if how == "preferred":
        return {
            "affinity": {
                "podAntiAffinity": {
                    "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm": term}]
                }
            }
        }
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def quota(**hard: str) -> Obj:
    return obj(
        "ResourceQuota",
        "few",
        spec={"hard": {key.replace("__", "/").replace("_", "."): value for key, value in hard.items()}},
    )


def asks(**requests: str) -> Obj:
    return {
        "resources": {"requests": requests, "limits": {name: value for name, value in requests.items() if "/" in name}}
    }


def limits(**more: Any) -> Obj:
    return obj("LimitRange", "bounds", spec={"limits": [{"type": "Container", **more}]})


def disk(zone: str = "") -> Obj:
    """Return a volume that is there already, in one zone or in all."""
    terms = [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}]
    place = {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}} if zone else {}
    spec = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "csi": {"driver": "disk.example.com", "volumeHandle": "1"},
        **place,
    }
    return obj("PersistentVolume", "disk", spec=spec)


def storage(name: str) -> Obj:
    return obj(
        "StorageClass",
        name,
        "storage.k8s.io/v1",
        provisioner=f"{name}.example.com",
        volumeBindingMode="WaitForFirstConsumer",
    )


def webhook(policy: str) -> Obj:
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
    hook = {
        "name": "pods.guard.example",
        "failurePolicy": policy,
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "rules": [rule],
    }
    place = {"clientConfig": {"url": "https://guard.example/pods"}}
    return obj(
        "ValidatingWebhookConfiguration", "guard", "admissionregistration.k8s.io/v1", webhooks=[{**hook, **place}]
    )


def bare(**meta: Any) -> Obj:
    return {**obj("Pod", "web", spec={"containers": [BOX]}), "metadata": {"name": "web", **meta}}


def beside(more: Obj) -> Obj:
    """Return pods with a proxy, which is asked, beside the application."""
    proxy = {
        "name": "proxy",
        "image": "registry.example/proxy:1",
        "ports": [{"containerPort": 8443}],
        "readinessProbe": {"tcpSocket": {"port": 8443}},
    }
    return {"containers": [BOX, {**proxy, **more}]}


NOTHING: Obj = {}


class Side(NamedTuple):
    """An application, what is done to it, and on what machines."""

    objects: tuple[Obj, ...]
    steps: tuple[Step, ...] = ()
    nodes: int = 3
    zones: int = 3
    machine: Obj = NOTHING
    settings: Obj = NOTHING

    def system(self) -> System:
        objects = [found.obj for found in loaded("\n---\n".join(json.dumps(found) for found in self.objects)).manifests]
        nodes = tuple(
            NodeSpec(name=f"node-{i + 1}", zone=f"zone-{i % self.zones}", **self.machine) for i in range(self.nodes)
        )
        settings = msgspec.convert(self.settings, Settings)
        return build(msgspec.to_builtins(Topology(nodes=nodes)), inputs_of(objects, [], settings, "1.34"))

    def found(self, rule: str) -> list[Violation]:
        return [violation for prop, violation in one(self.system(), *self.steps).violations if prop.id == rule]


class Row(NamedTuple):
    """A cause, the rule that speaks of it, what has it, and the same as advised."""

    cause: str
    rule: str
    bad: Side
    good: Side


def row(cause: str, rule: str, bad: Any, good: Any, *steps: Step, **more: Any) -> Row:
    """Return a row whose two sides differ in their objects."""
    sides = [
        Side(tuple(objects) if isinstance(objects, list) else (objects,), steps, **more) for objects in (bad, good)
    ]
    return Row(cause, rule, *sides)


def machines(cause: str, rule: str, objects: Any, bad: Obj, good: Obj, *steps: Step, **more: Any) -> Row:
    """Return a row whose two sides differ in their machines, steps or settings."""
    found = tuple(objects) if isinstance(objects, list) else (objects,)
    return Row(cause, rule, *(Side(found, **{"steps": steps, **more, **side}) for side in (bad, good)))


ZONE, HOST = "topology.kubernetes.io/zone", "kubernetes.io/hostname"
ROLLOUT = step("rollout", WEB)
DRAIN = step("drain", "node-of(Deployment/default/web)")
DRAINS = (step("drain", "node-1"), Step(do="drain", args={"target": "node-2"}, when=At(1.0)))
LOST = step("node-power-loss", "node-of(Deployment/default/web)")
TAINT = {"key": "team", "value": "a", "effect": "NoSchedule"}
GPU = "nvidia.com/gpu"
SECURE = {
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
}
STRICT = {
    "apiVersion": "v1",
    "kind": "Namespace",
    "metadata": {"name": "default", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}},
}
OTHERS: Obj = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "low", "annotations": {SHOWN: ""}},
    "value": 1,
}
"""As a topology file shows it: there are no others."""
SMALL = obj(
    "PersistentVolume",
    "small",
    spec={"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Mi"}, "nfs": {"server": "nfs", "path": "/"}},
)
IMPORTANT = obj("PriorityClass", "important", "scheduling.k8s.io/v1", value=1000)
REPORT = app(name="report", box=asks(cpu="1"), pod={"priorityClassName": "important"})
SERVICE = obj("Service", "web", spec={"selector": LABELS, "ports": [{"port": 80}]})
PROXIED = obj("Service", "web", spec={"selector": LABELS, "ports": [{"port": 443, "targetPort": 8443}]})
TIMEOUT = {"webhooks": {"pods.guard.example": {"answers": "timeout"}}}
LIVE: Obj = {"livenessProbe": {"tcpSocket": {"port": 80}}}
PATIENT = {"tcpSocket": {"port": 80}, "periodSeconds": 10, "failureThreshold": 30}
LARGE = app(box=asks(cpu="7"))

SLOW_START = {"workloads": {"default/web": {"start_s": 90}}}
GUARDED = tuple(
    found.obj for found in loaded((SITUATIONS / "webhook-deadlock.yaml").read_text(encoding="utf-8")).manifests
)
"""A webhook that one pod answers, which is asked about that pod too."""


def job(name: str = "web", pod: Obj | None = None, **spec: Any) -> Obj:
    container = {"name": "c", "image": "registry.example/job:1"}
    return obj(
        "Job",
        name,
        "batch/v1",
        spec={"template": {"spec": {"restartPolicy": "Never", "containers": [container], **(pod or {})}}, **spec},
    )


def fails_job(*unless: int) -> Obj:
    """Return a policy that gives a Job up at any exit code but these."""
    return {"rules": [{"action": "FailJob", "onExitCodes": {"operator": "NotIn", "values": [*unless]}}]}


def guarded(replicas: int = 1, **hook: Any) -> list[Obj]:
    """Return the same with another webhook, or more pods that answer it, on several nodes."""
    found = []
    for each in GUARDED:
        if each["kind"] == "ValidatingWebhookConfiguration":
            found.append({**each, "webhooks": [{**each["webhooks"][0], **hook}]})
        elif each["metadata"]["name"] == "guard" and each["kind"] == "Deployment":
            found.append({**each, "spec": {**each["spec"], "replicas": replicas}})
        else:
            found.append(each)
    return found


def member(name: str, **pod: Any) -> Obj:
    """Return one of three members that are workloads of their own."""
    labels = {"member": name, **LABELS}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [BOX], **pod}}
    return obj(
        "Deployment", name, "apps/v1", spec={"selector": {"matchLabels": {"member": name}}, "template": template}
    )


WITHOUT = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["guard"]}
LOST_GUARD = step("node-power-loss", "node-of(Deployment/guard/guard)")
RUN = step("run-job", "Job/default/web")
KILLED = Step(do="pod-kill", args={"target": "Job/default/web"}, when=At(5.0))
INDEXED: Obj = {"completionMode": "Indexed", "completions": 2, "parallelism": 2}
BROKEN = step("rollback", "StatefulSet/default/web")
DATA: Obj = {"image": "postgres:16", "volumeMounts": [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]}
RBAC = "rbac.authorization.k8s.io"
MAY_READ = (
    obj("Role", "web", f"{RBAC}/v1", rules=[{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]}]),
    obj(
        "RoleBinding",
        "web",
        f"{RBAC}/v1",
        roleRef={"apiGroup": RBAC, "kind": "Role", "name": "web"},
        subjects=[{"kind": "ServiceAccount", "name": "default", "namespace": "default"}],
    ),
)
READS: Obj = {"workloads": {"default/web": {"calls": [{"verb": "get", "resource": "configmaps", "name": "more"}]}}}
ROBOT = obj("ServiceAccount", "robot")
HIS_PODS = (
    app(pod={"serviceAccountName": "robot"}),
    MAY_READ[0],
    {**MAY_READ[1], "subjects": [{"kind": "ServiceAccount", "name": "robot", "namespace": "default"}]},
)
GONE = step("delete", "ServiceAccount/default/robot")
BACK = Step(do="apply", args={"target": "ServiceAccount/default/robot", "object": ROBOT}, when=At(30.0))
ROLLED = Step(do="rollout", args={"target": WEB}, when=At(60.0))

ROWS = (
    row(
        "its port is taken",
        "KC201",
        app(replicas=4, box={"ports": [{"containerPort": 80, "hostPort": 80}]}),
        app(replicas=3, box={"ports": [{"containerPort": 80, "hostPort": 80}]}),
    ),
    row("kept apart", "KC201", app(replicas=4, pod=apart("required")), app(replicas=4, pod=apart("preferred"))),
    row(
        "spread too strictly",
        "KC201",
        app(replicas=4, pod=spread(ZONE, minDomains=4)),
        app(replicas=4, pod=spread(ZONE, "ScheduleAnyway")),
    ),
    row(
        "a disk in a lost zone",
        "KC201",
        [storage("fast"), claim(storageClassName="fast"), app(replicas=1, pod=mounted())],
        [storage("regional"), claim(storageClassName="regional"), app(replicas=1, pod=mounted())],
        step("zone-power-loss", "node-of(Deployment/default/web)"),
    ),
    row(
        "nothing makes its volume",
        "KC201",
        [app(pod=mounted()), claim(storageClassName=""), SMALL],
        [app(pod=mounted()), claim()],
    ),
    row("no claim", "KC201", [app(pod=mounted("dat")), claim()], [app(pod=mounted()), claim()]),
    row("no room", "KC201", app(box=asks(cpu="9")), app(box=asks(cpu="2"))),
    machines("too many pods", "KC201", app(replicas=5), {"machine": {"pods": 1}}, {"machine": {"pods": 1}, "nodes": 5}),
    machines(
        "no such node",
        "KC201",
        app(pod={"nodeSelector": {"disk": "ssd"}}),
        {},
        {"machine": {"labels": {"disk": "ssd"}}},
    ),
    machines("tainted", "KC201", app(), {"machine": {"taints": (TAINT,)}}, {}),
    machines("no device", "KC201", app(box=asks(**{GPU: "1"})), {}, {"machine": {"extended": {GPU: "2"}}}),
    row(
        "preempted",
        "KC212",
        [IMPORTANT, REPORT, LARGE],
        [{**IMPORTANT, "preemptionPolicy": "Never"}, REPORT, LARGE],
        step("rollout", "Deployment/default/report"),
        nodes=2,
    ),
    row("over quota", "KC206", [quota(pods="1"), app()], [quota(pods="2"), app()]),
    row(
        "the quota wants numbers",
        "KC206",
        [quota(limits_cpu="9"), app()],
        [quota(limits_cpu="9"), limits(default={"cpu": "1"}), app()],
    ),
    row("not secure enough", "KC206", [STRICT, app()], [STRICT, app(box={"securityContext": SECURE})]),
    row(
        "out of bounds",
        "KC206",
        [limits(max={"cpu": "1"}), app(box={"resources": {"limits": {"cpu": "2"}}})],
        [limits(max={"cpu": "1"}), app(box={"resources": {"limits": {"cpu": "1"}}})],
    ),
    row(
        "a set over quota",
        "KC204",
        [quota(count__replicasets_apps="1"), app()],
        [quota(count__replicasets_apps="12"), app()],
        ROLLOUT,
    ),
    row(
        "a surge over quota",
        "KC204",
        [quota(pods="2"), app(**rolling(0, 1))],
        [quota(pods="2"), app(**rolling(1, 0))],
        ROLLOUT,
    ),
    row(
        "a disk for one node",
        "KC204",
        [claim(), app(replicas=1, pod=mounted())],
        [claim(), app(replicas=1, pod=mounted(), strategy={"type": "Recreate"})],
        ROLLOUT,
        zones=1,
    ),
    row(
        "no room for a surge",
        "KC204",
        app(replicas=3, box=asks(cpu="7")),
        app(replicas=3, box=asks(cpu="7"), **rolling(1, 0)),
        ROLLOUT,
    ),
    row("Recreate", "KC202", app(strategy={"type": "Recreate"}), app(**rolling(0, 1)), ROLLOUT),
    row("all at once", "KC202", app(**rolling("100%")), app(**rolling(0, 1)), ROLLOUT),
    row(
        "all daemons at once",
        "KC202",
        app("DaemonSet", None, updateStrategy={"rollingUpdate": {"maxUnavailable": "100%"}}),
        app("DaemonSet", None, updateStrategy={"rollingUpdate": {"maxUnavailable": 1}}),
        step("rollout", "DaemonSet/default/web"),
    ),
    row(
        "ready too early",
        "KC202",
        app(box={"readinessProbe": None, "lifecycle": None}),
        app(box={"lifecycle": None}),
        ROLLOUT,
    ),
    row(
        "all in one zone",
        "KC202",
        app(pod=together(ZONE)),
        app(pod={**together(ZONE), **spread(ZONE)}),
        step("zone-power-loss", "node-of(Deployment/default/web)"),
        nodes=6,
    ),
    row("all on one node", "KC202", app(pod=together(HOST)), app(pod={**together(HOST), **spread(HOST)}), LOST),
    row(
        "kept in one place",
        "KC202",
        app(pod={"nodeSelector": {ZONE: "zone-0"}}),
        app(),
        step("zone-power-loss", "zone-0"),
        nodes=6,
    ),
    row("one disk for all", "KC202", [claim(), app(pod=mounted())], [claim("ReadWriteMany"), app(pod=mounted())], LOST),
    row("one pod", "KC202", app(replicas=1), app(), DRAIN),
    machines(
        "started by hand",
        "KC202",
        app("StatefulSet", 1, serviceName="web"),
        {"settings": {"workloads": {"default/web": {"manual_start": True}}}},
        {},
        step("drain", "node-of(StatefulSet/default/web)"),
    ),
    row(
        "stays on a dead node",
        "KC202",
        app(replicas=1, pod={"tolerations": [{"operator": "Exists"}]}),
        app(replicas=1, pod={"tolerations": [{"operator": "Exists", "tolerationSeconds": 300, "effect": "NoExecute"}]}),
        LOST,
    ),
    row(
        "spread over a lost zone",
        "KC201",
        app(replicas=3, pod=spread(ZONE)),
        app(replicas=3, pod=spread(ZONE, nodeTaintsPolicy="Honor")),
        step("zone-power-loss", "zone-0"),
        nodes=6,
    ),
    row(
        "its nodes are down",
        "KC201",
        app(pod={"nodeSelector": {ZONE: "zone-0"}}),
        app(),
        step("zone-power-loss", "zone-0"),
    ),
    row(
        "one pod with a disk",
        "KC202",
        [claim(), app(replicas=1, pod=mounted())],
        [claim("ReadWriteMany"), app(pod=mounted())],
        DRAIN,
    ),
    machines(
        "one database",
        "KC202",
        app(replicas=1, box={"image": "postgres:16"}),
        {},
        {"settings": {"workloads": {"default/web": {"outage_s": 120}}}},
        DRAIN,
    ),
    machines(
        "held by a dead node",
        "KC202",
        app("StatefulSet", 1, serviceName="web"),
        {"steps": (step("node-power-loss", "node-of(StatefulSet/default/web)"),)},
        {"steps": (step("out-of-service", "node-of(StatefulSet/default/web)"),)},
    ),
    row("a bare pod", "KC202", bare(), app(), step("drain", "node-1"), nodes=1),
    machines(
        "members in few zones",
        "KC202",
        app("StatefulSet", 3, serviceName="web", pod=spread(ZONE)),
        {"zones": 2},
        {"zones": 3},
        step("zone-power-loss", "zone-0"),
    ),
    row(
        "members on few nodes",
        "KC202",
        app("StatefulSet", 3, serviceName="web", pod=together(HOST)),
        app("StatefulSet", 3, serviceName="web", pod={**together(HOST), **spread(HOST)}),
        step("node-power-loss", "node-1"),
    ),
    row(
        "no budget",
        "KC202",
        app("StatefulSet", 3, serviceName="web"),
        [budget(maxUnavailable=1), app("StatefulSet", 3, serviceName="web")],
        *DRAINS,
    ),
    row(
        "a budget that allows too much",
        "KC202",
        [budget(maxUnavailable=2), app("StatefulSet", 3, serviceName="web")],
        [budget(maxUnavailable=1), app("StatefulSet", 3, serviceName="web")],
        *DRAINS,
    ),
    row(
        "its disk's zone is full",
        "KC201",
        [disk(zone="zone-9"), claim(volumeName="disk", storageClassName=""), app(pod=mounted())],
        [disk(), claim(volumeName="disk", storageClassName=""), app(pod=mounted())],
    ),
    Row(
        "the webhook's own pods",
        "KC204",
        Side((webhook("Fail"), app()), (ROLLOUT,), settings=TIMEOUT),
        Side((webhook("Ignore"), app()), (ROLLOUT,), settings=TIMEOUT),
    ),
    row(
        "no priority class",
        "KC206",
        [OTHERS, app(pod={"priorityClassName": "important"})],
        [OTHERS, IMPORTANT, app(pod={"priorityClassName": "important"})],
    ),
    row(
        "too long a name",
        "KC206",
        app("StatefulSet", name="w" * 60, serviceName="web"),
        app("StatefulSet", serviceName="web"),
    ),
    row("ends at SIGTERM", "KC205", [SERVICE, app(box={"lifecycle": None})], [SERVICE, app()], ROLLOUT),
    row("one container ends first", "KC205", [PROXIED, app(pod=beside({}))], [PROXIED, app(pod=beside(HOOK))], ROLLOUT),
    row(
        "two budgets",
        "KC203",
        [budget(maxUnavailable=1), budget("other", maxUnavailable=1), app()],
        [budget(maxUnavailable=1), app()],
        DRAIN,
    ),
    row(
        "a budget that lets none go", "KC203", [budget(minAvailable=2), app()], [budget(maxUnavailable=1), app()], DRAIN
    ),
    row(
        "a budget that asks for more than there is",
        "KC203",
        [budget(minAvailable=50), app()],
        [budget(minAvailable="50%"), app()],
        DRAIN,
    ),
    row(
        "a budget of broken pods",
        "KC203",
        [budget(maxUnavailable=1), app(replicas=4, pod=apart("required"))],
        [budget(maxUnavailable=1), app(replicas=3, pod=apart("required"))],
        DRAIN,
    ),
    row(
        "as many away as the budget allows",
        "KC203",
        [budget(maxUnavailable=1), app(replicas=3, pod=apart("required"))],
        [budget(maxUnavailable=1), app(replicas=3, pod=apart("preferred"))],
        *DRAINS,
    ),
    row(
        "killed while it starts",
        "KC210",
        app(box=LIVE),
        app(box={**LIVE, "startupProbe": PATIENT}),
        step("slow-start", WEB),
    ),
    row(
        "too little time to start",
        "KC210",
        app(box={**LIVE, "startupProbe": LIVE["livenessProbe"]}),
        app(box={**LIVE, "startupProbe": PATIENT}),
        step("slow-start", WEB),
    ),
    row(
        "too slow for its livenessProbe",
        "KC206",
        app(box=LIVE),
        app(box={**LIVE, "startupProbe": PATIENT}),
        settings=SLOW_START,
    ),
    row(
        "too slow for its startupProbe",
        "KC206",
        app(box={"startupProbe": LIVE["livenessProbe"]}),
        app(box={"startupProbe": PATIENT}),
        settings=SLOW_START,
    ),
    row(
        "asked too late",
        "KC206",
        app(box={"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 3000}}),
        app(),
    ),
    row(
        "out of memory",
        "KC206",
        app(box={"resources": {"limits": {"memory": "100Mi"}}}),
        app(box={"resources": {"limits": {"memory": "300Mi"}}}),
        settings={"workloads": {"default/web": {"memory": "200Mi"}}},
    ),
    row("past its deadline", "KC209", job(activeDeadlineSeconds=20), job(activeDeadlineSeconds=600), RUN, KILLED),
    row("out of tries", "KC209", job(backoffLimit=0), job(backoffLimit=1), RUN, KILLED),
    row(
        "an index out of tries",
        "KC209",
        job(**INDEXED, backoffLimitPerIndex=0),
        job(**INDEXED, backoffLimitPerIndex=1),
        RUN,
        KILLED,
    ),
    row(
        "a policy that fails killed pods",
        "KC209",
        job(podFailurePolicy=fails_job(0)),
        job(podFailurePolicy=fails_job(0, 137, 143)),
        RUN,
        KILLED,
    ),
    row(
        "a disk on another node",
        "KC209",
        [claim(), app(replicas=1, pod=mounted()), job(pod={**mounted(), **apart("required")})],
        [claim(), app(replicas=1, pod=mounted()), job(pod={**mounted(), **together(HOST)})],
        RUN,
        zones=1,
    ),
    row("held by a finalizer", "KC203", app(pod={"metadata": {"finalizers": ["example.com/hold"]}}), app(), DRAIN),
    machines(
        "behind a broken pod",
        "KC204",
        app("StatefulSet", 1, serviceName="web"),
        {"steps": (BROKEN,)},
        {"steps": (BROKEN, Step(do="delete", args={"target": "Pod/default/web-0"}, when=At(240.0)))},
    ),
    row(
        "deleted without asking",
        "KC025",
        app("StatefulSet", 1, {"lifecycle": None}, {"terminationGracePeriodSeconds": 0}, serviceName="web"),
        app("StatefulSet", 1, {"lifecycle": None}, serviceName="web"),
        step("network-partition", "node-of(StatefulSet/default/web)"),
    ),
    row(
        "asked about its own pods",
        "KC208",
        guarded(),
        guarded(namespaceSelector={"matchExpressions": [WITHOUT]}),
        LOST_GUARD,
    ),
    row(
        "a webhook that stays away",
        "KC208",
        [webhook("Fail"), app()],
        [webhook("Ignore"), app()],
        step("pod-kill", WEB),
        settings=TIMEOUT,
    ),
    row(
        "a webhook of one pod",
        "KC208",
        guarded(namespaceSelector={"matchExpressions": [WITHOUT]}),
        guarded(2, namespaceSelector={"matchExpressions": [WITHOUT]}),
        LOST_GUARD,
        Step(do="rollout", args={"target": WEB}, when=At(60.0)),
    ),
    row(
        "data in its pod",
        "KC213",
        app(replicas=1, box={"image": "postgres:16"}),
        [claim(), app(replicas=1, box=DATA, pod=mounted())],
        DRAIN,
    ),
    row(
        "a cache",
        "KC213",
        app(replicas=1, box={"image": "redis:7"}),
        [
            claim(),
            app(
                replicas=1,
                box={"image": "redis:7", "volumeMounts": [{"name": "data", "mountPath": "/data"}]},
                pod=mounted(),
            ),
        ],
        DRAIN,
    ),
    row(
        "members side by side",
        "KC214",
        [member(name, **together(HOST)) for name in "abc"],
        [member(name, **together(HOST), **spread(HOST)) for name in "abc"],
        step("node-power-loss", "node-of(Deployment/default/a)"),
        settings={"workloads": {"default/a": {"quorum_with": ["default/b", "default/c"]}}},
    ),
    row("a call without a right", "KC207", app(), [app(), *MAY_READ], settings=READS),
    machines(
        "no such account",
        "KC207",
        [ROBOT, *HIS_PODS],
        {"steps": (GONE,)},
        {"steps": (GONE, BACK, ROLLED)},
        settings=READS,
    ),
    machines(
        "an account made anew",
        "KC207",
        [ROBOT, *HIS_PODS],
        {"steps": (GONE, BACK)},
        {"steps": (GONE, BACK, ROLLED)},
        settings=READS,
    ),
    row(
        "asks for what is not there",
        "KC207",
        [app(), *MAY_READ],
        [app(), *MAY_READ, obj("ConfigMap", "more")],
        settings={
            "workloads": {
                "default/web": {"calls": [{"verb": "get", "resource": "configmaps", "name": "more", "needed": True}]}
            }
        },
    ),
    row(
        "waits for a dead node",
        "KC211",
        app("DaemonSet", None),
        app("DaemonSet", None, updateStrategy={"rollingUpdate": {"maxUnavailable": 2}}),
        step("node-power-loss", "node-1"),
        Step(do="rollout", args={"target": "DaemonSet/default/web"}, when=At(20.0)),
        nodes=6,
    ),
)


@pytest.mark.parametrize("row", ROWS, ids=[row.cause for row in ROWS])
def test_what_is_advised_ends_the_finding(row: Row) -> None:
    fixed = [part for part in _parts(REMEDIES[row.cause].advice) if part]
    told = [found for found in row.bad.found(row.rule) if all(part in found.advice for part in fixed)]
    assert told, (fixed, [(found.summary, found.advice) for found in row.bad.found(row.rule)])
    after = [
        found
        for found in row.good.found(row.rule)
        if found.severity is not Severity.INFO or told[0].severity is Severity.INFO
    ]
    assert told[0].root not in [found.root for found in after if not _ended(told[0], found)], [
        found.summary for found in after
    ]


def _ended(before: Violation, after: Violation) -> bool:
    """Tell whether what had no end of its own has one."""
    return bool(before.figures.get("unbounded")) and not after.figures.get("unbounded", True)


def _parts(advice: str) -> list[str]:
    """Return the fixed parts of an advice: what stands between its names."""
    text = advice.replace("{{", "\0").replace("}}", "\1")
    parts = (part.rpartition("}")[2] for part in text.split("{"))
    return [part.replace("\0", "{").replace("\1", "}") for part in parts]


def test_every_row_is_tried() -> None:
    assert sorted(REMEDIES) == sorted(dict.fromkeys(row.cause for row in ROWS))


def test_a_drain_of_the_only_node_that_pods_may_use() -> None:
    """More replicas do not help: the budget keeps the last one, which has nowhere to go."""
    (found,) = Side(
        (budget(minAvailable=1), app(pod={"nodeSelector": {HOST: "node-1"}})), (step("drain", "node-1"),)
    ).found("KC203")
    assert "allows only one node: let it run elsewhere" in found.advice and "replicas" not in found.advice


@pytest.mark.parametrize(("nodes", "severity"), [(2, Severity.INFO), (3, Severity.WARNING)])
def test_whoever_drains_all_nodes_leaves_nowhere_to_go(nodes: int, severity: Severity) -> None:
    """That is no weakness of an application; two drains that never end while a node is left are one."""
    found = Side((budget(maxUnavailable=1), app(replicas=nodes, pod=apart("required"))), DRAINS, nodes=nodes).found(
        "KC203"
    )
    assert {one.severity for one in found} == {severity}


def test_an_arbiter_is_one_by_design() -> None:
    arbiter = {"image": "bitnami/mongodb:8", "env": [{"name": "MONGODB_REPLICA_SET_MODE", "value": "arbiter"}]}
    steps = (step("drain", "node-of(StatefulSet/default/web)"),)
    assert Side((app("StatefulSet", 1, arbiter, serviceName="web"),), steps).found("KC202") == []
    assert Side((app("StatefulSet", 1, serviceName="web"),), steps).found("KC202")


def test_nobody_asks_a_log_shipper() -> None:
    """A container beside the one that a Service leads to may end at once: no request is lost by that."""
    shipper = {"name": "logs", "image": "registry.example/logs:1"}
    assert Side((SERVICE, app(pod={"containers": [BOX, shipper]})), (ROLLOUT,)).found("KC205") == []
