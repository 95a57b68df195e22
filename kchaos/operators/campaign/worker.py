"""A worker process that executes the runs its parent sends. It exits when its input closes."""

from __future__ import annotations

import asyncio
import logging
import os
import pickle
import struct
import sys
import traceback
from contextlib import closing, suppress
from typing import Any

HEAD = struct.Struct("!Q")
NO_NETWORK = 3
"""The exit code if it cannot have a network of its own."""


def framed(message: object) -> bytes:
    """Return a message as it goes through a pipe."""
    data = pickle.dumps(message, pickle.HIGHEST_PROTOCOL)
    return HEAD.pack(len(data)) + data


async def receive(reader: asyncio.StreamReader) -> Any:
    """Return the next message. Raises EOFError."""
    return pickle.loads(await reader.readexactly(HEAD.unpack(await reader.readexactly(HEAD.size))[0]))


def main(own_network: bool) -> None:
    """Serve on standard input and output."""
    if own_network:
        from kchaos.operators.trial.network import enter_own_network

        try:
            enter_own_network()  # first, while there is no other thread
        except OSError:
            sys.exit(NO_NETWORK)
    from kchaos.harness.pools.workers import gc_paused, seldom_collect
    from kchaos.operators.trial.process import adopt_orphans
    from kchaos.up.http.serve import new_loop

    with gc_paused():
        import kchaos.operators.trial.run  # noqa: F401  # imports create many objects, and no garbage
    seldom_collect()
    adopt_orphans()
    logging.basicConfig(format="%(message)s", stream=sys.stderr)
    with os.fdopen(os.dup(1), "wb") as pipe, closing(new_loop()) as loop, suppress(BrokenPipeError):
        os.dup2(2, 1)  # users' properties may print
        loop.run_until_complete(_serve(pipe, own_network))


async def _serve(pipe: Any, own_network: bool) -> None:
    from kchaos.harness.system.signals import cancel_on_signal

    reader, inbox = asyncio.StreamReader(), asyncio.Queue[Any]()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    work = asyncio.create_task(_work(pipe, inbox, own_network))

    async def listen() -> None:
        with suppress(EOFError):
            while True:
                inbox.put_nowait(await receive(reader))
        work.cancel()

    listener = asyncio.create_task(listen())
    with cancel_on_signal(work), suppress(asyncio.CancelledError):
        await work
    listener.cancel()


async def _work(pipe: Any, inbox: asyncio.Queue[Any], own_network: bool) -> None:
    from kchaos.errors import HarnessError, KchaosError
    from kchaos.operators.trial.process import Command, end_orphans
    from kchaos.operators.trial.replicas import Place
    from kchaos.operators.trial.run import run_trial
    from kchaos.pki.served import make_pki

    def send(what: str, content: object) -> None:
        pipe.write(framed((what, content)))
        pipe.flush()

    async def linger(trace: object) -> bool:
        send("wrong", trace)
        return bool(await inbox.get())

    setup, prefix, reference = await inbox.get(), await inbox.get(), None
    place = Place(Command(setup.command, setup.folder), make_pki(), own_network, prefix)
    while True:
        job, same_reference = await inbox.get()
        reference = reference if same_reference else job.reference
        try:
            send("done", await run_trial(setup, job._replace(reference=reference), place, linger))
        except KchaosError as error:
            send("failed", error)
        except Exception:
            send("failed", HarnessError(f"a run failed, which is a bug in kchaos:\n{traceback.format_exc()}"))
        finally:
            end_orphans()
