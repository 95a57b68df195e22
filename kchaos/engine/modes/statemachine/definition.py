"""The options of a ClusterMachine class, and its preparation: boot its manifests, collect its faults and properties."""

from __future__ import annotations

import inspect
import os
import sys
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, Self

import msgspec

from kchaos.check.property import BaseMonitor, Guarantee, Property, Severity, Violation
from kchaos.check.verdict import fingerprints_of
from kchaos.engine.environment.nodes import ClusterNodes, nodes_from_counts, nodes_from_file
from kchaos.engine.findings.grouping import accepted
from kchaos.engine.inputs.decorators import MARK
from kchaos.engine.inputs.files import HelmOptions, read_paths
from kchaos.engine.inputs.settings.read import Accept, Settings, load_settings
from kchaos.engine.modes.statemachine.failure import Broken
from kchaos.engine.modes.statemachine.memory_store import Store
from kchaos.engine.modes.statemachine.stores import CHOICES, RERUNS, Choice, store_of
from kchaos.engine.preparation import prepare
from kchaos.engine.request import RunRequest
from kchaos.engine.simulation.boot import Boot, System, boot
from kchaos.engine.simulation.cluster_view import ClusterView
from kchaos.engine.simulation.session import ClusterCheck, FinishedRun
from kchaos.errors import InvalidScenario, Location
from kchaos.models.api.tree import Obj
from kchaos.models.api.workloads import SCALED
from kchaos.models.cluster.simulated import Cluster
from kchaos.models.faults.catalog import catalog
from kchaos.models.faults.objects import KLASS
from kchaos.models.manifests.load import Text
from kchaos.models.manifests.stand_ins import StandIns
from kchaos.properties.user.declared import undecided
from kchaos.scenario import Scenario, Step

if TYPE_CHECKING:
    from kchaos.engine.modes.statemachine.etcd_store import Trial

DEFAULT_STEPS = 20
DEFAULT_CORPUS = "kchaos-corpus"
OWN_RULES = ("pod-kill",)
"""Faults that have their own rule and bundle. In the menu as well, they would run twice as often."""


class MachineBase:
    """The options of a ClusterMachine, and the hooks by which a search drives it. ClusterMachine adds the rules."""

    manifests: ClassVar[Sequence[str] | str] = ()
    """Paths and globs relative to the class's file, or YAML text."""
    context: ClassVar[Sequence[str] | str] = ()
    """Objects that exist and are not under test, in the same form."""
    faults: ClassVar[Sequence[str] | None] = None
    """The faults to use. None means all faults of level 1, including drains, rollouts and scaling."""
    topology: ClassVar[tuple[int, int] | str | None] = None
    """(nodes, zones), or a file as for --topology. None means three zones and enough nodes for the requests."""
    config: ClassVar[str] = ""
    """A kchaos.yaml: assumptions, and findings that are accepted."""
    fail_on: ClassVar[str] = "error"
    """Lowest severity at which a built-in property fails the test. The class's own properties always do."""
    one_at_a_time: ClassVar[bool | None] = None
    """Whether each fault ends before the next starts. None chooses at random for each example."""
    seed: ClassVar[int | None] = None
    """Seed of the cluster and of the examples. None means 0 for the cluster and new examples each time."""
    examples: ClassVar[int] = 50
    steps: ClassVar[int] = DEFAULT_STEPS
    """Most rules in one example."""
    shrinks: ClassVar[int] = 100
    """Tries for shrinking a failure, first for Hypothesis and then again for the shrinker of kchaos."""
    corpus: ClassVar[str] = DEFAULT_CORPUS
    """Folder for saved failures, relative to the current folder."""
    store: ClassVar[str] = "memory"
    """``memory``, or ``etcd`` for a new real etcd in each example. That has its own default faults and limits."""
    etcd_backend: ClassVar[str | None] = None
    """``process`` (the default) or ``containers``."""
    etcd_members: ClassVar[int | None] = None
    """1, 3 (the default) or 5."""
    etcd_speed: ClassVar[float | None] = None
    """Seconds on the cluster's clock per real second; 10 by default."""
    etcd_binary: ClassVar[str | None] = None
    etcd_image: ClassVar[str | None] = None
    reruns: ClassVar[int] = RERUNS
    """How often a failure on etcd is run again, to count how often it repeats."""

    _kchaos_subject: ClassVar[Definition]
    _kchaos_idle: ClassVar[str] = ""
    """Why the last search tested nothing; empty if it tested something."""
    _subject: Definition
    _on_ended: Callable[[Trial, BaseException | None], None]
    _on_broken: Callable[[Broken], None]
    _on_finished: Callable[[FinishedRun], None]

    @classmethod
    def _with(cls, subject: Definition) -> Self:
        """Return an instance on the store of ``subject``. The ``__init__`` of a subclass takes no arguments."""
        instance = cls.__new__(cls)
        instance._subject = subject
        cls.__init__(instance)
        return instance


class MethodProperty(NamedTuple):
    """A user-defined property that is a method of the state machine."""

    function: Callable[[Any], None]
    property: Property
    at_end_only: bool

    def judge(self, machine: Any, now_s: float) -> Iterable[Violation]:
        """Call the method. A failed assertion is a violation; any other exception is a test error and propagates."""
        try:
            self.function(machine)
        except AssertionError as error:
            yield Violation(t=now_s, object=self.property.id, summary=_assertion_message(error), root=self.property.id)


def _assertion_message(error: AssertionError) -> str:
    """Return an assertion's message, or else the line of code that failed."""
    text = str(error).strip().partition("\n")[0]
    if text:
        return text
    frames = inspect.getinnerframes(error.__traceback__) if error.__traceback__ else []
    code = frames[-1].code_context if frames else None
    return code[0].strip() if code else "does not hold"


class NotCheckable(Exception):
    """A property cannot be checked from a scenario alone: it raised something other than AssertionError."""

    def __init__(self, claim: MethodProperty, error: Exception) -> None:
        frames = inspect.getinnerframes(error.__traceback__) if error.__traceback__ else []
        where = f" at {Path(frames[-1].filename).name}:{frames[-1].lineno}" if frames else ""
        super().__init__(f"{claim.property.source} can't be checked{where}: {type(error).__name__}: {error}")


class Definition(NamedTuple):
    """A ClusterMachine class, ready to run."""

    name: str
    folder: Path
    """The folder of the class's source file, which its paths are relative to."""
    system: System
    booted: Boot
    scenario: Scenario
    """The base scenario: no steps, but with the inputs, so that it can be saved."""
    faults: tuple[str, ...]
    menu: tuple[Step, ...]
    """The steps that may be injected, except those that have their own rule."""
    scaled: tuple[str, ...]
    """Workloads that have a number of replicas."""
    objects: tuple[Obj, ...]
    claims: tuple[MethodProperty, ...]
    accepts: tuple[Accept, ...]
    fail_on: Severity
    store: Store
    stand_ins: StandIns
    """Of the values of Secrets in the manifests, and in the steps of all examples."""

    def __reduce__(self) -> tuple[Callable[..., Definition], tuple[dict[str, Any]]]:
        """Leave the image behind: a worker boots its own."""
        return _booted_again, ({**self._asdict(), "booted": None},)

    def look(self, machine: Any, whole: bool = True) -> ClusterCheck | None:
        """Return a callback that checks the user's properties on ``machine``, or None if there are none.

        Pass ``whole=False`` for an instance on which no rules ran. An exception in a property then means that it cannot
        be checked from a scenario alone.
        """
        if not self.claims:
            return None

        def ask(cluster: Cluster, at_end: bool) -> Iterable[tuple[Property, Violation]]:
            machine.cluster = ClusterView(cluster, self.stand_ins)
            for claim in self.claims:
                if at_end or not claim.at_end_only:
                    try:
                        yield from [
                            (claim.property, found) for found in claim.judge(machine, cluster.world.loop.time())
                        ]
                    except InvalidScenario:
                        raise
                    except Exception as error:
                        if whole:
                            raise
                        raise NotCheckable(claim, error) from None

        return ask

    def counts(self, prop: Property, violation: Violation) -> bool:
        """Return whether a violation fails the test: severe enough or undecided, and not accepted in kchaos.yaml."""
        if violation.severity.rank > self.fail_on.rank and not undecided(violation):
            return False
        return not accepted_by(self.accepts, prop.id, violation)


def _booted_again(fields: dict[str, Any]) -> Definition:
    found = Definition(**fields)
    return found._replace(booted=boot(found.system, found.scenario.seed))


def accepted_by(accepts: Sequence[Accept], ident: str, violation: Violation) -> bool:
    """Return whether kchaos.yaml accepts a violation."""
    return bool(accepted(accepts, ident, fingerprints_of(ident, violation), (violation.object,), violation.formerly))


def _severity(name: str) -> Severity:
    if name not in list(Severity):
        raise InvalidScenario(f"fail_on: no such severity: {name!r}", hint=f"write {', '.join(Severity)}")
    return Severity(name)


def definition_of(
    machine: type[MachineBase], options: Choice | None = None, replayed: Scenario | None = None
) -> Definition:
    """Return the definition of a class on the store that ``store_of`` chooses. That for memory is cached.

    Raises InvalidScenario for mistakes in the class.
    """
    try:
        store = store_of({name: getattr(machine, name) for name in CHOICES}, options, replayed)
    except InvalidScenario as error:
        raise InvalidScenario(error.message, location=Location(f"class {machine.__name__}"), hint=error.hint) from None
    if replayed is not None and machine.store != "memory":  # the scenario's store may not have the class's faults
        return _build_definition(machine, store, None)
    if store.real or store.members:
        return _build_definition(machine, store, machine.faults)
    found: Definition | None = machine.__dict__.get("_kchaos_subject")
    if found is None:
        found = _build_definition(machine, store, machine.faults)
        machine._kchaos_subject = found
    return found


def folder_of(machine: type) -> Path:
    """Return the folder of the file that a class is written in, else the current one."""
    file = getattr(sys.modules.get(machine.__module__), "__file__", None)
    return Path(file).resolve().parent if file else Path.cwd()


def _build_definition(machine: type[MachineBase], store: Store, faults: Sequence[str] | None) -> Definition:
    name, folder = machine.__name__, folder_of(machine)
    where = Location(f"class {name}")
    if not machine.manifests:
        raise InvalidScenario("no manifests", location=where, hint='write manifests = ("shop/*.yaml",), or YAML text')
    settings = load_settings(folder / machine.config) if machine.config else Settings()
    nodes = _node_factory(machine, folder)
    prepared = prepare(
        RunRequest(
            texts=texts_of(machine.manifests, folder, f"{name}.manifests"),
            context=texts_of(machine.context, folder, f"{name}.context"),
            cluster_nodes=nodes,
            settings=settings,
            seed=machine.seed or 0,
            kubernetes=settings.features(nodes([]).version).version,
            members=store.members,
        )
    )
    for note in prepared.loaded.notes:
        if note.level == "error":
            raise InvalidScenario(note.message, location=Location(note.file, note.line), hint=note.hint)
    for refusal in prepared.booted.refused:
        meta = refusal.obj["metadata"]
        raise InvalidScenario(
            f"the API server refuses {refusal.obj['kind']} {meta.get('name', '')}: {refusal.message}", location=where
        )
    names = _fault_names(faults, store)
    system, booted = prepared.system, prepared.booted
    in_menu = [one for one in names if store.kind(one).klass != KLASS and one not in OWN_RULES]
    kinds = {workload: workload.partition("/")[0] for workload in booted.workloads}
    return Definition(
        name=name,
        folder=folder,
        system=system,
        booted=booted,
        scenario=Scenario(
            seed=machine.seed or 0, topology=msgspec.to_builtins(system.topology), inputs=dict(system.inputs)
        ),
        faults=tuple(names),
        menu=store.menu(in_menu, system, booted),
        scaled=tuple(one for one, kind in kinds.items() if kind in SCALED),
        objects=tuple(system.objects),
        claims=tuple(_method_properties(machine)),
        accepts=settings.accept,
        fail_on=_severity(machine.fail_on),
        store=store,
        stand_ins=prepared.loaded.stand_ins,
    )


def texts_of(manifests: Sequence[str] | str, folder: Path, name: str, helm: HelmOptions | None = None) -> list[Text]:
    """Read paths and globs relative to ``folder``. An item with several lines is taken as inline YAML."""
    out: list[Text] = []
    for index, one in enumerate([manifests] if isinstance(manifests, str) else manifests):
        if "\n" in one:
            out.append(Text(f"{name}[{index}]", one.encode("utf-8")))
        else:
            path = folder / one
            out += read_paths([os.path.relpath(path) if path.is_relative_to(Path.cwd()) else str(path)], helm)
    return out


def _node_factory(machine: type[MachineBase], folder: Path) -> Callable[[Sequence[Obj]], ClusterNodes]:
    topology = machine.topology
    if isinstance(topology, str):
        found = nodes_from_file(folder / topology)
        return lambda objects: found
    nodes, zones = topology if topology is not None else (None, None)
    return lambda objects: nodes_from_counts(nodes, zones, objects)


def _fault_names(faults: Sequence[str] | None, store: Store) -> list[str]:
    """Return a class's faults with groups expanded. None gives the store's default ones."""
    kinds = catalog()
    if faults is None:
        return store.faults(None)
    out: dict[str, None] = {}
    for one in [faults] if isinstance(faults, str) else faults:
        if one in kinds and kinds.get(one).klass == KLASS:
            out[one] = None
        else:
            out |= dict.fromkeys(store.faults(one))
    return list(out)


def _method_properties(machine: type[MachineBase]) -> Iterable[MethodProperty]:
    for name, function in inspect.getmembers(machine, inspect.isfunction):
        when = getattr(function, MARK, "")
        if when:
            description = (inspect.getdoc(function) or name.replace("_", " ")).partition("\n")[0]
            prop = Property(
                id=name,
                name=name.replace("_", "-"),
                claim=description,
                source=f"{machine.__name__}.{name}",
                guarantee=Guarantee.ALWAYS,
                liveness=when == "eventually",
                monitor=BaseMonitor,
            )
            yield MethodProperty(function, prop, when == "eventually")
