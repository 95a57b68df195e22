"""Valid objects of common kinds with varying optional fields, and ways to spoil them."""

import copy
from random import Random

from kchaos.models.api.resources import BY_PLURAL

LABELS = {"app": "web"}
SELECTOR = {"matchLabels": LABELS}
ODD = (None, "", "Not Valid!", "x" * 300, "50%", "1.5Gi", -1, 0, 7, 70000, 2**40, 1.5, True, [], {}, ["a"], {"a": "b"})


def some(rng: Random, **fields):
    return {name: value for name, value in fields.items() if rng.random() < 0.4}


def container(rng: Random, name: str):
    probe = rng.choice([{"httpGet": {"port": "http"}}, {"tcpSocket": {"port": 80}}, {"exec": {"command": ["true"]}}])
    return {"name": name, "image": rng.choice(["web", "web:1", "web:latest"])} | some(
        rng,
        ports=[{"name": "http", "containerPort": 80}],
        env=[{"name": "A", "value": "1"}, {"name": "B", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        resources={rng.choice(["requests", "limits"]): {"cpu": rng.choice(["0.5", "250m", 2]), "memory": "1024Mi"}},
        readinessProbe=probe | some(rng, periodSeconds=3),
        args=["--fast"],
        securityContext=some(rng, runAsUser=1000, readOnlyRootFilesystem=True, capabilities={"drop": ["ALL"]}),
    )


def pod_spec(rng: Random):
    volume = rng.choice([{"emptyDir": {}}, {"configMap": {"name": "c"}}, {"secret": {"secretName": "s"}}])
    spread = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule", "labelSelector": SELECTOR}
    return {"containers": [container(rng, name) for name in ("one", "two")[: rng.randint(1, 2)]]} | some(
        rng,
        volumes=[{"name": "data", **volume}],
        tolerations=[{"key": "k", "operator": "Exists"}],
        nodeSelector={"disk": "ssd"},
        terminationGracePeriodSeconds=5,
        topologySpreadConstraints=[spread],
    )


def template(rng: Random, **more):
    return {"metadata": {"labels": LABELS}, "spec": pod_spec(rng) | more}


def workload(rng: Random, **optional):
    return {"spec": {"selector": SELECTOR, "template": template(rng), **some(rng, minReadySeconds=2, **optional)}}


def job(rng: Random):
    return {"spec": {"template": template(rng, restartPolicy="Never"), **some(rng, completions=3, backoffLimit=1)}}


def claim(rng: Random):
    wanted = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return {"spec": wanted | some(rng, storageClassName="fast", volumeMode="Block")}


BACKEND = {"service": {"name": "web", "port": {"number": 80}}}
BODIES = {
    "pods": lambda rng: {"spec": pod_spec(rng)},
    "deployments": lambda rng: workload(rng, replicas=3, strategy={"type": "Recreate"}, paused=True),
    "replicasets": lambda rng: workload(rng, replicas=2),
    "daemonsets": lambda rng: workload(rng, updateStrategy={"type": "OnDelete"}),
    "statefulsets": lambda rng: workload(
        rng, serviceName="db", volumeClaimTemplates=[{"metadata": {"name": "disk"}, **claim(rng)}]
    ),
    "replicationcontrollers": lambda rng: {"spec": {"template": template(rng), **some(rng, replicas=2)}},
    "jobs": job,
    "cronjobs": lambda rng: {"spec": {"schedule": "*/5 * * * *", "jobTemplate": job(rng), **some(rng, suspend=True)}},
    "services": lambda rng: {
        "spec": {"ports": [{"name": "http", "port": 80}]}
        | some(rng, selector=LABELS, type=rng.choice(["NodePort", "LoadBalancer"]), sessionAffinity="ClientIP")
    },
    "configmaps": lambda rng: some(rng, data={"a": "1", "b": "2"}, binaryData={"c": "AAE="}, immutable=True),
    "secrets": lambda rng: some(rng, data={"a": "MQ=="}, stringData={"b": "2"}, type="example.com/own"),
    "serviceaccounts": lambda rng: some(rng, imagePullSecrets=[{"name": "r"}], automountServiceAccountToken=False),
    "persistentvolumeclaims": claim,
    "leases": lambda rng: {"spec": some(rng, holderIdentity="a", leaseDurationSeconds=15, leaseTransitions=1)},
    "poddisruptionbudgets": lambda rng: {"spec": {"selector": SELECTOR, "minAvailable": rng.choice([1, "50%"])}},
    "horizontalpodautoscalers": lambda rng: {
        "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 5}
        | some(rng, minReplicas=2, behavior={"scaleDown": {"stabilizationWindowSeconds": 60}})
    },
    "ingresses": lambda rng: {
        "spec": {
            "rules": [{"host": "a.test", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": BACKEND}]}}]
        }
        | some(rng, defaultBackend=BACKEND, tls=[{"hosts": ["a.test"], "secretName": "tls"}])
    },
    "networkpolicies": lambda rng: {
        "spec": {"podSelector": SELECTOR}
        | some(rng, ingress=[{"ports": [{"port": 80}]}], egress=[{"to": [{"ipBlock": {"cidr": "10.0.0.0/8"}}]}])
    },
    "endpointslices": lambda rng: (
        {"addressType": "IPv4", "endpoints": [{"addresses": ["10.0.0.1"]}]} | some(rng, ports=[{"port": 80}])
    ),
    "roles": lambda rng: {"rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": [rng.choice(["get", "*"])]}]},
}


def valid(rng: Random, plural: str, name: str):
    resource = BY_PLURAL[plural]
    labels = {"tier": rng.choice("ab")}
    meta = {"name": name} | some(rng, labels=labels, annotations={"note": "n"})
    if rng.random() < 0.15:
        meta["finalizers"] = ["example.com/hold"]
    return copy.deepcopy(
        {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": meta, **BODIES[plural](rng)}
    )


def places(tree, above=()):
    """Yield the path and value of everything in a tree."""
    for key, value in tree.items() if isinstance(tree, dict) else enumerate(tree) if isinstance(tree, list) else ():
        yield (*above, key), value
        yield from places(value, (*above, key))


def any_place(rng: Random, obj):
    """Choose a place. A Service without a name would keep a real server busy for 45 seconds."""
    fixed = (("apiVersion",), ("kind",), ("metadata",), ("metadata", "name"))
    return rng.choice([one for one in places(obj) if one[0] not in fixed] or [(("metadata", "labels"), {})])


def spoiled(rng: Random, obj):
    """Return an object with one value replaced, removed, or moved to an unknown field."""
    out = parent = copy.deepcopy(obj)
    (*above, last), value = any_place(rng, obj)
    for key in above:
        parent = parent[key]
    how = rng.random()
    if how < 0.3 and isinstance(parent, dict):
        parent.pop(last, None)
        if how < 0.1:
            parent[f"{last}Typo"] = value
    else:
        alike = [one for one in ODD if type(one) is type(value)]
        parent[last] = rng.choice(alike if alike and how < 0.8 else ODD)
    return out
