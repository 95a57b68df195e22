"""Executes runs in worker processes, or in this process for an in-process controller."""

from __future__ import annotations

import asyncio
import secrets
import shutil
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Protocol

from kchaos.errors import HarnessError
from kchaos.history.operator.trace import Trace
from kchaos.operators.campaign.worker import NO_NETWORK, framed, receive
from kchaos.operators.setup import Setup
from kchaos.operators.trial.job import Job, Linger
from kchaos.operators.trial.process import Launcher

END_S = 10.0
# With -P, a file of the user's such as operator.py does not hide the standard library.
_MAIN = (
    "import sys; sys.path += sys.argv[2:]; from kchaos.operators.campaign.worker import main; main(sys.argv[1] == '1')"
)


class NoOwnNetwork(HarnessError):
    """Network namespaces are not available on this machine."""


class Runner(Protocol):
    """Executes runs, with no limit of its own on how many at once."""

    async def run(self, job: Job, linger: Linger) -> Trace:
        """Make a run. Raises KchaosError."""

    async def close(self) -> None:
        """Leave nothing behind. No run may be under way."""


class InProcessRunner:
    """Runs on the caller's loop."""

    def __init__(self, setup: Setup, launcher: Launcher) -> None:
        from kchaos.operators.trial.replicas import Place
        from kchaos.pki.served import make_pki

        self._setup, self._place = setup, Place(launcher, make_pki())

    async def run(self, job: Job, linger: Linger) -> Trace:
        """Make a run. Raises KchaosError."""
        from kchaos.operators.trial.run import run_trial

        return await run_trial(self._setup, job, self._place, linger)

    async def close(self) -> None:
        """Do nothing: each run has cleaned up."""


class _Worker:
    def __init__(self, process: asyncio.subprocess.Process) -> None:
        assert process.stdin is not None
        assert process.stdout is not None
        self.process, self.input, self._output = process, process.stdin, process.stdout
        self._reference: object = None
        self.prefix = f"kchaos-operator-{secrets.token_hex(4)}-"

    async def run(self, job: Job, linger: Linger) -> Trace:
        same, self._reference = job.reference is self._reference, job.reference
        self.input.write(framed((job._replace(reference=None) if same else job, same)))
        while True:
            try:
                what, content = await receive(self._output)
            except EOFError:
                if (code := await self.process.wait()) == NO_NETWORK:
                    raise NoOwnNetwork("this machine gives no network namespaces") from None
                raise HarnessError(f"a worker process died (exit code {code}); a lower -j needs less memory") from None
            if what == "failed":
                raise content
            if what == "done":
                trace: Trace = content
                return trace
            self.input.write(framed(await linger(content)))

    async def end(self) -> None:
        self.input.close()
        try:
            async with asyncio.timeout(END_S):
                await asyncio.gather(self._output.read(), self.process.wait())
        except TimeoutError:
            with suppress(ProcessLookupError):
                self.process.kill()
            await self.process.wait()
        for left in Path(tempfile.gettempdir()).glob(f"{self.prefix}*") if self.process.returncode else ():
            shutil.rmtree(left, ignore_errors=True)  # it was killed, by us or for lack of memory


class Pool:
    """Starts a worker whenever none is free. With ``own_network``, each has a network namespace."""

    def __init__(self, setup: Setup, own_network: bool) -> None:
        self._setup, self._own_network = framed(setup), own_network
        self._free: list[_Worker] = []
        self._ending: list[asyncio.Task[None]] = []

    async def run(self, job: Job, linger: Linger) -> Trace:
        """Make a run. Raises KchaosError."""
        async with self._worker() as worker:
            return await worker.run(job, linger)

    async def add_worker(self) -> None:
        """Start a worker before it is needed."""
        worker = await self._start()
        self._free.insert(0, worker)

    @asynccontextmanager
    async def _worker(self) -> AsyncIterator[_Worker]:
        worker = self._free.pop() if self._free else await self._start()
        try:
            yield worker
        except BaseException:
            self._ending.append(asyncio.create_task(worker.end()))
            raise
        self._free.append(worker)

    async def _start(self) -> _Worker:
        try:
            process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-P", "-c", _MAIN, str(int(self._own_network)), *filter(None, sys.path)),
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                start_new_session=True,  # Ctrl-C is for the parent, which then closes the input
            )
        except OSError as error:
            raise HarnessError(f"can't start a worker process: {error.strerror}; try a lower -j") from error
        worker = _Worker(process)
        worker.input.write(self._setup + framed(worker.prefix))
        return worker

    async def close(self) -> None:
        """End all workers."""
        free, ending, self._free, self._ending = self._free, self._ending, [], []
        await asyncio.gather(*ending, *(one.end() for one in free))
