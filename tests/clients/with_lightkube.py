"""Uses the cluster in KUBECONFIG with lightkube."""

import pytest
from lightkube import ApiError, Client, codecs
from lightkube.resources.apps_v1 import Deployment
from lightkube.resources.core_v1 import Node, Pod

from tests.clients.shared import CONFIG_MAP, DEPLOYMENT, SERVICE, soon

client = Client(field_manager="test")
for obj in (CONFIG_MAP, SERVICE, DEPLOYMENT):
    client.apply(codecs.from_dict(obj))
client.wait(Deployment, "web", for_conditions=["Available"])
assert len(list(client.list(Node, chunk_size=1))) == 3

client.patch(Deployment.Scale, "web", {"spec": {"replicas": 3}})
soon(lambda: client.get(Deployment, "web").status.readyReplicas == 3)
with pytest.raises(ApiError, match="conflict"):
    client.apply(codecs.from_dict(DEPLOYMENT), field_manager="other")

change, pod = next(iter(client.watch(Pod, labels={"app": "web"})))
assert (change, pod.status.phase) == ("ADDED", "Running")
assert "web:1" in "".join(client.log(pod.metadata.name))
client.delete(Deployment, "web")
soon(lambda: not list(client.list(Pod)))
