"""Marks for single cases of a parametrized test."""

from typing import Any

import pytest


def soak(*values: Any) -> list[Any]:
    """Return values of one parameter that only `make soak` tries, because a case like them runs in CI."""
    return [pytest.param(one, marks=pytest.mark.soak) for one in values]
