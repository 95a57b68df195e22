"""`kchaos run --all`: runs the applications of a repository side by side, and writes one report."""

from __future__ import annotations

import sys
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from multiprocessing.connection import wait
from pathlib import Path
from typing import TYPE_CHECKING, Any

from rich.console import Console
from rich.text import Text

from kchaos.commands.printing import encodable, tell, warn
from kchaos.commands.run_all_plan import Planned, plan
from kchaos.commands.run_files import check_writable
from kchaos.commands.run_one import Saved, output_folder, pool_of, read_job, save, search, with_news
from kchaos.commands.run_process import Failure, RunProcess, Send
from kchaos.commands.watching import published, relayed
from kchaos.engine.results.repository import BROKEN, NOT_RUN, ApplicationResult, RepositoryResult, together
from kchaos.engine.support.cpu_count import processors
from kchaos.engine.support.output import Files, command_line, discard_stdout, output_name, write_all
from kchaos.engine.support.signals import INTERRUPTED, TERMINATED, Terminated, handling_signals
from kchaos.errors import ExitCode
from kchaos.reports.formats import FORMATS, parse
from kchaos.reports.repository.formats import render
from kchaos.reports.repository.terminal import line, show

if TYPE_CHECKING:
    from kchaos.dashboard.runs.of_many import RepositoryNews

WAIT_S = 0.1
"""How often the first process looks whether a signal has come."""


def run_all(paths: tuple[str, ...], options: Mapping[str, Any]) -> int:
    """Run every application below the folders and return the exit code."""
    began = time.monotonic()
    errors = Console(stderr=True)
    out = output_folder(paths, options)
    planned, left_out = plan(paths, options, out)
    check_writable(out, errors)
    interrupts: list[KeyboardInterrupt] = []
    command, news = encodable(command_line()), None
    with (
        published(options, f"all in {output_name(paths)}", command) as publisher,
        handling_signals(interrupts),  # the runs are told to stop, and what they know is written
    ):
        if publisher is not None:
            from kchaos.dashboard.runs.of_many import RepositoryNews

            news = RepositoryNews(publisher, len(planned))
        runs = _Runs(planned, options, errors, news)
        with closing(runs):
            runs.finish(interrupts)
        result = together(runs.results(), command, left_out, runs.stopped, time.monotonic() - began)
        formats = parse(options["formats"])
        folder, problems = write_all(out, partial(_files, result, formats))
        _print(result, str(folder / "report.html" if folder and "html" in formats else folder or ""), options)
        for problem in problems:
            warn(errors, problem)
        if news is not None:
            news.conclude(result, folder or out, bool(interrupts))
    if not interrupts:
        return result.exit_code
    terminated = isinstance(interrupts[0], Terminated)
    errors.print(f"{'terminated' if terminated else 'interrupted'}: this is what is known so far", style="magenta")
    return TERMINATED if terminated else INTERRUPTED


class _Runs:
    """The applications that wait, run or are done."""

    def __init__(
        self, planned: Sequence[Planned], options: Mapping[str, Any], errors: Console, news: RepositoryNews | None
    ) -> None:
        self._planned, self._options, self._errors, self._news = planned, options, errors, news
        # The largest first, or it would run alone at the end. With --fail-fast the first answer counts.
        self._waiting = deque(sorted(planned, key=lambda one: one.workloads, reverse=not options["fail_fast"]))
        self._running: dict[RunProcess, Planned] = {}
        self._done: dict[str, ApplicationResult] = {}
        self._processes = 1 if options["workers"] else options["jobs"] or processors()
        self.stopped = ""
        """Why not all applications run to their end."""

    def finish(self, interrupts: Sequence[KeyboardInterrupt]) -> None:
        """Run until all are done, or until those that were running at a signal have written what they know."""
        at_once = min(self._processes, len(self._waiting))
        while self._running or self._waiting:
            if interrupts:
                self._stop("interrupted")
            while self._waiting and len(self._running) < at_once:
                self._start(self._waiting.popleft(), -(-self._processes // at_once))
            ready = wait([one.pipe for one in self._running], WAIT_S)
            for process in [one for one in self._running if one.pipe in ready]:
                message = process.receive()
                if self._news is not None and self._news.relay(message):
                    continue
                one = self._running.pop(process)
                process.close()
                self._take(one, message)

    def _start(self, one: Planned, jobs: int) -> None:
        process = RunProcess(_run)
        self._running[process] = one
        run = self._news.began(one.name, one.command, one.options["out"].name) if self._news is not None else ""
        process.begin(one._replace(options={**one.options, "jobs": jobs, "dashboard": run}))

    def _take(self, one: Planned, message: object) -> None:
        if isinstance(message, Saved):
            result, folder = message.result, str(message.folder or "")
            done = _entry(one, result.verdict, result.exit_code, folder=folder, result=result)
            for problem in message.problems:
                warn(self._errors, f"{one.name}: {problem}")
        elif isinstance(message, Failure) and not (self.stopped and message.died):
            done = _entry(one, BROKEN, int(message.exit_code), error=encodable(message.message))
        else:
            return  # it was stopped before its first example
        self._done[one.name] = done
        if self._news is not None:
            self._news.ended(done)
        if not self._options["quiet"]:
            tell(self._errors, Text(f"[{len(self._done)}/{len(self._planned)}] ") + line(done))
        if self._options["fail_fast"] and done.exit_code == ExitCode.VIOLATION:
            self._stop(f"--fail-fast stopped the run at a finding in {one.name}: the rest was not tried")
        elif self._options["workers"] and done.exit_code == ExitCode.HARNESS:
            self._stop(f"the workers could not run {one.name}: the rest was not tried")

    def _stop(self, why: str) -> None:
        if not self.stopped:
            self.stopped = why
            self._waiting.clear()
            for process in self._running:
                process.stop()

    def close(self) -> None:
        """End the runs that are left after an error."""
        while self._running:
            self._running.popitem()[0].close()

    def results(self) -> list[ApplicationResult]:
        """Return an entry for each application."""
        return [self._done.get(one.name) or _entry(one, NOT_RUN, int(ExitCode.UNKNOWN)) for one in self._planned]


def _entry(one: Planned, status: str, exit_code: int, **more: Any) -> ApplicationResult:
    return ApplicationResult(name=one.name, status=status, exit_code=exit_code, command=one.command, **more)


def _run(one: Planned, send: Send) -> None:
    """Run one application, in a process of its own. SIGTERM stops it as it stops `kchaos run`."""
    errors = Console(stderr=True)
    with handling_signals(), pool_of(one.options, errors) as pool:
        job = read_job(one.paths, one.options, pool)
        job = job._replace(question=job.question._replace(command=one.command, baseline=one.baseline))
        job = with_news(job, relayed(one.options["dashboard"], send))
        searched = search(job, errors, one.name)
        with handling_signals([]):
            saved = save(job, searched)
    with handling_signals([]):
        send(saved)


def _files(result: RepositoryResult, formats: Sequence[str], folder: Path) -> Files:
    def writer(name: str) -> Callable[[Path], object]:
        return lambda path: path.write_bytes(render(name, result, folder))

    return {FORMATS[name].file: writer(name) for name in formats}


def _print(result: RepositoryResult, where: str, options: Mapping[str, Any]) -> None:
    try:
        if options["as_json"]:
            sys.stdout.buffer.write(result.to_json())
            sys.stdout.buffer.flush()
        else:
            show(result, Console(), where, options["quiet"])
            sys.stdout.flush()
    except (BrokenPipeError, SystemExit):  # rich converts BrokenPipeError to SystemExit
        discard_stdout()
