"""A test's view of the objects currently stored in a cluster. Reading does not affect the run."""

from __future__ import annotations

from kchaos.errors import InvalidScenario
from kchaos.hints import similar
from kchaos.history.record import Write
from kchaos.models.api.ids import object_id
from kchaos.models.api.pods import ready, terminating
from kchaos.models.api.resources import by_kind
from kchaos.models.api.tree import Obj
from kchaos.models.cluster.simulated import Cluster
from kchaos.models.faults.objects import parse_object_target
from kchaos.models.faults.targets import parse_workload_target, pods_of
from kchaos.models.manifests.stand_ins import StandIns, is_secret


class ClusterView:
    """A read-only view of a cluster. Objects are shared JSON trees: never modify them."""

    __slots__ = ("_cluster", "_stand_ins")

    def __init__(self, cluster: Cluster, stand_ins: StandIns | None = None) -> None:
        self._cluster = cluster
        self._stand_ins = stand_ins

    def __repr__(self) -> str:
        return "cluster"

    def ready(self, workload: str) -> int:
        """Return how many pods of ``Kind/namespace/name`` are Ready and not being deleted."""
        return sum(1 for pod in self.pods(workload) if ready(pod) and not terminating(pod))

    def pods(self, workload: str) -> list[Obj]:
        """Return the pods of ``Kind/namespace/name``, sorted by name. Raises InvalidScenario if it never existed."""
        parse_workload_target(workload)
        found = pods_of(self._cluster, workload)
        if not found and not self._ever_existed(workload):
            raise InvalidScenario(f"there is no {workload}, and never was", hint=self._hint(workload))
        return found

    def nodes(self) -> list[str]:
        """Return the workers' names."""
        return self._cluster.node_names()

    def get(self, target: str) -> Obj | None:
        """Return the object ``Kind/namespace/name`` (``Kind/name`` if it has no namespace), None if there is none."""
        resource, space, name = parse_object_target(target)
        found: Obj | None = self._cluster.control.store.get(resource.plural, f"{space}/{name}" if space else name)
        return found and self._shown(found)

    def list(self, kind: str, namespace: str = "") -> list[Obj]:
        """Return all objects of a kind, in one namespace or in all, by name."""
        resource = by_kind(None, kind)
        if resource is None:
            raise InvalidScenario(f"no kind {kind!r}", hint="write it as manifests do, such as Pod or ConfigMap")
        table = self._cluster.control.store.table(resource.plural)
        prefix = f"{namespace}/" if namespace else ""
        return [self._shown(obj) for key, obj in sorted(table.items()) if key.startswith(prefix)]

    def _shown(self, obj: Obj) -> Obj:
        """Give a test the real values of its Secrets, which the simulation does not have."""
        return self._stand_ins.revealed(obj) if self._stand_ins is not None and is_secret(obj) else obj

    def _ever_existed(self, target: str) -> bool:
        """Return whether an object existed at any time in the run."""
        resource, space, name = parse_object_target(target)
        key, history = f"{space}/{name}", self._cluster.recorder.so_far()
        if self.get(target) is not None or key in history.header.initial.get(resource.plural, {}):
            return True
        return any(
            isinstance(one, Write) and one.resource == resource.plural and one.key == key for one in history.entries
        )

    def _hint(self, target: str) -> str:
        kind = target.partition("/")[0]
        names = [object_id(one) for one in self.list(kind)]
        near = similar(target, names) or names[:3]
        return f"there is {', '.join(near)}" if near else f"there is no {kind} at all"
