"""A client that installs webhooks in an API server, and keeps what it and they are told."""

import json
import ssl
import time
from base64 import b64decode
from contextlib import closing, contextmanager
from http.client import HTTPSConnection
from typing import NamedTuple
from urllib.parse import urlsplit

from kchaos.harness.clients.kubeconfig import entries, read
from kchaos.up.clients.kubeconfig import NAME
from tests.up.client import eventually
from tests.up.running import running

TOKEN = "webhook-tests"
DEFAULT = "/api/v1/namespaces/default"
MAPS, PODS = f"{DEFAULT}/configmaps", f"{DEFAULT}/pods"
CONFIGURATIONS = "/apis/admissionregistration.k8s.io/v1/{}webhookconfigurations"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
POD_SPEC = {"containers": [{"name": "app", "image": "app:1"}]}
MERGE, APPLY = "application/merge-patch+json", "application/apply-patch+yaml"


def named(name, **fields):
    return {"metadata": {"name": name}, **fields}


class Answer(NamedTuple):
    code: int
    body: dict
    warnings: list

    @property
    def message(self):
        return self.body["message"]


class Stage:
    """``settle_s`` is how long the server needs to notice a configuration."""

    def __init__(self, url, ca_pem, token, server, settle_s=0.0):
        self.server, self.settle_s, self.log = server, settle_s, []
        self._address, self._token = urlsplit(url).netloc, token
        self._context = ssl.create_default_context(cadata=ca_pem)

    @contextmanager
    def opened(self, method, path, body=None, content_type="application/json"):
        headers = {"Content-Type": content_type, "Authorization": f"Bearer {self._token}", "User-Agent": "test"}
        with closing(HTTPSConnection(self._address, context=self._context, timeout=90)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            with connection.getresponse() as response:
                yield response

    def quietly(self, method, path, body=None, content_type="application/json"):
        with self.opened(method, path, body, content_type) as response:
            return Answer(response.status, json.load(response), response.headers.get_all("Warning", []))

    def _code(self, path):
        with self.opened("GET", path) as response:  # an unknown path is answered in plain text
            return response.status

    def must(self, *args):
        answer = self.quietly(*args)
        assert answer.code < 300, answer
        return answer.body

    def __call__(self, method, path, body=None, content_type="application/json"):
        """Send a request, and log its answer with the reviews that it has caused."""
        before = len(self.server.seen)
        answer = self.quietly(method, path, body, content_type)
        self.log.append({"request": f"{method} {path}", **answer._asdict(), "seen": self.server.seen[before:]})
        return answer

    @contextmanager
    def hooks(self, mutating=(), validating=()):
        given = {CONFIGURATIONS.format("mutating"): mutating, CONFIGURATIONS.format("validating"): validating}
        for path, hooks in given.items():
            self.must("POST", path, named("test", webhooks=list(hooks)))
        time.sleep(self.settle_s)
        self.server.seen.clear()
        try:
            yield
        finally:
            for path in given:
                self.must("DELETE", f"{path}/test")
            time.sleep(self.settle_s)

    def define(self, plural, answer=None, **version):
        """Define a kind with spec.size in v1, which is stored, and spec.count in v2. Return the URLs of both."""

        def entry(name, field):
            fields = {field: {"type": "integer"}, "color": {"type": "string", "default": "red"}}
            schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": fields}}}
            more = version if name == "v2" else {}
            return {
                "name": name,
                "served": True,
                "storage": name == "v1",
                "schema": {"openAPIV3Schema": schema},
                **more,
            }

        names, versions = {"plural": plural, "kind": plural[:-1].title()}, [entry("v1", "size"), entry("v2", "count")]
        spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions}
        if answer is not None:
            webhook = {"conversionReviewVersions": ["v1"], "clientConfig": self.server.client_config(plural, answer)}
            spec["conversion"] = {"strategy": "Webhook", "webhook": webhook}
        self.must("POST", DEFINITIONS, named(f"{plural}.example.com", spec=spec))
        urls = [f"/apis/example.com/{one}/namespaces/default/{plural}" for one in ("v1", "v2")]
        eventually(lambda: self._code(urls[0]) == 200)
        return urls


def custom(url, name, **spec):
    """Return an object for a URL of :meth:`Stage.define`."""
    parts = url.split("/")
    return named(name, apiVersion=f"example.com/{parts[3]}", kind=parts[-1][:-1].title(), spec=spec)


def convert(request):
    """Answer for the kinds of :meth:`Stage.define`."""
    wanted = request["desiredAPIVersion"]
    renamed = {"size": "count"} if wanted.endswith("v2") else {"count": "size"}
    return {
        "convertedObjects": [
            {
                **obj,
                "apiVersion": wanted,
                "spec": {renamed.get(key, key): one for key, one in obj.get("spec", {}).items()},
            }
            for obj in request["objects"]
        ]
    }


@contextmanager
def staged(folder, server, *arguments):
    """Run `kchaos up`, and yield it with a stage."""
    (tokens := folder / "users.csv").write_text(f"{TOKEN},admin,admin,system:masters\n", encoding="utf-8")
    with running("--token-file", tokens, *arguments) as up:
        ca_pem = b64decode(entries(read(up.kubeconfig), "cluster")[NAME]["certificate-authority-data"]).decode()
        yield up, Stage(up.url, ca_pem, TOKEN, server)
