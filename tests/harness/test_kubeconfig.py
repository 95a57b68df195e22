import json
import os
import ssl
import sys
import time
from types import SimpleNamespace

import pytest
import yaml

from kchaos.errors import HarnessError, InvalidScenario
from kchaos.harness.clients.kubeconfig import choose, is_kubeconfig
from kchaos.harness.clients.kubeconfig_client import Client, Refused, proxy_for
from kchaos.pki.authority import Authority
from tests.harness.servers import api_server, client_of


@pytest.fixture
def api(tmp_path):
    with api_server(Authority.new("test", time.time()), tmp_path) as server:
        yield server


@pytest.fixture
def cluster(api):
    return api.cluster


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


def page(names, following=""):
    items = [{"metadata": {"name": name}} for name in names]
    return 200, {"kind": "PodList", "apiVersion": "v1", "metadata": {"continue": following}, "items": items}


def test_pages_and_a_list_that_expires(api):
    api.script = [page("a", "2"), page("b", "3"), (410, {}), page("abc")]
    pods = list(client_of(api.cluster).items("/pods", only="x"))
    assert pods == [{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}} for name in "abc"]
    assert api.paths[2:] == ["/pods?limit=500&only=x&continue=3", "/pods?only=x"]


@pytest.mark.parametrize(
    ("script", "error", "said"),
    [
        ([(403, {"message": "not for you"}, "Retry-After: 0")], Refused, "not for you"),
        ([(302, {}, "Location: /")], Refused, "302"),
        ([(200, "<html>")], HarnessError, "no Kubernetes"),
        ([(503, {})], Refused, "503"),
        ([(429, {}, "Retry-After: 0")] * 11, Refused, "429"),
        ([(401, {})], Refused, "log in again"),
        ([page("a", "2"), (401, {}), (401, {})], Refused, "log in again"),
        ([page("a", "2"), (410, {}), (410, {})], Refused, "410"),
    ],
)
def test_refusals(api, script, error, said):
    api.script = list(script)
    with pytest.raises(error, match=said):
        list(client_of(api.cluster).items("/pods"))
    assert len(api.paths) == len(script)


def test_a_busy_server_is_asked_again(api, monkeypatch):
    api.script, waits = [(429, {}, "Retry-After: 2"), (503, {}, "Retry-After: 9999")], []
    monkeypatch.setattr("kchaos.harness.clients.kubeconfig_client.time", SimpleNamespace(sleep=waits.append))
    assert client_of(api.cluster).get("/") == {"shown": None} and waits == [2, 30]


def test_a_token_that_has_expired_is_renewed(api):
    client = client_of(api.cluster, plugin("""import os; print('{"status": {"token": "%s"}}' % os.getpid())"""))
    first = client.get("/")
    assert client.get("/") == first
    api.script = [(401, {})]
    assert client.get("/") not in (first, {"shown": None})


def test_a_plugin_gets_the_cluster_and_gives_both_certificate_and_token(api):
    users = Authority.new("users", time.time())
    api.tls.verify_mode = ssl.CERT_REQUIRED
    api.tls.load_verify_locations(cadata=users.pem[0])
    certificate, key = users.issue("me", now_s=time.time()).pem
    status = f"clientCertificateData={certificate!r}, clientKeyData={key!r}, token=os.environ['KUBERNETES_EXEC_INFO']"
    user = plugin(f"import json, os; print(json.dumps(dict(status=dict({status}))))")
    user["exec"]["provideClusterInfo"] = True
    extensions = [{"name": "client.authentication.k8s.io/exec", "extension": {"audience": "a"}}]
    shown = client_of(api.cluster | {"extensions": extensions}, user).get("/")["shown"]
    assert json.loads(shown.removeprefix("Bearer "))["spec"]["cluster"] == api.cluster | {"config": {"audience": "a"}}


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
