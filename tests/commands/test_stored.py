"""Files of version 1, as the first release wrote them (tests/stored), open whole; and each file of today is understood or refused by its name."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

from kchaos.cli import run_cli
from tests.support import ROOT

STORED = ROOT / "tests" / "stored"
NAME = "KC203-ba5d2fd7"


@pytest.fixture
def stored(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a folder with the files, which is the current one."""
    shutil.copytree(STORED, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_scenario_and_run(stored: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """The failure is shown again, on the scenario's own objects and on the files; its run tells its story; it can be made smaller."""
    for command in (
        ["replay", f"{NAME}.scenario.json"],
        ["replay", f"{NAME}.scenario.json", "--with", "shop.yaml", "--nodes", "2", "--zones", "2"],
    ):
        assert run_cli(command) == 1
        assert "error   KC203 Deployment/default/web: the drain of node-1 never ends" in capfd.readouterr().out
    for name in (f"{NAME}.scenario.json", f"{NAME}.run.jsonl"):
        assert run_cli(["explain", name]) == 0
        assert "the drain of node-1 is given up" in capfd.readouterr().out


def test_result_corpus_baseline_and_settings(stored: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """The old result makes reports and is a baseline that knows its finding; the corpus is tried first; kchaos.yaml counts."""
    assert run_cli(["report", "result.json", "-o", "html,junit,sarif,md", "--out", "again"]) == 0
    assert {one.name for one in (stored / "again").iterdir()} == {
        "report.html",
        "junit.xml",
        "kchaos.sarif",
        "report.md",
    }
    (stored / "corpus" / "shop").mkdir(parents=True)
    shutil.copy(f"{NAME}.scenario.json", "corpus/shop")
    capfd.readouterr()
    command = [
        "run",
        "shop.yaml",
        "--faults",
        "drain",
        "--nodes",
        "2",
        "--zones",
        "2",
        "--budget",
        "4",
        "--corpus",
        "corpus",
        "--json",
    ]
    assert run_cli([*command, "--baseline", "result.json"]) == 0
    found = json.loads(capfd.readouterr().out)
    assert [(one["id"], one["known"]) for one in found["findings"]] == [("KC203", True)]
    assert found["corpus"]["replayed"] == 1 and found["assumptions"]["defaults"]["start_s"] == 3.0
    assert [one["id"] for one in found["properties"]] == ["SHOP-1"]


REFUSED = {
    "report.html": "an HTML report",
    "report.md": "a Markdown report",
    "junit.xml": "a JUnit report",
    "kchaos.sarif": "a SARIF report",
    "fix.patch": "a patch",
    "shop.yaml": "YAML",
    "kchaos.yaml": "a kchaos.yaml",
}


def test_each_file_that_is_written(stored: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """By explain, replay, shrink and report: all that a run writes is taken, or told by name with the command that takes it."""
    command = [
        "run",
        "shop.yaml",
        "--faults",
        "drain",
        "--nodes",
        "3",
        "--budget",
        "20",
        "--corpus",
        "corpus",
        "--out",
        "out",
        "--fix",
        "--quiet",
    ]
    assert run_cli([*command, "-o", "html,json,junit,sarif,md"]) == 1
    files = [one for folder in ("out", "corpus") for one in sorted((stored / folder).rglob("*")) if one.is_file()] + [
        Path("shop.yaml"),
        Path("kchaos.yaml"),
    ]
    assert {one.name for one in files} > REFUSED.keys()
    capfd.readouterr()
    for file in files:
        told = run_cli(["explain", str(file)]), capfd.readouterr()
        if file.name in REFUSED:
            assert told[0] == 2 and f"this is {REFUSED[file.name]}, not a scenario" in told[1].err, file
        else:
            assert (told[0] == 0 and "KC203" in told[1].out) or file.name.endswith(".run.jsonl"), file
        if file.name != "result.json":
            assert run_cli(["report", str(file), "--out", "made"]) == 2
            said = capfd.readouterr().err
            assert "this is " in said and ", not the result of a run" in said, said
    for command in (["replay"], ["shrink"]):
        assert run_cli([*command, "out/result.json"]) == 2
        assert "`kchaos report" in capfd.readouterr().err


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('{"format": "kchaos-run", "scenario": {"system": "etcd"}}\n{}', "`kchaos etcd check it` judges it"),
        ('{\n "schema_version": 1, "verdict": "pass", "backend": "process"}', "this is the result of a run of etcd"),
        ('{"format": "kchaos-session", "campaigns": []}', "this is the report of a pytest session"),
        ("<!doctype html>\n<title>kchaos etcd: pass</title>", "this is an HTML report"),
        ('"""What"""\nfrom kchaos import replay\n', "`python -m pytest it` runs it"),
        ("{}", "not a kchaos scenario"),
    ],
)
def test_other_files_by_name(
    text: str, says: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    """What `kchaos etcd` and pytest write; what nobody knows is said to be no scenario."""
    monkeypatch.chdir(tmp_path)
    Path("it").write_text(text, encoding="utf-8")
    assert run_cli(["explain", "it"]) == 2
    assert says in capfd.readouterr().err
