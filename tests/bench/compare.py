"""Compare the working tree with an older commit: on a shared computer only ratios of alternating runs mean much.

Each tree runs its own benchmark code, since internal names change, with the same Python and libraries.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import median

from tests.bench.figure import Figure

COMMAND = "command"
"""The benchmark of a whole `kchaos run`. It needs only the command line, so every commit has it."""
_MEASURE = """
import gc, json, sys
import tests.bench.__main__ as bench
bench.seldom_collect()
gc.collect()
print(json.dumps(getattr(bench, sys.argv[1], list)()))
"""


def compare(root: Path, revision: str, names: Sequence[str], rounds: int) -> int:
    """Print each figure of both trees with its ratio. Return the exit code."""
    archive = subprocess.run(
        ["git", "archive", "--end-of-options", revision], cwd=root, capture_output=True, check=False
    )
    if archive.returncode:
        sys.stderr.write(f"BASE={revision} is no commit of this repository (write a hash, a tag or HEAD~1)\n")
        return 2
    code = 0
    with tempfile.TemporaryDirectory(prefix="bench-base-") as folder:
        base = Path(folder)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        (base / ".tools").symlink_to(root / ".tools")
        for tree in (base, root):  # or the first run of the fresh tree would pay for compiling
            _python(tree, "-m", "compileall", "-q", "kchaos", "models", "properties", "reports")
        _print(f"Medians of {rounds} alternating runs. A ratio above 1 means that this tree is better.")
        _print(f"{'':54} {revision[:12]:>12} {'this tree':>12}      ratio (range)")
        for name in names:
            runs: dict[Path, list[list[Figure]]] = {base: [], root: []}
            try:
                for number in range(rounds):
                    for tree in (root, base) if number % 2 else (base, root):
                        runs[tree].append(_measure(tree, name))
            except subprocess.CalledProcessError as error:
                _print(f"{name} failed in {revision if tree == base else 'this tree'}:\n{error.stderr}")
                code = 1
                continue
            for line in rows(name, runs[base], runs[root]):
                _print(line)
    return code


def rows(name: str, before: Sequence[Sequence[Figure]], after: Sequence[Sequence[Figure]]) -> Iterator[str]:
    """Yield a line for each figure of one benchmark. Both sequences hold the figures of each round."""
    if not after[0]:
        yield f"{name:54} not run: a tool is missing (make tools)"
    elif [one.unit for one in before[0]] != [one.unit for one in after[0]]:
        yield f"{name:54} not compared: the base does not have these figures"
    else:
        for index, figure in enumerate(after[0]):
            old, new = ([run[index].value for run in runs] for runs in (before, after))
            ratios = [b / a if figure.at_least else a / b for a, b in zip(old, new, strict=True) if a > 0 and b > 0]
            ratio = (
                f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})" if ratios else "too small to compare"
            )
            yield f"{figure.name:54} {median(old):12,.2f} {median(new):12,.2f} {figure.unit:4} {ratio}"


def _measure(tree: Path, name: str) -> list[Figure]:
    if name != COMMAND:
        return [Figure(*fields) for fields in json.loads(_python(tree, "-c", _MEASURE, name).splitlines()[-1])]
    with tempfile.TemporaryDirectory() as out:
        start = sum(os.times()[2:4])
        _python(tree, "-m", "kchaos", "run", "fixtures/applications/guestbook", "-j1", "--corpus=none", f"--out={out}")
        return [Figure("kchaos run guestbook, CPU time", sum(os.times()[2:4]) - start, 0, "s")]


def _python(tree: Path, *arguments: str) -> str:
    """Run Python so that it and its children import kchaos from ``tree``. Return its output."""
    env = {**os.environ, "PYTHONPATH": str(tree)}
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=tree, env=env, capture_output=True, encoding="utf-8", check=True).stdout


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
