"""A repository in a terminal: the verdict, then each application with its worst findings."""

from __future__ import annotations

from rich.console import Console
from rich.text import Text

from kchaos.engine.results.repository import NOT_RUN, ApplicationResult, RepositoryResult
from kchaos.models.manifests.controls import replace_controls
from kchaos.reports.headline import entries, first_few, object_label, open_findings, unfetched
from kchaos.reports.repository.words import all_findings, headline, left_out, outcome, tone_of, what_ran
from kchaos.reports.terminal import show_upgrade
from kchaos.reports.terminal_table import STYLE

FINDINGS = 3
"""Most causes that are shown for an application that fails."""
NAMES = 8


def line(one: ApplicationResult) -> Text:
    """Return an application's status, name and outcome."""
    return Text.assemble(
        (f"{one.status.upper():7} ", STYLE[tone_of(one)]),
        (replace_controls(one.name), "bold"),
        replace_controls(f": {outcome(one)}"),
    )


def show(result: RepositoryResult, console: Console, where: str = "", quiet: bool = False) -> None:
    """Print the result. Control characters from the user's files are escaped."""

    def say(text: str, style: str = "") -> None:
        console.print(Text(replace_controls(text), style=style), soft_wrap=True)

    for caveat in result.upgrade.caveats if result.upgrade and not quiet else ():
        say(f"note: {caveat}", "bold")
    say(headline(result), STYLE[result.verdict])
    if quiet:
        return
    if result.upgrade is not None:
        show_upgrade(result.upgrade, all_findings(result), console)
    console.print()
    for one in result.applications:
        if one.status != NOT_RUN:
            console.print(line(one), soft_wrap=True)
        for text in one.error.splitlines()[1:]:
            say(f"        {text}", "dim")
        told = one.status == "fail" or result.upgrade is not None
        causes = (
            entries([*open_findings(one.result), *(f for f in one.result.findings if f.triggered)])
            if one.result and told
            else []
        )
        for finding, _ in causes[:FINDINGS]:
            about = f"{object_label(finding)}: " if finding.object else ""
            place = f"  [{finding.file}:{finding.line}]" if finding.file else ""
            level = "known " * finding.known + finding.severity.value
            say(f"        {level} {finding.id} {about}{finding.summary}{place}")
        if len(causes) > FINDINGS:
            say(f"        … {len(causes) - FINDINGS} more: see the report", "dim")
        if one.result is not None and one.result.change is not None and one.result.change.edits:
            say(f"        a fix is in {one.folder}", "green")
    console.print()
    if waiting := [one.name for one in result.applications if one.status == NOT_RUN]:
        say(f"Not run: {first_few(waiting, NAMES)}", STYLE["unknown"])
    if remote := sum(one.result.unfetched for one in result.applications if one.result):
        say(unfetched(remote, result.command), "magenta")
    if result.left_out:
        say(left_out(result, NAMES), "dim")
    say(what_ran(result), "dim")
    if where:
        say(f"Report: {where}")
