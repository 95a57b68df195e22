"""`kchaos report`: reports from a saved result, or from those of the shards of one run."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from pathlib import Path

import click
import msgspec

from kchaos.commands.saved.file_types import OPERATOR_RESULT, RESULT, require_type
from kchaos.engine.results.baseline import apply_baseline
from kchaos.engine.results.compare import with_comparison
from kchaos.engine.results.merge_shards import merge
from kchaos.engine.results.result import SCHEMA_VERSION, Result
from kchaos.errors import HarnessError, InvalidScenario, Location
from kchaos.harness.system.output import terminal_safe, write_atomically
from kchaos.reports.formats import FORMATS, parse
from kchaos.reports.headline import headline, what_ran


def read_result(file: Path) -> Result:
    """Return a saved result that can be merged or compared with others. Raises InvalidScenario."""
    result = read_any_result(file)
    if result.store is not None:
        raise InvalidScenario(
            "this is the result of a run with --store etcd, which can't be merged or used with --baseline or --before: "
            "no two real runs try the same",
            location=Location(str(file)),
            hint=f"`kchaos report {file}` writes its reports",
        )
    return result


def read_any_result(file: Path) -> Result:
    """Return the saved result of a simulation or of a run on etcd. Raises InvalidScenario."""
    where = Location(str(file))
    require_type(file, RESULT)
    try:
        raw = file.read_bytes()
    except OSError as error:
        raise InvalidScenario(f"can't read the result: {error.strerror}", location=where) from error
    try:
        found = msgspec.json.decode(raw)
        version = found.get("schema_version") if isinstance(found, dict) else None
        if version != SCHEMA_VERSION:
            raise InvalidScenario(
                f"not a result of this version (schema_version {version})",
                location=where,
                hint="write one with kchaos run -o json",
            )
        return msgspec.convert(found, Result)
    except (msgspec.DecodeError, msgspec.ValidationError) as error:
        raise InvalidScenario(
            f"not a result: {error}", location=where, hint="write one with kchaos run -o json"
        ) from error


def report(
    files: Sequence[Path], formats: str, out: Path | None, baseline: Path | None = None, before: Path | None = None
) -> int:
    """Write the reports. Return the verdict's exit code if shards were merged or a baseline was given, else 0."""
    wanted = parse(formats)
    alone = len(files) == 1 and baseline is None and before is None
    if alone and require_type(files[0], RESULT, OPERATOR_RESULT) == OPERATOR_RESULT:
        from kchaos.commands.operator.files import read_result as read_operator_result
        from kchaos.reports.operator.formats import renderers

        saved = read_operator_result(files[0])
        _write(out or files[0].parent, ((name, render(saved)) for name, render in renderers(wanted).items()))
        return 0
    results = [read_any_result(file) if alone else read_result(file) for file in files]
    for file, one in zip(files, results, strict=True):
        if len(files) > 1 and not one.shard:
            raise InvalidScenario(
                "the result of a whole run can't be merged with others",
                location=Location(str(file)),
                hint="give it alone, or run all with --shard 1/4 …",
            )
    judged = len(results) > 1 or bool(results[0].shard) or baseline is not None
    result = merge(results) if len(results) > 1 or results[0].shard else results[0]
    if baseline is not None:
        result = apply_baseline(result, read_result(baseline), str(baseline))
    if before is not None:
        result = with_comparison(result, read_result(before), str(before))
    _write(out or files[0].parent, ((FORMATS[name].file, FORMATS[name].render(result)) for name in wanted))
    if result.comparison is not None and before is not None:
        click.echo(
            terminal_safe(
                f"since {before}: {result.comparison.words()} ({result.comparison.verdict} then, {result.verdict} now)"
            )
        )
    if not judged:
        return 0
    click.echo(terminal_safe(what_ran(result)))
    click.echo(terminal_safe(headline(result)))
    return result.exit_code


def _write(folder: Path, reports: Iterable[tuple[str, bytes]]) -> None:
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for name, data in reports:
            write_atomically(folder / name, partial(Path.write_bytes, data=data))
            click.echo(folder / name)
    except OSError as error:
        raise HarnessError(f"can't write to {folder}: {error.strerror}") from error
