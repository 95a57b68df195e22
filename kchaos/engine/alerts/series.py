"""Scrapes targets as Prometheus does, and writes the series in the notation of `promtool test rules`.

Sources: prometheus.io/docs/concepts/jobs_instances (``up``, target labels); querying/basics#staleness.
"""

from __future__ import annotations

import hashlib
import math
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from kchaos.engine.alerts.promql import NAME, Selector, quoted
from kchaos.engine.alerts.scope import SUFFIXES, UP
from kchaos.models.exporters.families import Family, Sample, Target


class Written(NamedTuple):
    """The series of one run."""

    lines: Sequence[str]
    """Each series as an entry of ``input_series``."""
    selected: Mapping[Selector, Sequence[int]]
    """The lines that each selector matches."""

    def lines_for(self, selectors: Iterable[Selector]) -> list[str]:
        """Return the series that any of these selectors matches."""
        return [self.lines[at] for at in sorted({at for selector in selectors for at in self.selected[selector]})]

    def digest(self, selectors: Iterable[Selector]) -> bytes:
        """Return a hash of those series. Equal input gives equal alerts."""
        return hashlib.sha256("\n".join(sorted(self.lines_for(selectors))).encode()).digest()


class _Series:
    """The scrapes at which a value changed, and the values. None: the series is gone."""

    __slots__ = ("changes", "text", "value")

    def __init__(self, labels: Mapping[str, str]) -> None:
        pairs = ",".join(f"{name}={quoted(value)}" for name, value in sorted(labels.items()) if name != NAME)
        self.text = f"{labels[NAME]}{{{pairs}}}"
        self.changes: list[tuple[int, float | None]] = []
        self.value: float | None = None

    def set(self, scrape: int, value: float | None) -> None:
        if self.changes and self.changes[-1][0] == scrape:  # the same labels twice in one scrape
            self.changes.pop()
        self.changes.append((scrape, value))
        self.value = value

    def line(self, scrapes: int) -> str:
        words = [_blank(self.changes[0][0])]
        ends = [*(scrape for scrape, _ in self.changes[1:]), scrapes]
        for (begin, value), end in zip(self.changes, ends, strict=True):
            words += ("stale", _blank(end - begin - 1)) if value is None else (_repeated(value, end - begin),)
        return f'{{"series": {quoted(self.text)}, "values": "{" ".join(filter(None, words))}"}}'


def _blank(count: int) -> str:
    return f"_x{count}" if count else ""


def _repeated(value: float, count: int) -> str:
    if not math.isfinite(value):
        return " ".join(["NaN" if math.isnan(value) else "+Inf" if value > 0 else "-Inf"] * count)
    return f"{float(value)!r}+0x{count - 1}" if count > 1 else repr(float(value))


class _Feed:
    """One family of one target: its latest samples, their series, and the series of all labels seen so far."""

    def __init__(self) -> None:
        self.samples: Sequence[Sample] = ()
        self.present: set[_Series] = set()
        self.known: dict[tuple[object, ...], _Series | None] = {}


class Scraper:
    """Keeps the series that some selector matches. ``first`` is the number of its first scrape since time 0."""

    def __init__(self, selectors: Sequence[Selector], first: int) -> None:
        self._scrape = first
        self._series: dict[str, _Series] = {}
        self._selected: dict[Selector, list[int]] = {one: [] for one in selectors}
        self._feeds: dict[tuple[str, ...], _Feed] = {}
        by_name: dict[str, list[Selector]] = {}
        for one in selectors:
            by_name.setdefault(one.name, []).append(one)
        self._named = cache(
            lambda name: [*by_name.get(name, ()), *(one for one in by_name.get("", ()) if one.allows(NAME, name))]
        )
        self._wanted = cache(lambda name: any(self._named(name + part) for part in SUFFIXES))

    def scrape(self, targets: Iterable[Target]) -> None:
        """Scrape each target once. What a target no longer gives, or gave before it went down or away, turns stale."""
        missing = dict(self._feeds)
        for target in targets:
            families = target.scrape(self._wanted)
            for family in (Family(UP, "gauge", "", [Sample({}, families is not None)]), *(families or ())):
                if self._wanted(family.name):
                    key = (target.job, target.instance, target.path, family.name)
                    feed = missing.pop(key, None) or self._feeds.setdefault(key, _Feed())
                    if family.samples is not feed.samples:
                        self._take(feed, target, family)
        for feed in missing.values():
            self._keep_only(feed, (), set())
        self._scrape += 1

    def _take(self, feed: _Feed, target: Target, family: Family) -> None:
        present, known = set(), feed.known
        for labels, value, suffix in family.samples:
            key = (suffix, *labels.items())
            try:
                series = known[key]
            except KeyError:
                series = known[key] = self._new(target, family.name + suffix, labels)
            if series is not None:
                present.add(series)
                if series.value != value:
                    series.set(self._scrape, value)
        self._keep_only(feed, family.samples, present)

    def _keep_only(self, feed: _Feed, samples: Sequence[Sample], present: set[_Series]) -> None:
        for series in feed.present - present:
            series.set(self._scrape, None)
        feed.samples, feed.present = samples, present

    def _new(self, target: Target, name: str, own: Mapping[str, str]) -> _Series | None:
        labels = {**labels_of(target), **{label: value for label, value in own.items() if value}, NAME: name}
        readers = [one for one in self._named(name) if one.matches(labels)]
        if not readers:
            return None
        series = _Series(labels)
        if series.text not in self._series:
            for selector in readers:
                self._selected[selector].append(len(self._series))
        return self._series.setdefault(series.text, series)

    def written(self) -> Written:
        """Return the series so far."""
        return Written([one.line(self._scrape) for one in self._series.values()], self._selected)


def labels_of(target: Target) -> dict[str, str]:
    """Return the labels that Prometheus adds to each sample of a target."""
    return {"job": target.job, "instance": target.instance, **target.labels}
