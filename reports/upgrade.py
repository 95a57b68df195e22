"""The three lines on an upgrade that all reports begin with: what changes, what it costs, and what breaks."""

from __future__ import annotations

from collections.abc import Sequence

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding
from kchaos.engine.results.upgrade import UpgradeResult
from kchaos.models.api.ids import named
from kchaos.models.api.workloads import ROLLED
from kchaos.reports.headline import entries, first_few, object_label, plural


def three_lines(upgrade: UpgradeResult, findings: Sequence[Finding]) -> list[tuple[str, str]]:
    """Return each line after its title."""
    return [("Changes", _changes(upgrade)), ("Costs", _costs(upgrade)), ("Breaks", _breaks(findings))]


def _changes(upgrade: UpgradeResult) -> str:
    groups = {"changed": upgrade.changed, "new": upgrade.added, "left out": upgrade.removed}
    parts = [f"{first_few([*map(named, sorted(ids, key=_is_minor))])} {what}" for what, ids in groups.items() if ids]
    by = f", by {' and '.join(upgrade.deployers)}" if upgrade.deployers else ""
    return f"{'; '.join(parts) or 'nothing'} (from {upgrade.old}{by})"


def _is_minor(ident: str) -> bool:
    return ident.partition("/")[0] not in (*ROLLED, "PersistentVolumeClaim")


def _costs(upgrade: UpgradeResult) -> str:
    if not upgrade.examples:
        return "nothing, as no old version runs"
    return (
        f"{plural(upgrade.restarted_pods, 'pod')} restarted, {upgrade.seconds:.0f} s, "
        f"{plural(round(upgrade.lost_requests), 'request')} lost (simulated)"
    )


def _breaks(findings: Sequence[Finding]) -> str:
    new = [entry.worst for entry in entries(one for one in findings if one.fails(Severity.WARNING))]
    errors = [one for one in new if one.severity is Severity.ERROR]
    names = first_few([f"{object_label(one) or one.file} ({one.id} {one.property})" for one in errors])
    warnings = len(new) - len(errors)
    return (names or "nothing") + (f"; {plural(warnings, 'warning')}" if warnings else "")


def remarks(upgrade: UpgradeResult) -> list[str]:
    """Return what was assumed, and what was not run."""
    same = f"not run, because their objects are the same: {first_few(upgrade.unchanged)}"
    return [*upgrade.remarks, *([same] if upgrade.unchanged else [])]
