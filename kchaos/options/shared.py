"""Options and types that several commands have."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click


class _NonEmptyPath(click.Path):
    """A path that must not be empty: an unset shell variable would otherwise mean the current folder."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Return the path (a callback of click)."""
        if not str(value).strip():
            self.fail("the name is empty; write `.` for this folder", param, ctx)
        return super().convert(value, param, ctx)


PATH = _NonEmptyPath(path_type=Path)


BACKENDS, MEMBERS = click.Choice(["process", "containers"]), click.Choice(["1", "3", "5"])
binary_option = click.option(
    "--binary", type=_NonEmptyPath(), metavar="PATH", help="The etcd to run as processes. Default: etcd on PATH."
)
image_option = click.option(
    "--image", metavar="NAME", help="The etcd image to run in containers. Default: the official one."
)
