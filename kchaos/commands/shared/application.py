"""Reads an application's files, nodes and assumptions from the options of `kchaos run` and `kchaos replay --with`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from kchaos.commands.shared.printing import encodable
from kchaos.engine.environment.node_options import NodeOptions, choose_nodes
from kchaos.engine.environment.nodes import ClusterNodes
from kchaos.engine.inputs.chart_values import hidden_sets
from kchaos.engine.inputs.decorators import declared_in
from kchaos.engine.inputs.files import (
    HelmOptions,
    check_chart_options,
    check_namespace,
    read_paths,
    reject_special_file,
)
from kchaos.engine.inputs.settings.read import Settings, settings_for
from kchaos.engine.request import RunRequest
from kchaos.errors import InvalidScenario
from kchaos.harness.replay_command import FLAGS, given_options, replay_options
from kchaos.harness.system.output import command_line
from kchaos.models.api.tree import Obj
from kchaos.models.api.versions import DEFAULT, constants
from kchaos.models.manifests.source import Text


class Application(NamedTuple):
    """The application to test, and the options for rendering its charts."""

    question: RunRequest
    helm: HelmOptions


class Reading(NamedTuple):
    """How to read an application. ``texts`` replaces reading its paths, if they were searched already."""

    settings: Settings
    helm: HelmOptions
    texts: Callable[[], list[Text]] | None = None


def reading_of(paths: Sequence[str], options: Mapping[str, Any]) -> Reading:
    """Check the options and read kchaos.yaml. Raises InvalidScenario."""
    check_namespace(options["namespace"])
    check_chart_options(
        [FLAGS[name] for name in given_options(options) if name in ("values", "sets", "release_name")],
        (*paths, *options["beside"]),
    )
    for file in (options["config"], options["topology"], *options["python"]):
        if file is not None:
            reject_special_file(file)
    settings = settings_for(options["config"], paths)
    version = options["version"] or settings.kubernetes or DEFAULT
    constants(version)  # rejects unknown versions
    helm = HelmOptions(
        options["values"],
        options["sets"],
        options["namespace"],
        options["release_name"],
        version,
        api_versions=tuple(" ".join(options.get("api_versions", ())).replace(",", " ").split()),
        fetch=options.get("fetch", False),
        exclude=settings.exclude,
        exclude_in=settings.folder(),
        app=options.get("app") or "",
    )
    return Reading(settings, helm)


def application(paths: Sequence[str], options: Mapping[str, Any], reading: Reading | None = None) -> Application:
    """Read the application that the options describe. Raises InvalidScenario for invalid options."""
    settings, helm, found = reading or reading_of(paths, options)
    texts, context = found() if found else read_paths(paths, helm), read_paths(options["beside"], helm._replace(app=""))
    sets = hidden_sets(helm.sets, [*texts, *context])
    question = RunRequest(
        texts=texts,
        cluster_nodes=_nodes(options),
        settings=settings,
        context=context,
        kubernetes=helm.kubernetes,
        namespace=options["namespace"],
        properties=[one for file in options["python"] for one in declared_in(str(file))],
        again=encodable(replay_options(paths, {**options, "sets": tuple(sets.values())})),
        command=encodable(command_line(sets)),
    )
    return Application(question, helm)


def _nodes(options: Mapping[str, Any]) -> Callable[[Sequence[Obj]], ClusterNodes]:
    if options["topology"] is not None and (options["nodes"] or options["zones"]):
        raise InvalidScenario("--topology already defines the nodes", hint="leave out --nodes and --zones")
    return choose_nodes(node_options(options))


def node_options(options: Mapping[str, Any]) -> NodeOptions:
    """Return the options that describe nodes."""
    given = {name: options[name] for name in NodeOptions._fields if name in options}
    return NodeOptions(**given, flags=True)
