"""Equal facts share a line, and the journal stays small."""

import pytest

from kchaos.dashboard.story import lines
from kchaos.dashboard.story.lines import Fact, Journal, Shift, Sort
from kchaos.dashboard.story.requests import Requests, percent, seconds

MADE, READY = Sort("made", "pods"), Sort("ready", "pods")


def told(journal):
    return [(one.sort.text, [key for group in one.groups.values() for key in group.notes]) for one in journal.lines]


def journal_of(*facts):
    journal = Journal()
    for at_s, sort, key in facts:
        journal.add(at_s, Fact(sort, key))
    return journal


def test_facts_join_a_line_only_soon_after_it():
    journal = journal_of((0, MADE, "a"), (0, READY, "a"), (1, MADE, "b"), (9, MADE, "c"))
    assert told(journal) == [("made", ["a", "b"]), ("ready", ["a"]), ("made", ["c"])]


def test_what_happens_to_one_object_stays_in_order():
    journal = journal_of((0, READY, "a"), (0, MADE, "b"), (0, READY, "b"))
    assert told(journal) == [("ready", ["a"]), ("made", ["b"]), ("ready", ["b"])]


def test_what_repeats_for_a_day_is_summed_up_until_the_next_cause():
    journal = journal_of(*((300 * turn, sort, "a") for turn in range(288) for sort in (MADE, READY)))
    assert len(journal.lines) == 10
    assert sum(one.times for one in journal.lines) == 576
    journal.begin()
    journal.add(300 * 288, Fact(MADE, "a"))
    assert len(journal.lines) == 11


def test_a_number_that_keeps_changing_shows_its_extremes():
    journal = Journal()
    for shift in (Shift(3, 2), Shift(2, 1), Shift(4, 3)):
        journal.add(0, Fact(MADE, "a", shift))
    assert journal.lines[0].groups[""].notes == {"a": Shift(4, 1)}


@pytest.mark.parametrize(("limit", "kept"), [("MAX_LINES", 10), ("MAX_NAMES", 5)])
def test_the_oldest_lines_go(monkeypatch, limit, kept):
    monkeypatch.setattr(lines, limit, 10)
    journal = journal_of(*((turn, Sort(str(turn), "pods"), key) for turn in range(100) for key in "ab"))
    assert [text for text, _ in told(journal)] == [str(turn) for turn in range(100 - kept, 100)]
    assert len(journal._open) == kept


def test_a_copy_does_not_grow_with_the_original():
    journal = journal_of((0, MADE, "a"))
    copy = journal.copy()
    journal.add(0, Fact(MADE, "b"))
    assert (told(journal), told(copy)) == ([("made", ["a", "b"])], [("made", ["a"])])


def test_failing_requests_are_told_when_they_begin_get_worse_and_end():
    facts = []
    requests = Requests(None, lambda at_s, fact: facts.append((at_s, fact.sort.text.split()[0], fact.note)), {})
    for at_s, share in enumerate((1.0, 0.5, 0.55, 1.0, 0.3, 0.0)):
        requests.outcome(at_s, ("services", "shop/web"), {"timeout": share} if share else {})
    assert facts == [(0, "all", ()), (3, "all", ()), (5, "requests", ("after 5 s",))]


def test_figures():
    assert [seconds(one) for one in (0.04, 1.25, 59.6, 354, 7500)] == [
        "0 s",
        "1.2 s",
        "1 min",
        "5 min 54 s",
        "2 h 5 min",
    ]
    assert [percent(one) for one in (0.0002, 1 / 3, 0.998, 1)] == ["0.02 %", "33 %", "99.8 %", "100 %"]
