"""properties/released.json lists the shipped files of the models; `make released` rewrites it."""

from __future__ import annotations

from kchaos.properties.released import edited


def test_the_models_are_those_that_are_listed() -> None:
    """Otherwise users would get errors for what can only be a bug in kchaos."""
    assert edited() == [], "models/ has changed: run `make released`, and commit properties/released.json with it"
