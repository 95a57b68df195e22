"""What all Markdown reports are made of: escaped text, the table of findings, and limits of size.

GitHub rejects comments over 65,536 characters. Names come from the user's files, so they are escaped: none may become
markup, a link, a mention or a reference. Source: https://github.github.com/gfm/
"""

from __future__ import annotations

import re

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding
from kchaos.engine.results.actions import actionable
from kchaos.engine.results.blind_spots import blind_spots
from kchaos.engine.results.resilience import EVENTS, resilience, row_title
from kchaos.engine.results.result import Result
from kchaos.models.manifests.controls import replace_controls
from kchaos.reports.actions import TOP, blind_spot_text, entries, place
from kchaos.reports.headline import object_label, plural
from kchaos.reports.resilience import outcome_text

LIMIT = 60_000
TABLE = 35_000
"""Maximum characters for the table of findings."""
CELL = 300
"""Maximum characters of a name or a detail."""
SENTENCE = 2_000
"""Maximum escaped characters of a headline, reason, summary or advice. Only absurdly long names reach it."""
REASONS = 5
LISTED = 5
"""Maximum entries in the lists of known and fixed findings."""
ICONS = {"pass": "✅", "warning": "⚠️", "fail": "❌", "unknown": "❔"}
_MARKUP = re.compile(r"([\\`*_\[\]#|~$])")
_FIRST = re.compile(r"^([-+=:])|^(\d+)(?=[.)](?:\s|$))")
"""Characters that start a list, a rule or a heading at the beginning of a line."""
_INVALID_CHARACTERS = re.compile("[\ud800-\udfff\ufffe\uffff]")
_BREAKS = (("@", "@\u200b"), ("://", ":\u200b//"), ("www.", "www\u200b."), ("WWW.", "WWW\u200b."))
"""GitHub turns plain text into mentions and links too. A zero-width space prevents that."""


def overview(result: Result) -> list[str]:
    """Return the actions, what kchaos could not know and, for a repository or a real cluster, the matrix."""
    rest = []
    if spots := [f"- {prose(blind_spot_text(spot))} → {prose(spot.remedy)}" for spot in blind_spots(result)]:
        rest += ["**What kchaos could not know**", "", *fitting(spots, 2 * SENTENCE, "kind")]
    if result.applications or result.snapshot:
        rows = [f"| {prose(row.name)} | {' | '.join(map(outcome_text, row.outcomes))} |" for row in resilience(result)]
        rest += [f"| {row_title(result)} | {' | '.join(EVENTS)} |", "|---" * (len(EVENTS) + 1) + "|"]
        rest += fitting(rows, TABLE // 3, row_title(result))
    findings = [one for one in actionable(result) if one.fails(Severity.WARNING)]
    return findings_table(findings, TABLE - len("\n".join(rest))) + rest


def fitting(lines: list[str], room: int, noun: str) -> list[str]:
    """Return the first lines that fit into so many characters, and the number of the others."""
    for count, line in enumerate(lines):
        room -= len(line) + 1
        if room < 0:
            return [*lines[:count], "", f"… and {plural(len(lines) - count, f'more {noun}')}.", ""]
    return [*lines, ""]


def findings_table(findings: list[Finding], room: int = TABLE) -> list[str]:
    """Return the lines of a table with a row for each action, of at most ``room`` characters."""
    if not findings:
        return []
    rows = ["| | Rule | Where | What breaks, and what to change |", "|---|---|---|---|"]
    size = shown = 0
    for index, entry in enumerate(entries(findings)):
        one, others, _ = entry
        where = one.changed_at or place(one)
        lines = [(f"{prose(object_label(one))}: " if one.object else "") + full_sentence(entry.summary)]
        if one.changed_at and one.file and not one.changed_at.startswith(one.file):
            lines[0] += f" (see {cell(f'{one.file}:{one.line}'.removesuffix(':0'))})"
        lines += [*map(full_sentence, entry.below), *(f"→ {full_sentence(advice)}" for advice in entry.advice)]
        if entry.generic and index >= TOP:
            lines = [full_sentence(entry.brief() + entry.tally)]
        row = f"| {one.severity.value} | {prose(one.id)} | {cell(where) if where else ''} | {'<br>'.join(lines)} |"
        size += len(row) + 1
        if size > room:
            return [*rows, "", f"… and {len(findings) - shown} more findings, no worse than these.", ""]
        rows.append(row)
        shown += 1 + len(others)
    return [*rows, ""]


def full_sentence(text: str) -> str:
    """Escape text that must be read in full. It is cut only beyond :data:`SENTENCE`, to keep within GitHub's limit."""
    escaped = prose(text, SENTENCE)
    return escaped if len(escaped) <= SENTENCE else prose(text)


def prose(text: str, limit: int = CELL) -> str:
    """Return up to ``limit`` characters of text on one line, with all markup escaped."""
    # A zero-width space breaks GitLab's quick actions (/merge) and references (!1, %m, &1, ~l, $1), and GitHub's GH-1.
    content = re.sub(r'(?i)^(?=/)|(?<=[!&$])(?=\d)|(?<=[%~])(?=[\w"])|(?<=\bGH-)(?=\d)', "\u200b", _cut(text, limit))
    content = content.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    content = _MARKUP.sub(r"\\\1", content)
    for found, instead in _BREAKS:
        content = content.replace(found, instead)
    return _FIRST.sub(lambda first: f"\\{first[1]}" if first[1] else f"{first[2]}\\", content).replace(
        "\\#", "\\#\u200b"
    )


def code(text: str) -> str:
    """Return text as a code span that its content cannot close."""
    content = _cut(text)
    fence = fence_for(content, 1)
    return (
        f"{fence} {content} {fence}" if content.startswith("`") or content.endswith("`") else f"{fence}{content}{fence}"
    )


def cell(text: str) -> str:
    """Return text as a code span for a table cell, where ``|`` must be escaped even in code."""
    return code(text).replace("|", "\\|")


def fence_for(text: str, minimum: int) -> str:
    """Return a run of backticks that is longer than any in the text."""
    return "`" * max([minimum, *(len(run) + 1 for run in re.findall("`+", text))])


def _cut(text: str, limit: int = CELL) -> str:
    plain = _INVALID_CHARACTERS.sub("\ufffd", replace_controls(" ".join(text.split())))
    return plain if len(plain) <= limit else plain[: limit - 1] + "…"
