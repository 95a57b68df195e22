"""Connects state machines to the plugin: passes them the session's options, and reports their results."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from kchaos.engine.modes.statemachine.searching import Failed, Overrides, Stopped
from kchaos.harness.budget import BudgetOption
from kchaos.testing.files import display_path
from kchaos.testing.options import Options


def machine_options(options: Options) -> Overrides:
    """Return a state machine's run options."""
    budget = BudgetOption.of(options.budget)
    corpus = Path(os.path.relpath(options.corpus)) if options.corpus.is_relative_to(Path.cwd()) else options.corpus
    return Overrides(
        options.seed,
        budget.examples,
        budget.seconds,
        corpus,
        options.replay,
        dict(options.store),
        Path(display_path(options.out)),
        options.workers,
    )


def report_entry(nodeid: str, error: BaseException | None, idle: str = "") -> dict[str, Any]:
    """Return a state machine's entry for the session report: verdict, one sentence, and the full failure text.

    ``idle`` says why nothing was tested, if that is the case.
    """
    if error is None and idle:
        return {"name": nodeid, "verdict": "unknown", "words": f"state machine: {idle}", "text": ""}
    if error is None:
        return {"name": nodeid, "verdict": "pass", "words": "state machine: nothing was found", "text": ""}
    first_line = str(error).strip().partition("\n")[0]
    verdict = "fail" if isinstance(error, Failed | Stopped) else "unknown"
    return {
        "name": nodeid,
        "verdict": verdict,
        "words": f"state machine: {first_line or type(error).__name__}",
        "text": str(error),
    }
