"""A default run has the pairs that can give a warning."""

import pytest

from kchaos.engine.campaign.sweep import sweep
from kchaos.engine.simulation.boot import boot
from tests.engine.campaign.wide_applications import guarded, near, selecting, text_of, thing, workload
from tests.support import Settings, system_of

APART = near("podAntiAffinity", "web")
DISK = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
BUDGET = thing("policy/v1", "PodDisruptionBudget", "web", maxUnavailable=1, selector=selecting("web"))


@pytest.mark.parametrize(
    ("objects", "stated", "pairs"),
    [
        (guarded(2), {}, []),
        ([workload("web", pod=APART, replicas=3)], {}, []),
        ([workload("web", pod=APART, replicas=3), BUDGET], {}, [("drain", "drain")] * 3),
        ([workload("web", pod=APART, replicas=3)], {"quorum": 2}, [("drain", "drain")] * 3),
        ([workload("web", "StatefulSet", APART, replicas=3)], {}, [("drain", "drain")] * 3),
        ([workload("web", "DaemonSet")], {}, [("node-power-loss", "rollout")]),
    ],
    ids=["room for all", "no budget", "no room", "quorum", "StatefulSet", "DaemonSet"],
)
def test_likely_pairs(objects, stated, pairs):
    system = system_of(text_of(objects), 4, 1, Settings(workloads={"default/web": stated}))
    plan = sweep(system, boot(system))
    assert [tuple(step.do for step in plan.pair(index)) for index in plan.likely()] == pairs


@pytest.mark.parametrize(
    ("strategy", "mode", "count"),
    [("RollingUpdate", "ReadWriteOnce", 6), ("Recreate", "ReadWriteOnce", 0), ("RollingUpdate", "ReadWriteMany", 0)],
)
def test_a_rollout_that_may_wait_for_its_disk_is_tried_again(strategy, mode, count):
    claim = thing("v1", "PersistentVolumeClaim", "data", accessModes=[mode], resources={"requests": {"storage": "1Gi"}})
    site = workload("site", pod=DISK, replicas=1, strategy={"type": strategy})
    system = system_of(text_of([site, claim, workload("web"), workload("agent", "DaemonSet")]), 4, 1)
    plan = sweep(system, boot(system))
    pairs = {tuple((step.do, step.args["target"]) for step in plan.pair(index)) for index in plan.likely()}
    again = [dict(pair) for pair in pairs if pair[0][0] != "node-power-loss"]
    assert len(again) == count
    for pair in again:
        assert pair.keys() < {"rollout", "rollback", "slow-start", "image-pull-failure"}
        assert set(pair.values()) == {"Deployment/default/site"}
