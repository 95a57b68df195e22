"""The API servers' answers against a small history. Whole runs with planted bugs are in tests/engine/modes/on_etcd."""

import pytest

from kchaos.check.property import Context, Monitors
from kchaos.history.record import Mark, Write
from kchaos.properties.store import PROPERTIES
from tests.engine.modes.on_etcd.planted import PLANTED

HISTORY = [
    Write(0, type_, "secrets", "default/a", revision, "user", {}, None)
    for type_, revision in (("ADDED", 5), ("MODIFIED", 7), ("DELETED", 9))
]
ABOUT = {"server": "master-0", "member": "m1", "resource": "secrets", "key": "default/a", "prefix": ""}


def test_every_property_has_a_planted_bug():
    assert {prop.id for prop in PROPERTIES} <= {bug.caught_by for bug in PLANTED}


@pytest.mark.parametrize(
    ("what", "right", "wrong", "ident"),
    [
        ("api-write", {"revision": 7, "based_on": 5}, {"revision": 8}, "KC411"),
        ("api-write", {"revision": 7, "based_on": 5}, {"based_on": 0}, "KC413"),
        ("api-get", {"at_least": 6, "revision": 5}, {"at_least": 7}, "KC412"),
        ("api-get", {"at_least": 5, "revision": 7}, {"at_least": 9}, "KC412"),
        ("api-list", {"at_least": 8, "revision": 7, "checksum": 7}, {"at_least": 9}, "KC412"),
        ("api-list", {"at_least": 0, "revision": 6, "checksum": 5}, {"checksum": 7}, "KC412"),
        ("api-events", {"after": 5, "revisions": [7, 9]}, {"after": 4}, "KC414"),
        ("api-events", {"after": 5, "revisions": [7, 9]}, {"revisions": [9, 7]}, "KC414"),
        ("recovery", {"after_s": 300, "working": True, "stale_rules": []}, {"working": False}, "KC415"),
    ],
)
def test_an_answer_is_right_until_one_field_changes(what, right, wrong, ident):
    def violated(data):
        monitors = Monitors(PROPERTIES, Context())
        for entry in (*HISTORY, Mark(1, what, ABOUT | data)):
            monitors.feed(entry)
        return [prop.id for prop, _ in monitors.finish(2)]

    assert (violated(right), violated(right | wrong)) == ([], [ident])
