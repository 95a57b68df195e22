"""Services: what a change of type drops, and the allocation of cluster IPs and node ports on an IPv4 cluster.

Sources: pkg/registry/core/service/strategy.go, storage/{storage,alloc}.go.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator

from kchaos.models.api.defaults_pod import with_members, without
from kchaos.models.api.errors import ApiError, internal_error, plain_error
from kchaos.models.api.resources import BY_PLURAL
from kchaos.models.api.tree import Obj, drop, put
from kchaos.models.api.validation.addresses import family_of, has_leading_zeros, parse_cidr, parse_ip
from kchaos.models.api.validation.field import Errors, invalid, status_error
from kchaos.models.api.validation.services import check_cluster_ips, is_reached_from_outside, needs_health_check
from kchaos.models.apiserver.store import StoreView
from kchaos.models.apiserver.strategy import NODE_PORTS, SERVICE_NETWORK
from kchaos.models.strategies.common import BuiltinStrategy, dropped

_WITH_NODE_PORTS = ("NodePort", "LoadBalancer")
_STATIC_IPS, _STATIC_PORTS = 256, 86
"""The low ends of the ranges, which are left to those who choose their own values for as long as possible."""


def _node_ports(spec: Obj) -> set[int]:
    return {port["nodePort"] for port in spec.get("ports") or () if port.get("nodePort")}


def _without_unused(spec: Obj, before: Obj) -> Obj:
    """Return a spec without what its old type needed and its new one does not, unless the writer has changed it."""
    unused: list[tuple[str, ...]] = []
    if before["type"] != "ExternalName" and spec["type"] == "ExternalName":
        unused += [("clusterIP", "clusterIPs"), ("ipFamilies",), ("ipFamilyPolicy",)]
    if needs_health_check(before) and not needs_health_check(spec):
        unused.append(("healthCheckNodePort",))
    if before["type"] == "LoadBalancer" and spec["type"] != "LoadBalancer":
        unused += [("allocateLoadBalancerNodePorts",), ("loadBalancerClass",)]
    if is_reached_from_outside(before) and not is_reached_from_outside(spec):
        unused.append(("externalTrafficPolicy",))
    for keys in unused:
        if all(spec.get(key) == before.get(key) for key in keys):
            spec = without(spec, *keys)
    if (
        before["type"] in _WITH_NODE_PORTS
        and spec["type"] not in _WITH_NODE_PORTS
        and _node_ports(spec) <= _node_ports(before)
    ):
        spec = dropped(spec, ("ports", "*", "nodePort"))
    return spec


class ServiceStrategy(BuiltinStrategy):
    """Services."""

    keeps_empty_lists = False

    def prepare_update(self, new: Obj, old: Obj, subresource: str, now_s: float) -> Obj:
        """Return a changed Service without what only its old type needed."""
        new = super().prepare_update(new, old, subresource, now_s)
        if subresource:
            return new
        new = {**new, "spec": _without_unused(new["spec"], old["spec"])}
        return new if new["spec"]["type"] == "LoadBalancer" else put(new, {}, "status", "loadBalancer")

    def canonical(self, obj: Obj) -> Obj:
        """Return a Service as it is read."""
        return drop(obj, "spec", "internalTrafficPolicy") if obj["spec"]["type"] == "ExternalName" else obj


def _allocates_ports(spec: Obj) -> bool:
    return spec["type"] == "NodePort" or (
        spec["type"] == "LoadBalancer" and bool(spec["allocateLoadBalancerNodePorts"])
    )


def _with_allocated(spec: Obj, before: Obj) -> Obj:
    """Return a copy of a changed spec with the values that were allocated before and that its writer has left out."""
    kept = ["clusterIP", "clusterIPs"] if "ExternalName" not in (spec["type"], before["type"]) else []
    if needs_health_check(spec) and needs_health_check(before):
        kept.append("healthCheckNodePort")
    out = {**with_members({}, before, *kept), **spec}
    if _allocates_ports(spec) and _allocates_ports(before) and "ports" in spec:
        free = _node_ports(before) - _node_ports(spec)
        had = {port.get("name"): port["nodePort"] for port in before.get("ports") or () if port.get("nodePort") in free}
        out["ports"] = [
            {"nodePort": had[port.get("name")], **port} if port.get("name") in had else port for port in spec["ports"]
        ]
    # Old clients know only clusterIP.
    if out.get("clusterIP") == before.get("clusterIP"):
        return {**with_members({}, before, "clusterIPs"), **out}
    if out.get("clusterIPs") == before.get("clusterIPs"):
        return {**out, "clusterIPs": [out["clusterIP"]]} if "clusterIP" in out else without(out, "clusterIPs")
    return out


def _family_errors(spec: Obj, before: Obj) -> Errors:
    errors: Errors = []
    policy, path = spec["ipFamilyPolicy"], "spec.ipFamilyPolicy"
    for key, one, many in (("clusterIPs", "cluster IP", "cluster IPs"), ("ipFamilies", "IP family", "IP families")):
        count = len(spec.get(key, ()))
        if policy != "SingleStack" and 0 < count < len(before.get(key, ())):
            errors.append(invalid(path, policy, f"must be 'SingleStack' to release the secondary {one}"))
        if policy == "SingleStack" and count == 2:
            errors.append(
                invalid(
                    path, policy, f"must be 'RequireDualStack' or 'PreferDualStack' when multiple {many} are specified"
                )
            )
    for index, address in enumerate(spec.get("clusterIPs", ())):
        if index >= len(spec.get("ipFamilies", ())) and family_of(address) == "IPv6":
            errors.append(
                invalid(f"spec.clusterIPs[{index}]", spec["clusterIPs"], "IPv6 is not configured on this cluster")
            )
    return errors


def _set_families(spec: Obj, before: Obj) -> Errors:
    """Set the families and their policy in a spec of the caller's own, or return what is wrong with them."""
    any_family = spec.get("clusterIP") == "None" and not spec.get("selector")
    policy = spec.setdefault(
        "ipFamilyPolicy", before.get("ipFamilyPolicy", "RequireDualStack" if any_family else "SingleStack")
    )
    errors: Errors = []
    check_cluster_ips(errors, spec)
    if policy == "SingleStack" and "ipFamilies" in spec and spec["ipFamilies"] == before.get("ipFamilies"):
        spec["ipFamilies"] = spec["ipFamilies"][:1]
    if errors or (errors := _family_errors(spec, before)):
        return errors
    families = spec.setdefault("ipFamilies", ["IPv4"])
    if any_family:
        if len(families) == 1 and policy != "SingleStack":
            spec["ipFamilies"] = [*families, "IPv6" if families == ["IPv4"] else "IPv4"]
        return []
    if policy == "RequireDualStack":
        errors.append(invalid("spec.ipFamilyPolicy", policy, "this cluster is not configured for dual-stack services"))
    if "IPv6" in families:
        errors.append(invalid(f"spec.ipFamilies[{families.index('IPv6')}]", "IPv6", "not configured on this cluster"))
    return errors


def _refused(service: Obj, errors: Errors) -> ApiError:
    return ApiError.from_status(status_error(BY_PLURAL["services"], service["metadata"].get("name", ""), errors))


def _free(rng: random.Random, size: int, static: int, taken: Callable[[int], bool]) -> int | None:
    """Return a free offset below ``size``, above the static ones if there is any."""
    for low, high in ((static, size), (0, static)):
        start = rng.randrange(high - low)
        for step in range(high - low):
            if not taken(offset := low + (start + step) % (high - low)):
                return offset
    return None


class _Ports:
    """The node ports that one request takes."""

    def __init__(self, service: Obj, taken: set[int], rng: random.Random, dry_run: bool) -> None:
        self._service, self._taken, self._rng, self._dry_run = service, taken, rng, dry_run
        self._own: set[int] = set()

    def _is_taken(self, number: int) -> bool:
        return number in self._taken or number in self._own

    def _take(self, number: int) -> str:
        if number not in NODE_PORTS and not self._dry_run:
            return (
                f"provided port is not in the valid range. The range of valid ports is {NODE_PORTS[0]}-{NODE_PORTS[-1]}"
            )
        if self._is_taken(number):
            return "provided port is already allocated"
        self._own.add(number)
        return ""

    def _chosen(self, number: int, index: int) -> int:
        if why := self._take(number):
            raise _refused(self._service, [invalid(f"spec.ports[{index}].nodePort", number, why)])
        return number

    def _any(self, what: str = "nodePort") -> int:
        if self._dry_run:
            number = max(self._own, default=NODE_PORTS.stop) + 1
        else:
            offset = _free(self._rng, len(NODE_PORTS), _STATIC_PORTS, lambda one: self._is_taken(NODE_PORTS[one]))
            if offset is None:
                raise internal_error(f"failed to allocate a {what}: range is full")
            number = NODE_PORTS[offset]
        self._own.add(number)
        return number

    def for_new(self, spec: Obj) -> Iterator[Obj]:
        """Yield the ports of a new Service. Those with one number share a node port."""
        shared: dict[int, int] = {}
        for index, port in enumerate(spec["ports"]):
            number, wanted = port["port"], port.get("nodePort")
            if not wanted and not _allocates_ports(spec):
                yield port
                continue
            if number not in shared:
                first = next(
                    (one["nodePort"] for one in spec["ports"] if one["port"] == number and "nodePort" in one), 0
                )
                shared[number] = self._chosen(first, index) if first else self._any()
            elif wanted and wanted != shared[number]:
                self._chosen(wanted, index)
            yield {"nodePort": shared[number], **port}

    def for_changed(self, spec: Obj, before: Obj) -> Iterator[Obj]:
        """Yield the ports of a changed Service."""
        held, seen = _node_ports(before), set()
        for index, port in enumerate(spec["ports"]):
            wanted = port.get("nodePort")
            if wanted and wanted not in held:
                held.add(self._chosen(wanted, index))
            if wanted and (port["protocol"], wanted) in seen:
                raise plain_error(f"duplicate nodePort: {{{port['protocol']} {wanted}}}")
            seen.add((port["protocol"], wanted))
            yield {**port, "nodePort": self._any()} if not wanted and _allocates_ports(spec) else port

    def for_health_check(self, wanted: int | None) -> int:
        """Return the port for a load balancer's health checks."""
        if wanted and (why := self._take(wanted)):
            raise internal_error(f"failed to allocate requested HealthCheck NodePort {wanted}: {why}")
        return wanted or self._any("HealthCheck NodePort 0")


class ServiceAllocator:
    """Gives each Service its cluster IP and node ports.

    It reserves nothing: what is taken is what the stored Services have, so a failed request leaves nothing behind.
    """

    def __init__(self, rng: Callable[[], random.Random]) -> None:
        self._rng = rng
        self._indexed: list[Obj] = []
        self._addresses: set[str] = set()
        self._ports: set[int] = set()

    def _index(self, store: StoreView) -> None:
        """Bring the sets up to date. While Services are only added, only the new ones are read."""
        services, known = list(store.table("services").values()), len(self._indexed)
        if services[:known] != self._indexed:  # the same objects compare equal without being read
            known, self._addresses, self._ports = 0, set(), set()
        for service in services[known:]:
            spec = service["spec"]
            address = spec.get("clusterIP", "")
            self._addresses.add(str(parse_ip(address)) if ":" in address or has_leading_zeros(address) else address)
            self._ports |= {*_node_ports(spec), spec.get("healthCheckNodePort", 0)}
        self._indexed = services

    def _address(self, service: Obj, spec: Obj, store: StoreView, dry_run: bool) -> str:
        self._index(store)
        wanted: str = spec.get("clusterIP", "")
        if (address := parse_ip(wanted)) is None:
            if dry_run:
                return str(SERVICE_NETWORK[0])
            size = SERVICE_NETWORK.num_addresses - 2
            offset = _free(self._rng(), size, _STATIC_IPS, lambda one: str(SERVICE_NETWORK[one + 1]) in self._addresses)
            if offset is None:
                raise internal_error("failed to allocate a serviceIP: range is full")
            return str(SERVICE_NETWORK[offset + 1])
        added = (parse_cidr(text) for one in store.table("servicecidrs").values() for text in one["spec"]["cidrs"])
        blocks = (block for block in (SERVICE_NETWORK, *added) if block is not None)
        if not any(address in block and address not in (block[0], block[-1]) for block in blocks):
            why = "the provided network does not match the current range"
            if dry_run:
                valid = f"The range of valid IPs is {SERVICE_NETWORK}"
                why = f"the provided IP ({address}) is not in the valid range. {valid}"
        elif str(address) in self._addresses and not dry_run:
            why = "provided IP is already allocated"
        else:
            return wanted
        raise _refused(
            service, [invalid("spec.clusterIPs", spec["clusterIPs"], f"failed to allocate IP {wanted}: {why}")]
        )

    def allocate(self, new: Obj, old: Obj | None, store: StoreView, dry_run: bool = False) -> Obj:
        """Return a defaulted Service with its families, address and ports. Raises ApiError."""
        spec, before = dict(new["spec"]), old["spec"] if old is not None else {}
        if before:
            spec = _with_allocated(spec, before)
        elif "clusterIP" in spec:
            spec.setdefault("clusterIPs", [spec["clusterIP"]])
        if spec["type"] == "ExternalName":
            return {**new, "spec": spec}
        if errors := _set_families(spec, before):
            raise _refused(new, errors)
        if before.get("type") in (None, "ExternalName") and spec.get("clusterIP") != "None":
            address = self._address(new, spec, store, dry_run)
            spec.update(clusterIP=address, clusterIPs=[address])
        if spec["type"] in _WITH_NODE_PORTS:
            self._index(store)
            ports = _Ports(new, self._ports, self._rng(), dry_run)
            if "ports" in spec:
                spec["ports"] = list(ports.for_changed(spec, before) if before else ports.for_new(spec))
            if needs_health_check(spec) and not needs_health_check(before):
                spec["healthCheckNodePort"] = ports.for_health_check(spec.get("healthCheckNodePort"))
        return {**new, "spec": spec}


def address_of(service: Obj) -> Obj | None:
    """Return the IPAddress that records a Service's cluster IP, or None if it has none."""
    address, meta = parse_ip(service["spec"].get("clusterIP", "")), service["metadata"]
    if address is None:
        return None
    labels = {"ipaddress.kubernetes.io/ip-family": "IPv4", "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io"}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IPAddress",
        "metadata": {"name": str(address), "labels": labels},
        "spec": {"parentRef": {"resource": "services", "namespace": meta["namespace"], "name": meta["name"]}},
    }
