"""Uses the cluster in KUBECONFIG with the official Python client, which checks every answer against its models."""

import re

import pytest
from kubernetes import client, config, dynamic, stream, utils, watch

from tests.clients.shared import CONFIG_MAP, DEPLOYMENT, SERVICE, soon

config.load_kube_config()
api, core, apps = client.ApiClient(), client.CoreV1Api(), client.AppsV1Api()
assert client.VersionApi().get_code().minor == "37"

for obj in (CONFIG_MAP, SERVICE, DEPLOYMENT):
    utils.create_from_dict(api, obj)
events = watch.Watch().stream(core.list_namespaced_pod, "default", label_selector="app=web")
pod = next(one["object"] for one in events if any(c.ready for c in one["object"].status.container_statuses or ()))
name = pod.metadata.name
assert pod.status.container_statuses[0].image_id

apps.patch_namespaced_deployment_scale("web", "default", {"spec": {"replicas": 3}})
soon(lambda: apps.read_namespaced_deployment("web", "default").status.ready_replicas == 3)
with pytest.raises(client.ApiException, match=r"\(409\)"):
    core.create_namespaced_config_map("default", CONFIG_MAP)

listed = 0
for group in ("CoreV1", "AppsV1", "BatchV1", "CoordinationV1", "DiscoveryV1", "RbacAuthorizationV1", "StorageV1"):
    calls = getattr(client, f"{group}Api")()
    for call in dir(calls):
        if re.fullmatch(r"list_(?!namespaced_)\w+(?<!_http_info)(?<!_preload_content)", call):
            listed += len(getattr(calls, call)().items)
assert listed > 100

assert "web:1" in core.read_namespaced_pod_log(name, "default")
execute = client.CoreV1Api().connect_get_namespaced_pod_exec
assert stream.stream(execute, name, "default", command=["printenv", "COLOUR"], stdout=True) == "blue\n"
forward = stream.portforward(client.CoreV1Api().connect_get_namespaced_pod_portforward, name, "default", ports="8080")
connection = forward.socket(8080)
connection.sendall(b"GET / HTTP/1.1\r\nHost: web\r\nConnection: close\r\n\r\n")
assert connection.recv(4096).startswith(b"HTTP/1.1 200")

maps = dynamic.DynamicClient(api).resources.get(api_version="v1", kind="ConfigMap")
changed = {**CONFIG_MAP, "data": {"colour": "red"}}
assert (
    maps.server_side_apply(changed, namespace="default", field_manager="a", force_conflicts=True).data.colour == "red"
)

core.create_namespaced_pod_eviction(name, "default", {"metadata": {"name": name}})
apps.delete_namespaced_deployment("web", "default")
soon(lambda: not core.list_namespaced_pod("default").items)
