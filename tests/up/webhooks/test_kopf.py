"""The validating and mutating handlers of an unmodified operator."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.up.client import eventually
from tests.up.webhooks.stage import MERGE, custom


@pytest.mark.soak
def test_a_kopf_operator_defaults_and_refuses(cluster, tmp_path):
    up, stage, _ = cluster
    v1, v2 = stage.define("sprockets")
    (tmp_path / "ca.pem").write_text(stage.server.ca_pem, encoding="utf-8")
    env = {**up.env, "HOME": str(tmp_path), "HOOK_PEM": str(stage.server.pem), "HOOK_CA": str(tmp_path / "ca.pem")}
    command = [sys.executable, "-m", "kopf", "run", "-A", "--standalone", Path(__file__).with_name("kopf_operator.py")]
    with subprocess.Popen(command, env=env, cwd=tmp_path) as operator:
        try:
            eventually(lambda: stage("POST", f"{v1}?dryRun=All", custom(v1, "a", size=1)).warnings)
            eventually(lambda: stage("POST", f"{v1}?dryRun=All", custom(v1, "a")).code == 201)
            made = stage("POST", v1, custom(v1, "a"))
            assert (made.body["spec"]["size"], made.warnings) == (3, ['299 - "sprockets are old"'])
            refused = stage("PATCH", f"{v1}/a", {"spec": {"size": 11}}, MERGE)
            assert (refused.code, refused.message.endswith("denied the request: too large for admin")) == (422, True)
        finally:
            operator.kill()
    assert "connection refused" in stage("POST", v2, custom(v2, "b")).message
