"""The result as JUnit XML: one test case per finding, and one per rule without findings.

A finding at or above ``--fail-on`` is a failure. GitLab shows only that element's text; Jenkins also shows its
attributes. Both identify a case by class and name, so names contain nothing that changes between runs:
https://docs.gitlab.com/ci/testing/unit_test_reports/, https://plugins.jenkins.io/junit/
"""

from __future__ import annotations

import re
from collections import Counter
from xml.etree import ElementTree

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding
from kchaos.engine.results.replay_command import replay_command
from kchaos.engine.results.result import Result
from kchaos.properties.catalog import CATALOG

NAME = 250
"""Maximum characters of a test case's name."""
NEVER_CHECKED = "never checked, so nothing is known about it"
_FORBIDDEN = re.compile("[^\t\n\r -\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def junit(result: Result, fail_on: Severity = Severity.ERROR) -> bytes:
    """Return the document."""
    suite = ElementTree.Element("testsuite", name="kchaos")
    findings = [one for one in result.findings if not one.please_report]
    unchecked = {one.id for one in result.properties if not one.exercised}
    names: Counter[str] = Counter()
    for finding in findings:
        name = _name(finding)
        names[name] += 1
        _finding(
            _case(suite, name if names[name] == 1 else f"{name} ({names[name]})"),
            finding,
            fail_on,
            finding.id in unchecked,
            result.again,
        )
    rules = {**{ident: prop.name for ident, prop in CATALOG.items()}, **{one.id: one.name for one in result.properties}}
    for ident in sorted(rules.keys() - {one.id for one in findings}):
        case = _case(suite, f"{ident} {rules[ident]}")
        if ident in unchecked:
            ElementTree.SubElement(case, "skipped", message=NEVER_CHECKED)
    if result.verdict == "unknown":
        why = "; ".join(result.reasons)
        ElementTree.SubElement(
            _case(suite, "verdict"), "error", message=_clean(why)[:500], type="unknown"
        ).text = _clean(why)
    for counted, element in (("tests", ""), ("failures", "/failure"), ("errors", "/error"), ("skipped", "/skipped")):
        suite.set(counted, str(len(suite.findall(f"testcase{element}"))))
    body: bytes = ElementTree.tostring(suite, encoding="utf-8", xml_declaration=True)
    return body + b"\n"


def _case(suite: ElementTree.Element, name: str) -> ElementTree.Element:
    return ElementTree.SubElement(suite, "testcase", classname="kchaos", name=_clean(name), time="0")


def _name(finding: Finding) -> str:
    """Return a name that is stable across runs: the rule, the object and the fault."""
    under = f" under {finding.fault}" if finding.fault else ""
    return f"{finding.id} {finding.property}: {finding.object}{under}"[:NAME]


def _finding(case: ElementTree.Element, finding: Finding, fail_on: Severity, unchecked: bool, again: str) -> None:
    """Add a finding to its case: as a failure, as skipped (known, accepted or never checked), or as plain output."""
    if finding.file:
        case.set("file", _clean(finding.file))
    title = _clean(f"{finding.object}: {finding.summary}" if finding.object else finding.summary)
    where = [f"{finding.file}:{finding.line}"] if finding.file else []
    lines = [
        f"{finding.severity.value}: {title}",
        *where,
        *([f"→ {finding.advice}"] if finding.advice else []),
        *finding.story,
    ]
    details = _clean(
        "\n".join([*lines, *([f"Reproduce: {replay_command(finding.replay, again)}"] if finding.replay else [])])
    )
    if finding.fails(fail_on):
        ElementTree.SubElement(case, "failure", message=title[:500], type=finding.severity.value).text = details
    elif finding.accepted or finding.known:
        why = f"accepted in kchaos.yaml: {finding.accepted}" if finding.accepted else "known: in the baseline"
        ElementTree.SubElement(case, "skipped", message=_clean(why)[:500]).text = details
    elif unchecked:
        ElementTree.SubElement(case, "skipped", message=NEVER_CHECKED).text = details
    else:
        ElementTree.SubElement(case, "system-out").text = details


def _clean(text: str) -> str:
    """Return text without the characters that XML 1.0 forbids."""
    return _FORBIDDEN.sub("\ufffd", text)
