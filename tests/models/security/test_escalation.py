"""A simulation's registry guards roles and bindings too. The security state machine covers the served one."""

from __future__ import annotations

from contextlib import closing

from kchaos.engine.security.moves.hand import made, reference
from kchaos.models.api.errors import ApiError
from kchaos.models.api.request import Identity, Request
from kchaos.models.api.tree import Obj
from kchaos.models.controlplane import ControlPlane
from kchaos.sim.world import World

RBAC = "rbac.authorization.k8s.io"
WRITES = {"verbs": ["create", "update", "patch"], "apiGroups": [RBAC], "resources": ["*"]}
READS = {"verbs": ["get"], "apiGroups": [""], "resources": ["secrets"]}


def binding(name: str, role: str) -> Obj:
    ann = {"kind": "User", "apiGroup": RBAC, "name": "ann"}
    return made("clusterrolebindings", "", name, roleRef=reference(role, ""), subjects=[ann])


def test_nobody_grants_more_than_they_hold() -> None:
    with closing(World()) as world:
        control = ControlPlane(world)
        control.create(made("clusterroles", "", "writer", rules=[WRITES]))
        control.create(binding("writer", "writer"))

        def code(verb: str, obj: Obj) -> int:
            plural, name = obj["kind"].lower() + "s", obj["metadata"]["name"] * (verb != "create")
            request = Request(verb, plural, "", name, "", obj, {"patch_type": "merge"}, Identity("ann"))
            try:
                control.execute(request)
            except ApiError as error:
                return error.code
            return 200

        assert code("create", made("clusterroles", "", "a", rules=[READS])) == 403
        assert code("create", made("clusterroles", "", "a", rules=[WRITES])) == 200
        for verb in ("update", "patch"):
            assert code(verb, made("clusterroles", "", "a", rules=[WRITES, READS])) == 403
        assert [code("create", binding("a", role)) for role in ("view", "missing", "a")] == [403, 404, 200]
        assert code("update", binding("a", "writer")) == 422
