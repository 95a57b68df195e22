"""The story of a run in sentences."""

from kchaos.engine.story.sentences import MOST_NAMES, story
from tests.support import one, step, system_of

MANY = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 30
  strategy: {type: Recreate}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web}]}
"""


def test_a_sentence_counts_the_pods_beyond_a_dozen():
    run = one(system_of(MANY, nodes=2, zones=1), step("rollout", "Deployment/default/web")).run
    deleted = next(line for line in story(run, "Deployment/default/web") if "deletes" in line)
    assert deleted.count("web-") == MOST_NAMES
    assert deleted.endswith(" and 18 more")
