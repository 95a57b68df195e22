"""Runs on a real etcd, as `kchaos run --store etcd` makes them."""

from kchaos.engine.environment.nodes import nodes_from_counts
from kchaos.engine.modes.on_etcd.options import EtcdOptions
from kchaos.engine.modes.on_etcd.pipeline import execute
from kchaos.engine.request import RunRequest
from kchaos.harness.budget import BudgetOption
from kchaos.models.manifests.load import Text
from tests.support import GUESTBOOK


def guestbook():
    return "\n---\n".join(path.read_text(encoding="utf-8") for path in sorted(GUESTBOOK.glob("*.yaml")))


def run_on_etcd(text, seconds, faults=None, seed=0, nodes=3, zones=1, **options):
    request = RunRequest(
        texts=[Text("app.yaml", text.encode())],
        cluster_nodes=lambda objects: nodes_from_counts(nodes, zones, objects),
        budget=BudgetOption(seconds=seconds),
        faults=faults,
        seed=seed,
    )
    output = execute(request, EtcdOptions(**options))
    if output.stopped is not None:
        raise output.stopped
    return output


def errors(violations):
    return [(prop.id, one.object, one.summary) for prop, one in violations if one.severity == "error"]
