"""What serving adds to an API server, in memory and on etcd."""

import pytest

from kchaos.errors import HarnessError
from kchaos.models.api.request import Identity, Request
from kchaos.models.api.versions import Constants
from kchaos.models.controlplane.on_etcd import EtcdControlPlane
from kchaos.models.controlplane.plane import APISERVER, ControlPlane
from kchaos.models.openapi.builtin import builtin_kinds
from kchaos.models.rest import registry
from kchaos.models.rest.serving import serve
from kchaos.models.storage.connection import TooLarge
from kchaos.models.storage.layout import Codec, object_at, path_of
from kchaos.sim.world import World
from tests.engine.modes.on_etcd.fake_etcd import FakeEtcd
from tests.models.rest.api import CONTAINERS, WIDGETS, Api, version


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


class LimitedEtcd(FakeEtcd):
    def commit(self, transaction):
        if len(transaction.writes) > 128 or sum(len(one or b"") for one in transaction.writes.values()) > 1_500_000:
            raise TooLarge("etcdserver: request is too large")
        return super().commit(transaction)


def on_limited_etcd():
    return EtcdControlPlane(LimitedEtcd(0), Codec(), World(1), 3, Constants(), ignore, ignore)


def sized(name, size, kind="ConfigMap"):
    meta = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": kind, "metadata": meta, "data": {"k": "x" * size}}


def test_writes_past_the_servers_fit_into_etcd_and_end():
    control = on_limited_etcd()
    objects = {("configmaps", f"default/{n}"): sized(str(n), 600_000 if n < 5 else 1) for n in range(300)}
    control.write({**objects, ("events", "default/e"): sized("e", 1, "Event"), ("secrets", "default/absent"): None})
    assert len(control.store.table("configmaps")) == 300
    began = control.world.loop.time()
    with pytest.raises(HarnessError, match=r"refuses to store /registry/configmaps/default/big .* too large"):
        control.write({("configmaps", "default/big"): sized("big", 1_600_000)})
    assert control.world.loop.time() - began < 1


def test_every_kind_can_be_restored_into_etcd():
    for kind in builtin_kinds():
        if "list" in kind.verbs and kind.table != "componentstatuses":
            assert object_at(path_of(kind.table, "a")) == (kind.table, "a")


def test_a_write_that_is_too_large_for_etcd_is_no_timeout():
    api = Api(on_limited_etcd())
    api.define_widgets()
    body = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}, "x": "x" * 1_520_000}
    refusal = api.refusal("create", WIDGETS, body)
    assert (refusal.code, refusal.message) == (500, "etcdserver: request is too large")
    assert api.widget("b")


@pytest.mark.parametrize("then", ["list", "watch", "inside", "thaw"])
def test_a_frozen_cache_that_the_log_has_left_behind_starts_again(api, then):
    server, watch = api.control.apis["master-0"], api.watch("secrets")
    server.freeze(True)
    api.create("configmaps", "a")
    api.store.compact(api.store.revision)
    if then == "list":
        assert len(api("list", "configmaps", query="resourceVersion=0")["items"]) == 1
    elif then == "watch":
        assert api.watch("configmaps").seen == [("ADDED", "a")]
    elif then == "inside":
        assert server.execute(Request("get", "configmaps", "default", "a", options={"resource_version": "0"}))
    else:
        server.freeze(False)
    api.wait()
    assert (watch.status["code"], api.failures) == (410, [])
