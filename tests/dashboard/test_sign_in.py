"""Who gets in, and from where."""

import json
import re
import subprocess
import sys
from urllib.parse import urlsplit

import pytest

from kchaos.dashboard.page import Action
from kchaos.dashboard.pages import ALL
from tests.dashboard.site import links, served, words
from tests.up.running import running

ACCOUNTS = "/api/v1/namespaces/shop/serviceaccounts"


def test_nothing_is_shown_or_done_without_a_sign_in(site):
    stranger = site.client()
    for one in ALL:
        path = re.sub(r"\{[^}]*\}", "nodes", one.path)
        response = stranger.press(path) if isinstance(one, Action) else stranger.get(path)
        assert (response.status_code, "Sign in" in response.text) == (401, True), path
    with stranger.updates("/pods") as updates:
        assert list(updates) == [{}]


def test_the_link_signs_in_the_administrator_and_leaves_the_address(site):
    response = site.client().get(site.link)
    assert str(response.url) == f"{site.url}/overview"
    assert "Signed in as kubernetes-admin" in words(response.text)
    assert site.link.partition("key=")[2] not in response.text
    cookie = response.history[0].headers["set-cookie"]
    assert "HttpOnly" in cookie and "SameSite=lax" in cookie
    assert "script-src 'self'" in response.headers["content-security-policy"]


@pytest.mark.parametrize("key", ["", "old", "ü"])
def test_another_link_does_not(site, key):
    response = site.client().get("/", params={"key": key})
    assert (response.status_code, "Open the newest one" in response.text) == (401, True)


def test_a_token_leads_to_the_page_that_was_asked_for(site):
    client = site.client()
    assert 'name="to" value="/pods?text=web"' in client.get("/pods?text=web").text
    refused = client.press("/sign-in", token="wrong-one", to="/pods?text=web")
    assert "The cluster does not accept this token." in refused.text and "wrong-one" not in refused.text
    assert client.press("/sign-in", token=" shopper-token\n", to="/pods?text=web").url == f"{site.url}/pods?text=web"


@pytest.mark.parametrize("to", ["//localhost/", "/\\localhost", "/\t/localhost", "http://localhost/"])
def test_a_sign_in_leads_to_no_other_site(site, to):
    form = {"token": "shopper-token", "to": to}
    response = site.client().post("/sign-in", data=form, headers={"Origin": site.url}, follow_redirects=False)
    assert response.headers["location"] == "/"


def test_a_sign_out_ends_the_session_and_its_streams(site):
    client, copy = site.signed_in("root-token"), site.client()
    copy.cookies.update(client.cookies)
    with copy.updates("/nodes") as updates:
        assert "node-1" in next(updates)["content"]
        assert client.press("/sign-out").status_code == 401
        assert list(updates)[-1] == {}
    assert "Your sign-in has ended" in copy.get("/nodes").text


def test_a_revoked_token_ends_an_open_page(site):
    site.api(ACCOUNTS, "POST", {"metadata": {"name": "robot"}})
    client = site.signed_in(site.api(f"{ACCOUNTS}/robot/token", "POST", {"spec": {}})["status"]["token"])
    assert "system:serviceaccount:shop:robot may list no nodes" in client.read("/")
    with client.updates("/overview") as updates:
        next(updates)
        site.api(f"{ACCOUNTS}/robot", "DELETE")
        assert list(updates)[-1] == {}
    assert 'no longer accepts you: serviceaccounts "robot" not found.' in words(client.get("/overview").text)


def test_an_expired_token_presses_no_button(site):
    secrets, name = "/api/v1/namespaces/kube-system/secrets", "bootstrap-token-abcdef"
    data = {"token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true"}
    secret = {"metadata": {"name": name}, "type": "bootstrap.kubernetes.io/token", "stringData": data}
    site.api(secrets, "POST", secret)
    client = site.signed_in("abcdef.0123456789abcdef")
    site.api(f"{secrets}/{name}", "PUT", secret | {"stringData": data | {"expiration": "2020-01-01T00:00:00Z"}})
    response = client.press("/scale", "/workloads")
    assert (response.status_code, "You are signed out" in response.text) == (401, True)
    assert 'name="to" value="/workloads"' in response.text


@pytest.mark.parametrize("origin", [None, "null", "http://127.0.0.1:1", "http://shop.example"])
def test_a_form_of_another_origin_is_refused(site, origin):
    response = site.admin.post("/time/pause", headers={"Origin": origin} if origin else {})
    assert response.status_code == 403
    assert "paused" not in site.admin.read("/nodes")


@pytest.mark.parametrize(("host", "status"), [("shop.example", 421), ("localhost.example", 421), ("localhost:9", 401)])
def test_only_the_names_of_loopback_are_answered(site, host, status):
    assert site.admin.get("/nodes", headers={"Host": host}).status_code == status


def test_a_second_dashboard_on_the_port_takes_another_and_has_its_own_cookie(site):
    port = urlsplit(site.url).port
    with served("--api-only", "--dashboard-port", port) as second:
        assert f"can't have port {port} (address already in use), and takes a free one" in second.up.errors()
        client = site.client(site.link)
        for url in (second.link, site.url, second.url):
            assert client.get(url).status_code == 200
        assert not {"/faults", "/story", "/network"} & set(links(second.admin.get("/").text))
        assert "--api-only</code> does not have this" in second.admin.get("/story").text
        with second.admin.updates("/overview") as updates:
            next(updates)
            assert second.up.stop() == 143, "an open page does not hold up the end"
        assert second.up.errors().splitlines()[1:] == ["", "terminated"]


def test_without_a_dashboard():
    with running("--api-only", "--no-dashboard") as up:
        assert "dashboard" not in up.ready


def test_the_start_imports_no_library_of_the_pages():
    code = "import json, sys, kchaos.dashboard.server; print(json.dumps(list(sys.modules)))"
    modules = json.loads(subprocess.run([sys.executable, "-c", code], capture_output=True, check=True).stdout)
    assert not {"starlette", "jinja2", "kchaos.dashboard.app"} & set(modules)
