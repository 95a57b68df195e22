"""Uses the cluster in KUBECONFIG with kr8s."""

from contextlib import closing
from http.client import HTTPConnection

import kr8s
from kr8s.objects import ConfigMap, Deployment, Node

from tests.clients.shared import CONFIG_MAP, DEPLOYMENT, soon

ConfigMap(CONFIG_MAP).create()
deployment = Deployment(DEPLOYMENT)
deployment.create()
deployment.wait("condition=Available")
deployment.scale(3)
soon(lambda: [pod.ready() for pod in kr8s.get("pods", label_selector={"app": "web"})] == [True] * 3)

pod = deployment.pods()[0]
pod.label({"seen": "yes"})
assert "web:1" in "".join(pod.logs())
assert pod.exec(["printenv", "COLOUR"]).stdout == b"blue\n"
with pod.portforward(8080, local_port=None) as port, closing(HTTPConnection("127.0.0.1", port)) as connection:
    connection.request("GET", "/")
    assert pod.name.encode() in connection.getresponse().read()

node = Node.get("node-1")
node.cordon()
assert node.unschedulable
deployment.delete()
soon(lambda: not list(kr8s.get("pods")))
