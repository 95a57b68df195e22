"""An operator that keeps a Deployment for each Widget."""

import kopf
from kubernetes import client, config

config.load_kube_config()


@kopf.on.create("widgets")
def created(body, name, namespace, spec, **_):
    labels = {"widget": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "part", "image": "part:1"}]}}
    deployment = {"spec": {"replicas": spec["size"], "selector": {"matchLabels": labels}, "template": template}}
    kopf.adopt(deployment, strict=True)
    client.AppsV1Api().create_namespaced_deployment(namespace, deployment)
    kopf.info(body, reason="Made", message="made its parts")
    return "made"


@kopf.on.update("widgets", field="spec.size")
def resized(name, namespace, new, **_):
    client.AppsV1Api().patch_namespaced_deployment_scale(name, namespace, {"spec": {"replicas": new}})


@kopf.on.delete("widgets")
def deleted(name, namespace, **_):
    client.CoreV1Api().create_namespaced_config_map(namespace, {"metadata": {"name": f"{name}-farewell"}})
