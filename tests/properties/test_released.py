"""Patching the models or editing their files is detected; merely using them is not."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from kchaos.models.controllers import podgc, replicaset_victims
from kchaos.properties.released import digests, edited, replaced, unaltered
from tests.engine.campaign.races.planted import RACES
from tests.mutants.registry import MUTANTS


@pytest.mark.slow
def test_every_planted_bug_is_noticed() -> None:
    """Replaced functions, methods and constants are detected until they are restored."""
    unseen = []
    for one in (*MUTANTS, *RACES):
        with pytest.MonkeyPatch.context() as patch:
            one.plant(patch)
            if not replaced():
                unseen.append(one.name)
    assert unseen == []
    assert replaced() == []


def test_exchanged_code_and_tables_that_are_changed_in_place_are_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(podgc.PodGarbageCollector._doomed, "__code__", (lambda self: None).__code__)
        assert replaced() == ["kchaos.models.controllers.podgc.PodGarbageCollector._doomed"]
    with monkeypatch.context() as patch:
        patch.setitem(replicaset_victims._PHASE, "Running", 0)
        assert replaced() == ["kchaos.models.controllers.replicaset_victims._PHASE"]
        assert not unaltered()
    assert replaced() == []


def test_files_are_compared_whatever_their_line_ends(tmp_path: Path) -> None:
    models, file = tmp_path / "models", tmp_path / "released.json"
    (models / "node").mkdir(parents=True)
    (models / "a.py").write_bytes(b"x = 1\n")
    (models / "node" / "b.py").write_bytes(b"y = 1\n")
    assert edited(file, models) == []  # no digests yet
    file.write_text(json.dumps(digests(models)), encoding="utf-8")
    (models / "a.py").write_bytes(b"x = 1\r\n")
    assert edited(file, models) == []
    (models / "node" / "b.py").write_bytes(b"y = 2\n")
    (models / "c.py").write_bytes(b"")
    assert edited(file, models) == ["c.py", "node/b.py"]
