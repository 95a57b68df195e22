"""A complete simulated cluster: control plane, nodes, proxies, traffic and recorder.

The cluster boots once per (objects, topology). The stored objects and running containers after boot form the *image*.
Each example starts its components from the image, as after a restart, and continues from the image's virtual time.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Mapping
from functools import partial
from typing import NamedTuple, TypeVar

from kchaos import __version__
from kchaos.history.record import Header
from kchaos.history.recorder import Recorder
from kchaos.models.addon import Addon
from kchaos.models.api.pods import controller_of, labels, namespace
from kchaos.models.api.request import USER, Request
from kchaos.models.api.resources import BY_PLURAL
from kchaos.models.api.times import stamp
from kchaos.models.api.tree import Obj
from kchaos.models.api.versions import Constants
from kchaos.models.apiserver.store import Event, Store, StoreImage
from kchaos.models.client.client import Session
from kchaos.models.controllers.base import EventSink
from kchaos.models.controlplane import ControlPlane, node_object
from kchaos.models.leader_labels import Leaders
from kchaos.models.network.admits import Gate
from kchaos.models.network.audit import audit
from kchaos.models.network.headless import Names
from kchaos.models.network.overlay import leased, new_lease, subnet_of
from kchaos.models.network.proxy import Backend, Proxy
from kchaos.models.network.state import NodeNetwork
from kchaos.models.network.traffic import Interval, Rules, Traffic
from kchaos.models.node.api_callers import PodCalls, token_of
from kchaos.models.node.apicall import ApiCall
from kchaos.models.node.assumptions import DEFAULTS, Assumptions
from kchaos.models.node.kubelet import Kubelet
from kchaos.models.node.pod_state import PodState
from kchaos.models.security.attributes import attributes_of
from kchaos.models.security.bootstrap import is_bootstrap
from kchaos.models.security.rbac import KINDS
from kchaos.models.security.webhooks import WebhookTable
from kchaos.models.serving_pods import ServingPods
from kchaos.models.topology import NodeSpec, Topology, capacity
from kchaos.models.webhookbackends import PodBackends
from kchaos.nemesis.holds import Holds
from kchaos.sim.noise import Noise
from kchaos.sim.world import EPOCH_S, World

SYSTEM_NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")
SOON_S = 1.0
"""The check for a quiet cluster ignores timers due within this time, because housekeeping always has some."""
KUBELET, PROXY, CALLS = "kubelet", "kube-proxy", "pods"
A = TypeVar("A", bound=Addon)

ControlPlaneFactory = Callable[[World, int, Constants, EventSink, Callable[..., None]], ControlPlane]
"""Builds a control plane from a world, the number of masters, and where to record Events and marks."""


class Image(NamedTuple):
    """A snapshot of a booted, settled cluster: the stored objects and the containers running on each node."""

    at_s: float
    store: StoreImage
    pod_states: Mapping[str, Mapping[str, PodState]]


def _initial_objects(image: Image) -> dict[str, dict[str, Obj]]:
    """Return the initial objects of a history, without leases and the API server's bootstrap roles and bindings."""
    tables = {plural: dict(table) for plural, table in image.store.tables.items() if plural != "leases"}
    for plural in KINDS & set(tables):
        tables[plural] = {key: obj for key, obj in tables[plural].items() if not is_bootstrap(obj)}
    return {plural: table for plural, table in tables.items() if table or plural not in KINDS}


class AssumptionTable:
    """Assumptions per workload: ``namespace/kind/name`` or ``namespace/name`` -> assumptions."""

    def __init__(self, table: Mapping[str, Assumptions] | None = None, default: Assumptions = DEFAULTS) -> None:
        self._table = dict(table or {})
        self.default = default

    @property
    def calls(self) -> list[ApiCall]:
        """Return all API calls that any pod makes."""
        return [call for one in (self.default, *self._table.values()) for call in one.calls]

    @property
    def self_labelling(self) -> dict[str, Assumptions]:
        """Return the workloads whose pods label themselves: ``namespace/name`` -> assumptions."""
        return {key: assumptions for key, assumptions in self._table.items() if assumptions.leader_labels}

    def of(self, pod: Obj, above: str = "") -> Assumptions:
        """Return the assumptions for a pod, by its owner's name or else by ``above``, the CronJob of its Job."""
        space = pod["metadata"].get("namespace", "")
        ref = controller_of(pod)
        owner = ref["name"] if ref is not None else pod["metadata"].get("name", "")
        if ref is not None and ref["kind"] == "ReplicaSet" and labels(pod).get("pod-template-hash"):
            owner = owner.removesuffix("-" + labels(pod)["pod-template-hash"])
        return self._table.get(f"{space}/{owner}") or self._table.get(f"{space}/{above}", self.default)

    def named(self, space: str, owner: str) -> Assumptions:
        """Return the assumptions for a workload."""
        return self._table.get(f"{space}/{owner}", self.default)


class Cluster:
    """One running cluster. ``world`` and ``control`` replace virtual time and the store in memory."""

    def __init__(
        self,
        topology: Topology,
        *,
        seed: int = 0,
        noise: Noise | None = None,
        constants: Constants | None = None,
        assumptions: AssumptionTable | None = None,
        image: Image | None = None,
        scenario: Obj | None = None,
        elect: bool = True,
        webhooks: Mapping[str, WebhookTable] | None = None,
        jobs: Mapping[str, Obj] | None = None,
        world: World | None = None,
        control: ControlPlaneFactory | None = None,
    ) -> None:
        self.topology = topology
        self.addons: list[Addon] = []
        self.jobs: Mapping[str, Obj] = jobs or {}
        """The original manifests of Jobs and CronJobs, by target; used to run them again."""
        self.constants = constants or Constants()
        self.assumptions = assumptions or AssumptionTable()
        self.world = world or World(seed, noise, image.at_s if image is not None else 0.0)
        initial = _initial_objects(image) if image is not None else {}
        self.recorder = Recorder(
            Header(kchaos=__version__, scenario=scenario or {}, initial=initial), self.world.loop.time
        )
        events = self._kubernetes_event
        if control is None:
            memory = Store.from_image(image.store) if image is not None else Store()
            self.control = ControlPlane(self.world, topology.masters, elect, memory, self.constants, events=events)
        else:
            self.control = control(self.world, topology.masters, self.constants, events, self.recorder.mark)
        store = self.control.store
        self.last_change_s = self.world.loop.time()
        self._notice_s = 0.0
        store.subscribe(self._committed)
        self.control.hooks.on_audit.append(self._audited)
        self.control.hooks.on_slow_audit.append(self._audited)
        if image is None:
            for one in SYSTEM_NAMESPACES:
                self.control.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": one}})
        self.user: Session = self.control.client("user", USER)
        self.holds = Holds()
        """State shared by overlapping faults on the same target."""
        self.kubelets: dict[str, Kubelet] = {}
        self.proxies: dict[str, Proxy] = {}
        self.names = Names(store, self.world.loop.time, self._later, self._invalidate_traffic)
        self.traffic = Traffic(
            self.world.loop.time,
            self._rules,
            self.why_fails,
            self._record_interval,
            self._record_backends,
            self.names,
            lambda delay_s: self._later(delay_s, self._invalidate_traffic),
        )
        self._traffic_due = False
        self._policies = store.table("networkpolicies")
        self.gate = Gate(self._policies, store.table("pods"))
        self.members = ServingPods(store, self.is_serving)
        self._leaders = Leaders(
            self.assumptions.self_labelling,
            store,
            self.is_serving,
            self.world.loop.time,
            lambda delay_s, callback: self.world.loop.schedule(self.world.loop.time() + delay_s, callback, (), None),
            self._label,
            self.user.client._rt.spawn,
        )
        self.network = NodeNetwork(
            store, self._agent_works, self._later, self._invalidate_traffic, self.recorder.mark, self.world.network.cuts
        )
        self.control.security.webhooks.said = webhooks or {}
        self.control.security.webhooks.backends = PodBackends(store, self._from_masters)
        self._calling = bool(self.assumptions.calls)
        for call in self.assumptions.calls:
            if call.resource not in BY_PLURAL:
                self.control.security.custom.setdefault(call.resource, call.group)
        self.control.start()
        for index, spec in enumerate(topology.nodes):
            # A node named master-0, as in OpenShift, also hosts that API server.
            if spec.name not in self.world.hosts:
                self.world.add_host(spec.name)
            adopted = image.pod_states.get(spec.name, {}) if image is not None else {}
            self._start_node(
                spec, index, {key: copy.deepcopy(one, {id(one.pod): one.pod}) for key, one in adopted.items()}
            )
            self.world.on_boot.setdefault(spec.name, []).append(partial(self._start_node, spec, index, {}))

    # -- nodes ---------------------------------------------------------------------------------------------------------

    def _start_node(self, spec: NodeSpec, index: int, adopted: dict[str, PodState]) -> None:
        server = index % len(self.control.servers)
        rt = self.world.start(spec.name, KUBELET)
        lease = new_lease(spec.name, index)
        body = leased(node_object(spec, capacity(spec), stamp(EPOCH_S + self.world.loop.time())), lease)
        if spec.labels and self.control.store.get("nodes", spec.name) is None:
            # NodeRestriction forbids a kubelet to set its own role labels, so an administrator does it.
            self.control.create(body)
        kubelet = Kubelet(
            rt,
            self.control.servers,
            server,
            body,
            self.constants,
            self._assumed,
            self.recorder.mark,
            self._containers_changed,
            subnet_of(index),
            self._pod_calls(spec.name, server) if self._calling else None,
        )
        if spec.name in self.kubelets:
            kubelet.runtime.inherit(self.kubelets[spec.name].runtime)
            kubelet.static.inherit(self.kubelets[spec.name].static)
        self.kubelets[spec.name] = kubelet
        self.world.loop.soon(kubelet.start, (adopted,), self.world.processes[rt.address].owner)
        if len(self.topology.nodes) <= 50:
            proxy_rt = self.world.start(spec.name, PROXY)
            proxy = Proxy(
                proxy_rt, self.control.servers, server, self.constants, self._rules_changed, spec.name, spec.zone
            )
            self.proxies[spec.name] = proxy
            self.world.loop.soon(proxy.start, (), self.world.processes[proxy_rt.address].owner)

    def _assumed(self, pod: Obj) -> Assumptions:
        """Return the assumptions for a pod. Scheduled and manual Jobs of a CronJob use the CronJob's name."""
        ref = controller_of(pod)
        job = (
            self.control.store.get("jobs", f"{namespace(pod)}/{ref['name']}")
            if ref is not None and ref["kind"] == "Job"
            else None
        )
        owners = job["metadata"].get("ownerReferences") or () if job is not None else ()
        return self.assumptions.of(pod, next((one["name"] for one in owners if one["kind"] == "CronJob"), ""))

    def _pod_calls(self, node: str, server: int) -> PodCalls:
        store, rt = self.control.store, self.world.start(node, CALLS)
        return PodCalls(
            rt,
            self.control.servers,
            server,
            lambda pod: token_of(pod, store.table("serviceaccounts")),
            store.get,
            self.recorder.mark,
        )

    def set_operator_present(self, present: bool) -> None:
        """Set whether an operator is present to start the containers that need it (``manual_start``)."""
        for node, kubelet in self.kubelets.items():
            kubelet.runtime.unattended = not present
            if present and self.world.hosts[node].up:
                kubelet.runtime.attend(kubelet.pod_states.values())

    def node_names(self) -> list[str]:
        """Return the workers' names, in the order of the topology."""
        return [node.name for node in self.topology.nodes]

    def image(self) -> Image:
        """Return a snapshot from which other clusters can start."""
        pod_states = {
            node: {key: copy.deepcopy(one, {id(one.pod): one.pod}) for key, one in kubelet.pod_states.items()}
            for node, kubelet in self.kubelets.items()
        }
        return Image(self.world.loop.time(), self.control.store.image(), pod_states)

    # -- recording -----------------------------------------------------------------------------------------------------

    def restart_history(self) -> None:
        """Forget what was recorded, and go on as if the cluster had started from an image of this moment."""
        tables = self.control.store.image().tables
        self.recorder.restart({plural: dict(table) for plural, table in tables.items() if plural != "leases"})
        self.members = ServingPods(self.control.store, self.is_serving)

    def _committed(self, event: Event) -> None:
        if event.resource == "leases" and event.type == "MODIFIED":
            return  # heartbeats
        if event.resource == "pods" and self.members.committed(event):
            # a pod's labels decide which policies apply
            self._invalidate_traffic() if self._policies else self.schedule_recompute()
        elif event.resource == "networkpolicies":
            self.gate.changed()
            self._invalidate_traffic()
        if event.actor != "kubelet" or event.resource != "nodes":
            self.last_change_s = self.world.loop.time()
        self.recorder.write(event.type, event.resource, event.key, event.rv, event.actor, event.obj, event.prev)

    def _kubernetes_event(self, controller: str, regarding: Obj, kind: str, reason: str, message: str) -> None:
        meta = regarding["metadata"]
        self.recorder.mark(
            "event",
            by=controller,
            kind=regarding["kind"],
            namespace=meta.get("namespace", ""),
            name=meta["name"],
            type=kind,
            reason=reason,
            message=message,
        )

    def _audited(self, request: Request, stage: str, code: int, took_s: float = 0.0) -> None:
        """Record an ordinary user's request, the stage that it reached and the response code."""
        attributes = attributes_of(request.identity, request, self.control.security.custom)
        self.recorder.mark(
            "audit",
            user=request.identity.user,
            actor=request.identity.actor,
            groups=list(request.identity.groups),
            verb=attributes.verb,
            group=attributes.group,
            resource=attributes.combined,
            namespace=attributes.namespace,
            name=attributes.name,
            stage=stage,
            code=code,
            **({"took_s": round(took_s, 6)} if took_s else {}),
        )

    # -- traffic -------------------------------------------------------------------------------------------------------

    def traffic_changed(self) -> None:
        """Recompute all traffic once, after the other events of this instant."""
        self.members.all_changed()
        self.network.links_changed()
        self.traffic.rules_changed = True
        self._invalidate_traffic()

    def _rules_changed(self) -> None:
        self.traffic.rules_changed = True
        self.schedule_recompute()

    def _containers_changed(self, pod: str) -> None:
        self.members.pod_changed(pod)
        self.traffic.changed(pod)
        self.schedule_recompute()

    def _invalidate_traffic(self) -> None:
        self.traffic.changed()
        self.schedule_recompute()

    def schedule_recompute(self) -> None:
        """Recompute what has changed, after the other events of this instant."""
        if not self._traffic_due:
            self._traffic_due = True
            self.world.loop.soon(self._recompute, (), None)

    def _recompute(self) -> None:
        self._traffic_due = False
        self.traffic.recompute()
        for workload, serving, ready in self.members.changes():
            self.recorder.mark("members", workload=workload, serving=serving, ready=ready)
        self._leaders.look()
        for addon in self.addons:
            addon.recompute()

    def finish_traffic(self) -> None:
        """Record all open intervals of traffic."""
        self.traffic.finish()
        for addon in self.addons:
            addon.finish()

    def addon(self, kind: type[A]) -> A | None:
        """Return the add-on of a type, or None if this cluster has none."""
        return next((one for one in self.addons if isinstance(one, kind)), None)

    async def _label(self, pod: Obj, labels: Mapping[str, str | None]) -> None:
        await self.user.patch(
            "pods", namespace(pod), pod["metadata"]["name"], {"metadata": {"labels": dict(labels)}}, patch_type="merge"
        )

    def is_serving(self, key: str, node: str) -> bool:
        """Return whether a pod really serves, whatever its status says."""
        host = self.world.hosts.get(node)
        return host is not None and host.up and not host.paused and self.kubelets[node].serving(key)

    def _rules(self) -> Mapping[str, Rules]:
        return {
            node: proxy.rules
            for node, proxy in self.proxies.items()
            if self.world.hosts[node].up and not self.world.hosts[node].paused
        }

    def why_fails(self, backend: Backend, source: str) -> str:
        """Return why a request from a node to a backend fails, or an empty string if it works."""
        host = self.world.hosts.get(backend.node)
        if host is None or not host.up or host.paused:
            return "timeout"
        if source != backend.node and self.world.network.is_cut(source, backend.node):
            return "timeout"
        if source != backend.node and self.network.path(source, backend.node):
            return "overlay"
        if self._policies and self.gate.closed(backend.pod, backend.ports):
            return "policy"
        kubelet = self.kubelets.get(backend.node)
        if kubelet is None or not kubelet.serving(backend.pod, backend.ports):
            return "refused"
        # The request times out if no pod has that address.
        return "" if not backend.address or kubelet.has(backend.pod, backend.address) else "timeout"

    def _from_masters(self, pod: str, node: str) -> str:
        """Return why a connection from an API server to a pod fails, or an empty string if it works."""
        host = self.world.hosts.get(node)
        if (
            host is None
            or not host.up
            or host.paused
            or all(self.world.network.is_cut(one, node) for one in self.control.hosts)
        ):
            return "timeout"
        return "" if self.kubelets[node].serving(pod) else "refused"

    def audit_network(self, always: bool = False) -> None:
        """Probe each path and DNS name and record the results; by default only if a fault has changed a table."""
        if always or self.network.touched:
            tables = {node: proxy.tables() for node, proxy in self.proxies.items()}
            for what, data in audit(self.network, self.control.store, tables):
                self.recorder.mark(what, **data)

    def _agent_works(self, node: str) -> bool:
        host = self.world.hosts.get(node)
        if host is None or not host.up or host.paused:
            return False
        return any(not self.world.network.is_cut(master, node) for master in self.control.hosts)

    def _later(self, delay_s: float, callback: Callable[[], None]) -> None:
        self.world.loop.schedule(self.world.loop.time() + delay_s, callback, (), None, background=True)

    def _record_interval(self, service: str, interval: Interval) -> None:
        fate = interval.fate
        if fate.lost or fate.ready == 0:
            self.recorder.mark(
                "traffic",
                service=service,
                start=round(interval.start_s, 6),
                end=round(interval.end_s, 6),
                lost=fate.lost,
                ready=fate.ready,
                rate=interval.rate,
                ways=[list(way) for way in fate.ways],
            )

    def _record_backends(self, service: str, pods: tuple[str, ...]) -> None:
        self.recorder.mark("asked", service=service, pods=list(pods))

    # -- time ----------------------------------------------------------------------------------------------------------

    def run_for(self, seconds: float) -> None:
        """Advance virtual time."""
        self.world.run(self.world.loop.time() + seconds)

    def disturbed(self, for_s: float = 0.0) -> None:
        """Keep the cluster from counting as quiet until the control plane has had time to notice a disturbance.

        Call it when a component goes silent, comes back or reports wrong times. The wait is ``for_s`` plus the node
        monitor's grace period and a margin.
        """
        self._notice_s = max(
            self._notice_s, self.world.loop.time() + for_s + self.constants.node_monitor_grace_s + 15.0
        )

    def quiet(self, for_s: float) -> bool:
        """Return whether only housekeeping has happened for ``for_s`` seconds, and nothing else is scheduled."""
        now = self.world.loop.time()
        if now - self.last_change_s < for_s or now < self._notice_s:
            return False
        return not self.world.loop.foreground_after(now + SOON_S)

    def still(self, for_s: float) -> bool:
        """Return whether only housekeeping has happened for ``for_s`` seconds, regardless of pending timers."""
        return self.world.loop.time() - self.last_change_s >= for_s

    def run_until_quiet(self, at_most_s: float, for_s: float = 15.0, step_s: float = 5.0) -> bool:
        """Advance until the cluster settles, for at most ``at_most_s``. Return whether it settled."""
        end = self.world.loop.time() + at_most_s
        while self.world.loop.time() < end:
            self.world.run(min(end, self.world.loop.time() + step_s))
            if self.at_rest(for_s):
                return True
        return False

    def at_rest(self, for_s: float) -> bool:
        """Return whether the cluster is quiet both now and a second later, once imminent timers have fired."""
        if not self.quiet(for_s):
            return False
        self.run_for(SOON_S)
        return self.quiet(for_s)

    def execute(self, request: Request) -> Obj:
        """Execute a request immediately on the first API server, to read the final state. Raises ApiError."""
        return self.control.execute(request)

    def close(self) -> None:
        """End the run."""
        self.world.close()
