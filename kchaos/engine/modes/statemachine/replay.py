"""`kchaos.replay`, which runs a saved scenario. Generated pytest files call it."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, cast

import msgspec

from kchaos.check.property import Property, Severity, Violation
from kchaos.engine.inputs.files import HelmOptions
from kchaos.engine.inputs.settings.read import Accept, Settings, load_settings
from kchaos.engine.modes.on_etcd.options import SYSTEM, options_of
from kchaos.engine.modes.statemachine.definition import Definition, NotCheckable, accepted_by, definition_of, texts_of
from kchaos.engine.modes.statemachine.failure import Undecided
from kchaos.engine.modes.statemachine.memory_store import Store
from kchaos.engine.modes.statemachine.stores import RERUNS, Choice, check_reruns, store_of
from kchaos.engine.simulation.boot import System, boot
from kchaos.engine.simulation.scenario_checks import has_upgrade
from kchaos.engine.simulation.session import ClusterCheck, run
from kchaos.engine.simulation.system import PROPERTIES, inputs_of
from kchaos.engine.story.sentences import story
from kchaos.engine.upgrade.steps import request_for, to_current_files
from kchaos.errors import InvalidScenario, Location
from kchaos.models.manifests.load import load
from kchaos.properties.user.declared import Declared
from kchaos.scenario import CLUSTERS, Scenario
from kchaos.scenario import load as load_scenario

if TYPE_CHECKING:
    from kchaos.engine.modes.statemachine.etcd_store import Counts, EtcdStore, Trial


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
    reruns: int = RERUNS,
    etcd_binary: Path | str | None = None,
    etcd_image: str | None = None,
) -> Replayed:
    """Run a saved scenario, optionally on the current version of the application.

    ``manifests`` are paths and globs of its objects. Alternatively, ``machine`` names a class
    (``path/test_shop.py::Shop``) whose manifests, properties and settings are used. With neither, the objects saved in
    the scenario are used. In a scenario with an upgrade, ``manifests`` are the new version.

    ``config`` is a kchaos.yaml, ``fail_on`` the lowest severity that counts, and ``namespace`` the default for
    manifests. Raises InvalidScenario if the scenario cannot run.

    A scenario that was found on etcd runs ``reruns`` times on a real one. The result is that of the first run that
    fails, and its story ends with how many did. Raises AssertionError if none could be judged.
    """
    path = Path(scenario)
    found = load_scenario(path)
    if found.system == CLUSTERS or (found.cluster and (manifests or machine)):
        what = f"the share of the cluster {found.cluster}" if found.cluster else "several clusters"
        raise InvalidScenario(
            f"this scenario is about {what}, and kchaos.replay() does not spread objects over clusters",
            location=Location(str(path)),
            hint=f"run `kchaos replay {path} --with PATH --clusters FILE`",
        )
    check_reruns(reruns)
    choice = _choice(found, etcd_binary, etcd_image)
    accepts: Sequence[Accept] = ()
    least, look = Severity(fail_on), None
    if machine:
        subject, look = _load_machine(str(machine), choice, found)
        inputs = {**subject.scenario.inputs, **{name: one for name, one in found.inputs.items() if name == "store"}}
        found = msgspec.structs.replace(found, topology=subject.scenario.topology, inputs=inputs)
        store, booted, accepts, least = subject.store, subject.booted, subject.accepts, subject.fail_on
        system = _system_of(found, store, path)
    else:
        store = store_of(choice, replayed=found)
        if manifests or config:
            settings = load_settings(Path(config)) if config else Settings()
            accepts = settings.accept
            if has_upgrade(found):
                _system_of(found, store, path)  # its versions are read next
            found = _with_current_files(found, [str(one) for one in manifests], settings, bool(config), namespace)
        system = _system_of(found, store, path)
        booted = boot(system, found.seed)

    def counts(prop: Property, one: Violation) -> bool:
        return one.severity.rank <= least.rank and not accepted_by(accepts, prop.id, one)

    try:
        if store.real:
            etcd = cast("EtcdStore", store)
            return _on_etcd(etcd, partial(etcd.start, system, booted, look=look), found, counts, reruns)
        outcome = run(system, booted, found, look=look)
    except NotCheckable as error:
        hint = "make the property read only self.cluster, or delete the file"
        raise InvalidScenario(str(error), location=Location(str(path)), hint=hint) from None
    bad = sorted((one for one in outcome.violations if counts(*one)), key=lambda one: (one[1].severity.rank, one[1].t))
    return Replayed(_messages(bad), tuple(story(outcome.run, bad[0][1].object if bad else "")), outcome.run.digest)


def _messages(bad: Sequence[tuple[Property, Violation]]) -> tuple[str, ...]:
    return tuple(f"{p.id} {v.object}: {v.summary}" if v.object != p.id else f"{p.id}: {v.summary}" for p, v in bad)


def _choice(scenario: Scenario, binary: Path | str | None, image: str | None) -> Choice:
    """Return the real etcd that a scenario was found on, if any. A binary or an image also chooses its backend."""
    if scenario.system != SYSTEM:
        if binary or image:
            raise InvalidScenario("this scenario needs no real etcd", hint="leave out etcd_binary and etcd_image")
        return {}
    if binary and image:
        raise InvalidScenario("both etcd_binary and etcd_image are given", hint="leave one out")
    saved = options_of(scenario)
    backend = "process" if binary else "containers" if image else saved.backend
    return {
        "store": "etcd",
        "etcd_backend": backend,
        "etcd_members": saved.members,
        "etcd_binary": binary,
        "etcd_image": image,
    }


def _system_of(scenario: Scenario, store: Store, path: Path) -> System:
    try:
        return store.system_of(scenario)
    except InvalidScenario as error:
        raise InvalidScenario(error.message, location=Location(str(path)), hint=error.hint) from error


def _on_etcd(
    store: EtcdStore, start: Callable[[Scenario], Trial], scenario: Scenario, counts: Counts, times: int
) -> Replayed:
    from kchaos.engine.modes.statemachine.etcd_reruns import Reruns

    reruns = Reruns(start, counts)
    with store.guarded():
        tally, trial = reruns.judge(scenario, times)
    if store.interrupts:
        raise store.interrupts[0]
    bad = trial.failures(counts)
    if not bad and trial.unknown:
        raise Undecided(f"no rerun on etcd could be judged: {trial.unknown}")
    told = (*(trial.story(*bad[0]) if bad else ()), *reruns.warnings(), str(tally))
    return Replayed(_messages(bad), told, trial.outcome.run.digest)


def _with_current_files(
    scenario: Scenario, manifests: Sequence[str], settings: Settings, configured: bool, namespace: str
) -> Scenario:
    """Return the scenario with its objects and settings replaced by those in the current files."""
    if manifests and has_upgrade(scenario):
        helm = HelmOptions(namespace=namespace, kubernetes=scenario.inputs["kubernetes"])
        request = request_for(partial(texts_of, manifests, Path.cwd(), "manifests"), helm)
        scenario = to_current_files(scenario, request._replace(settings=settings, kubernetes=helm.kubernetes))
    inputs = dict(scenario.inputs)
    if manifests and not has_upgrade(scenario):
        loaded = load(texts_of(manifests, Path.cwd(), "manifests"), namespace)
        for note in loaded.notes:
            if note.level == "error":
                raise InvalidScenario(note.message, location=Location(note.file, note.line), hint=note.hint)
        inputs["objects"] = [manifest.obj for manifest in loaded.manifests]
    if configured:
        current = inputs_of([], [], settings, "")
        inputs.pop("webhooks", None)
        inputs.pop("load", None)
        inputs.pop("programs", None)
        inputs |= {name: current[name] for name in ("assumptions", "webhooks", "load", "programs") if name in current}
        declared = {one.id: one for one in msgspec.convert(inputs.get(PROPERTIES, []), list[Declared])}
        declared |= {one.id: one for one in settings.declared()}
        inputs[PROPERTIES] = msgspec.to_builtins(list(declared.values()))
    return msgspec.structs.replace(scenario, inputs=inputs)


def _load_machine(place: str, choice: Choice, scenario: Scenario) -> tuple[Definition, ClusterCheck | None]:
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
    subject = definition_of(found, choice, scenario)
    return subject, subject.look(found.__new__(found), whole=False)
