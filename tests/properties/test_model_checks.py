"""What only a mistake of kchaos explains is told as that; where the models were altered, or users did it, it stays what it was."""

from __future__ import annotations

import io
from pathlib import Path

import pytest
from rich.console import Console

from kchaos.check.property import Severity, Violation
from kchaos.engine.findings import grouping as findings
from kchaos.engine.pipeline import Answer
from kchaos.properties.catalog import CATALOG
from kchaos.properties.model_checks import BY_ROOT, OF_KUBERNETES, remarked
from kchaos.reports.html import html
from kchaos.reports.terminal import show
from kchaos.scenario import Step
from tests.mutants.applications import WEB
from tests.mutants.nodes import taints_of_lost_nodes_stay
from tests.support import ask, step


def told(ident: str, *steps: Step, root: str = "", advice: str = "", shipped: bool = True) -> tuple[Severity, bool]:
    """Return how a violation of level error is told of; ``shipped``: by models that nobody has altered."""
    violation = Violation(t=1.0, object="Pod/default/db-1", summary="was created", root=root, advice=advice)
    ((_, found),) = remarked([(CATALOG[ident], violation)], steps, lambda: shipped)
    return found.severity, found.please_report


def test_a_broken_rule_of_kubernetes_is_a_remark_to_report() -> None:
    """Of the application only its own claims tell, and what somebody can change."""
    assert told("KC026") == (Severity.INFO, True)
    assert told("KC026", step("drain", "node-1"), step("leader-crash", "kube-scheduler")) == (Severity.INFO, True)
    assert told("KC031", root="two per node") == (Severity.INFO, True)
    assert told("KC031", root="eligible nodes") == (Severity.ERROR, False)
    assert told("KC203") == (Severity.ERROR, False)
    assert told("KC025", advice="write terminationGracePeriodSeconds: 30") == (Severity.ERROR, False)


def test_altered_models_and_what_users_do_to_objects_are_held_to_it() -> None:
    assert told("KC026", step("delete", "Pod/default/db-0")) == (Severity.ERROR, False)
    assert told("KC026", shipped=False) == (Severity.ERROR, False)


def test_every_claim_that_is_named_exists() -> None:
    assert set(OF_KUBERNETES) | set(BY_ROOT) <= set(CATALOG)
    assert not set(OF_KUBERNETES) & set(BY_ROOT)
    assert not any(ident.startswith("KC2") and ident != "KC245" for ident in OF_KUBERNETES)


def asked(folder: Path, patch: pytest.MonkeyPatch) -> Answer:
    """Ask the command's question of a sound application on models that break a rule."""
    taints_of_lost_nodes_stay(patch)
    file = folder / "app.yaml"
    file.write_text(WEB.text, encoding="utf-8")
    return ask([file], faults="network-partition", budget="6")


def test_it_decides_nothing_and_has_a_section_of_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The verdict is that of the application, with the file that shows the mistake beside it."""
    monkeypatch.setattr(findings, "unaltered", lambda: True)  # as if it had been shipped so
    answer = asked(tmp_path, monkeypatch)
    ours = [one for one in answer.result.findings if one.please_report]
    assert [one.id for one in ours] == ["KC040"]
    assert answer.result.verdict == "pass"
    assert ours[0].replay and answer.corpus == {}
    console = Console(record=True, width=200, file=io.StringIO())
    show(answer.result, console)
    text = console.export_text()
    assert "Please report" in text and text.count(" KC040 ") == 1 and ours[0].replay in text
    assert html(answer.result).count("<h2>Please report</h2>") == 1


def test_on_altered_models_it_fails(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A planted bug is there to be found."""
    answer = asked(tmp_path, monkeypatch)
    assert answer.result.verdict == "fail"
    assert [one.id for one in answer.result.findings if one.fails(Severity.ERROR)] == ["KC040"]
