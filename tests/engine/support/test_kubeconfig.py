import base64
import json
import os
import ssl
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import yaml

from kchaos.engine.support.kubeconfig import choose, is_kubeconfig
from kchaos.engine.support.kubeconfig_client import Client, Refused, proxy_for
from kchaos.errors import HarnessError, InvalidScenario
from kchaos.pki.authority import Authority

ANSWERS = {
    "/pods?limit=500": (
        200,
        {"kind": "PodList", "apiVersion": "v1", "metadata": {"continue": "2"}, "items": [{"n": 1}]},
    ),
    "/pods?limit=500&continue=2": (200, {"kind": "PodList", "apiVersion": "v1", "items": [{"n": 2}]}),
    "/forbidden": (403, {"message": "not for you"}),
    "/moved": (302, {}),
    "/page": (200, "<html>"),
}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        status, body = ANSWERS.get(self.path, (200, {"shown": self.headers["Authorization"]}))
        self.wfile.write(f"HTTP/1.0 {status} X\r\nLocation: /\r\n\r\n{json.dumps(body)}".encode())


class Server(HTTPServer):
    def finish_request(self, request, client_address):
        with suppress(OSError), self.tls.wrap_socket(request, server_side=True) as secure:  # some do not trust it
            super().finish_request(secure, client_address)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    authority, pem = Authority.new("test", time.time()), tmp_path_factory.mktemp("server") / "server.pem"
    pem.write_text("".join(authority.issue("api", now_s=time.time(), usages=["server auth"], hosts=["api"]).pem))
    with Server(("127.0.0.1", 0), Handler) as server:
        server.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.tls.load_cert_chain(pem)
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        yield {
            "server": f"https://127.0.0.1:{server.server_port}",
            "tls-server-name": "api",
            "certificate-authority-data": base64.b64encode(authority.pem[0].encode()).decode(),
        }
        server.shutdown()
        thread.join()


def config(path, cluster, user, name="a", encoding="utf-8"):
    entries = {"cluster": cluster, "user": user, "context": {"cluster": name, "user": name}}
    listed = {f"{what}s": [{"name": name, what: fields}] for what, fields in entries.items()}
    path.write_text(yaml.safe_dump({**listed, "current-context": name}), encoding=encoding)
    return path


def plugin(code):
    return {"exec": {"command": sys.executable, "args": ["-Sc", code], "env": [{"name": "WORD", "value": "made"}]}}


def test_the_first_file_of_a_list_wins(tmp_path, monkeypatch):
    files = [config(tmp_path / name, {"server": name}, {}, name[0], "utf-16") for name in ("a1", "a2", "b")]
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, [tmp_path / "gone", *files])))
    assert [choose(None, name).cluster.text("server") for name in (None, "b")] == ["a1", "b"]
    assert [is_kubeconfig(one) for one in (files[0], tmp_path, tmp_path / "gone")] == [True, False, False]
    with pytest.raises(InvalidScenario, match=r"no context bb \(did you mean b\?\)"):
        choose(None, "bb")


@pytest.mark.parametrize(
    ("user", "shown"),
    [
        ({"token": "plain"}, "Bearer plain"),
        ({"tokenFile": "token"}, "Bearer filed"),
        (plugin("""import os; print('{"status": {"token": "%s"}}' % os.environ["WORD"])"""), "Bearer made"),
        ({}, None),
    ],
)
def test_credentials(tmp_path, cluster, user, shown):
    (tmp_path / "token").write_text("filed\n")
    assert Client(choose(config(tmp_path / "config", cluster, user))).get("/") == {"shown": shown}


def test_pages_and_refusals(tmp_path, cluster):
    client = Client(choose(config(tmp_path / "config", cluster, {})))
    assert list(client.items("/pods")) == [{"apiVersion": "v1", "kind": "Pod", "n": n} for n in (1, 2)]
    for path, error, said in (
        ("/forbidden", Refused, "not for you"),
        ("/moved", Refused, "302"),
        ("/page", HarnessError, "no Kubernetes"),
    ):
        with pytest.raises(error, match=said):
            client.get(path)


@pytest.mark.parametrize(
    ("change", "user", "error", "said"),
    [
        ({"tls-server-name": "other"}, {}, HarnessError, "can't trust"),
        ({"server": "https://:x"}, {}, InvalidScenario, "its server is no URL"),
        ({"certificate-authority-data": "?"}, {}, InvalidScenario, "not base64"),
        ({}, {"client-certificate": "gone.crt"}, InvalidScenario, "can't read .*gone.crt"),
        ({}, {"client-certificate-data": "AAAA"}, InvalidScenario, "no valid PEM"),
        ({}, {"token": "two\nlines"}, InvalidScenario, "HTTP does not allow"),
        ({}, {"exec": {"command": "./gone", "installHint": "get it"}}, InvalidScenario, r"can't start .*\(get it\)"),
        ({}, plugin("raise SystemExit(3)"), HarnessError, "exit code 3"),
        ({}, plugin("print(1)"), HarnessError, "neither a token nor a certificate"),
    ],
)
def test_mistakes(tmp_path, cluster, change, user, error, said):
    with pytest.raises(error, match=said):
        Client(choose(config(tmp_path / "config", cluster | change, user))).get("/")


def test_which_hosts_go_through_a_proxy(monkeypatch):
    monkeypatch.setenv("HTTPS_PROXY", "proxy")
    monkeypatch.setenv("NO_PROXY", ".inside.test, 192.0.2.0/24")
    hosts = ("api.inside.test", "192.0.2.7", "127.0.0.1", "localhost", "notinside.test", "198.51.100.1")
    assert [proxy_for(host) for host in hosts] == ["", "", "", "", "proxy", "proxy"]
    assert proxy_for("localhost", "stated") == "stated"
