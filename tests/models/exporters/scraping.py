"""Scrapes a simulated cluster, as Prometheus would store it."""

import re

from kchaos.models.exporters.families import everything
from kchaos.models.exporters.kube_state.exporter import JOB
from kchaos.models.exporters.targets import Exporters
from kchaos.sim.world import EPOCH_S


def attach(cluster):
    """Return exporters whose time is 0 now."""
    zero_s = EPOCH_S + int(cluster.world.loop.time())
    return Exporters(cluster, lambda wall_s: wall_s - zero_s)


def series(exporters):
    """Return the values of all but the masters by ``NAME LABEL=VALUE ...``. ``on`` has the process and its node."""
    found = {}
    for target in exporters.targets():
        if target.job in (JOB, "kubelet", "kube-proxy"):
            on = f"{target.job}@{target.labels.get('node', target.instance)}" if target.job != JOB else ""
            families = target.scrape(everything)
            found[f"up on={on} path={target.path}"] = families is not None
            for family in families or ():
                for labels, value, suffix in family.samples:
                    words = [f"{name}={text}" for name, text in {**labels, "on": on}.items() if text]
                    key = " ".join([family.name + suffix, *words])
                    assert key not in found
                    found[key] = round(value, 6)
    return found


def total(found, query):
    """Return the sum of the series that have a name and labels, or None. ``*`` in a value stands for any text."""
    name, *labels = query.split()
    patterns = [re.compile(re.escape(one).replace(r"\*", ".*")) for one in labels]
    values = [
        value
        for key, value in found.items()
        if key.partition(" ")[0] == name and all(any(map(one.fullmatch, key.split())) for one in patterns)
    ]
    return round(sum(values), 3) if values else None
