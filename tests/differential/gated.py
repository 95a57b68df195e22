"""Record requests about what came after 1.34 on a real server: python -m tests.differential.gated URL FOLDER"""

import sys
from contextlib import closing
from pathlib import Path

from kchaos.commands.conform.story_client import StoryClient
from kchaos.models.conform.api.story import Exchange
from kchaos.models.conform.api.users import TOKENS
from tests.differential.record import record

CONTAINER = {"name": "c", "image": "a:1"}
CORE, ZONE = "/api/v1/namespaces/gated", "topology.kubernetes.io/zone"


def post(path, name, **body):
    return {"method": "POST", "path": path, "body": {"metadata": {"name": name}, **body}}


def pod(name, container=(), **spec):
    return post(f"{CORE}/pods", name, spec={"containers": [{**CONTAINER, **dict(container)}], **spec})


def patch(path, body):
    return {"method": "PATCH", "path": path, "body": body, "headers": {"Content-Type": "application/merge-patch+json"}}


def pods():
    for action in ("Restart", "RestartAllContainers", "Other"):
        rule = {"action": action, "exitCodes": {"operator": "In", "values": [1]}}
        yield pod(action.lower(), {"restartPolicy": "Never", "restartPolicyRules": [rule]})
    yield pod("no-policy", {"restartPolicyRules": [{"action": "Restart"}]})
    mounts = {"volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    yield pod("image", mounts, volumes=[{"name": "v", "image": {"reference": "a:1"}}])
    for name, volume in (("file", {"emptyDir": {}}), ("wrong-file", {"configMap": {"name": "a"}})):
        variable = {"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "p", "key": "A"}}}
        yield pod(name, {"env": [variable]}, volumes=[{"name": "v", **volume}])
    yield pod("host", hostnameOverride="other")
    yield pod("host-network", hostnameOverride="other", hostNetwork=True)
    yield pod("zeros", hostAliases=[{"ip": "010.0.0.1", "hostnames": ["a"]}])
    yield pod("alpha", volumes=[{"name": "v", "emptyDir": {"mode": 448}}])
    short = {"signerName": "a.io/b", "keyType": "ED25519", "credentialBundlePath": "p", "maxExpirationSeconds": 60}
    yield pod("certificate", volumes=[{"name": "v", "projected": {"sources": [{"podCertificate": short}]}}])
    yield {"method": "POST", "path": "/api/v1/nodes", "body": {"metadata": {"name": "gated", "labels": {ZONE: "a"}}}}
    yield {**pod("placed", nodeName="gated"), "wait_ms": 300}
    yield patch(f"{CORE}/pods/host/status", {"status": {"nominatedNodeName": "gated"}})
    yield post(f"{CORE}/pods/host/binding", "host", target={"kind": "Node", "name": "gated"})
    yield {"path": f"{CORE}/pods/host"}


def others():
    yield post(f"{CORE}/services", "3scale", spec={"ports": [{"port": 80}], "externalIPs": ["192.0.2.1"]})
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}
    metric = {"type": "External", "external": {"metric": {"name": "m"}, "target": {"type": "Value", "value": "1"}}}
    for name, low, tolerance in (("zero", 0, "0.2"), ("negative", 1, "-1")):
        spec = {"scaleTargetRef": target, "minReplicas": low, "maxReplicas": 2, "metrics": [metric]}
        spec["behavior"] = {"scaleUp": {"tolerance": tolerance}}
        yield post("/apis/autoscaling/v2/namespaces/gated/horizontalpodautoscalers", name, spec=spec)
    jobs, spec = "/apis/batch/v1/namespaces/gated/jobs", {"restartPolicy": "Never", "containers": [CONTAINER]}
    yield post(jobs, "a", spec={"suspend": True, "template": {"spec": spec}})
    larger = [{**CONTAINER, "resources": {"requests": {"cpu": "2"}}}]
    yield patch(f"{jobs}/a", {"spec": {"template": {"spec": {"containers": larger}}}})
    taint = {"key": "a.io/b", "effect": "NoSchedule", "timeAdded": "2010-01-01T00:00:00Z"}
    yield post("/apis/resource.k8s.io/v1/devicetaintrules", "gated", spec={"taint": taint})
    resource = {"group": "apps", "resource": "deployments"}
    yield post("/apis/storagemigration.k8s.io/v1/storageversionmigrations", "gated", spec={"resource": resource})


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    start = [post("/api/v1/namespaces", "gated"), {**post(f"{CORE}/serviceaccounts", "default"), "wait_ms": 100}]
    steps = [*start, {"path": f"{CORE}/pods", "wait_ms": 100}, *pods(), *others()]
    with closing(StoryClient(sys.argv[1], TOKENS)) as client:
        exchanges = tuple(Exchange(n=n, user="admin", **step) for n, step in enumerate(steps, 1))
        record(client, "gated", exchanges, Path(sys.argv[2]))
