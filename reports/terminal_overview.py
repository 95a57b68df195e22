"""The overview in a terminal: the actions, what kchaos could not know, and the matrix, fitted to a screen."""

from __future__ import annotations

import io
import math
from collections.abc import Callable, Iterable, Sequence

from rich.console import Console
from rich.text import Text

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding
from kchaos.engine.results.actions import actionable
from kchaos.engine.results.blind_spots import blind_spots
from kchaos.engine.results.resilience import EVENTS, resilience, row_title
from kchaos.engine.results.result import Result
from kchaos.engine.upgrade.declared import WEAKENS_CHECK
from kchaos.models.manifests.controls import replace_controls
from kchaos.reports.actions import TOP, Entry, blind_spot_text, entries, place
from kchaos.reports.headline import object_label, plural
from kchaos.reports.resilience import outcome_style, outcome_text
from kchaos.reports.terminal_table import ROWS, STYLE, shorten_middle

LINES, WIDTH = 40, 120
"""The default output fits into this screen, apart from errors and the sections that an option asks for."""
_BLIND_SPOTS, _FOR_A_TABLE = 4, 7


def height(show: Callable[[Console], None]) -> int:
    """Return how many lines a section takes on the screen."""
    out = io.StringIO()
    show(Console(file=out, width=WIDTH, color_system=None, emoji=False, highlight=False))
    return _height(map(Text, out.getvalue().splitlines()))


def _height(texts: Iterable[Text]) -> int:
    return sum(max(1, math.ceil(len(line) / WIDTH)) for text in texts for line in text.plain.split("\n"))


def show_overview(result: Result, console: Console, room: int, verbose: bool = False) -> int:
    """Print the actions and what is not known. Return how many of ``room`` lines are left."""
    findings = [one for one in actionable(result) if verbose or one.triggered or not (one.known and result.upgrade)]
    items, unknown = entries(findings), _blind_spots(result, verbose)
    room -= _height(unknown) + 1
    most = ROWS
    if verbose and result.applications:
        items, most = [Entry(one, []) for item in items for one in (item.worst, *item.others)], len(findings)
    texts = dict(enumerate(map(paragraph, items[:most]))) if verbose else _fitted(items, result, room)
    lines = [texts[index] for index in sorted(texts)]
    if hidden := [one for index, item in enumerate(items) if index not in texts for one in (item.worst, *item.others)]:
        lines.append(Text(f"  … and {_tally(hidden)}: see the report, or {'--json' if verbose else '-v'}", style="dim"))
    for line in (*[Text()] * bool(lines), *lines, *unknown):
        console.print(line, soft_wrap=True)
    return room - _height(lines) + _height(text for index, text in texts.items() if _must_be_read(items[index], result))


def _must_be_read(item: Entry, result: Result) -> bool:
    return item.worst.fails(Severity(result.fail_on)) or item.worst.triggered or item.worst.id == WEAKENS_CHECK


def _fitted(items: Sequence[Entry], result: Result, room: int) -> dict[int, Text]:
    """Return the items that fit, by index. The first ones are whole, and the others get a line before any gets more."""
    urgent = [index for index, item in enumerate(items) if _must_be_read(item, result)]
    texts = {index: paragraph(items[index]) for index in urgent[:ROWS]}
    rest = sorted(set(range(len(items))) - set(urgent))
    for_generic = min(TOP, sum(items[index].generic for index in rest))
    room -= 1  # for the number of those that are left out
    for index in rest:
        if index >= TOP and room <= (0 if items[index].generic else for_generic):
            continue
        whole = paragraph(items[index])
        text = whole if index == 0 or (index < TOP and _height([whole]) < room) else _line(items[index])
        texts[index], room = text, room - _height([text])
    for index in (index for index in rest if index in texts and not items[index].generic):
        whole = paragraph(items[index])
        if (more := _height([whole]) - _height([texts[index]])) > room - _FOR_A_TABLE:
            break
        texts[index], room = whole, room - more
    return texts


def _tally(findings: Sequence[Finding]) -> str:
    labels = [_label(finding) + " finding" * bool(finding.accepted or finding.known) for finding in findings]
    return " and ".join(plural(labels.count(label), f"more {label}") for label in dict.fromkeys(labels))


def _label(finding: Finding) -> str:
    return "accepted" if finding.accepted else "known" if finding.known else finding.severity.value


def _line(item: Entry) -> Text:
    """Return an item as one line, with as many names as fit."""
    label = _label(item.worst)
    line = Text.assemble((f"{label:7} ", STYLE.get(label, "green")), f"{item.worst.id} ")
    room = WIDTH - len(line) - len(item.tally)
    shortest = item.brief(1, with_harm=not item.generic)
    line.append(replace_controls(next((text for text in map(item.brief, (3, 2, 1)) if len(text) <= room), shortest)))
    line.truncate(WIDTH - len(item.tally), overflow="ellipsis")
    return line.append(item.tally, style="dim")


def paragraph(item: Entry, label: str = "") -> Text:
    """Return an item in full."""
    finding, label = item.worst, label or item.worst.severity.value
    out = Text.assemble((f"{label:7} ", STYLE[label]), f"{finding.id} ")
    if finding.object and label != "unknown":  # that summary names it
        out.append(replace_controls(f"{object_label(finding)}: "), style="bold")
    out.append(replace_controls(item.summary))
    out.append(replace_controls(f"  [{where}]") if (where := place(finding)) else "", style="dim")
    lines = [(line, "") for line in (*item.below, *(f"→ {advice}" for advice in item.advice))]
    if finding.changed_at and not finding.changed_at.startswith(finding.file):
        lines.append((f"changed at {finding.changed_at}", "dim"))
    if finding.triggered:
        lines.append(("known, but this change replaces its pods and can set it off", "yellow"))
    elif finding.known:
        lines.append(("known: in the baseline or the old version", "green"))
    if finding.accepted:
        lines.append((f"accepted: {finding.accepted}", "green"))
    for line, style in lines:
        out.append(f"\n        {replace_controls(line)}", style=style)
    return out


def _blind_spots(result: Result, verbose: bool) -> list[Text]:
    spots = blind_spots(result)
    lines = [Text("\nWhat kchaos could not know", style="magenta")] * bool(spots)
    for spot in spots if verbose else spots[:_BLIND_SPOTS]:
        lines.append(Text(replace_controls(f"  {blind_spot_text(spot)} → {spot.remedy}")))
        lines += [
            paragraph(Entry(one, []), "unknown" * (one.severity is Severity.INFO)) for one in spot.findings if verbose
        ]
    if (rest := spots[_BLIND_SPOTS:]) and not verbose:
        lines.append(Text(f"  … and {len(rest)} more with -v", style="dim"))
    return lines


def show_matrix(result: Result, console: Console, room: int | None) -> None:
    """Print the worst rows of the matrix, in at most ``room`` lines."""
    rows = resilience(result) if result.workloads else []
    shown = rows if room is None or len(rows) <= room - 2 else rows[: max(0, room - 3)]
    if not shown:
        return
    cells = [[Text(outcome_text(one), STYLE.get(outcome_style(one), "dim")) for one in row.outcomes] for row in shown]
    cells.insert(0, [Text(event, "dim") for event in EVENTS])
    widths = [max(map(len, column)) + 2 for column in zip(*cells, strict=True)]
    names = [row_title(result), *(replace_controls(row.name) for row in shown)]
    first = min(max(map(len, names)), max(18, min(console.width, WIDTH) - sum(widths)))
    console.print()
    for name, row in zip(names, cells, strict=True):
        line = Text(f"{shorten_middle(name, first):{first}}  ")
        for cell, width in zip(row, widths, strict=True):
            line.append(cell).append(" " * (width - len(cell)))
        line.rstrip()
        console.print(line, soft_wrap=True)
    if len(shown) < len(rows):
        console.print(f"  … and {len(rows) - len(shown)} more in the report", style="dim")
