"""`kchaos run`: runs a campaign, writes its files and prints the result."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import click
import msgspec
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from kchaos.check.property import Severity
from kchaos.commands.application import application
from kchaos.commands.file_types import refuse_case
from kchaos.commands.printing import print_result, warn
from kchaos.commands.report import read_result
from kchaos.engine.campaign.examples import Example
from kchaos.engine.campaign.rounds import BudgetOption
from kchaos.engine.campaign.runners import AUTO
from kchaos.engine.campaign.shard import Shard
from kchaos.engine.findings.replays import SUFFIX, Replay
from kchaos.engine.inputs.files import HelmOptions
from kchaos.engine.pipeline import execute
from kchaos.engine.request import Listener, PartialResult, RunOutput, RunRequest
from kchaos.engine.results.corpus import FOLDER as CORPUS
from kchaos.engine.results.corpus import read as read_corpus
from kchaos.engine.results.result import Result, with_replays
from kchaos.engine.results.suggested_change import ChangeResult
from kchaos.engine.support.output import (
    FOLDER,
    UNFINISHED,
    Files,
    output_name,
    terminal_safe,
    unwritable,
    write_all,
    write_atomically,
)
from kchaos.engine.support.signals import INTERRUPTED, TERMINATED, Terminated, handling_signals
from kchaos.errors import InvalidScenario
from kchaos.models.manifests.load import Loaded
from kchaos.models.manifests.notes import RULES
from kchaos.reports.formats import FORMATS, parse
from kchaos.scenario import Scenario


class _ProgressListener(Listener):
    """Shows a progress bar on standard error, and saves partial results during the run."""

    def __init__(self, console: Console, quiet: bool, keep: Callable[[PartialResult], None]) -> None:
        self._progress = Progress(
            TextColumn("{task.description}"),
            BarColumn(),
            MofNCompleteColumn(),
            TimeElapsedColumn(),
            TextColumn("{task.fields[rate]}"),
            console=console,
            transient=True,
            disable=quiet or not console.is_terminal,
        )
        self._task: Any = None
        self._began = time.monotonic()
        self._ran = 0
        self._effective: dict[str, None] = {}
        self._keep = keep

    def planned(self, level1: int, total: int) -> None:
        self._progress.start()
        self._task = self._progress.add_task("examples", total=total, rate="")
        self._began = time.monotonic()

    def ran(self, one: Example) -> None:
        self._ran += 1
        for line in one.report:
            if line["status"] == "bit":
                self._effective[line["name"]] = None
        rate = self._ran / max(1e-6, time.monotonic() - self._began)
        self._progress.update(
            self._task,
            completed=self._ran,
            rate=f"{rate:.0f} examples/s, {len(self._effective)} kinds of fault had an effect",
        )

    def known(self, known: PartialResult) -> None:
        interrupts: list[KeyboardInterrupt] = []
        with handling_signals(interrupts):
            self._keep(known)
        for one in interrupts:
            raise one

    def stop(self) -> None:
        """Remove the progress bar."""
        self._progress.stop()


def run(paths: tuple[str, ...], options: dict[str, Any]) -> int:
    """Run the campaign and return the exit code."""
    errors = Console(stderr=True)
    formats = parse(options["formats"])
    _check_store_options(options)
    _check_corpus_name(options["corpus"])
    refuse_case(paths)
    asked, helm = application(paths, options)
    corpus = _corpus(options["corpus"], paths)
    kept, problems = read_corpus(corpus) if corpus is not None else ([], [])
    question = asked._replace(
        faults=options["faults"],
        budget=BudgetOption.of(options["budget"]),
        seed=options["seed"],
        fail_on=Severity(options["fail_on"]),
        jobs=options["jobs"] or AUTO,
        corpus=kept,
        triggers=options["sweep"] == "triggers",
        shard=Shard.parse(options["shard"]),
        baseline=(str(options["baseline"]), read_result(options["baseline"])) if options["baseline"] else None,
    )
    if options["store"] == "etcd":
        from kchaos.commands.run_on_etcd import run_on_etcd

        place = options["out"] or Path(FOLDER) / f"{output_name(paths)}-on-etcd"
        _check_writable(place, errors)
        return run_on_etcd(question, options, formats, place)
    _check_sweep_options(options)
    if options["sweep"] in ("writes", "stale"):
        from kchaos.commands.write_sweep import writes

        return writes(options["sweep"], question, options["as_json"], options["quiet"])
    out: Path = options["out"] or Path(FOLDER) / output_name(paths)
    writable = _check_writable(out, errors)

    def keep(known: PartialResult) -> None:
        if writable:
            _write(known.scenarios, {}, known.result, (), out, unfinished=True)

    watch = _ProgressListener(errors, options["quiet"], keep)
    began = time.monotonic()
    try:
        answer = execute(question, watch)
    finally:
        watch.stop()
    result, stopped = answer.result, _Stopped(answer.result.examples.interrupted, answer.terminated)
    if options["fix"] and not stopped.early:
        result, stopped = _with_change(question, answer, out, helm, errors, options["quiet"])
    result = msgspec.structs.replace(result, duration_s=round(time.monotonic() - began, 3))
    interrupts: list[KeyboardInterrupt] = []
    with handling_signals(interrupts):  # defer signals until the result is written and printed
        result, folder, unwritten = _write(answer.scenarios, answer.replays, result, formats, out)
        problems += [*unwritten, *_keep(answer, corpus)]
        problems += [f"not tried again: {file}: {why}" for file, why in result.corpus.get("why", {}).items()]
        where = str(folder / "report.html") if folder is not None and "html" in formats else str(folder or "")
        kept_in = str(corpus) if answer.corpus and corpus is not None else ""
        print_result(result, where, options["as_json"], options["quiet"], kept_in)
        if folder is not None and not options["as_json"] and not options["quiet"]:
            _print_next_step(result, folder, can_fix=question.shard.whole and not question.triggers)
        for problem in problems:
            warn(errors, problem)
    if interrupts and not stopped.early:
        stopped = _Stopped(True, isinstance(interrupts[0], Terminated), "the run had already finished")
    if stopped.early:
        errors.print(f"{'terminated' if stopped.terminated else 'interrupted'}: {stopped.message}", style="magenta")
        return TERMINATED if stopped.terminated else INTERRUPTED
    return result.exit_code


class _Stopped(NamedTuple):
    """Whether the run was stopped early, whether by SIGTERM rather than Ctrl-C, and the message to print."""

    early: bool
    terminated: bool = False
    message: str = "this is what is known so far"


def _with_change(
    question: RunRequest, answer: RunOutput, out: Path, helm: HelmOptions, errors: Console, quiet: bool
) -> tuple[Result, _Stopped]:
    """Search for a fix and add it to the result."""
    from kchaos.commands import fix

    try:
        found = fix.change(question, answer, fix.places(question.texts, out), errors, quiet)
    except KeyboardInterrupt as stop:  # outside the search, which handles interrupts itself
        found = ChangeResult(stopped="interrupted", terminated=isinstance(stop, Terminated))
    stopped = _Stopped(found.stopped == "interrupted", found.terminated, "this is the best fix found so far")
    return msgspec.structs.replace(answer.result, change=found), stopped


def _check_corpus_name(corpus: str | None) -> None:
    """Reject an empty name: an unset shell variable would otherwise mean the current folder."""
    if corpus is not None and not corpus.strip():
        raise InvalidScenario("--corpus names no folder", hint="write `none` to keep nothing")


def _check_writable(folder: Path, errors: Console) -> bool:
    """Return whether the folder is writable. If not, warn now rather than after a run of minutes."""
    if why := unwritable(folder):
        errors.print(
            f"warning: can't write to {terminal_safe(folder)}: {why}; "
            f"reports and replays will go to a temporary folder",
            style="yellow",
            markup=False,
            highlight=False,
            soft_wrap=True,
        )
    return not why


def _corpus(option: str | None, paths: tuple[str, ...]) -> Path | None:
    """Return the corpus folder for this input, or None if the corpus is disabled or the input has no name."""
    if option == "none" or (option is None and paths == ("-",)):
        return None
    return Path(option or CORPUS) / output_name(paths)


def _keep(answer: RunOutput, folder: Path | None) -> list[str]:
    """Add failures to the corpus, keeping existing ones. Return the problems that occurred."""
    if folder is None:
        return []
    try:
        for name, scenario in answer.corpus.items():
            folder.mkdir(parents=True, exist_ok=True)
            write_atomically(folder / f"{name}{SUFFIX}", scenario.save)
    except OSError as error:
        return [f"can't keep failures in {folder}: {error.strerror or error}"]
    return []


def _print_next_step(result: Result, folder: Path, can_fix: bool) -> None:
    """Print how to apply the fix or, without one, the command that searches for it."""
    from kchaos.commands.fix import how_to_apply

    if result.change is not None:
        lines = how_to_apply(result.change, folder)
    else:
        of_input = {rule.id for rule in RULES}  # --fix edits only what a simulation has shown
        fixable = can_fix and any(one.fails(Severity.WARNING) and one.id not in of_input for one in result.findings)
        lines = [f"To search for the smallest edit that fixes this: {result.command} --fix"] if fixable else []
    for line in lines:
        click.echo(terminal_safe(line))


def _check_store_options(options: dict[str, Any]) -> None:
    """Reject options that the chosen store would ignore."""
    if options["store"] == "memory":
        for name in ("backend", "members", "binary", "image", "speed"):
            if options[name] is not None:
                raise InvalidScenario(f"--{name} is for a run on a real etcd", hint="add --store etcd")
        if options["faults"]:
            from kchaos.models.faults.etcd import KLASS, own_kinds

            for name in (KLASS, *(kind.name for kind in own_kinds())):
                if name in map(str.strip, options["faults"].split(",")):
                    raise InvalidScenario(f"--faults {name} needs a real etcd", hint="add --store etcd")
        return
    for name in ("sweep", "corpus", "baseline", "shard", "jobs", "fix", "autoscale"):
        if options[name] not in (None, False, "faults", "none"):
            raise InvalidScenario(
                f"--{name} can't be used with --store etcd, which makes one run in real time",
                hint="leave out one of the two",
            )


def _check_sweep_options(options: dict[str, Any]) -> None:
    """Reject options that the chosen sweep would ignore.

    Write sweeps produce no findings, and trigger events are known only after all operations have run.
    """
    refused = {
        "writes": ("baseline", "shard", "fix"),
        "stale": ("baseline", "shard", "fix"),
        "triggers": ("shard", "fix"),
    }
    if options["fix"] and options["shard"] is not None:
        raise InvalidScenario(
            "--fix can't be used with --shard: no shard knows what the others find", hint="run it without --shard"
        )
    for name in refused.get(options["sweep"], ()):
        if options[name] not in (None, False):
            raise InvalidScenario(
                f"--{name} can't be used with --sweep {options['sweep']}", hint="leave out one of the two"
            )


def _report(name: str, result: Result, path: Path) -> None:
    path.write_bytes(FORMATS[name].render(result))


def _write(
    scenarios: Mapping[str, Scenario],
    replays: Mapping[str, Replay],
    result: Result,
    formats: tuple[str, ...],
    out: Path,
    unfinished: bool = False,
) -> tuple[Result, Path | None, list[str]]:
    """Write reports, scenarios and replays. Return the result with their paths, the folder, and any problems.

    ``unfinished`` saves a partial result in case the run is killed; `kchaos report` can render it.
    """
    placed = result

    def files_at(folder: Path) -> Files:
        nonlocal placed
        placed = with_replays(result, folder)
        files: dict[str, Callable[[Path], object]] = {
            FORMATS[one].file: partial(_report, one, placed) for one in formats
        }
        if unfinished:
            files[UNFINISHED] = partial(_report, "json", placed)
        for name, scenario in scenarios.items():
            files[f"{name}{SUFFIX}"] = scenario.save
        for replay in replays.values():
            files[f"{replay.name}{SUFFIX}"] = replay.scenario.save
            files[f"{replay.name}.run.jsonl"] = replay.run.save
        if placed.change is not None:
            from kchaos.commands.fix import files_of

            files |= files_of(placed.change)
        return files

    folder, problems = write_all(out, files_at)
    return (placed if folder is not None else with_replays(result, None)), folder, problems


__all__ = ["Loaded", "run"]
