"""`kchaos etcd check cluster.run.jsonl`: the API servers' answers against etcd's events, once more."""

from __future__ import annotations

from pathlib import Path

import click

from kchaos.commands.shared.printing import print_by_cause, print_document
from kchaos.engine.modes.on_etcd.saved_run import judge
from kchaos.errors import InvalidScenario, Location
from kchaos.history.record import Run
from kchaos.reports.etcd.cluster_summary import describe_outcomes


def check_cluster_run(run: Run, file: Path, out: Path | None, as_json: bool, quiet: bool) -> int:
    """Print the verdict of KC411 to KC415 on the run from ``file``, and return its exit code."""
    if out is not None:
        raise InvalidScenario(
            "--out has no effect: the check of a cluster's run writes no report",
            hint="leave it out; `kchaos report result.json` writes reports",
        )
    try:
        verdict, reasons, properties, violations = judge(run)
    except (AttributeError, LookupError, TypeError, ValueError) as error:
        raise InvalidScenario(
            f"the run's entries can't be understood ({error})",
            location=Location(str(file)),
            hint="the file was edited; run it again",
        ) from error
    if as_json:
        fields = {"verdict": verdict, "reasons": reasons, "digest": run.digest, "properties": properties}
        print_document(fields, violations)
    else:
        click.echo(f"{verdict.upper()}: {'; '.join([*reasons, describe_outcomes(properties)])}")
        if not quiet:
            print_by_cause(violations)
            click.echo("Only KC411 to KC415 were checked. For etcd's own properties, check etcd.run.jsonl.")
    return int(verdict.exit_code)
