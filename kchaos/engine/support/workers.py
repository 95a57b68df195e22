"""Worker processes. Each handles one request after another over its own pipe.

Terminals and some CI systems send Ctrl-C and SIGTERM to workers too. They ignore both, and leave the decision to their
parent. They exit when it does, however it exits.
"""

from __future__ import annotations

import gc
import multiprocessing
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from types import ModuleType
from typing import Any

from kchaos.errors import HarnessError

AHEAD = 2
"""The most requests in flight per worker."""
BUFFERED = 16
"""The most responses per worker that can wait for an earlier one, which may take ten times as long."""
IGNORED_SIGNALS = tuple(getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name))


class WorkerDied(HarnessError):
    """A worker process died, for example because the system ran out of memory."""


def _until_parent_ends() -> None:
    parent = multiprocessing.parent_process()
    if parent is not None:
        parent.join()
    os._exit(1)


def seldom_collect() -> None:
    """Run the cyclic garbage collector less often: almost all objects of a simulation live until its run ends.

    Only for processes that kchaos owns. Measured: it saves a seventh of the time of an example.
    """
    gc.set_threshold(20_000, 20, 20)


@contextmanager
def gc_paused() -> Generator[None]:
    """Pause the cyclic garbage collector, for code that creates many objects without cycles.

    Measured: it saves a fifth of the time to check a saved etcd run with 233,000 operations.
    """
    was = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was:
            gc.enable()


def _serve(pipe: Connection, prepare: Callable[[Any], Callable[[Any], Any]]) -> None:
    """Handle requests until the parent has no more. The first message is the argument for ``prepare``."""
    for number in IGNORED_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    threading.Thread(target=_until_parent_ends, daemon=True).start()
    seldom_collect()
    try:
        handle = prepare(pipe.recv())
        while (request := pipe.recv()) is not None:
            pipe.send((True, handle(request)))
    except (EOFError, OSError):
        pass  # the parent is gone
    except BaseException:
        with suppress(OSError):
            pipe.send((False, traceback.format_exc()))


@contextmanager
def _signals_blocked() -> Iterator[None]:
    """Block termination signals, so that a process started here is protected from its first instruction."""
    if not hasattr(signal, "pthread_sigmask"):
        yield
        return
    from multiprocessing import resource_tracker

    resource_tracker.ensure_running()  # it unblocks signals when it starts
    before = signal.pthread_sigmask(signal.SIG_BLOCK, IGNORED_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


@contextmanager
def _no_main() -> Iterator[None]:
    """Hide the main module. A spawned process would import it, and so rerun a script without a main guard."""
    main = sys.modules["__main__"]
    sys.modules["__main__"] = ModuleType("__main__")
    try:
        yield
    finally:
        sys.modules["__main__"] = main


class Workers:
    """A pool of ``count`` processes. Each calls ``prepare(first)`` to get its request handler.

    Raises HarnessError if a worker fails, and OSError if none can start.
    """

    def __init__(self, count: int, prepare: Callable[[Any], Callable[[Any], Any]], first: Any) -> None:
        self._pipes: dict[Connection, BaseProcess] = {}
        self._context = multiprocessing.get_context("spawn")
        try:
            with _signals_blocked(), _no_main():
                for _ in range(count):
                    self._start(prepare)
            for pipe in self._pipes:
                self._send(pipe, first)
        except BaseException:
            self.kill()
            raise

    def _start(self, prepare: Callable[[Any], Callable[[Any], Any]]) -> None:
        ours, theirs = self._context.Pipe()
        process = self._context.Process(target=_serve, args=(theirs, prepare), daemon=True)
        process.start()
        theirs.close()
        self._pipes[ours] = process

    def _send(self, pipe: Connection, message: Any) -> None:
        try:
            pipe.send(message)
        except OSError as error:
            raise self._ended(pipe) from error

    def _ended(self, pipe: Connection) -> WorkerDied:
        process = self._pipes[pipe]
        process.join(5.0)
        return WorkerDied(
            f"a worker process died (exit code {process.exitcode}); a lower -j leaves more memory for each"
        )

    def answers(self, requests: Iterator[Any]) -> Generator[Any, None, None]:
        """Yield the responses in the order of the requests."""
        pending: dict[Connection, list[int]] = {pipe: [] for pipe in self._pipes}
        found: dict[int, Any] = {}
        number = yielded = 0
        more = True
        while True:
            while yielded in found:
                yield found.pop(yielded)
                yielded += 1
            for pipe in sorted(pending, key=lambda one: len(pending[one])):
                while more and len(pending[pipe]) < AHEAD and number - yielded < BUFFERED * len(pending):
                    request = next(requests, None)
                    if request is None:
                        more = False
                        break
                    self._send(pipe, request)
                    pending[pipe].append(number)
                    number += 1
            if yielded == number:
                return
            for ready in wait([pipe for pipe, numbers in pending.items() if numbers]):
                assert isinstance(ready, Connection)
                try:
                    good, response = ready.recv()
                except (EOFError, OSError) as error:
                    raise self._ended(ready) from error
                if not good:
                    raise HarnessError(f"a worker process failed:\n{response}")
                found[pending[ready].pop(0)] = response

    def kill(self) -> None:
        """Kill all workers."""
        for process in self._pipes.values():
            process.kill()
        for pipe, process in self._pipes.items():
            process.join()
            pipe.close()
        self._pipes.clear()
