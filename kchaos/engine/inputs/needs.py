"""Puts the graph of needs together from manifests, service graphs and kchaos.yaml."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from kchaos.engine.inputs.service_graph import Observed
from kchaos.engine.inputs.settings.needs import NONE, need_path
from kchaos.engine.inputs.settings.read import Settings
from kchaos.errors import Location
from kchaos.harness.words import listed
from kchaos.hints import closest, did_you_mean
from kchaos.models.api.ids import named, object_id
from kchaos.models.api.tree import get
from kchaos.models.manifests.loaded import Manifest
from kchaos.models.manifests.pod_templates import pods_of
from kchaos.models.needs.graph import OUTSIDE, Edge, Evidence, Graph, merged
from kchaos.models.needs.of_pods import PodNeeds
from kchaos.models.needs.of_routes import route_needs
from kchaos.models.needs.services import Services
from kchaos.models.needs.settings import Stored
from kchaos.models.programs.catalogue import NeededTo, own_programs
from kchaos.models.programs.containers import configs_by_namespace, running


class Needs:
    """The needs in some manifests. ``mistakes`` has the place, cause and hint of each in kchaos.yaml."""

    def __init__(self, manifests: Sequence[Manifest], settings: Settings) -> None:
        self._manifests, self._settings = manifests, settings
        self._pods = list(pods_of((one.obj, one) for one in manifests))
        self.services = Services(manifests, self._pods)
        self._stored = Stored(manifests)
        self._of_pods = PodNeeds(self.services, self._stored)
        self._workloads = [object_id(pods.owner) for pods in self._pods]
        self._by_name: dict[str, list[str]] = {}
        """Workloads and Services, by ``namespace/name`` and by ``/name``."""
        for ident in (*self._workloads, *self.services.objects):
            for key in (ident.partition("/")[2], ident[ident.rindex("/") :]):
                self._by_name.setdefault(key, []).append(ident)
        self._in_front: dict[str, list[str]] = {}
        for service, behind in self.services.behind.items():
            for workload in behind:
                self._in_front.setdefault(workload, []).append(service)
        self.mistakes: list[tuple[Location, str, str]] = []
        self._stated = dict(self._read_stated())

    def waits(self) -> list[Edge]:
        """Return what is stated, and what waits and probes show. This reads far less than ``graph``."""
        return self._corrected(edge for pods in self._pods for edge in self._of_pods.waits(pods))

    def graph(self, custom: Sequence[Manifest], namespace: str, observed: Sequence[Observed] = ()) -> Graph:
        """Return all needs, with those of the custom resources ``custom``, which are in ``namespace`` by default."""
        configs, own = configs_by_namespace(one.obj for one in self._manifests), own_programs(self._settings.programs)
        with_facts = [
            (pods, {one.name: one.program.needs for one in containers if one.program})
            for pods in self._pods
            for containers in [running(pods.spec, configs.get(pods.space, {}), own)]
        ]
        found = list(route_needs([*self._manifests, *custom], self.services, namespace))
        found += self._of_pods.suggested(with_facts)
        optional = {(edge.source, edge.target) for edge in found if edge.to == "optional"}
        strangers: dict[str, None] = {}
        for call in observed:
            clients = self._workloads_called(f"{call.client_space}/{call.client}")
            strangers |= {} if clients else {call.client: None}
            for client in clients:
                target, evidence = self._server(call, client), (Evidence("service graph", call.file, call.line),)
                to: NeededTo = "optional" if (client, target) in optional else "answer"
                found.append(Edge(client, target, to, "observed", evidence))
        edges = merged([*self.waits(), *self._corrected(found)])
        remarks = []
        if lists := [named(ident) for ident in self._of_pods.lists]:
            remarks.append(f"Settings that list the addresses of their own users make no needs: {listed(lists, 3)}.")
        if self._stored.absent:
            remarks.append(f"Not in the files, and so not searched: {listed(list(self._stored.absent), 5)}.")
        if strangers:
            remarks.append(f"Callers in the service graph that are not in the files: {listed(list(strangers), 5)}.")
        return Graph(tuple(self._workloads), self.services.behind, tuple(edges), self._uncalled(edges), tuple(remarks))

    def _corrected(self, edges: Iterable[Edge]) -> list[Edge]:
        kept = (edge for edge in edges if (edge.source, edge.target) not in self._stated)
        return merged([*kept, *(edge for stated in self._stated.values() for edge in stated)])

    def _uncalled(self, edges: Sequence[Edge]) -> tuple[str, ...]:
        called = {edge.target for edge in edges if edge.source not in self.services.behind.get(edge.target, ())}
        for ident, service in self.services.objects.items():
            if get(service, "spec", "type") in ("LoadBalancer", "NodePort"):
                called.add(ident)
        return tuple(workload for workload, services in self._in_front.items() if called.isdisjoint(services))

    def _workloads_called(self, key: str) -> list[str]:
        """Return the workloads of a name, or else those behind the Service of that name."""
        found = self._by_name.get(key, ())
        own = [ident for ident in found if ident not in self.services.objects]
        return own or [workload for ident in found for workload in self.services.behind[ident]]

    def _server(self, call: Observed, client: str) -> str:
        """Return the Service that a name in a service graph stands for."""
        space = call.server_space or client.split("/")[1]
        found = self._by_name.get(f"{space}/{call.server}") or self._by_name.get(f"{call.server_space}/{call.server}")
        services = (service for ident in found or () for service in self._in_front.get(ident, [ident]))
        service = next((one for one in services if one in self.services.objects), OUTSIDE + call.server)
        return self.services.resolve(call.server, space)[0] or service

    def _read_stated(self) -> Iterator[tuple[tuple[str, str], list[Edge]]]:
        for key, entry in self._settings.needs.items():
            sources = [ident for ident in self._by_name.get(key, ()) if ident not in self.services.objects]
            if not sources:
                hint = did_you_mean(key, _keys(self._workloads), "`kchaos graph PATH --format needs` prints the names")
                self._mistake(f"needs names the workload {key}, which is not in the input", need_path(key), hint)
            for name, value in entry.items() if sources else ():
                if not (target := self._stated_target(name, key)):
                    continue
                at = self._settings.at(need_path(key, name))
                purposes = value if isinstance(value, list) else [value] * (value != NONE)
                for source in sources:
                    evidence = (Evidence("needs", at.file, at.line or 0),)
                    yield (source, target), [Edge(source, target, to, "stated", evidence) for to in purposes]

    def _stated_target(self, name: str, workload: str) -> str:
        """Return the id of a Service or host; "" after a mistake."""
        if f"Service/{name}" in self.services.objects:
            return f"Service/{name}"
        meant = [self.services.resolve(name, workload.partition("/")[0])[0]]
        for ident in self._by_name.get(name if "/" in name else f"/{name}", ()):
            meant += self._in_front.get(ident, [ident])
        if "/" not in name and "." not in name:
            meant.append(closest(f"Service/{workload.partition('/')[0]}/{name}", self.services.objects, cutoff=0.96))
        keys = _keys(one for one in meant if one in self.services.objects)
        if "/" not in name and not keys:
            return OUTSIDE + name
        otherwise = "write namespace/name of a Service, or for something outside the files its host"
        hint = f"write {keys[0]}" if keys else did_you_mean(name, _keys(self.services.objects), otherwise)
        self._mistake(f"needs names {name}, which is no Service of the input", need_path(workload, name), hint)
        return ""

    def _mistake(self, text: str, path: str, hint: str) -> None:
        self.mistakes.append((self._settings.at(path), text, hint))


def _keys(idents: Iterable[str]) -> list[str]:
    return [ident.partition("/")[2] for ident in idents]
