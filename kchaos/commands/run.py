"""`kchaos run`."""

from __future__ import annotations

import shlex
import sys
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
from kchaos.commands.report import read_result
from kchaos.engine.campaign.examples import Example
from kchaos.engine.campaign.rounds import BudgetOption
from kchaos.engine.campaign.runners import AUTO
from kchaos.engine.campaign.shard import Shard
from kchaos.engine.findings.replays import SUFFIX, Replay
from kchaos.engine.inputs.files import HelmOptions
from kchaos.engine.pipeline import Answer, Known, Listener, Question, execute
from kchaos.engine.results.corpus import FOLDER as CORPUS
from kchaos.engine.results.corpus import read as read_corpus
from kchaos.engine.results.result import Result, with_replays
from kchaos.engine.results.suggested_change import ChangeResult
from kchaos.engine.support.output import (
    FOLDER,
    UNFINISHED,
    Files,
    harmless,
    mute,
    name_of,
    unwritable,
    whole,
    write_all,
)
from kchaos.engine.support.signals import INTERRUPTED, TERMINATED, Terminated, listening
from kchaos.errors import InvalidScenario
from kchaos.models.manifests.load import Loaded
from kchaos.reports.formats import FORMATS, parse
from kchaos.scenario import Scenario


class _Watch(Listener):
    """A progress bar on standard error (examples per second, what was found so far); and files of what is known so far."""

    def __init__(self, console: Console, quiet: bool, keep: Callable[[Known], None]) -> None:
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
        self._bit: dict[str, None] = {}
        self._keep = keep

    def planned(self, level1: int, total: int) -> None:
        self._progress.start()
        self._task = self._progress.add_task("examples", total=total, rate="")
        self._began = time.monotonic()

    def ran(self, one: Example) -> None:
        self._ran += 1
        for line in one.report:
            if line["status"] == "bit":
                self._bit[line["name"]] = None
        rate = self._ran / max(1e-6, time.monotonic() - self._began)
        self._progress.update(
            self._task, completed=self._ran, rate=f"{rate:.0f} examples/s, {len(self._bit)} sorts of faults bit"
        )

    def known(self, known: Known) -> None:
        heard: list[KeyboardInterrupt] = []
        with listening(heard):
            self._keep(known)
        for one in heard:
            raise one

    def stop(self) -> None:
        """Take the bar away."""
        self._progress.stop()


def run(paths: tuple[str, ...], options: dict[str, Any]) -> int:
    """Do it; return the exit code."""
    errors = Console(stderr=True)
    formats = parse(options["formats"])
    _named(options["corpus"])
    asked, helm = application(paths, options)
    corpus = _corpus(options["corpus"], paths)
    kept, problems = read_corpus(corpus) if corpus is not None else ([], [])
    question = asked._replace(
        faults=options["faults"],
        budget=BudgetOption.of(options["budget"]),
        seed=options["seed"],
        fail_on=Severity(options["fail_on"]),
        jobs=options["jobs"] or AUTO,
        command=_command(),
        corpus=kept,
        triggers=options["sweep"] == "triggers",
        shard=Shard.parse(options["shard"]),
        baseline=(str(options["baseline"]), read_result(options["baseline"])) if options["baseline"] else None,
    )
    _fit_sweep(options)
    if options["sweep"] in ("writes", "stale"):
        from kchaos.commands.write_sweep import writes

        return writes(options["sweep"], question, options["as_json"], options["quiet"])
    out: Path = options["out"] or Path(FOLDER) / name_of(paths)
    writable = _forewarn(out, errors)

    def keep(known: Known) -> None:
        if writable:
            _write(known.scenarios, {}, known.result, (), out, unfinished=True)

    watch = _Watch(errors, options["quiet"], keep)
    began = time.monotonic()
    try:
        answer = execute(question, watch)
    finally:
        watch.stop()
    result, stopped = answer.result, _Stopped(answer.result.examples.interrupted, answer.terminated)
    if options["fix"] and not stopped.early:
        result, stopped = _with_change(question, answer, out, helm, errors, options["quiet"])
    result = msgspec.structs.replace(result, duration_s=round(time.monotonic() - began, 3))
    heard: list[KeyboardInterrupt] = []
    with listening(heard):  # what was found is written and said, whatever comes
        result, folder, unwritten = _write(answer.scenarios, answer.replays, result, formats, out)
        problems += [*unwritten, *_keep(answer, corpus)]
        problems += [f"not tried again: {file}: {why}" for file, why in result.corpus.get("why", {}).items()]
        where = str(folder / "report.html") if folder is not None and "html" in formats else str(folder or "")
        kept_in = str(corpus) if answer.corpus and corpus is not None else ""
        _tell(result, where, options["as_json"], options["quiet"], kept_in)
        if folder is not None and not options["as_json"] and not options["quiet"]:
            _say_next(result, folder, can_fix=question.shard.whole and not question.triggers)
        for problem in problems:
            errors.print(f"warning: {harmless(problem)}", style="yellow", markup=False, highlight=False, soft_wrap=True)
    if heard and not stopped.early:
        stopped = _Stopped(True, isinstance(heard[0], Terminated), "all was done")
    if stopped.early:
        errors.print(f"{'terminated' if stopped.terminated else 'interrupted'}: {stopped.says}", style="magenta")
        return TERMINATED if stopped.terminated else INTERRUPTED
    return result.exit_code


class _Stopped(NamedTuple):
    """Whether somebody stopped the run, by SIGTERM rather than Ctrl-C, and what is to be said then."""

    early: bool
    terminated: bool = False
    says: str = "this is what is known so far"


def _with_change(
    question: Question, answer: Answer, out: Path, helm: HelmOptions, errors: Console, quiet: bool
) -> tuple[Result, _Stopped]:
    """Return the result with what to change."""
    from kchaos.commands import fix

    try:
        found = fix.change(question, answer, fix.places(question.texts, out), errors, quiet)
    except KeyboardInterrupt as stop:  # before or after the search, which keeps the best of what it has
        found = ChangeResult(stopped="interrupted", terminated=isinstance(stop, Terminated))
    stopped = _Stopped(found.stopped == "interrupted", found.terminated, "this is what was found to change so far")
    return msgspec.structs.replace(answer.result, change=found), stopped


def _named(corpus: str | None) -> None:
    """Refuse an empty name, as of a variable that is not set: it would mean the current folder."""
    if corpus is not None and not corpus.strip():
        raise InvalidScenario("--corpus names no folder", hint="write `none` to keep nothing")


def _forewarn(folder: Path, errors: Console) -> bool:
    """Say before the run that its files will go elsewhere: nobody should learn that after minutes. Tell whether they can stay."""
    if why := unwritable(folder):
        errors.print(
            f"warning: can't write to {harmless(folder)}: {why}; reports and replays will go to a temporary folder",
            style="yellow",
            markup=False,
            highlight=False,
            soft_wrap=True,
        )
    return not why


def _corpus(option: str | None, paths: tuple[str, ...]) -> Path | None:
    """Return the folder that keeps this input's failures; None: none is wanted, or the input has no name."""
    if option == "none" or (option is None and paths == ("-",)):
        return None
    return Path(option or CORPUS) / name_of(paths)


def _keep(answer: Answer, folder: Path | None) -> list[str]:
    """Write failures to the corpus; return what went wrong. What is there already stays as it is."""
    if folder is None:
        return []
    try:
        for name, scenario in answer.corpus.items():
            folder.mkdir(parents=True, exist_ok=True)
            whole(folder / f"{name}{SUFFIX}", scenario.save)
    except OSError as error:
        return [f"can't keep failures in {folder}: {error.strerror or error}"]
    return []


def _tell(result: Result, where: str, as_json: bool, quiet: bool, kept_in: str) -> None:
    """Print the result. Who stops reading has seen enough; if it can't be written, the verdict goes to standard error before the error does."""
    from kchaos.reports.columns import headline
    from kchaos.reports.terminal import show

    try:
        if as_json:
            sys.stdout.buffer.write(result.to_json())
            sys.stdout.buffer.flush()
        else:
            show(result, Console(), where, quiet)
            if kept_in and not quiet:
                click.echo(harmless(f"Failures are kept in {kept_in}, to be tried first next time (commit them)"))
            sys.stdout.flush()
    except (BrokenPipeError, SystemExit):  # rich makes the second of the first
        mute()
    except OSError:
        Console(stderr=True).print(harmless(headline(result)), markup=False, highlight=False, soft_wrap=True)
        raise


def _say_next(result: Result, folder: Path, can_fix: bool) -> None:
    """Say how the change is applied; without one, by which command it is searched for."""
    from kchaos.commands.fix import how_to_apply

    if result.change is not None:
        lines = how_to_apply(result.change, folder)
    else:
        loud = can_fix and any(one.fails(Severity.WARNING) for one in result.findings)
        lines = (
            [f"What to change? This tries small edits, and shows the smallest that mends it: {result.command} --fix"]
            if loud
            else []
        )
    for line in lines:
        click.echo(harmless(line))


def _fit_sweep(options: dict[str, Any]) -> None:
    """Refuse what a sweep would not heed: those over writes know no findings, and events are known only when all operations have run."""
    refused = {
        "writes": ("baseline", "shard", "fix"),
        "stale": ("baseline", "shard", "fix"),
        "triggers": ("shard", "fix"),
    }
    if options["fix"] and options["shard"] is not None:
        raise InvalidScenario(
            "--fix is not for --shard: no part knows what the others find", hint="run it without --shard"
        )
    for name in refused.get(options["sweep"], ()):
        if options[name] not in (None, False):
            raise InvalidScenario(f"--{name} is not for --sweep {options['sweep']}", hint="leave out one of the two")


def _command() -> str:
    return shlex.join(["kchaos", *sys.argv[1:]])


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
    """Write reports, scenarios and replays; return the result with their paths in it, the folder, and what went wrong.

    ``unfinished``: it is written on the way, in case that the run is killed: `kchaos report` makes the reports of it that anybody wants.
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
