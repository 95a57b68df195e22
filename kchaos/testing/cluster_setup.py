"""Loads the objects of the ``cluster`` fixture, and boots its cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import msgspec

from kchaos.canonical import digest
from kchaos.engine.environment.node_options import NodeOptions, choose_nodes
from kchaos.engine.environment.nodes import ClusterNodes
from kchaos.engine.inputs.settings.read import Settings
from kchaos.engine.lint.user_properties import refuse_unknown_keys
from kchaos.engine.simulation.boot import Boot, System, boot
from kchaos.engine.simulation.system import build, inputs_of
from kchaos.errors import InvalidScenario, Location
from kchaos.models.api.tree import Obj
from kchaos.models.api.versions import Features
from kchaos.models.manifests.load import load
from kchaos.models.manifests.stand_ins import StandIns
from kchaos.testing.files import Files, ObjectSource, texts_of

NODES = 3
Images = dict[Any, tuple[System, Boot]]
"""Booted clusters by their configuration, cached for the session."""


class Setup(NamedTuple):
    """The arguments of ``cluster.configure()``."""

    nodes: int | None = NODES
    zones: int | None = None
    topology: str = ""
    config: str = ""
    masters: int = 1
    seed: int = 0
    autoscale: str | None = None
    node_delay: str | float | None = None
    node_size: str | None = None
    members: int = 0

    def cluster_nodes(self, files: Files) -> ClusterNodes:
        """Return the nodes. Raises InvalidScenario."""
        file = files.find(self.topology) if self.topology else None
        options = NodeOptions(self.nodes, self.zones, file, self.autoscale, self.node_delay, self.node_size)
        return choose_nodes(options)([])


def boot_image(setup: Setup, files: Files, deployed: Sequence[Obj], images: Images) -> tuple[System, Boot]:
    """Return a booted cluster with the deployed objects, from the cache ``images`` if it is there."""
    key = (
        setup,
        files.folder if setup.topology or setup.config else None,
        digest(list(deployed)) if deployed else "",
    )
    if key not in images:
        settings = _settings(setup, files)
        cluster_nodes = setup.cluster_nodes(files)
        topology = (
            msgspec.structs.replace(cluster_nodes.topology, masters=setup.masters)
            if setup.masters > 1
            else cluster_nodes.topology
        )
        version = settings.features(cluster_nodes.version).version
        inputs = inputs_of(deployed, list(cluster_nodes.objects), settings, version, members=setup.members)
        system = build(msgspec.to_builtins(topology), inputs)
        booted = boot(system, setup.seed)
        refuse_unknown_keys(settings.declared(), booted)
        images[key] = (system, booted)
    return images[key]


def _settings(setup: Setup, files: Files) -> Settings:
    return files.settings(setup.config, ())[0] if setup.config else Settings()


def _features(setup: Setup, files: Files) -> Features:
    return _settings(setup, files).features(setup.cluster_nodes(files).version if setup.topology else "")


def load_objects(
    setup: Setup, files: Files, what: Sequence[ObjectSource], namespace: str, stand_ins: StandIns
) -> list[Obj]:
    """Return the objects in paths, YAML texts and dicts. Raises InvalidScenario if one is invalid or none is given."""
    texts = texts_of(files, what, namespace, "cluster.apply()")
    loaded = load(texts, namespace, _features(setup, files), stand_ins=stand_ins)
    for note in loaded.notes:
        if note.level == "error":
            raise InvalidScenario(note.message, location=Location(note.file, note.line), hint=note.hint)
    if loaded.custom:
        raise InvalidScenario(
            f"a kind that the simulated API server does not know: {loaded.custom[0].id}",
            hint="apply the other objects",
        )
    if not loaded.manifests:
        raise InvalidScenario("no Kubernetes object to apply", hint="give a path, YAML text, or a dict")
    return [one.obj for one in loaded.manifests]
