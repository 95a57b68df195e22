"""kchaos sends the reviews that a real kube-apiserver sends, and makes the same of the answers."""

import json
import re

import pytest

from kchaos.etcd.cluster.ports import HOST
from kchaos.etcd.cluster.single import Member
from tests.engine.modes.on_etcd.real_apiserver import real_apiserver
from tests.etcd.wal.real import put, workspace
from tests.up.webhooks.server import serving
from tests.up.webhooks.stage import Stage, staged
from tests.up.webhooks.stories import STORIES

pytestmark = [pytest.mark.soak, pytest.mark.needs("kube-apiserver", "etcd")]
_VARYING = {
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "UID",
    r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ": "TIME",
    r'"(resourceVersion|token)": "[^"]*"': r'"\1": ""',
    r"(kube-api-access|made)-[a-z0-9]{5}": r"\1-RANDOM",
}


def comparable(entry):
    text = json.dumps(entry, sort_keys=True, indent=1)
    for pattern, replacement in _VARYING.items():
        text = re.sub(pattern, replacement, text)
    return text


@pytest.fixture(scope="module")
def stages(tmp_path_factory):
    folder = tmp_path_factory.mktemp("webhooks")
    like_the_real = "--api-only", "--kubernetes", "1.34"
    with workspace("etcd") as space, serving(folder) as server, staged(folder, server, *like_the_real) as (_, ours):
        etcd = Member(space, space.address("m1"))
        etcd.start()
        put(etcd, "ready")
        with real_apiserver(etcd.endpoint, folder, calls_webhooks=True) as real:
            ca_pem = real.certificate.read_text(encoding="utf-8")
            yield Stage(f"https://{HOST}:{real.port}", ca_pem, real.token, server, settle_s=1.0), ours


@pytest.mark.parametrize("story", STORIES)
def test_reviews_and_answers_are_equal(stages, story):
    for stage in stages:
        stage.log.clear()
        story(stage)
    for real, ours in zip(*(stage.log for stage in stages), strict=True):
        assert comparable(ours) == comparable(real)
