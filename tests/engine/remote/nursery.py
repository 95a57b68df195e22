"""Starts the processes of a Dask cluster on 127.0.0.1 by forking, so that Dask and kchaos are imported only once.

Each line of input is JSON: a scheduler's address or null for a new scheduler, and code that the process runs first.
The process answers with its id and address. All end with the input.
"""

from __future__ import annotations

import asyncio
import json
import os
import signal
import sys
from contextlib import suppress

import dask
from distributed import Scheduler, Worker

import kchaos.engine.pipeline
import kchaos.engine.security.machine
import kchaos.engine.statemachine.machine
from kchaos.engine.remote import seat

QUIET = {"distributed.worker.profile.enabled": False, "distributed.scheduler.http.routes": []}


async def serve(scheduler: str | None) -> None:
    here = {"host": "127.0.0.1", "dashboard": False, "dashboard_address": "127.0.0.1:0"}
    async with Worker(scheduler, nthreads=2, **here) if scheduler else Scheduler(port=0, **here) as server:
        os.write(1, json.dumps([os.getpid(), server.address]).encode() + b"\n")
        await server.finished()


def main() -> None:
    dask.config.set(QUIET)
    seat.identity()
    children = []
    for line in sys.stdin:
        scheduler, first = json.loads(line)
        children.append(os.fork())
        if not children[-1]:
            try:
                exec(first, {"kchaos": kchaos, "os": os, "seat": seat, "sys": sys})
                asyncio.run(serve(scheduler))
            except Exception as error:
                os.write(1, json.dumps([0, repr(error)]).encode() + b"\n")
            finally:
                os._exit(0)
    for child in children:
        with suppress(ProcessLookupError):
            os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


if __name__ == "__main__":
    main()
