"""Which hosts are called. Only the decision is tested: nothing here connects, or looks up a name."""

import socket

import pytest

from kchaos.errors import InvalidScenario
from kchaos.models.security.webhooks import Service
from kchaos.up.webhooks.hosts import AllowedHosts, read_reach
from tests.models.rest.api import Api


class FakeSocket:
    """Of a machine with the address 192.0.2.7, which lets any address be bound."""

    def __init__(self, *_):
        self._name = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass

    def bind(self, address):
        self._name = address

    def connect(self, _address):
        self._name = ("192.0.2.7", 1)

    def getsockname(self):
        return self._name


@pytest.fixture(autouse=True)
def no_network(monkeypatch):
    monkeypatch.setattr(socket, "socket", FakeSocket)
    monkeypatch.setattr(socket, "gethostname", lambda: "Laptop")
    monkeypatch.delattr(socket, "getaddrinfo")


def test_this_machine_and_what_the_user_names_is_allowed():
    reach = read_reach([], ["Hooks.Example.com.", "2001:DB8:0::1"], True)
    own = ["localhost", "LOCALHOST.", "127.8.9.1", "::1", "::ffff:127.0.0.1", "laptop", "host.docker.internal"]
    assert all(map(reach.allows, [*own, "192.0.2.7", "hooks.example.com", "2001:db8::1"]))
    others = ["example.com", "localhost.example.com", "127.0.0.1.example.com", "a.hooks.example.com", "2130706433"]
    assert not any(map(reach.allows, [*others, "192.0.2.8", "::ffff:192.0.2.8", "224.0.0.1", "2001:db8::2"]))


def test_routes_are_read():
    routes = read_reach(["a/b=localhost:1", "a/c=[::1]:9443"], [], True).routes
    assert routes == {"a/b": ("localhost", 1), "a/c": ("::1", 9443)}
    assert read_reach([], [], False) is None


@pytest.mark.parametrize(
    ("routes", "hosts", "calls", "why"),
    [
        (["guard=localhost:1"], [], True, "is not NAMESPACE/NAME=HOST:PORT"),
        (["a/b=https://localhost:1"], [], True, "is not NAMESPACE/NAME=HOST:PORT"),
        (["a/b=localhost:65536"], [], True, "is not NAMESPACE/NAME=HOST:PORT"),
        (["a/b=localhost:1", "a/b=localhost:2"], [], True, "two addresses"),
        ([], ["example.com:443"], True, "is not a host name"),
        ([], ["example.com"], False, "does not go with --no-webhook-calls"),
    ],
)
def test_wrong_options_are_refused(routes, hosts, calls, why):
    with pytest.raises(InvalidScenario, match=why):
        read_reach(routes, hosts, calls)


def test_another_host_is_unreachable_and_the_message_names_the_flag():
    api = Api()
    webhooks = api.control.security.webhooks
    webhooks.caller = AllowedHosts()  # it can decide, but not call
    api.create("services", "guard", spec={"type": "ExternalName", "externalName": "hooks.example.com"})
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["secrets"]}
    hook = {"name": "a.b.c", "rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    webhooks.services["default/guard"] = Service(only_faults=True)  # as after a fault
    for config in ({"url": "https://hooks.example.com/x"}, {"service": {"namespace": "default", "name": "guard"}}):
        api.create("validatingwebhookconfigurations", "a", webhooks=[{**hook, "clientConfig": config}])
        refusal = api.refusal("create", "secrets", {"metadata": {"name": "a"}})
        assert (refusal.code, refusal.message.endswith("with --webhook-host hooks.example.com")) == (500, True)
        api("delete", "validatingwebhookconfigurations/a")
