"""Declares `kchaos comment`."""

from __future__ import annotations

from pathlib import Path

import click

from kchaos.commands.shared.options import PATH


@click.command()
@click.argument("file", type=PATH)
@click.option("--key", default="", metavar="NAME", help="Each name keeps a comment of its own, for several jobs.")
@click.option("--only-news", is_flag=True, help="If a change has nothing new, only update an earlier comment.")
def comment(file: Path, key: str, only_news: bool) -> int:
    """Post a Markdown report (`-o md`) on the pull or merge request of this CI job, or update the earlier comment.

    The request is read from the variables of GitHub Actions or GitLab CI, the token from GITHUB_TOKEN or GITLAB_TOKEN.

    \b
    Exit codes: 0 posted, 2 wrong usage or no request, 4 the server refused or did not answer.
    """
    from kchaos.commands.comment.command import comment as do

    return do(file, key, only_news)
