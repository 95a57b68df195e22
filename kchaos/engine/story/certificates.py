"""Tells which parts of the cluster went dark for a certificate, how it was renewed, and how the application fared."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from kchaos.history.record import Mark, Run
from kchaos.models.certificates.kubeadm import KUBELET, MEANS, STATIC_PODS
from kchaos.properties.darkness import Darkness, Spell, in_short, listing

EXPLAINED = 2
"""A sentence says what it means for at most this many parts."""


def certificate_lines(run: Run) -> Iterator[tuple[float, str]]:
    """Yield sentences with their seconds since chaos began; none for a run without a fault of certificates."""
    if not any(True for _ in run.marks("certificate")):
        return
    chaos_s = next((one.t for one in run.marks("phase") if one.data["name"] == "chaos"), 0.0)
    darkness = Darkness()
    handlers = darkness.marks()
    rotated: list[float] = []
    for entry in run.entries:
        if not isinstance(entry, Mark):
            if entry.resource == "pods":
                darkness.pod(entry)
        elif entry.what in handlers:
            handlers[entry.what](entry)
        elif entry.what == "reconnect":
            whose = f"of {entry.data['host']} " if entry.data["host"] else ""
            yield entry.t - chaos_s, f"the connections {whose}are opened anew, as after a restart or a time-out"
        elif entry.what == "renewal" and entry.data["state"] == "step":
            yield entry.t - chaos_s, _step(entry.data)
        elif entry.what == "renewal" and entry.data["state"] == "rotated":
            rotated.append(entry.t - chaos_s)
    if rotated:
        yield rotated[-1], f"{len(rotated)} kubelet{'s have' if rotated[1:] else ' has'} a new certificate by now"
    for wave in darkness.waves():
        for why in dict.fromkeys(one.why for one in wave):
            spells = [one for one in wave if one.why == why]
            yield min(one.since_s for one in spells) - chaos_s, f"dark: {_parts(spells)}, because {why}"
    if darkness.spells and not darkness.still_dark():
        yield max(one.until_s for one in darkness.spells.values()) - chaos_s, "all parts of the cluster work again"
    yield run.entries[-1].t - chaos_s, f"in total, the application {darkness.application()}"


def _parts(spells: list[Spell]) -> str:
    if len(spells) > EXPLAINED:
        return listing(in_short([one.words for one in spells]))
    return listing(one.words + f" ({MEANS[one.part]})" * (len(one.hosts) >= one.of) for one in spells)


def _step(data: Mapping[str, Any]) -> str:
    program, names = data["program"], listing(data["names"])
    if not program:
        return f"an administrator replaces {names} on all machines by a new certificate for the same key"
    restart = f" and restarts {program}" if program in (*STATIC_PODS, KUBELET) else ""
    return f"an administrator renews {names}{restart}" + ", one machine at a time" * (data["machines"] > 1)
