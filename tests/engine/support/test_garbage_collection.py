"""The garbage collector is paused while a run is checked, and restored afterwards, even after an error."""

from __future__ import annotations

import gc

import pytest

from kchaos.engine.support.workers import gc_paused


@pytest.mark.parametrize("before", [True, False])
def test_the_collector_is_restored(before: bool) -> None:
    was = gc.isenabled()
    try:
        (gc.enable if before else gc.disable)()
        with pytest.raises(ZeroDivisionError), gc_paused():
            assert not gc.isenabled()
            _ = 1 / 0
        assert gc.isenabled() is before
    finally:
        (gc.enable if was else gc.disable)()
