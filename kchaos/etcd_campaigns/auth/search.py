"""Checks KC068 on an etcd that it starts with authentication: searches, shrinks, and names the known defects."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from kchaos.check.verdict import Verdict
from kchaos.errors import HarnessError
from kchaos.etcd.client.auth_client import AuthClient
from kchaos.etcd.client.failures import CallError
from kchaos.etcd.cluster.backends import cluster_of
from kchaos.etcd_campaigns.auth.bench import FLAGS, Bench
from kchaos.etcd_campaigns.auth.machine import Search
from kchaos.etcd_campaigns.auth.result import AuthResult, Finding, Requests, describe
from kchaos.etcd_campaigns.auth.shrink import shrink
from kchaos.etcd_campaigns.auth.trial import PATHS, Mismatch
from kchaos.etcd_campaigns.real.known_faults import OF_AUTH, first_fix
from kchaos.harness.system.signals import handling_signals

__all__ = ["AuthResult", "check_auth", "describe", "examine", "started"]

NOTES = {
    "grant-kept": (
        "Revoke a grant before you narrow it: etcd keeps both if another grant of the role starts at the same key.",
        "https://github.com/etcd-io/etcd/pull/21845",
    )
}
"""The advice and the source for each mismatch that breaks no promise."""
MEANWHILE = {"refused-txn-applied": "The members differ for good. Let users read all that their txns get."}
BROKEN_SHARE = 0.1
"""If more trials than this ended early, the run proves little."""


def check_auth(
    *,
    steps: int,
    seed: int,
    binary: str | None = None,
    image: str | None = None,
    backend: str = "process",
    members: int = 1,
    progress: Callable[[str], None] = lambda _: None,
    interrupts: list[KeyboardInterrupt] | None = None,
) -> AuthResult:
    """Start etcd, play random steps, and remove it again. Raises InvalidScenario or HarnessError."""
    with started(backend, members, binary, image) as bench:
        return examine(bench, steps, seed, progress, interrupts)


@contextmanager
def started(backend: str, members: int, binary: str | None = None, image: str | None = None) -> Iterator[Bench]:
    """Run a cluster with authentication."""
    cluster = cluster_of(backend, members, binary=binary, image=image, flags=FLAGS)
    client = None
    try:
        cluster.start()
        client = AuthClient({member: cluster.endpoint(member) for member in cluster.members})
        bench = Bench(cluster, client)
        try:
            bench.enable()
        except CallError as error:
            raise HarnessError(f"etcd's authentication can't be turned on: {error}") from error
        yield bench
    finally:
        with handling_signals([]):  # the run is ending anyway, and must leave nothing behind
            if client is not None:
                client.close()
            cluster.stop()


def examine(
    bench: Bench,
    steps: int,
    seed: int,
    progress: Callable[[str], None] = lambda _: None,
    interrupts: list[KeyboardInterrupt] | None = None,
) -> AuthResult:
    """Search a running cluster, and shrink each mismatch. With ``interrupts``, Ctrl-C is added to it, not raised."""
    search = Search(bench, steps, seed, progress)
    version, findings, reasons = bench.cluster.versions["etcd"], [], []
    unconfirmed = search.best
    try:
        search.run()
        unconfirmed = dict(search.best)
        for root, found in search.best.items():
            progress(f"shrinking {root}")
            if (small := shrink(bench, found)) is not None:
                findings.append(_finding(small, search.seen[root], version))
            elif root not in NOTES:
                last = found.steps[-1].told(len(bench.members) > 1)
                reasons.append(f"{root} did not show again when its steps were repeated ({last}: {found.message})")
            del unconfirmed[root]
    except KeyboardInterrupt as stop:
        if interrupts is None:
            raise
        interrupts.append(stop)
        reasons.append("interrupted")
        reasons += [f"{root} was seen, but not repeated: {found.message}" for root, found in unconfirmed.items()]
    requests = {path: Requests(search.asked[path, True], search.asked[path, False]) for path in PATHS}
    if untried := [path for path, its in requests.items() if not (its.to_serve and its.to_refuse)]:
        reasons.append(f"not tried both with and without the right: {', '.join(untried)}; raise --steps")
    if len(search.broken) > BROKEN_SHARE * search.trials:
        reasons.append(f"{len(search.broken)} of {search.trials} trials ended early, the last by {search.broken[-1]}")
    order = list(OF_AUTH)
    defects = sorted(
        (one for one in findings if one.root not in NOTES),
        key=lambda one: (order.index(one.root) if one.known else -1, one.root),
    )
    verdict = Verdict.FAIL if defects else Verdict.UNKNOWN if reasons else Verdict.PASS
    return AuthResult(
        verdict=verdict,
        exit_code=int(verdict.exit_code),
        failed=any(not one.known for one in defects),
        etcd_version=version,
        members=len(bench.members),
        seed=seed,
        steps=search.steps,
        trials=search.trials,
        restarts=search.restarts,
        requests=requests,
        findings=tuple(defects),
        notes=tuple(one for one in findings if one.root in NOTES),
        reasons=tuple(reasons),
    )


def _finding(found: Mismatch, trials: int, version: str) -> Finding:
    several = found.root == "refused-txn-applied" or any(step.member != "m1" for step in found.steps)
    advisory = OF_AUTH.get(found.root)
    fix = first_fix(advisory, version) if advisory else ""
    unknown = "kchaos knows no such defect of this version. Try the newest, and tell security@etcd.io if it has it too."
    advice, source = NOTES.get(found.root, (unknown, ""))
    if advisory and fix:
        advice, source = f"Fixed in etcd {fix} ({advisory.name}). {MEANWHILE.get(found.root, '')}".strip(), advisory.url
    return Finding(
        root=found.root,
        message=found.message,
        steps=tuple(step.told(several) for step in found.steps),
        trials=trials,
        known=bool(source),
        source=source,
        fixed_in=fix,
        advice=advice,
    )
