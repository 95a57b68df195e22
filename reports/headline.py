"""The statements that all reports share: the application's name, the headline, findings by cause, and what ran."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding, fingerprint, with_consequences
from kchaos.engine.campaign.examples import NO_FAULT
from kchaos.engine.findings.order import SINGLE_POD, commonness
from kchaos.engine.results.load import ZONE
from kchaos.engine.results.result import PropertyResult, Result
from kchaos.harness.replay_command import WITH, read
from kchaos.harness.words import first_clause
from kchaos.models.faults.load import DAY, REAPPLY, SPIKE
from kchaos.properties.recipes import MADE
from kchaos.reports import entrances

LONG_OUTAGE_S = 60.0
"""An outage of this length or more is named in the headline, and makes a pass look like a warning."""
_UNDER_LOAD = {
    NO_FAULT: "at its peak load",
    SPIKE: "in a spike",
    DAY: "in the course of a day",
    ZONE: "if a zone is lost at the peak",
    REAPPLY: "if it is applied again at the peak",
}
_GENERIC = re.compile(
    r"\.*|.*[*?\[].*|k8s|kube|kubernetes|manifests?|deploy|deployments?|charts?|helm|kustomize|kustomization|base"
    r"|overlays|config|yaml|tmp",
    re.IGNORECASE,
)
"""Parts of a path that do not identify an application: dots, globs and conventional folder names."""
BELOW = 4
"""How many consequences an entry lists."""
_EXTENSION = re.compile(r"\.(ya?ml|json|tgz)$", re.IGNORECASE)


class Entry(NamedTuple):
    """One entry of a report: a finding, and others that are told with it."""

    worst: Finding
    others: list[Finding]

    @property
    def single_pods(self) -> bool:
        """Return whether it is about several outages of workloads that have one pod."""
        return commonness(self.worst) == SINGLE_POD and bool(self.others or self.worst.affected[1:])

    @property
    def summary(self) -> str:
        """Return what breaks."""
        if not self.single_pods:
            return with_clusters(self.worst)
        names = _names(self.worst, *self.others)[1:]
        text = with_clusters(self.worst, self.worst.example_summary)
        return text + (f". Also with one pod: {first_few(names)}" if names else "")

    @property
    def below(self) -> list[str]:
        """Return a line for each consequence of the same cause, and then the remarks."""
        lines = [] if self.single_pods else consequences(self.worst, self.others)
        return [*lines, *self.worst.remarks()]

    @property
    def advice(self) -> list[str]:
        """Return what to change: one line, or for single pods one for each kind of workload."""
        whom: dict[str, list[Finding]] = {}
        for one in (self.worst, *self.others):
            whom.setdefault(one.advice, []).append(one)
        if len(whom) == 1 or len(_names(self.worst, *self.others)) == 1:
            return [advice for advice in whom if advice]
        return [f"{first_few(_names(*some), 2)}: {advice}" for advice, some in whom.items() if advice]


def _names(*findings: Finding) -> list[str]:
    objects = dict.fromkeys(name for one in findings for name in (one.figures.get(MADE, one.object), *one.affected))
    return [name.rpartition("/")[2] for name in objects]


def consequences(finding: Finding, others: Sequence[Finding] = (), most: int = BELOW) -> list[str]:
    """Return lines on what else a finding's cause leads to, without saying the cause again."""
    lines = [
        f"also {one.id}{f' {object_label(one)}' if one.object != finding.object else ''}: "
        + first_clause(one.effect or with_clusters(one))
        for one in (*finding.consequences, *others)
        if one.severity is not Severity.INFO or finding.severity is Severity.INFO
        if one.id != "KC327"  # it would only say what the run has shown
    ]
    return [*lines[:most], f"… and {len(lines) - most} more"] if len(lines) > most + 1 else lines


def plural(count: int, noun: str) -> str:
    """Return ``1 error`` or ``2 errors``."""
    return f"{count} {noun}{'' if count == 1 else 's'}"


def first_few(names: Sequence[str], limit: int = 3) -> str:
    """Return the first names and the number of remaining ones: ``a, b, c and 2 more``."""
    return ", ".join(names[:limit]) + (f" and {len(names) - limit} more" if len(names) > limit else "")


def object_label(finding: Finding) -> str:
    """Return the finding's object as ``Deployment default/web``."""
    kind, _, rest = finding.object.partition("/")
    return f"{kind} {rest.strip('/')}".strip()


def rule_label(finding: Finding) -> str:
    """Return a finding's id and name. A test's own check has one word for both."""
    return " ".join(dict.fromkeys((finding.id, finding.property)))


def with_clusters(finding: Finding, instead: str = "") -> str:
    """Return a finding's summary, after the clusters or the application in which it was found if there are several."""
    where = first_few(finding.clusters, 5) or finding.application
    return (f"in {where}: " if where else "") + (instead or finding.summary)


def anchor(finding: Finding) -> str:
    """Return a finding's id in a page. Two applications may have the same fingerprint."""
    return fingerprint(finding.fingerprint, finding.application) if finding.application else finding.fingerprint


def unfetched(count: int, command: str) -> str:
    """Say how much --fetch would open, if anything."""
    what = "1 remote release or base was" if count == 1 else f"{count} remote releases or bases were"
    how = f"{command} --fetch" if command.startswith("kchaos run") else "kchaos run --fetch"
    return f"{what} not read. To fetch: {how}" if count else ""


def application_name(result: Result) -> str:
    """Return a name for the application, taken from its paths, else from its namespace, else from its workloads.

    Only the result is used, not the current folder, so that a saved result gives the same report anywhere.
    """
    if result.applications or (result.upgrade and result.upgrade.unchanged):
        return plural(len(result.applications), "changed application" if result.upgrade else "application")
    if result.snapshot is not None and result.upgrade is None:
        return result.snapshot.source
    flags = read(result.again)
    paths = result.clusters.paths if result.clusters else flags.get("--app") or flags.get(WITH) or ()
    names = [name for path in paths if (name := _name_in_path(path))]
    if not names:
        namespaces = {one.workload.split("/")[1] for one in result.workloads}
        if len(namespaces) == 1 and not namespaces & {"default", ""}:
            return namespaces.pop()
        names = [one.workload.rpartition("/")[2] for one in result.workloads]
    return first_few(list(dict.fromkeys(names))) or "the manifests"


def _name_in_path(path: str) -> str:
    """Return ``shop`` for ``shop/k8s/*.yaml``, ``shop/prod`` for ``shop/overlays/prod``, and nothing for ``./k8s``."""
    parts = re.split(r"[/\\]", _EXTENSION.sub("", path))
    specific = [part for part in parts if not _GENERIC.fullmatch(part)]
    return "/".join(specific[-2:] if "overlays" in parts else specific[-1:])


def open_findings(result: Result) -> list[Finding]:
    """Return the application's errors and warnings that are neither accepted nor in the baseline."""
    return [one for one in result.findings if one.fails(Severity.WARNING)]


def entries(findings: Iterable[Finding]) -> list[Entry]:
    """Group the outages of single pods, and findings that have the same rule, object and advice, keeping their order.

    A new finding is never grouped with a known or accepted one, which would hide it.
    """
    groups: dict[object, list[Finding]] = {}
    for index, one in enumerate(findings):
        alike = one.id == "KC209" and one.severity is Severity.WARNING  # one template often makes many Jobs
        key: object = (one.id, alike or one.object, one.advice, one.application) if one.advice and one.object else index
        key = one.severity if commonness(one) == SINGLE_POD else key
        groups.setdefault((key, one.known, one.accepted, one.sets), []).append(one)
    return [Entry(group[0], group[1:]) for group in groups.values()]


def _outages(result: Result, findings: Iterable[Finding]) -> Iterator[tuple[float, Finding]]:
    """Yield seconds and the finding for each outage of these findings; infinity if it does not end by itself."""
    cells = {one.workload: one.faults.values() for one in result.workloads}
    for finding in with_consequences(findings):
        if finding.severity is Severity.INFO:
            continue
        if "outage_s" in finding.figures:
            yield math.inf if finding.figures.get("unbounded") else float(finding.figures["outage_s"]), finding
            continue
        # Some findings name the reason for an outage, such as an unschedulable pod. Its length is in the table.
        # Lost data is no such reason.
        for cell in cells.get(finding.object, ()):
            if cell.rule == finding.id != "KC213" and cell.severity == finding.severity.value and cell.outage_s:
                yield math.inf if cell.unbounded else cell.outage_s, finding


def long_outage(result: Result) -> str:
    """Describe the longest outage of at least :data:`LONG_OUTAGE_S`, if any, preferably one that users see.

    That a single pod can be down is true of most applications, so that counts only at an entrance, or alone.
    """
    found = open_findings(result)
    found = [one for one in found if commonness(one) != SINGLE_POD or entrances.hit_by(result, one.object)] or found
    if not (long := [outage for outage in _outages(result, found) if outage[0] >= LONG_OUTAGE_S]):
        return ""
    seconds, finding = max(long, key=lambda outage: (bool(entrances.hit_by(result, outage[1].object)), outage[0]))
    duration = "until the fault is repaired" if math.isinf(seconds) else f"for {seconds / 60:.0f} min"
    where = f" in {first_few(finding.clusters)}" if finding.clusters else ""
    name = finding.object.rpartition("/")[2]
    if not (hit := entrances.hit_by(result, finding.object)):
        return f"{name} can be down{where} {duration}"
    entrance, failure = hit
    why = f", as it {'needs' if failure.effect == 'down' else 'seems to need'} {name}" if failure.chain[1:] else ""
    return f"{entrance.name} can be {failure.effect} {duration}{why}"


def overload(result: Result) -> str:
    """Describe the error about load that harms the most requests, if there is one."""
    errors = [one for one in open_findings(result) if one.severity is Severity.ERROR and "worst_share" in one.figures]
    if not errors:
        return ""
    worst = max(errors, key=lambda one: one.figures["lost_requests"] + one.figures["slow_requests"])
    fault = worst.steps[0].do if worst.steps else NO_FAULT
    what = "fails requests" if worst.figures["lost_requests"] >= worst.figures["slow_requests"] else "is too slow"
    return f"{worst.object.rpartition('/')[2]} {what} {_UNDER_LOAD.get(fault, f'during {fault} at the peak')}"


def tone(result: Result) -> str:
    """Return the key for the colour and icon of a result: its verdict, or ``warning`` for a doubtful pass."""
    long = any(seconds >= LONG_OUTAGE_S for seconds, _ in _outages(result, open_findings(result)))
    doubtful = _few_faults(result) or (result.activity and result.activity.warnings)
    return "warning" if result.verdict == "pass" and (long or doubtful) else result.verdict


def _few_faults(result: Result) -> str:
    return result.store.etcd.coverage.few_faults if result.store is not None and result.verdict == "pass" else ""


def verdict_label(result: Result) -> str:
    """Return the verdict with its qualifiers. It always begins with PASS, FAIL or UNKNOWN."""
    return (
        result.verdict.upper()
        + (" with a long outage" if result.verdict == "pass" and long_outage(result) else "")
        + (f" on few faults ({few})" if (few := _few_faults(result)) else "")
        + (f" (shard {result.shard})" if result.shard else "")
        + (" (interrupted)" if result.examples.interrupted else "")
        + (" (stopped at the first finding)" if result.examples.stopped_early else "")
    )


def headline(result: Result) -> str:
    """Return one line with the verdict, the number of findings, the application and any long outage."""
    found = f"{_count_findings(result)} in {application_name(result)}"
    if result.clusters is not None:
        found += f" on {plural(len(result.clusters.clusters), 'cluster')}"
    if result.store is not None:
        etcd = result.store.etcd
        found += (
            f" on etcd {etcd.versions.get('etcd', 'of unknown version')} "
            f"({plural(etcd.members, 'member')}, {etcd.backend}); "
            f"{plural(result.store.faults_bit, 'fault')} had an effect" + " in all" * bool(_few_faults(result))
        )
    elif result.activity is not None:
        found += f"; {plural(count, 'gap')} in the test" if (count := len(result.activity.warnings)) else ""
    elif result.examples.level1 <= 1 and result.examples.run <= 1 and not (result.examples.corpus or result.upgrade):
        found += ", and no fault was tried"
    reason = ""
    if result.applications:
        verdicts = [one.verdict for one in result.applications]
        found += f" ({', '.join(f'{verdicts.count(one)} {one}' for one in dict.fromkeys(verdicts))})"
    elif result.verdict == "unknown" and result.reasons:
        reason, *others = result.reasons
        reason += f" (and {plural(len(others), 'more reason')})" if others else ""
    return f"{verdict_label(result)}: " + "; ".join(
        part for part in (reason, found, long_outage(result) or overload(result)) if part
    )


def _count_findings(result: Result) -> str:
    """Return ``2 errors and 1 warning``, or with a baseline ``no new finding (1 known, 0 fixed)``."""
    levels = [one.worst.severity.value for one in entries(open_findings(result))]
    new = "" if result.baseline is None and result.upgrade is None else "new "
    counts = [plural(levels.count(level), new + level) for level in ("error", "warning") if level in levels]
    text = " and ".join(counts) or f"no {new}finding"
    if result.baseline is None:
        return text + (f" ({known} known)" if (known := sum(one.known for one in result.findings)) else "")
    return f"{text} ({result.baseline.known} known, {len(result.baseline.mended)} fixed)"


def what_ran(result: Result) -> str:
    """Return the closing line of a report: the number of examples, the cluster and the seed."""
    if result.store is not None:
        ran = f"once, for {result.store.etcd.seconds:.0f} s, with {plural(len(result.store.links), 'API server')} and"
    else:
        ran = f"{plural(result.examples.run, 'example')} ({result.examples.words()}) on"
    store = f" on a simulated etcd of {result.members} members" if result.members else ""
    return f"Ran {ran} {result.topology}; Kubernetes {result.kubernetes}{store}, seed {result.seed}"


def replay_label(result: Result) -> str:
    """Return the words before a replay command. Only a simulation can be reproduced."""
    return "Reproduce" if result.store is None else "Run the steps again (a real run may go differently)"


def standing(result: Result, one: PropertyResult) -> str:
    """Describe how a user's property fared. A run on etcd has no examples to count."""
    if result.store is None or not (one.exercised or one.violated):
        return one.standing
    return "violated" if one.violated else "held"


def inert_faults(result: Result) -> list[str]:
    """Return faults that were tried without effect, as ``drain (1 of 35)``. Those that never had one come first."""
    always = [f"{one.name} ({one.exercised} of {one.exercised})" for one in result.faults if not one.bit]
    return always + [f"{one.name} ({one.inert} of {one.exercised})" for one in result.faults if one.bit and one.inert]


def untried_faults(result: Result) -> list[str]:
    """Return the faults that have a target but were never tried. ``coverage.never`` also has the inert ones."""
    tried = {one.name for one in result.faults}
    return [name for name in result.coverage.never if name not in tried]


def gaps(result: Result, most: int) -> list[str]:
    """Return lines on what the verdict does not cover, each with at most ``most`` names."""
    remarks = result.store.etcd.coverage.remarks if result.store else ()
    lines = [f"Remark on etcd: {one}" for one in remarks if not one.endswith("not exercised")][:most]  # said above
    if inert := inert_faults(result):
        lines.append(f"Tried without effect, so these attempts prove nothing: {first_few(inert, most)}")
    if (untried := untried_faults(result)) and not result.examples.stopped_early:
        lines.append(f"Never exercised: {first_few(untried, most)} (use --faults NAME or a larger --budget)")
    return lines
