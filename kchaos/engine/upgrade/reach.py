"""Tells on which objects a change can alter the outcome of a fault. If in doubt, it can on all (ADR 34).

Both versions are reduced to what a simulation acts on. Tags, variables and mounted files count only through what is
derived from them: the program, its data, its quorum, its needs and its delay at shutdown.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from kchaos.engine.campaign.independence import all_touch, key_of_id, members_of_groups
from kchaos.engine.request import Prepared
from kchaos.models.api.ids import given_namespace, object_id
from kchaos.models.api.tree import Obj, as_mapping, drop, get, leaves, mappings, put
from kchaos.models.api.workloads import ROLLED, containers, pod_path, pod_spec, pod_template
from kchaos.models.controllers.deployment_rolling import bounds
from kchaos.models.datastores.detect import Store, stores
from kchaos.models.entrance.routing import controller_workloads
from kchaos.models.needs.plan import NEEDS
from kchaos.models.node.assumptions import shutdown_delay_s
from kchaos.models.programs.containers import Container, configs_by_namespace
from kchaos.scenario import Step

_STAMP = re.compile(r"(?i)checksum|hash|sha\d*$|restart|version|revision|rollme|commit|change-cause|description")
"""Annotations that only tell releases apart."""
_SETTINGS = ("ConfigMap", "Secret")
_RIGHTS = ("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")
_NO_EFFECT = ("Namespace", "CustomResourceDefinition")
"""What a change of these does shows without any fault."""


class Reach(NamedTuple):
    """What a change can affect."""

    everything: bool = True
    objects: Collection[str] = ()
    """The ids of those that behave otherwise, and of all that touch them."""
    places: Collection[str] = ()
    """The nodes and zones of their pods."""
    restarted: Collection[str] = ()
    """The workloads whose pods the upgrade replaces."""
    exposed: Collection[str] = ()
    """Those of them that get a new image, and lose their only pod before the new one has started."""
    triggers: Collection[tuple[str, str]] = ()
    """The faults, with their targets, that show whether those restarts hit a known weakness."""

    @property
    def is_restart(self) -> bool:
        """Return whether the change does no more than any rollout of the old version."""
        return not (self.everything or self.objects)

    def covers(self, steps: Sequence[Step]) -> bool:
        """Return whether a scenario has to run."""
        target = steps[0].args.get("target", "")
        if self.everything or (steps[0].do, target) in self.triggers:
            return True
        return target in self.objects or target in self.places or (bool(self.objects) and target == "cluster")


class _Version:
    def __init__(self, prepared: Prepared) -> None:
        self.system, self.booted = prepared.system, prepared.booted
        self.objects = {object_id(obj): obj for obj in (*self.system.context, *self.system.objects)}
        self.configs = configs_by_namespace(self.objects.values())
        self.needs = as_mapping(self.system.inputs.get(NEEDS))
        self._proxies = set(controller_workloads(self.system.inputs))

    @cached_property
    def _selectors(self) -> str:
        fields = leaves([*self.objects.values(), *self.system.inputs.get("custom", ())])
        return " ".join(f"{path} {value}" for path, value in fields if "elector" in path or "LabelKeys" in path)

    def stores(self, obj: Obj) -> list[Store]:
        found = stores(obj, self.configs.get(given_namespace(obj)), self.system.settings["programs"], unknown=True)
        return [store._replace(image="") for store in found]

    def as_simulated(self, ident: str) -> Any:
        """Return all of an object on which the outcome of a fault may depend."""
        obj, kind = self.objects.get(ident), ident.partition("/")[0]
        unread = (
            *_NO_EFFECT,
            *(() if self._proxies else _SETTINGS),
            *(() if self.system.assumptions.calls else _RIGHTS),
        )
        if obj is None or kind in unread:
            return None
        reduced = self._without_stamps(obj)
        if not (spec := pod_spec(obj)) or not containers(obj):
            return reduced
        lists: dict[str, list[Any]] = {
            "volumes": [volume for volume in mappings(spec, "volumes") if not _holds_settings(volume)]
        }
        for key in ("initContainers", "containers"):
            lists[key] = [self._container(each, obj, lists["volumes"]) for each in mappings(spec, key)]
        quorum = [self.system.settings[key].get(ident.partition("/")[2]) for key in ("votes", "workloads")]
        return put(reduced, spec | lists, *pod_path(obj)), self.stores(obj), quorum

    def _container(self, spec: Obj, owner: Obj, volumes: Sequence[Obj]) -> Any:
        configs = self.configs.get(given_namespace(owner), {})
        container = Container(spec, pod_spec(owner), configs, self.system.settings["programs"])
        names = [volume.get("name") for volume in volumes]
        reduced = spec | {
            "image": re.sub(r"(:[^/@]*)?(@.*)?$", "", container.image),
            "volumeMounts": [mount for mount in mappings(spec, "volumeMounts") if mount.get("name") in names],
            **dict.fromkeys(() if object_id(owner) in self._proxies else ("env", "envFrom")),
        }
        return reduced, container.program, shutdown_delay_s(spec)

    def _without_stamps(self, obj: Obj) -> Obj:
        for above in ((), ("spec", "template"), ("spec", "jobTemplate"), ("spec", "jobTemplate", "spec", "template")):
            if get(obj, *above):
                labels, notes = (get(obj, *above, "metadata", key, default={}) for key in ("labels", "annotations"))
                labels = {
                    key: value for key, value in labels.items() if self.system.properties or key in self._selectors
                }
                notes = {key: value for key, value in notes.items() if not _STAMP.search(key)}
                obj = put(put(obj, labels, *above, "metadata", "labels"), notes, *above, "metadata", "annotations")
        return drop(obj, "spec", "revisionHistoryLimit")


def _holds_settings(volume: Obj) -> bool:
    return bool({"configMap", "secret", "projected"} & {*volume})


def reach_of(before: Prepared, after: Prepared) -> Reach:
    """Compare two booted versions."""
    old, new = _Version(before), _Version(after)
    ids = [*(old.objects | new.objects)]
    suspects = [
        ident for ident in ids if old.configs != new.configs or old.objects.get(ident) != new.objects.get(ident)
    ]
    changed = {ident for ident in suspects if old.as_simulated(ident) != new.as_simulated(ident)}
    changed |= {ident for ident in ids if old.booted.ready_before.get(ident) != new.booted.ready_before.get(ident)}
    was, now = (side.needs.get("edges", []) for side in (old, new))
    changed |= {edge["source"] for edge in (*was, *now) if edge not in was or edge not in now}
    stated = [
        {**side.system.inputs, "objects": 0, "context": 0, NEEDS: 0, "custom": _specs(side)} for side in (old, new)
    ]
    reach = _restarts(old, new)._replace(
        everything=stated[0] != stated[1] or old.system.topology != new.system.topology
    )
    if not changed:
        return reach
    groups = [members_of_groups(side.booted) for side in (old, new)]
    objects = _touching(changed, ids, groups, [*was, *now])
    pods = new.booted.image.store.tables.get("pods", {})
    near = {groups[1].get(key_of_id(ident)) for ident in objects}
    nodes = {get(pod, "spec", "nodeName") for key, pod in pods.items() if groups[1].get(("pods", key)) in near}
    everything = (
        reach.everything
        or any(key_of_id(ident) not in groups[0] and key_of_id(ident) not in groups[1] for ident in changed)
        or all_touch(new.system, new.booted)
        or not after.cluster_nodes.by_default  # then pods compete for room
        or any(map(_competes, pods.values()))
    )
    places = nodes | {node.zone for node in new.booted.image.nodes if node.name in nodes}
    return reach._replace(everything=everything, objects=objects, places=places)


def _specs(side: _Version) -> list[Any]:
    return [drop(obj, "metadata", "labels") for obj in side.system.inputs.get("custom", ())]


def _competes(pod: Obj) -> bool:
    ports = (port for container in containers(pod) for port in mappings(container, "ports"))
    return bool(pod["spec"].get("priority")) or any(port.get("hostPort") for port in ports)


def _touching(
    changed: Collection[str], ids: Sequence[str], groups: Sequence[dict[tuple[str, str], str]], edges: Sequence[Obj]
) -> set[str]:
    """Return the changed objects, their groups in either version, and all that need those or are needed by them."""
    found, size = set(changed), 0
    while size < len(found):
        size = len(found)
        for group in groups:
            names = {group.get(key_of_id(ident)) for ident in found} - {None}
            found |= {ident for ident in ids if group.get(key_of_id(ident)) in names}
        ends = (
            {edge["source"], edge["target"]}
            for edge in edges
            if edge["basis"] in ("stated", "proved") or edge["source"] in changed
        )
        found = found.union(*[pair for pair in ends if pair & found])
    return found


def _restarts(old: _Version, new: _Version) -> Reach:
    both = {ident: obj for ident, obj in new.objects.items() if obj["kind"] in ROLLED and ident in old.objects}
    restarted = [
        ident
        for ident, obj in both.items()
        if pod_template(obj) != pod_template(old.objects[ident]) and ident in new.booted.workloads
        if get(obj, "spec", "updateStrategy", "type") != "OnDelete"
    ]
    exposed = [
        ident
        for ident in restarted
        if [*_images(both[ident])] != [*_images(old.objects[ident])] and _stops_first(new, ident)
    ]
    triggers = [
        ("slow-start", ident) for ident in exposed if any("livenessProbe" in each for each in containers(both[ident]))
    ]
    triggers += [("rollout", ident) for ident in restarted if any(store.lost for store in new.stores(both[ident]))]
    return Reach(restarted=restarted, exposed=exposed, triggers=triggers)


def _images(obj: Obj) -> Iterator[str]:
    return (container.get("image", "") for container in containers(obj))


def _stops_first(side: _Version, ident: str) -> bool:
    resource, key = key_of_id(ident)
    stored, alone = side.booted.image.store.tables[resource][key], side.booted.workloads[ident].replicas == 1
    if resource != "deployments":
        return alone
    return get(stored, "spec", "strategy", "type") == "Recreate" or (alone and bounds(stored)[1] > 0)
