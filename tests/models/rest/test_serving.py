"""What serving adds to an API server, in memory and on etcd."""

import pytest

from kchaos.models.api.request import Identity, Request
from kchaos.models.api.versions import Constants
from kchaos.models.controlplane import APISERVER, ControlPlane
from kchaos.models.etcd_controlplane import EtcdControlPlane
from kchaos.models.rest import registry
from kchaos.models.rest.serving import serve
from kchaos.models.storage.layout import Codec
from kchaos.sim.world import World
from tests.models.rest.api import CONTAINERS, WIDGETS, Api, version
from tests.on_etcd.fake_etcd import FakeEtcd


def ignore(*_args, **_kwargs):
    pass


def test_the_first_objects_are_written_once(api):
    assert api.names("namespaces") == ["default", "kube-node-lease", "kube-public", "kube-system"]
    assert api("get", "services/kubernetes")["spec"]["ports"][0]["targetPort"] == 6443
    assert "catch-all" in api.names("flowschemas")
    revision = api.store.revision
    serve(api.control, controllers=False)
    assert api.store.revision == revision


def test_a_restarted_server_is_served_too(api):
    api.control.exited("master-0", APISERVER)
    api.wait(11)
    assert api.create("configmaps", "a", data={"k": "v"})["metadata"]["managedFields"]


def test_an_exception_is_a_500_for_one_client(api, monkeypatch):
    monkeypatch.setattr(registry, "create", lambda _call: 1 / 0)
    assert api.refusal("create", "configmaps", {}).reason == "InternalError"
    assert isinstance(api.failures.pop(), ZeroDivisionError)
    assert api.names("configmaps") == []


def test_an_exception_ends_a_simulation():
    hooks = ControlPlane(World(1)).hooks
    with pytest.raises(ZeroDivisionError):
        hooks.as_answer(Request("get", "pods"), ZeroDivisionError())


def test_a_request_can_be_authorised_without_being_executed(api):
    assert api.answer(api.send(api.request("delete", "namespaces/default", authorise_only=True))) == {}
    assert api.refusal("get", "pods/a", identity=Identity("nobody"), authorise_only=True).code == 403


def test_a_pod_waits_for_the_account_that_a_controller_will_make():
    api = Api(controllers=True)
    waiting = api.send(api.request("create", "pods", {"metadata": {"name": "a"}, "spec": {"containers": CONTAINERS}}))
    api.wait(0.5)
    api.create("serviceaccounts", "default")
    assert api.answer(waiting)["spec"]["serviceAccountName"] == "default"


def test_events_expire_after_an_hour(api):
    for name in "ab":
        api.create("events", name, involvedObject={"namespace": "default"})
        api.wait(2000)
    assert api.names("events") == ["b"]


def test_on_etcd_all_servers_serve_all_kinds():
    etcd = FakeEtcd(0)
    api = Api(EtcdControlPlane(etcd, Codec(), World(1), 3, Constants(), ignore, ignore))
    api.define_widgets()
    watch = api.watch(WIDGETS, server=1)
    made = [api.widget(name) for name in "abc"]
    assert version(made[0]) == str(etcd.keys["/registry/example.com/widgets/default/a"].revision)
    page = api("list", WIDGETS, query="limit=2")
    patches = [api.request("patch", f"{WIDGETS}/c", {key: 1}, patch_type="merge") for key in "xyz"]
    for key in [api.send(request, server) for server, request in enumerate(patches)]:
        api.answer(key)
    assert api("get", f"{WIDGETS}/c").keys() >= set("xyz")
    rest = api.request("list", WIDGETS, query=f"continue={page['metadata']['continue']}")
    assert api.answer(api.send(rest, server=2))["items"] == made[2:]
    assert len(api("deletecollection", WIDGETS)["items"]) == 3
    api.pod("unscheduled", schedulerName="none")
    assert version(api("delete", "pods/unscheduled")).isdigit()
    api.wait(1)
    assert [change for change, _ in watch.seen] == ["ADDED"] * 3 + ["MODIFIED"] * 3 + ["DELETED"] * 3
    assert api.failures == []
