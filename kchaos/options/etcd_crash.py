"""Declares `kchaos etcd crash`."""

from __future__ import annotations

from pathlib import Path

import click

from kchaos.options.shared import PATH, binary_option


def _points(_context: click.Context, _option: click.Parameter, text: str) -> int | None:
    if text == "all":
        return None
    if not text.isdecimal() or len(text) > 9 or int(text) < 1:
        raise click.BadParameter(f"{text!r} is not a number of power cuts; write one such as 200, or `all`")
    return int(text)


@click.command()
@click.option(
    "--points",
    metavar="all|N",
    default="200",
    show_default=True,
    callback=_points,
    help="How many power cuts to try. `all` takes an hour or more.",
)
@binary_option
@click.option(
    "--seed",
    type=click.IntRange(0),
    default=0,
    show_default=True,
    help="Seed for the load and the power cuts. etcd's timing still varies.",
)
@click.option("--out", type=PATH, help="Folder for the result and the disks that fail. Default: .kchaos/etcd-crash.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON document (docs/power-cuts.md).")
@click.option("-q", "--quiet", is_flag=True, help="Print the verdict only.")
def crash(points: int | None, binary: str | None, seed: int, out: Path | None, as_json: bool, quiet: bool) -> int:
    """Check that etcd starts after a power cut, with every write that it had confirmed.

    Records a member's writes, syncs and renames under load, and starts etcd on the disk states that a power cut may
    leave. Needs Linux and strace.

    \b
    Exit codes: 0 pass, 1 a property is violated, 2 wrong usage, 3 unknown, 4 kchaos could not run.
    """
    from kchaos.commands.etcd_crash import crash as do

    return do(points, binary or "etcd", seed, out, as_json, quiet)
