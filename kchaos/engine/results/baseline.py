"""A run held against an earlier one: what was found then is known and decides nothing; what is gone is mended, if it was tried again."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding, Verdict
from kchaos.engine.campaign.examples import NO_FAULT, OF, THEN
from kchaos.engine.results.result import BaselineResult, Counts, Result
from kchaos.models.faults.catalog import catalog


def against(result: Result, before: Result, file: str) -> Result:
    """Return the result with the findings of ``before`` as known ones, after the new, and the verdict that the new ones give.

    Findings are compared by fingerprint, so lines, seeds and figures may change. Doubts stay: they may hide something new.
    """
    prints = {one.fingerprint for one in before.findings}
    marked = [msgspec.structs.replace(one, known=one.among(prints)) for one in result.findings]
    findings = tuple(sorted(marked, key=lambda one: (bool(one.accepted), one.known)))
    now = {print_ for one in findings for print_ in (one.fingerprint, *one.earlier)}
    gone = [one for one in before.findings if one.fingerprint not in now]
    mended = tuple(one for one in gone if tried(one, before, result))
    verdict = judge(findings, Severity(result.fail_on), unknown=bool(result.reasons))
    baseline = BaselineResult(
        file=file,
        known=sum(one.known for one in findings),
        mended=mended,
        untried=tuple(one for one in gone if one not in mended),
    )
    return msgspec.structs.replace(
        result, findings=findings, verdict=verdict.value, exit_code=int(verdict.exit_code), baseline=baseline
    )


def judge(findings: Iterable[Finding], fail_on: Severity, unknown: bool) -> Verdict:
    """Return fail if a finding that counts (:meth:`Finding.fails`) is as bad as ``fail_on``, else unknown if there are doubts, else pass."""
    if any(one.fails(fail_on) for one in findings):
        return Verdict.FAIL
    return Verdict.UNKNOWN if unknown else Verdict.PASS


def tried(one: Finding, before: Result, now: Result) -> bool:
    """Tell whether a run has tried what showed a finding of an earlier one; if not, as with another seed or in a shard, nothing is known of it.

    What one fault of level 1 showed was tried if all of level 1 ran with that fault. What took several steps was tried only if these very
    steps ran again, as :func:`kchaos.engine.results.corpus.of_result` has them.
    """
    counts = now.examples
    if now.shard or counts.interrupted or counts.level1_done < counts.level1 or now.seed != before.seed:
        return False
    if one.fingerprint in now.corpus.get("passed", ()):
        return True
    if not one.examples or one.fault == NO_FAULT:
        return True
    if not of_level1(one):
        return before.digest == now.digest and _no_less(counts, before.examples)
    return one.fault.partition(OF)[0] in {fault.name for fault in now.faults}


def of_level1(one: Finding) -> bool:
    """Tell whether a single fault showed a finding that every campaign tries on all of its targets, if it is not told otherwise."""
    name, kinds = one.fault.partition(OF)[0], catalog()
    return THEN not in one.fault and "shrunk_from" not in one.figures and name in kinds and kinds.get(name).level1


def _no_less(now: Counts, then: Counts) -> bool:
    return now.pairs_done >= then.pairs_done and now.drawn >= then.drawn and now.triggered >= then.triggered
