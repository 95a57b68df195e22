"""`kchaos.replay`, which runs a saved scenario. Generated pytest files call it."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from kchaos.check.property import Severity
from kchaos.engine.inputs.settings import Accept, Settings, load_settings
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.scenario_checks import load_system, validated_system
from kchaos.engine.simulation.session import ClusterCheck, run
from kchaos.engine.simulation.system import PROPERTIES, inputs_of
from kchaos.engine.statemachine.definition import Definition, NotCheckable, accepted_by, definition_of, texts_of
from kchaos.engine.story.sentences import story
from kchaos.errors import InvalidScenario, Location
from kchaos.models.manifests.load import load
from kchaos.properties.user.declared import Declared
from kchaos.scenario import Scenario
from kchaos.scenario import load as load_scenario


class Replayed(NamedTuple):
    """The outcome of a replay: violation messages, the story and the digest of the run."""

    violations: tuple[str, ...]
    story: tuple[str, ...]
    digest: str

    def __str__(self) -> str:
        return "\n".join([*self.violations, "", *self.story])


def replay(
    scenario: Path | str,
    *,
    manifests: Sequence[Path | str] = (),
    machine: Path | str = "",
    config: Path | str = "",
    fail_on: str = "error",
    namespace: str = "default",
) -> Replayed:
    """Run a saved scenario, optionally on the current version of the application.

    ``manifests`` are paths and globs of its objects. Alternatively, ``machine`` names a class
    (``path/test_shop.py::Shop``) whose manifests, properties and settings are used. With neither, the objects saved in
    the scenario are used.

    ``config`` is a kchaos.yaml, ``fail_on`` the lowest severity that counts, and ``namespace`` the default for
    manifests. Raises InvalidScenario if the scenario cannot run.
    """
    path = Path(scenario)
    accepts: Sequence[Accept] = ()
    least, look = Severity(fail_on), None
    if machine:
        subject, look = _load_machine(str(machine))
        found = msgspec.structs.replace(
            load_scenario(path), topology=subject.scenario.topology, inputs=subject.scenario.inputs
        )
        system, booted, accepts, least = validated_system(found), subject.booted, subject.accepts, subject.fail_on
    else:
        found = load_scenario(path)
        if manifests or config:
            settings = load_settings(Path(config)) if config else Settings()
            accepts = settings.accept
            found = _with_current_files(found, [str(one) for one in manifests], settings, bool(config), namespace)
            system = validated_system(found)
        else:
            found, system = load_system(path)
        booted = boot(system, found.seed)
    try:
        outcome = run(system, booted, found, look=look)
    except NotCheckable as error:
        hint = "make the property read only self.cluster, or delete the file"
        raise InvalidScenario(str(error), location=Location(str(path)), hint=hint) from None
    bad = [(p, v) for p, v in outcome.violations if v.severity.rank <= least.rank and not accepted_by(accepts, p.id, v)]
    bad.sort(key=lambda pair: (pair[1].severity.rank, pair[1].t))
    messages = tuple(f"{p.id} {v.object}: {v.summary}" if v.object != p.id else f"{p.id}: {v.summary}" for p, v in bad)
    return Replayed(messages, tuple(story(outcome.run, bad[0][1].object if bad else "")), outcome.run.digest)


def _with_current_files(
    scenario: Scenario, manifests: Sequence[str], settings: Settings, configured: bool, namespace: str
) -> Scenario:
    """Return the scenario with its objects and settings replaced by those in the current files."""
    inputs = dict(scenario.inputs)
    if manifests:
        loaded = load(texts_of(manifests, Path.cwd(), "manifests"), namespace)
        for note in loaded.notes:
            if note.level == "error":
                raise InvalidScenario(note.message, location=Location(note.file, note.line), hint=note.hint)
        inputs["objects"] = [one.obj for one in loaded.manifests]
    if configured:
        current = inputs_of([], [], settings, "")
        inputs.pop("webhooks", None)
        inputs |= {name: current[name] for name in ("assumptions", "webhooks") if name in current}
        declared = {one.id: one for one in msgspec.convert(inputs.get(PROPERTIES, []), list[Declared])}
        declared |= {one.id: one for one in settings.declared()}
        inputs[PROPERTIES] = msgspec.to_builtins(list(declared.values()))
    return msgspec.structs.replace(scenario, inputs=inputs)


def _load_machine(place: str) -> tuple[Definition, ClusterCheck | None]:
    """Load ``path/test_shop.py::Shop``. Return its definition and the callback that checks its properties."""
    file, _, name = place.partition("::")
    path = Path(file).resolve()
    hint = "write path/to/test_shop.py::Shop"
    if not path.is_file() or not name:
        raise InvalidScenario("no such file" if name else "no class is named", location=Location(place), hint=hint)
    root, parts = path.parent, [path.stem]
    while (root / "__init__.py").exists():
        parts.insert(0, root.name)
        root = root.parent
    loaded = next((one for one in list(sys.modules.values()) if getattr(one, "__file__", None) == str(path)), None)
    if loaded is None:
        sys.path.insert(0, str(root))
        try:
            loaded = importlib.import_module(".".join(parts))
        finally:
            sys.path.remove(str(root))
    found = getattr(loaded, name, None)
    if found is None or not hasattr(found, "manifests"):
        raise InvalidScenario(f"no ClusterMachine {name}", location=Location(str(path)), hint=hint)
    subject = definition_of(found)
    return subject, subject.look(found.__new__(found), whole=False)
