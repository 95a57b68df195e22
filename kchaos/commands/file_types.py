"""Recognizes kchaos files by content, so that a command given the wrong file can name the right command."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from kchaos.errors import InvalidScenario, Location
from kchaos.history.record import FORMAT as RUN
from kchaos.scenario import FORMAT as SCENARIO

HEAD = 65_536
"""Bytes to inspect of a file that is not a JSON document."""


class FileType(NamedTuple):
    """A file type's name and a hint on how to use it. ``{file}`` in the hint is replaced by the path."""

    name: str
    use: str


SCENARIO_FILE = FileType(
    "a scenario", "`kchaos replay {file}` runs it again, `kchaos explain {file}` shows what happened"
)
RUN_FILE = FileType("a run", "`kchaos explain {file}` shows what happened")
ETCD_RUN = FileType("a run of etcd", "`kchaos etcd check {file}` checks it and writes its report")
RESULT = FileType(
    "the result of a run", "`kchaos report {file}` writes reports from it, `kchaos explain {file}` shows the findings"
)
ETCD_RESULT = FileType(
    "the result of a run of etcd", "`kchaos etcd check` with the etcd.run.jsonl beside it writes its report"
)
SESSION = FileType("the report of a pytest session", "each of its campaigns has a `result` of its own")
SARIF = FileType("a SARIF report", "it is for code scanning; the same run's result.json (-o json) has all findings")
DOCUMENT = FileType("the JSON output of a command", "give the file that the command was given")
PAGE = FileType("an HTML report", "open it in a browser; the same run's result.json (-o json) has all findings")
JUNIT = FileType("a JUnit report", "it is for CI systems; the same run's result.json (-o json) has all findings")
MARKDOWN = FileType("a Markdown report", "it is for people; the same run's result.json (-o json) has all findings")
PATCH = FileType("a patch", "`git apply {file}` changes your files; `kchaos run` on them shows the effect")
TEST = FileType("a pytest file", "`python -m pytest {file}` runs it")
SETTINGS = FileType("a kchaos.yaml", "`kchaos run PATH --config {file}` uses it")
MANIFESTS = FileType("YAML", "`kchaos run {file}` tests manifests")
_TEXTS = (
    (re.compile(rb"<\?xml[^>]*>\s*<testsuites? "), JUNIT),
    (re.compile(rb"\s*<!doctype html>(?s:.)*<title>(kchaos|[^<]* kchaos</title>)", re.IGNORECASE), PAGE),
    (re.compile("### (✅|⚠️|❌|❔) ".encode()), MARKDOWN),
    (re.compile(rb"(diff --git |--- (a/|/dev/null))"), PATCH),
    (re.compile(rb"(?s:.)*^from kchaos import ", re.MULTILINE), TEST),
)


def type_of(file: Path) -> FileType | None:
    """Return the type of a file, or None if it is not recognized. Raises OSError."""
    with file.open("rb") as stream:
        head = stream.read(HEAD)
    first = _json(head.partition(b"\n")[0])
    if isinstance(first, dict) and first.get("format") == RUN:
        scenario = first.get("scenario")
        return ETCD_RUN if isinstance(scenario, dict) and scenario.get("system") == "etcd" else RUN_FILE
    found = _json(file.read_bytes()) if head.lstrip()[:1] == b"{" else None
    if isinstance(found, dict):
        return _document(found)
    if file.suffix in (".yaml", ".yml"):
        return SETTINGS if file.name == "kchaos.yaml" else MANIFESTS
    return next((file_type for pattern, file_type in _TEXTS if pattern.match(head)), None)


def require_type(file: Path, *wanted: FileType) -> None:
    """Raise InvalidScenario if a file has a known type that is not wanted.

    Unrecognized files are left to the caller.
    """
    try:
        found = type_of(file)
    except OSError:
        return
    if found is not None and found not in wanted:
        raise InvalidScenario(
            f"this is {found.name}, not {wanted[0].name}",
            location=Location(str(file)),
            hint=found.use.format(file=file),
        )


def _json(data: bytes) -> Any:
    try:
        return msgspec.json.decode(data)
    except msgspec.DecodeError:
        return None


def _document(found: dict[str, Any]) -> FileType | None:
    by_format = {SCENARIO: SCENARIO_FILE, "kchaos-session": SESSION}
    if found.get("format") in by_format:
        return by_format[found["format"]]
    if "schema_version" in found and "verdict" in found:
        return ETCD_RESULT if "backend" in found else RESULT
    if "runs" in found and "sarif" in str(found.get("$schema", "")):
        return SARIF
    return DOCUMENT if "digest" in found and "violations" in found else None
