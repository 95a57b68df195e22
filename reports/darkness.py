"""What went dark under each fault of certificates, as a table for the terminal."""

from __future__ import annotations

from itertools import groupby

from rich.console import Console
from rich.text import Text

from kchaos.check.verdict import Finding
from kchaos.engine.campaign.examples import OF
from kchaos.engine.results.result import Result
from kchaos.engine.support.words import line_width, wrapped
from kchaos.models.faults.certificates import EXPIRY, TARGETS
from kchaos.properties.certificates import GOES_DARK
from kchaos.properties.darkness import KEPT_SERVING, in_short

_LEGEND = (
    "A name alone is that certificate's expiry; all is a year after `kubeadm init`. What stops later works on over "
    "open connections, until the next restart. The report has each story."
)


def show(result: Result, console: Console) -> None:
    """Print one row for each fault, those that the application's users notice first."""
    rows = sorted((one for one in result.findings if one.id == GOES_DARK and not one.accepted), key=_rank)
    if not rows:
        return
    console.print("\nWhat goes dark when a certificate ends or is renewed", style="bold", highlight=False)
    console.print(Text("\n".join(wrapped(_LEGEND, "", 0)), style="dim"), soft_wrap=True)
    longest = max(len(_label(one)) for one in rows)
    for kept_serving, group in groupby(rows, key=lambda one: one.figures["kept_serving"]):
        title = "The application keeps serving:" if kept_serving else "The application's users notice:"
        console.print(Text(title, style="green" if kept_serving else "yellow"))
        for one in group:
            start = f"  {_label(one).ljust(longest)}  "
            for line in wrapped(_effects(one), start, len(start), max(line_width(), len(start) + 30)):
                console.print(Text(line), soft_wrap=True)
    for advice in dict.fromkeys(one.advice for one in rows if one.advice):
        console.print(Text(f"  → {advice}"), soft_wrap=True)


def _effects(finding: Finding) -> str:
    figures = finding.figures
    parts = {"at once": figures["dark_first"], "later": figures["dark_later"]}
    text = "; ".join(f"{when}: {', '.join(in_short(some))}" for when, some in parts.items() if some) or "nothing stops"
    if _label(finding) == "etcd-peer" and not any(parts.values()):
        text += " with one master"
    return text if figures["application"] == KEPT_SERVING else f"{text}. The application {figures['application']}"


def _label(finding: Finding) -> str:
    name, _, target = finding.fault.partition(OF)
    return target if name == EXPIRY else name


def _rank(finding: Finding) -> tuple[bool, int, str]:
    label, order = _label(finding), list(TARGETS)
    return finding.figures["kept_serving"], order.index(label) if label in order else len(order), label
