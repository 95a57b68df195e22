"""The news of `kchaos operator`, and the cluster of a controller's finding."""

import asyncio
import base64
import json
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from kchaos.commands.operator.files import write_all
from kchaos.dashboard.runs import sending
from kchaos.dashboard.runs.of_operator import OperatorPublisher
from kchaos.errors import InvalidScenario
from kchaos.fixtures import operators
from kchaos.history.operator.steps import Fault
from kchaos.history.operator.trace import Problem
from kchaos.operators.campaign.options import Listener
from kchaos.operators.campaign.outcome import CampaignOutcome, Proof, Tried
from kchaos.operators.campaign.proof import case_of
from kchaos.operators.campaign.runners import InProcessRunner
from kchaos.operators.inputs.read import read_setup
from kchaos.operators.trial import timeouts
from kchaos.operators.trial.job import Job
from kchaos.operators.trial.process import Command
from kchaos.up.state.replay import boot_replay
from tests.dashboard.runs.conftest import files_on, kchaos, path_in
from tests.dashboard.site import words
from tests.up.client import eventually

MANIFESTS = Path(operators.__file__).parent / "manifests" / "caches"
COMMAND = [sys.executable, "-m", "kchaos.fixtures.operators.caches"]
CANARY = "open-sesame-canary"
SECRETS = f"""
{{apiVersion: v1, kind: Secret, metadata: {{name: login}}, stringData: {{password: {CANARY}}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: copy}}, data: {{url: "db://{CANARY}@db"}}}}
"""


async def _never(_):
    return False


def outcome_of_one_run(monkeypatch):
    """Return a run that creates and deletes a sample, with a problem in between."""
    for name in ("LEARNING_S", "FIRST_LEARNING_S", "UNANSWERED_S"):
        monkeypatch.setattr(timeouts, name, 0.5)
    Path("secrets.yaml").write_text(SECRETS, encoding="utf-8")
    crds = [MANIFESTS / "crd.yaml", Path("secrets.yaml")]
    setup = read_setup(COMMAND, crds=crds, samples=[MANIFESTS / "sample.yaml"], warn=print)
    operations = (*setup.operations[:2], next(one for one in setup.operations if one.verb == "delete"))
    trace = asyncio.run(InProcessRunner(setup, Command(setup.command, setup.folder)).run(Job(operations), _never))
    problem = Problem(
        id="KC501",
        name="same-end",
        severity="error",
        object="Cache/default/sessions",
        summary=f"it holds {CANARY}",
        root="root",
        advice="",
        operation=1,
        t=trace.stages[1].ended_s,
    )
    return CampaignOutcome(setup, trace, proofs=[Proof(problem, case_of(setup, operations, (), problem, 0), trace)])


@pytest.mark.slow
def test_a_finding_opens_with_the_objects_of_its_moment(site, monkeypatch):
    outcome, said, faults = outcome_of_one_run(monkeypatch), [], (Fault(kind="timeout", operation=1),)
    with sending.publishing("caches", "", "", said.append, said.append) as publisher:
        news, path = OperatorPublisher(publisher, Listener()), path_in(said[0])
        news.listener.learnt(outcome)
        news.listener.began(faults, 3)
        eventually(lambda: "Now: timeout during “create Cache default/sessions”" in site.admin.read(path))
        assert "it holds [hidden]" in site.admin.read(path)
        news.listener.tried(Tried(faults, "held", f"504 for {CANARY}"))
        news.conclude(*write_all(outcome, "error", Path("out"), ["html"]))
    page, (file,) = site.admin.read(path), files_on(site, path)
    assert "1 of 3 trials" in page and "504 for [hidden] held" in page and "kchaos up --replay out/KC501-" in page
    saved = Path("out", file).read_text(encoding="utf-8")
    assert CANARY not in saved + page and base64.b64encode(CANARY.encode()).decode() not in saved

    assert "where KC501 shows" in words(site.admin.press(f"{path}/open", file=file).text)
    site.admin.press("/time/step", seconds=120)
    then, end = (stage.state for stage in outcome.baseline.stages[1:])
    assert then["pods"] and "caches.example.com" not in end
    pods = site.api("/api/v1/pods")["items"]
    assert {one["metadata"]["uid"] for one in pods} == {one["metadata"]["uid"] for one in then["pods"].values()}
    assert {(one["ready"], one["restartCount"]) for pod in pods for one in pod["status"]["containerStatuses"]} == {
        (True, 0)
    }
    (cache,) = site.api("/apis/example.com/v1/caches")["items"]
    assert cache["status"]["deployment"] == then["caches.example.com"]["default/sessions"]["status"]["deployment"]
    assert site.api("/api/v1/namespaces/default/configmaps/copy")["data"] == {"url": "db://[hidden]@db"}


@pytest.mark.parametrize(
    ("content", "why"),
    [(None, " beside it"), ("{", ": .*damaged"), ('{"words": 1}', ": .*damaged: words")],
)
def test_a_case_without_its_moment_is_refused(content, why):
    Path("a.case.json").touch()
    if content is not None:
        Path("a.moment.json").write_text(content, encoding="utf-8")
    with ExitStack() as stack, pytest.raises(InvalidScenario, match=f"a.moment.json{why}"):
        boot_replay(Path("a.case.json"), 0, 1, stack)


@pytest.mark.soak
def test_a_real_campaign(site):
    Path("then.yaml").write_text("- delete: Cache/sessions\n", encoding="utf-8")
    inputs = ("--crds", MANIFESTS / "crd.yaml", "--sample", MANIFESTS / "sample.yaml", "--then", "then.yaml")
    narrow = ("--faults", "crash-unanswered", "--repeats", 1, "--patience", "3s", "-j", 3, "-o", "json", "--out", "out")
    with kchaos("operator", *inputs, *narrow, "--dashboard", "--", *COMMAND) as process:
        path = path_in(process.communicate()[1])
    result = json.loads(Path("out/result.json").read_bytes())
    assert f"{len(result['runs'])} of {len(result['runs'])} trials" in site.admin.read(path)
    assert "where KC502 shows" in words(site.admin.press(f"{path}/open", file=files_on(site, path)[0]).text)
    assert len(site.api("/apis/apps/v1/deployments")["items"]) == 2
