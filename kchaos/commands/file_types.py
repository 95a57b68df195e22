"""What kchaos writes, told apart by content: a command that can't take a file says what it is, and which command can."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from kchaos.errors import InvalidScenario, Location
from kchaos.history.record import FORMAT as RUN
from kchaos.scenario import FORMAT as SCENARIO

HEAD = 65_536
"""Bytes that are looked at of what is no JSON document."""


class Sort(NamedTuple):
    """A sort of file, in words, and what it is for; ``{file}`` is its path."""

    name: str
    use: str


SCENARIO_FILE = Sort("a scenario", "`kchaos replay {file}` runs it again, `kchaos explain {file}` tells its story")
RUN_FILE = Sort("a run", "`kchaos explain {file}` tells its story")
ETCD_RUN = Sort("a run of etcd", "`kchaos etcd check {file}` judges it and writes its report")
RESULT = Sort(
    "the result of a run", "`kchaos report {file}` writes reports of it, `kchaos explain {file}` tells what was found"
)
ETCD_RESULT = Sort(
    "the result of a run of etcd", "`kchaos etcd check` with the etcd.run.jsonl beside it writes its report"
)
SESSION = Sort("the report of a pytest session", "each of its campaigns has a `result` of its own")
SARIF = Sort("a SARIF report", "it is for code scanning; the same run's result.json (-o json) has all that was found")
DOCUMENT = Sort("what a command has printed as JSON", "give the file that the command was given")
PAGE = Sort("an HTML report", "open it in a browser; the same run's result.json (-o json) has all that was found")
JUNIT = Sort("a JUnit report", "it is for CI systems; the same run's result.json (-o json) has all that was found")
MARKDOWN = Sort("a Markdown report", "it is for people; the same run's result.json (-o json) has all that was found")
PATCH = Sort("a patch", "`git apply {file}` changes your files; `kchaos run` on them shows what comes of it")
TEST = Sort("a pytest file", "`python -m pytest {file}` runs it")
SETTINGS = Sort("a kchaos.yaml", "`kchaos run PATH --config {file}` heeds it")
MANIFESTS = Sort("YAML", "`kchaos run {file}` tries manifests")
_TEXTS = (
    (re.compile(rb"<\?xml[^>]*>\s*<testsuites? "), JUNIT),
    (re.compile(rb"\s*<!doctype html>(?s:.)*<title>kchaos", re.IGNORECASE), PAGE),
    (re.compile("### (✅|❌|❔) ".encode()), MARKDOWN),
    (re.compile(rb"(diff --git |--- (a/|/dev/null))"), PATCH),
    (re.compile(rb"(?s:.)*^from kchaos import ", re.MULTILINE), TEST),
)


def sort_of(file: Path) -> Sort | None:
    """Return what a file is; None if kchaos has not written it, as far as can be seen. Raises OSError."""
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
    return next((sort for pattern, sort in _TEXTS if pattern.match(head)), None)


def refuse(file: Path, *wanted: Sort) -> None:
    """Raise InvalidScenario if a file is of another sort than is wanted; what is of none that is known is for its reader to judge."""
    try:
        found = sort_of(file)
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


def _document(found: dict[str, Any]) -> Sort | None:
    by_format = {SCENARIO: SCENARIO_FILE, "kchaos-session": SESSION}
    if found.get("format") in by_format:
        return by_format[found["format"]]
    if "schema_version" in found and "verdict" in found:
        return ETCD_RESULT if "backend" in found else RESULT
    if "runs" in found and "sarif" in str(found.get("$schema", "")):
        return SARIF
    return DOCUMENT if "digest" in found and "violations" in found else None
