"""`kchaos conform --server` counts what differs, and says what is wrong with its arguments."""

import json
from contextlib import closing

import pytest

from kchaos.cli import run_cli
from kchaos.engine.up.api_only import api_only
from kchaos.models.conform.api.users import USERS
from kchaos.real.ports import HOST, Ports

STORY = [
    {"story": "three", "kind": "api", "group": "health"},
    {"n": 1, "as": "admin", "path": "/apis/apps/v1/deployments/x/y/z", "status": 200},
    {"n": 2, "as": "admin", "path": "/apis/apps/v1", "response": {}},
    {"n": 3, "as": "admin", "path": "/apis/apps/v1", "response": "<any>"},
    {"n": 4, "as": "admin", "path": "/@1.metadata.uid"},
]


@pytest.fixture
def story(tmp_path):
    file = tmp_path / "three.jsonl"
    file.write_text("\n".join(map(json.dumps, STORY)), encoding="utf-8")
    return str(file)


def test_a_server_by_url(story, tmp_path, capsys):
    (tmp_path / "mine").write_text('{"admin": "other"}', encoding="utf-8")
    with api_only({"other": USERS["admin-token"].identity()}) as url:
        arguments = ["conform", "--server", url, "--tokens", str(tmp_path / "mine"), story]
        assert run_cli([*arguments, "--json"]) == 1
        result = json.loads(capsys.readouterr().out)
        assert run_cli([*arguments, "-v"]) == 1
    assert result["requests"] == {"of": 4, "status_equal": 2, "body_equal": 1}
    assert result["groups"] == {"health": {**result["requests"], "stories": 1}}
    assert [one["n"] for one in result["stories"][0]["failed"]] == [1, 2, 4]
    assert "not sent: the answer to request 1 has no metadata.uid" in capsys.readouterr().out


def test_no_server(story, capsys):
    with closing(Ports()) as ports:
        assert run_cli(["conform", "--server", f"https://{HOST}:{ports.take()}", story]) == 4
    assert "can't reach" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        ([], "need --server self"),
        (["--server", "slef"], "write self"),
        (["--server", "https://127.0.0.1:port"], "is not a URL"),
        (["--server", "self", "--log", "x"], "leave out --log"),
        (["--server", "self", "--ca", "x"], "leave out --tokens and --ca"),
        (["--tokens", "x"], "add --server URL"),
        (["--server", "https://127.0.0.1:1", "--tokens", "missing"], "can't read it"),
        (["--server", "https://127.0.0.1:1", "--ca", "missing"], "PEM"),
    ],
)
def test_wrong_usage(arguments, says, story, tmp_path, capsys):
    assert run_cli(["conform", *arguments, str(tmp_path)]) == 2
    assert says in capsys.readouterr().err
