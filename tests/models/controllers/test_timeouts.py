"""A pod creation that times out is retried, and leaves neither too few pods nor too many."""

import pytest

from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.session import Session
from kchaos.models.api.errors import ApiError
from kchaos.scenario import Scenario
from tests.support import step, system_of

WORKLOAD = """
apiVersion: apps/v1
kind: KIND
metadata: {name: app}
spec:
  selector: {matchLabels: {app: app}}
  template: {metadata: {labels: {app: app}}, spec: {containers: [{name: app, image: app}]}}
"""
JOB = """
apiVersion: batch/v1
kind: Job
metadata: {name: app}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: app, image: app}]}}}
"""


@pytest.mark.parametrize("phase", ["before", "after"])
@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet", "Job"])
def test_the_workload_recovers(kind, phase):
    system = system_of(JOB if kind == "Job" else WORKLOAD.replace("KIND", kind), nodes=1, zones=1)
    session = Session(system, boot(system), Scenario())
    errors = [ApiError("Timeout", "timed out")]

    def time_out(now, request):
        creates = (now, request.verb, request.resource) == (phase, "create", "pods") and not request.subresource
        return errors.pop() if creates and errors else None

    session.cluster.control.hooks.interceptors.append(time_out)
    session.inject(step("run-job" if kind == "Job" else "pod-kill", f"{kind}/default/app"))
    session.advance(60)
    phases = [pod["status"]["phase"] for pod in session.cluster.control.store.table("pods").values()]
    session.cluster.close()
    assert not errors and phases == ["Succeeded" if kind == "Job" else "Running"]
