"""What the tests of all clients use."""

import time
from pathlib import Path

import yaml

HERE = Path(__file__).parent
DEPLOYMENT, SERVICE, CONFIG_MAP = yaml.safe_load_all((HERE / "files" / "web.yaml").read_bytes())
WITHIN_S = 60.0


def soon(condition):
    """Return the first true result of a function."""
    until_s = time.monotonic() + WITHIN_S
    while not (found := condition()):
        assert time.monotonic() < until_s
        time.sleep(0.1)
    return found
