"""A new cluster for each test, fast enough that nobody waits for a pod."""

import pytest

from tests.up.running import running


@pytest.fixture
def up():
    with running("--speed", "20") as cluster:
        yield cluster
