"""Prints results and warnings."""

from __future__ import annotations

import sys

import click
from rich.console import Console

from kchaos.engine.results.result import Result
from kchaos.engine.support.output import discard_stdout, terminal_safe


def print_result(result: Result, where: str, as_json: bool, quiet: bool, kept_in: str = "") -> None:
    """Print the result. A broken pipe is ignored; on other write errors the verdict goes to standard error."""
    from kchaos.reports.headline import headline
    from kchaos.reports.terminal import show

    try:
        if as_json:
            sys.stdout.buffer.write(result.to_json())
            sys.stdout.buffer.flush()
        else:
            show(result, Console(), where, quiet)
            if kept_in and not quiet:
                click.echo(terminal_safe(f"Failures are saved in {kept_in} and tried first next time (commit them)"))
            sys.stdout.flush()
    except (BrokenPipeError, SystemExit):  # rich converts BrokenPipeError to SystemExit
        discard_stdout()
    except OSError:
        Console(stderr=True).print(terminal_safe(headline(result)), markup=False, highlight=False, soft_wrap=True)
        raise


def warn(errors: Console, message: object) -> None:
    """Print a warning."""
    errors.print(f"warning: {terminal_safe(message)}", style="yellow", markup=False, highlight=False, soft_wrap=True)
