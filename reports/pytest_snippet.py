"""What can be copied from the report's page beside commands: a finding as a pytest file of its own."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import PurePath

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding
from kchaos.engine.inputs.settings import FILE
from kchaos.engine.results.replay_command import FLAGS, WITH, read
from kchaos.engine.results.result import Result
from kchaos.engine.results.saved_failure import python_text
from kchaos.engine.support.output import harmless

FOR_CHARTS = tuple(FLAGS[name] for name in ("values", "sets", "release_name"))

_FILE = """from kchaos import replay


def test_{name}() -> None:
    {claim}
    found = replay({arguments})
    assert not found.violations, str(found)
"""


def pytest_file(finding: Finding, result: Result) -> str:
    """Return a pytest file that tries a finding's scenario from the folder in which its command was given, on the files as they are then.

    It fails as the run did, until that is mended. A hostile name stays a text.
    """
    claim = f"{finding.id} {finding.property}: {finding.object or finding.summary}"
    return _FILE.format(
        name=f"{finding.id}_{finding.fingerprint[:8]}".lower(),
        claim=python_text(harmless(claim)),
        arguments=", ".join([python_text(finding.replay), *_options(finding, result)]),
    )


def _options(finding: Finding, result: Result) -> Iterator[str]:
    asked = read(result.again)
    if asked and not any(
        flag in asked for flag in FOR_CHARTS
    ):  # what a chart makes of values only its own command knows
        yield f"manifests=[{', '.join(map(python_text, asked[WITH]))}]"
        beside = [name for name in result.inputs if PurePath(name).name == FILE]
        for file in asked.get("--config", beside)[:1]:
            yield f"config={python_text(file)}"
        for name in asked.get("--namespace", ()):
            yield f"namespace={python_text(name)}"
    if finding.severity is not Severity.ERROR:
        yield f"fail_on={python_text(finding.severity.value)}"
