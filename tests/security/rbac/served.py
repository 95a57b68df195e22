"""A client of the tests' own `kchaos up` that can be anybody."""

import base64
import json
import re
import socket
from contextlib import closing
from http.client import HTTPSConnection
from urllib.parse import urlencode, urlsplit

from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect

from kchaos.harness.clients.kubeconfig import choose
from kchaos.harness.clients.kubeconfig_client import Credentials, credentials, tls_context


class Forbidden(Exception):
    pass


def url(obj, below=None):
    """Return the URL of an object's collection; with ``below``, of the object or its subresource."""
    plural = re.sub("s$", "se", re.sub("y$", "ie", obj["kind"].lower())) + "s"
    space = obj["metadata"].get("namespace")
    start = f"/api{'s' * ('/' in obj['apiVersion'])}/{obj['apiVersion']}{f'/namespaces/{space}' if space else ''}"
    return f"{start}/{plural}" + ("" if below is None else f"/{obj['metadata']['name']}/{below}".rstrip("/"))


class Actor:
    def __init__(self, address, authority, tls, headers):
        self._address, self._authority, self._tls, self._headers = address, authority, tls, headers

    @classmethod
    def administrator(cls, kubeconfig):
        access = choose(kubeconfig)
        authority = access.cluster.content("certificate-authority")
        return cls(
            urlsplit(access.cluster.text("server")).netloc, authority, tls_context(authority, credentials(access)), {}
        )

    def showing(self, token="", certificate=b"", key=b""):
        tls = tls_context(self._authority, Credentials(certificate, key))
        return Actor(self._address, self._authority, tls, {"Authorization": f"Bearer {token}"} if token else {})

    def impersonating(self, user, group=""):
        headers = {**self._headers, "Impersonate-User": user, **({"Impersonate-Group": group} if group else {})}
        return Actor(self._address, self._authority, self._tls, headers)

    def send(self, method, path, body=None):
        media = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with closing(HTTPSConnection(self._address, context=self._tls, timeout=60)) as connection:
            connection.request(
                method, path, None if body is None else json.dumps(body), {**self._headers, "Content-Type": media}
            )
            response = connection.getresponse()
            text = response.read().decode()
        if response.status == 403:
            raise Forbidden(text)
        return response.status, text

    def __call__(self, method, path, body=None):
        status, text = self.send(method, path, body)
        assert status < 300, text
        return json.loads(text)

    def create(self, obj):
        return self("POST", url(obj), obj)

    def get(self, obj):
        return self("GET", url(obj, ""))

    def patch(self, obj, change, below=""):
        return self("PATCH", url(obj, below), change)

    def token(self, space, name):
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        return self("POST", f"/api/v1/namespaces/{space}/serviceaccounts/{name}/token", body)["status"]["token"]

    def stream(self, pod, below, typed="", **query):
        """Return the first output of exec or attach."""
        address = f"wss://{self._address}{url(pod, below)}?{urlencode({'stdout': 'true', **query}, doseq=True)}"
        host, _, port = self._address.partition(":")
        options = {"ssl": self._tls, "subprotocols": ["v4.channel.k8s.io"], "additional_headers": self._headers}
        try:
            with connect(address, sock=socket.create_connection((host, int(port))), **options) as channel:
                if typed:
                    channel.send(b"\0" + typed.encode())
                return next(one[1:].decode() for one in channel if one[0] == 1 and one[1:])
        except InvalidStatus as error:
            assert error.response.status_code == 403, error.response.body
            raise Forbidden(address) from None


def decoded(text):
    return base64.b64decode(text).decode()
