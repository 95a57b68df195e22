"""Writes the files of a git revision into a temporary folder. The working tree and the index are not touched."""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from kchaos.engine.inputs.deploy import charts
from kchaos.engine.inputs.deploy.bounds import git_root, is_within, real_path
from kchaos.engine.inputs.deploy.programs import run
from kchaos.errors import InvalidScenario, Location

GIT, MERGE_BASE = "git:", "..."


class Checkout(NamedTuple):
    """The top of a working tree, and of its copy at a commit."""

    top: Path
    copy: Path
    commit: str

    def moved(self, path: str) -> str:
        """Return the place of a path in the copy. One outside the working tree stays."""
        full = real_path(Path(path))
        return str(self.copy / full.relative_to(self.top)) if full.is_relative_to(self.top) else path


@contextmanager
def checked_out(revision: str, path: str) -> Iterator[Checkout]:
    """Yield a revision of the repository that holds a path. ``REV...`` is the merge base. Raises InvalidScenario."""
    if (top := git_root(Path(path))) is None:
        hint = "give the old version as a path: --from OLD"
        raise InvalidScenario(
            "--from git: needs a git checkout, and this is in none", location=Location(path), hint=hint
        )
    commit = _commit(top, revision)
    with TemporaryDirectory(prefix="kchaos-old") as work:
        copy, index = Path(work, "tree", top.name), {"GIT_INDEX_FILE": str(Path(work, "index"))}
        (copy / ".git").mkdir(parents=True)  # it marks the top
        _git(top, "-c", "core.splitIndex=false", "read-tree", "--no-sparse-checkout", commit, **index)
        _git(top, "checkout-index", "--all", f"--prefix={copy}/", **index)
        _lend_dependencies(top, copy)
        yield Checkout(top, copy, commit)


def _git(top: Path, *words: str, **variables: str) -> str:
    command = ["git", "-C", str(top), *words]
    return run(command, "git", shlex.join(command), environment=os.environ | variables).decode().strip()


def _commit(top: Path, revision: str) -> str:
    name, dots, other = revision.partition(MERGE_BASE)
    shallow = _git(top, "rev-parse", "--is-shallow-repository") == "true"
    deepen = "fetch its history first (git fetch --unshallow, or fetch-depth: 0)"
    commits = []
    for each in (name, other or "HEAD") if dots else (name,):
        try:
            commits.append(_git(top, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{each}^{{commit}}"))
        except InvalidScenario:
            where = "this shallow clone" if shallow else "this repository"
            hint = deepen if shallow else "write a branch, tag or commit, as in git:HEAD or git:origin/main..."
            raise InvalidScenario(f"--from: {where} has no revision {each!r}", hint=hint) from None
    try:
        return _git(top, "merge-base", *commits) if dots else commits[0]
    except InvalidScenario:
        where = " in this shallow clone" if shallow else ""
        hint = deepen if shallow else f"write git:{name}, without the dots"
        raise InvalidScenario(f"--from: {name} and {other or 'HEAD'} have no common commit{where}", hint=hint) from None


def _lend_dependencies(top: Path, copy: Path) -> None:
    """Give the old charts those of their dependencies that `helm dependency build` has put into the working tree."""
    for chart in (file.parent for file in copy.rglob("Chart.yaml")):
        for needed in charts.lacking(chart, copy):
            packed = top / chart.relative_to(copy) / "charts" / f"{needed.name}-{needed.version}.tgz"
            if is_within(packed, top) and packed.is_file() and is_within(chart / "charts", copy):
                (chart / "charts").mkdir(exist_ok=True)
                shutil.copyfile(packed, chart / "charts" / packed.name, follow_symlinks=True)
