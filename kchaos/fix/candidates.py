"""The table that maps each violated rule to the recipes that may fix it.

An option becomes a suggestion only after it was simulated (:mod:`kchaos.fix.search`). :mod:`kchaos.properties.advice`
gives the same advice as text; a row here turns it into edits.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from kchaos.check.diagnosis import Effect
from kchaos.engine.rules import traits_of
from kchaos.fix.edits import Op
from kchaos.fix.recipes import (
    autoscalers,
    entrance,
    operators,
    pdbs,
    placement,
    probes,
    quotas,
    replicas,
    rollouts,
    selectors,
    upgrades,
    volumes,
    webhooks,
)
from kchaos.fix.weakness import EditedObjects, Option, Weakness
from kchaos.models.api.tree import get
from kchaos.models.manifests.notes import FIXABLE
from kchaos.properties.catalog import CATALOG
from kchaos.properties.causes import SURGE_OVER_QUOTA
from kchaos.properties.load_causes import Cause
from kchaos.properties.messages import Reason
from kchaos.properties.preemption import PREEMPTED
from kchaos.properties.unschedulable import CLOSED_DOMAIN
from kchaos.properties.upgrades.declared import BY_ID as OF_THE_WAY

Recipe = Callable[[str, Weakness, EditedObjects], Iterator[Option]]
K8S = "https://kubernetes.io/docs/"


class Row(NamedTuple):
    """A recipe for one rule (:data:`USER_RULE`: any user-defined property), with a link to its documentation."""

    rule: str
    recipe: Recipe
    source: str
    cause: str = ""
    """If set, the recipe is only for violations with this figure ``cause``."""


USER_RULE = "the user's own"
LOAD_RULES = tuple(f"KC{number}" for number in range(220, 229))
"""What their recipes leave is a matter of size (:mod:`kchaos.fix.under_load`), and so is all of KC228."""
_HPA = K8S + "tasks/run-application/horizontal-pod-autoscale/"
_PDB = K8S + "tasks/run-application/configure-pdb/"
_ROLLING = K8S + "concepts/workloads/controllers/deployment/#max-unavailable"
_PROBES = K8S + "concepts/configuration/liveness-readiness-startup-probes/"
_STOPPING = K8S + "tutorials/services/pods-and-endpoint-termination-flow/"
_SPREAD = K8S + "concepts/scheduling-eviction/topology-spread-constraints/"
_PLACING = K8S + "concepts/scheduling-eviction/assign-pod-node/"
_HOOKS = "https://helm.sh/docs/topics/charts_hooks/"
_BY_CAUSE: tuple[tuple[Cause, Recipe, str], ...] = (
    (Cause.STRATEGY, rollouts.start_new_pod_first, _ROLLING),
    (Cause.STRATEGY, probes.readiness, _PROBES),
    (Cause.ON_THE_WAY, probes.readiness, _PROBES),
    (Cause.ON_THE_WAY, probes.prestop_sleep, _STOPPING),
    (Cause.ON_THE_WAY, rollouts.start_new_pod_first, _ROLLING),
    (Cause.SEVERAL_EVICTED, pdbs.add_pdb, _PDB),
    (Cause.SEVERAL_EVICTED, pdbs.one_at_a_time, _PDB),
    (Cause.MAXIMUM, autoscalers.raise_maximum, _HPA),
    (Cause.LATE, autoscalers.scale_up_freely, _HPA + "#default-behavior"),
    (Cause.TARGET, autoscalers.scale_up_freely, _HPA + "#default-behavior"),
    (Cause.TOO_FEW, placement.spread_evenly, _SPREAD),
    (Cause.NO_ROOM, placement.relax_anti_affinity, _PLACING),
    (Cause.NO_ROOM, placement.relax_spread, _SPREAD),
)

BY_DIAGNOSIS: dict[str, tuple[Recipe, ...]] = {
    CLOSED_DOMAIN: (placement.honor_taints, placement.relax_spread),
    "spread needs more domains": (placement.relax_spread,),
    Reason.SPREAD: (placement.relax_spread,),
    Reason.ANTI_AFFINITY: (placement.relax_anti_affinity,),
    Reason.OTHERS_ANTI_AFFINITY: (placement.relax_anti_affinity,),
    SURGE_OVER_QUOTA: (rollouts.raise_quota,),
}
"""Recipes for a kind of cause, whichever rule it breaks. They edit the object that the diagnosis names."""

TABLE: tuple[Row, ...] = (
    # a selector catches foreign pods
    *(
        Row(rule, selectors.narrow, K8S + "concepts/overview/working-with-objects/labels/")
        for rule in ("KC327", "KC203")
    ),
    # a drain never ends
    Row(
        "KC203",
        pdbs.allow_one_unavailable,
        K8S + "tasks/run-application/configure-pdb/#think-about-how-your-application-reacts-to-disruptions",
    ),
    Row("KC203", pdbs.allow_one_of_two, K8S + "concepts/workloads/pods/disruptions/#pod-disruption-budgets"),
    Row("KC203", pdbs.evict_unhealthy_pods, K8S + "tasks/run-application/configure-pdb/#unhealthy-pod-eviction-policy"),
    # no pod serves requests, or fewer than a quorum do
    Row(
        "KC202",
        rollouts.start_new_pod_first,
        K8S + "concepts/workloads/controllers/deployment/#rolling-update-deployment",
    ),
    Row("KC202", probes.readiness, K8S + "concepts/configuration/liveness-readiness-startup-probes/"),
    Row("KC202", probes.startup, K8S + "concepts/configuration/liveness-readiness-startup-probes/#startup-probe"),
    Row(
        "KC202",
        placement.affinity_to_anti_affinity,
        K8S + "concepts/scheduling-eviction/assign-pod-node/#inter-pod-affinity-and-anti-affinity",
    ),
    Row("KC202", placement.unpin, K8S + "concepts/scheduling-eviction/assign-pod-node/#nodename"),
    Row("KC202", placement.spread, K8S + "concepts/scheduling-eviction/topology-spread-constraints/"),
    Row("KC202", replicas.second_replica, K8S + "concepts/workloads/pods/disruptions/#dealing-with-disruptions"),
    Row("KC202", pdbs.add_pdb, K8S + "tasks/run-application/configure-pdb/"),
    # a probe kills a container that starts slowly
    Row("KC210", probes.startup, _PROBES + "#startup-probe"),
    # requests are lost during planned operations
    Row(
        "KC205",
        rollouts.start_new_pod_first,
        K8S + "concepts/workloads/controllers/deployment/#rolling-update-deployment",
    ),
    Row("KC205", probes.prestop_sleep, K8S + "tutorials/services/pods-and-endpoint-termination-flow/"),
    Row("KC205", probes.readiness, K8S + "concepts/configuration/liveness-readiness-startup-probes/"),
    Row("KC205", probes.prestop_sleep_and_readiness, K8S + "tutorials/services/pods-and-endpoint-termination-flow/"),
    # a load balancer sends requests to a node whose pods have left
    Row("KC216", entrance.outlast_balancer, K8S + "reference/networking/virtual-ips/#traffic-to-terminating-endpoints"),
    Row("KC216", entrance.use_all_nodes, K8S + "reference/networking/virtual-ips/#external-traffic-policy"),
    Row("KC218", entrance.wait_for_balancer, _STOPPING),
    # the run was fortunate
    Row("KC328", rollouts.need_no_spare_node, _ROLLING),
    Row("KC329", placement.keep_spread, _SPREAD),
    # a rollout never ends
    Row(
        "KC204",
        rollouts.stop_old_pod_first,
        K8S + "concepts/workloads/controllers/deployment/#rolling-update-deployment",
    ),
    Row("KC204", rollouts.recreate, K8S + "concepts/workloads/controllers/deployment/#recreate-deployment"),
    # a database loses its data with its pod
    Row("KC213", volumes.persistent_volume, K8S + "concepts/storage/persistent-volumes/"),
    # a webhook keeps its own pods from coming back
    Row(
        "KC208",
        webhooks.exclude_own_namespace,
        K8S + "concepts/cluster-administration/admission-webhooks-good-practices/",
    ),
    Row(
        "KC208",
        webhooks.fail_open,
        K8S + "reference/access-authn-authz/extensible-admission-controllers/#failure-policy",
    ),
    # requests fail or are slow: at the peak, in an operation, while the load grows, after a failure
    *(Row(rule, recipe, source, cause) for rule in LOAD_RULES[:4] for cause, recipe, source in _BY_CAUSE),
    # something works against the autoscaler
    Row("KC224", autoscalers.remove_replicas, _HPA),
    Row("KC225", quotas.room_for_maximum, K8S + "concepts/policy/resource-quotas/"),
    Row("KC226", pdbs.allow_one_unavailable, _PDB),
    Row("KC227", autoscalers.merge, _HPA + "#scaling-on-multiple-metrics", Cause.RIVALS),
    Row("KC227", autoscalers.separate_resources, K8S + "concepts/workloads/autoscaling/"),
    # the first install or the upgrade fails
    Row("KC250", upgrades.put_back, K8S + "concepts/workloads/controllers/deployment/#label-selector-updates"),
    *(Row(rule, upgrades.recreate_hook, _HOOKS + "#hook-deletion-policies") for rule in ("KC250", "KC258")),
    Row("KC251", upgrades.reorder, _HOOKS),
    Row("KC253", upgrades.old_claim, K8S + "concepts/storage/persistent-volumes/#reclaiming"),
    Row("KC254", upgrades.put_back, K8S + "concepts/services-networking/service/"),
    Row(
        "KC256", upgrades.checksum, "https://helm.sh/docs/howto/charts_tips_and_tricks/#automatically-roll-deployments"
    ),
    # user-defined properties: their meaning is unknown, but more pods, spread out and ready, help most of them
    Row(
        USER_RULE,
        rollouts.start_new_pod_first,
        K8S + "concepts/workloads/controllers/deployment/#rolling-update-deployment",
    ),
    Row(USER_RULE, probes.readiness, K8S + "concepts/configuration/liveness-readiness-startup-probes/"),
    Row(USER_RULE, placement.spread, K8S + "concepts/scheduling-eviction/topology-spread-constraints/"),
    Row(USER_RULE, replicas.second_replica, K8S + "concepts/workloads/pods/disruptions/#dealing-with-disruptions"),
    Row(USER_RULE, replicas.spare_replicas, K8S + "concepts/workloads/pods/disruptions/#dealing-with-disruptions"),
    Row(USER_RULE, pdbs.add_pdb, K8S + "tasks/run-application/configure-pdb/"),
)


def options(weakness: Weakness, scene: EditedObjects) -> list[Option]:
    """Return the possible fixes of a weakness, best first: keeps the user's intent, needs nothing, adds fewest pods."""
    found: dict[str, Option] = {}
    if (
        traits_of(weakness.rule).includes == "KC202"
    ):  # the outage of a controller or dependency is mended like any other
        weakness = weakness._replace(rule="KC202")
    rule = weakness.rule if weakness.rule in (*CATALOG, *FIXABLE, *OF_THE_WAY) else USER_RULE
    diagnosis = weakness.diagnosis
    # After a preemption, or if a budget only waits for a pod without a node, the usual edits would miss the cause.
    indirect = diagnosis.kind == PREEMPTED or diagnosis.consequences == (Effect.NOT_SCHEDULED, Effect.NOT_EVICTED)
    for row in () if indirect else TABLE:
        if row.rule != rule or row.cause not in ("", weakness.cause):
            continue
        # all workloads behind a Service get the same change
        for subject in scene.subjects(weakness):
            for one in row.recipe(subject, weakness, scene):
                before = found.get(one.name)
                found[one.name] = one if before is None else one._replace(edits=(*before.edits, *one.edits))
    for recipe in BY_DIAGNOSIS.get(diagnosis.kind, ()) if diagnosis.object in scene.objects else ():
        found |= {one.name: one for one in recipe(diagnosis.object, weakness, scene)}
    some = [one for one in found.values() if one.edits]
    ordinary = ("", placement.ZONE_LABELS)  # clouds label nodes with their zones
    some.sort(key=lambda one: (bool(one.gives_up), one.needs not in ordinary, _added_pods(one, scene)))
    return [*operators.advised(weakness, scene), *operators.in_resources(some, scene)]


def _added_pods(option: Option, scene: EditedObjects) -> int:
    """Return how many pods an option adds."""
    total = 0
    for edit in option.edits:
        obj = scene.obj(edit.object)
        if edit.op is Op.SET and edit.path[1:] in (("replicas",), ("minReplicas",), ("minReplicaCount",)):
            total += int(edit.value) - int(get(obj, "spec", str(edit.path[-1]), default=1))
    return total
