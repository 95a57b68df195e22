"""For each finding the scenario that shows it, as small as can be, its story, and what the corpus keeps of it.

What several steps brought about is shrunk first: nobody reads a dozen faults. The tries are shared by all findings, the worst first; when they
are spent, the rest is told as it was found.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

import msgspec

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding, fingerprint
from kchaos.engine.campaign.examples import Example, Variants, example, label_of
from kchaos.engine.findings.grouping import Shown
from kchaos.engine.findings.shrink import TRIES
from kchaos.engine.findings.shrink_system import Systems, Wanted, shrink_scenario
from kchaos.engine.simulation.session import Outcome, run
from kchaos.engine.story.sentences import Sentence, numbered, sentences
from kchaos.history.record import Run
from kchaos.scenario import Scenario

STORIES = 25
"""Findings that get a story and a replay file; more than a person reads."""
KEPT = 3
"""Failures that are kept in the corpus, of one run; each costs tries."""
SMALLER = 30
"""Tries that making the system of a kept failure smaller may take."""
SUFFIX = ".scenario.json"
PATIENCE_S = 2.0
"""For how long stories are told after an interruption."""


class Replay(NamedTuple):
    """The scenario that shows a finding, and its run."""

    name: str
    scenario: Scenario
    run: Run
    sentences: Sequence[Sentence] = ()
    """Its story."""


class Told(NamedTuple):
    """Findings with stories; their replays by fingerprint; by name scenarios for the corpus, and those of findings whose story is not told."""

    findings: list[Finding]
    replays: dict[str, Replay]
    corpus: dict[str, Scenario]
    scenarios: dict[str, Scenario]
    stopped: KeyboardInterrupt | None = None
    """What ended it early, if somebody did: then some stories are not told."""


def name_of(finding: Finding) -> str:
    """Return what the files of a finding begin with."""
    return f"{finding.id}-{finding.fingerprint[:8]}"


def named(scenario: Scenario, finding: Finding) -> Scenario:
    """Return a scenario that says what it shows."""
    return msgspec.structs.replace(scenario, name=f"{finding.id} {finding.property}: {finding.summary}"[:200])


class _Teller:
    def __init__(self, variants: Variants, tries: int, until: Callable[[], bool]) -> None:
        self._variants = variants
        self._left = tries
        self._until = until
        self._runs: dict[int, Outcome] = {}
        self._shown: dict[str, Wanted] = {}
        self.stopped: KeyboardInterrupt | None = None
        """What ended the search for smaller scenarios, if somebody did."""

    def replay(self, finding: Finding, one: Example) -> tuple[Finding, Replay]:
        """Return a finding as its smallest scenario shows it, with its story, and that scenario with its run."""
        finding, scenario, its_run = self._smallest(finding, one)
        found = Replay(name_of(finding), named(scenario, finding), its_run, sentences(its_run, finding.object))
        return msgspec.structs.replace(finding, story=tuple(numbered(found.sentences))), found

    def outcome(self, one: Example) -> Outcome:
        """Run an example again, once."""
        if one.number not in self._runs:
            self._runs[one.number] = example(self._variants, one.number, one.case)[1]
        return self._runs[one.number]

    def _smallest(self, finding: Finding, one: Example) -> tuple[Finding, Scenario, Run]:
        """Return a finding as its smallest scenario shows it, that scenario, and its run; as it ran if nothing smaller shows the same."""
        scenario, outcome = self._variants.whole(one.case), self.outcome(one)
        wanted = self._wanted(finding, outcome)
        if wanted is not None:
            self._shown[finding.fingerprint] = wanted
        if wanted is None or len(one.steps) <= 1 or self._left <= 0 or self._until():
            return finding, scenario, outcome.run
        system, booted = self._variants.of(one.case)
        systems = Systems()
        systems.add(scenario, system, booted)
        found = shrink_scenario(scenario, wanted, systems, tries=min(TRIES, self._left), whole=False, stop=self._until)
        self._left -= found.tried
        self.stopped = found.stopped
        if found.scenario == scenario:
            return finding, scenario, outcome.run
        again = run(system, booted, found.scenario)
        violation = wanted.best(again.violations)
        assert violation is not None, "the shrinker returned what does not fail"
        figures = {
            **violation.figures,
            "shrunk_from": len(one.steps),
            "shrunk_to": len(found.scenario.steps),
            "tries": found.tried,
        }
        told = msgspec.structs.replace(
            finding,
            summary=violation.summary,
            fault=label_of(found.scenario.steps),
            t=round(violation.t, 3),
            figures=figures,
            advice=violation.advice,
            object=violation.object,
        )
        return told, found.scenario, again.run

    @staticmethod
    def _wanted(finding: Finding, outcome: Outcome) -> Wanted | None:
        """Return what a smaller scenario must show too; None for remarks: they are told as they were found."""
        if finding.severity is Severity.INFO:
            return None
        shown = (
            Wanted.of(prop, one)._replace(no_worse=True)
            for prop, one in outcome.violations
            if prop.id == finding.id
            and one.severity is finding.severity
            and one.object == finding.object
            and fingerprint(prop.id, one.root or one.object) == finding.fingerprint
        )
        return next(shown, None)

    def kept(self, finding: Finding, scenario: Scenario) -> Scenario:
        """Return a scenario on a smaller system, for the corpus."""
        wanted = self._shown.get(finding.fingerprint)
        if wanted is None or self.stopped is not None or self._left <= 0 or self._until():
            return scenario
        try:
            found = shrink_scenario(scenario, wanted, tries=min(SMALLER, self._left), steps=False, stop=self._until)
        except KeyboardInterrupt as stop:
            self.stopped = stop
            return scenario
        self._left -= found.tried
        self.stopped = found.stopped
        return found.scenario


def tell(
    variants: Variants,
    shown: Sequence[Shown],
    *,
    fail_on: Severity = Severity.ERROR,
    known: Sequence[str] = (),
    tries: int = TRIES,
    interrupted: bool = False,
    until: Callable[[], bool] = lambda: False,
    smaller: bool = True,
) -> Told:
    """Tell the stories of findings. ``known``: beginnings of fingerprints that the corpus has already; ``until``: no more tries when it says so.

    ``smaller``: whether what the corpus keeps is made to fail on a smaller cluster. ``interrupted``: somebody waits for the end: stories are
    told for :data:`PATIENCE_S`, as the runs were. An interruption meanwhile ends the telling; each finding keeps the scenario that showed it.
    """
    begun = time.monotonic()
    teller = _Teller(variants, 0 if interrupted else tries, until)
    told = Told([], {}, {}, {})
    for finding, one in shown:
        if one is None or len(told.replays) + len(told.scenarios) >= STORIES:
            told.findings.append(finding)
            continue
        name = name_of(finding)
        replay = None
        if teller.stopped is None and not (interrupted and time.monotonic() - begun > PATIENCE_S):
            try:
                finding, replay = teller.replay(finding, one)
            except KeyboardInterrupt as stop:
                teller.stopped = stop
        told.findings.append(msgspec.structs.replace(finding, replay=f"{name}{SUFFIX}"))
        if replay is None:
            told.scenarios[name] = named(variants.whole(one.case), finding)
        else:
            told.replays[finding.fingerprint] = replay
        new = not any(
            one.startswith(print_) for one in (finding.fingerprint, *finding.earlier) for print_ in known if print_
        )
        if finding.fails(fail_on) and one.steps and new and len(told.corpus) < KEPT:
            scenario = replay.scenario if replay is not None else told.scenarios[name]
            told.corpus[name] = teller.kept(finding, scenario) if smaller else scenario
    return told._replace(stopped=teller.stopped)
