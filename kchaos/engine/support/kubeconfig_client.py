"""A client that only reads from the cluster of a kubeconfig. It sends nothing but GET, and follows no redirect.

Sources: client-go/transport/{transport,round_trippers}.go, client-go/plugin/pkg/client/auth/exec/exec.go.
"""

from __future__ import annotations

import base64
import ipaddress
import json
import os
import socket
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import SplitResult, unquote, urlencode, urlsplit

from kchaos.engine.support.kubeconfig import Access, Entry
from kchaos.errors import HarnessError

TIMEOUT_S = 30.0
PLUGIN_TIMEOUT_S = 180.0
"""A plugin may wait for a login in a browser."""
PAGE = 500
JSON = "application/json"
METADATA = f"{JSON};as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
"""Asks for a list without the content of its objects."""


class Refused(HarnessError):
    """The server has answered with an error."""

    def __init__(self, text: str, status: int) -> None:
        super().__init__(text)
        self.status = status


class Credentials(NamedTuple):
    """What a user shows: a certificate with its key as PEM, or an Authorization header."""

    certificate: bytes = b""
    key: bytes = b""
    authorization: str = ""


def credentials(access: Access) -> Credentials:
    """Return the credentials of a context's user. Runs its exec plugin. Raises InvalidScenario or HarnessError."""
    user = access.user
    shown = Credentials(user.content("client-certificate"), user.content("client-key"))
    provider = user.fields.get("auth-provider")
    kept = provider.get("config") if isinstance(provider, dict) else None
    token = user.content("tokenFile").decode("latin-1") or user.text("token")
    if token := token or (str(kept.get("id-token") or "") if isinstance(kept, dict) else ""):
        return shown._replace(authorization=f"Bearer {token.strip()}")
    if user.text("username"):
        return shown._replace(authorization=_basic(user.text("username"), user.text("password")))
    return _from_plugin(access) if user.fields.get("exec") and not shown.certificate else shown


def _basic(name: str, password: str) -> str:
    return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()


def _from_plugin(access: Access) -> Credentials:
    user = access.user
    plugin = user.fields["exec"]
    try:
        program = str(plugin["command"])
        command = [str(user.file.absolute().parent / program) if os.sep in program else program]
        command += map(str, plugin.get("args") or ())
        env = {str(one["name"]): str(one["value"]) for one in plugin.get("env") or ()}
    except (KeyError, TypeError) as error:
        raise user.wrong("exec needs a command, and each of its env a name and a value") from error
    asks = plugin.get("interactiveMode") != "Never" and sys.stdin is not None and sys.stdin.isatty()
    spec: dict[str, Any] = {"interactive": asks}
    if plugin.get("provideClusterInfo"):
        authority = base64.b64encode(access.cluster.content("certificate-authority")).decode()
        spec["cluster"] = {"server": access.cluster.text("server"), "certificate-authority-data": authority}
    info = {"apiVersion": str(plugin.get("apiVersion")), "kind": "ExecCredential", "spec": spec}
    try:
        done = subprocess.run(  # its standard error is the user's: it may show a link to log in
            command,
            stdin=None if asks else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env={**os.environ, **env, "KUBERNETES_EXEC_INFO": json.dumps(info)},
            timeout=PLUGIN_TIMEOUT_S,
            check=False,
        )
    except OSError as error:
        hint = " ".join(str(plugin.get("installHint") or "install it").split())
        raise user.wrong(f"can't start {program}, which logs this user in: {error.strerror}", hint) from error
    except subprocess.TimeoutExpired as error:
        raise HarnessError(f"{program} has not logged {user.name} in within {PLUGIN_TIMEOUT_S:.0f} s") from error
    if done.returncode:
        raise HarnessError(f"{program} could not log {user.name} in (exit code {done.returncode}): log in again")
    try:
        status = json.loads(done.stdout)["status"]
        if token := status.get("token"):
            return Credentials(authorization=f"Bearer {token}")
        return Credentials(status["clientCertificateData"].encode(), status["clientKeyData"].encode())
    except (ValueError, KeyError, TypeError, AttributeError):
        raise HarnessError(f"{program} has printed neither a token nor a certificate for {user.name}") from None


def tls_context(authority: bytes, shown: Credentials) -> ssl.SSLContext:
    """Return TLS settings that trust this authority alone; none if it is empty. Raises ValueError or SSLError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if authority:
        context.load_verify_locations(cadata=authority.decode("ascii", "ignore"))
    if shown.certificate:
        with tempfile.TemporaryDirectory() as folder:  # ``ssl`` reads keys only from files
            path = Path(folder, "client.pem")
            path.write_bytes(shown.certificate + b"\n" + shown.key)
            context.load_cert_chain(path, password="")  # OpenSSL would ask on the terminal
    return context


def proxy_for(host: str, stated: str = "") -> str:
    """Return the URL of the proxy for a host: the stated one, else $HTTPS_PROXY unless $NO_PROXY excludes the host."""
    proxy = os.environ.get("HTTPS_PROXY") or os.environ.get("https_proxy", "")
    excluded = os.environ.get("NO_PROXY") or os.environ.get("no_proxy", "")
    for pattern in ("localhost", "127.0.0.0/8", "::1", *excluded.lower().replace(",", " ").split()):
        with suppress(ValueError):  # one of them is a name
            if ipaddress.ip_address(host) in ipaddress.ip_network(pattern, strict=False):
                return stated
        if pattern == "*" or f".{host}".endswith("." + pattern.partition(":")[0].lstrip("*.")):
            return stated
    return stated or proxy


class _Connection(HTTPConnection):
    """Unlike HTTPSConnection, it can expect another name in the certificate than the one that it dials."""

    tls: ssl.SSLContext | None = None
    expected = ""

    def connect(self) -> None:
        super().connect()
        if self.tls is not None:
            self.sock = self.tls.wrap_socket(self.sock, server_hostname=self.expected)


class Client:
    """Reads from one cluster. Raises InvalidScenario if the kubeconfig's entries are unusable."""

    def __init__(self, access: Access, timeout_s: float = TIMEOUT_S) -> None:
        cluster, user = access.cluster, access.user
        server = _address(cluster, "server", cluster.text("server"), "https")
        self.access = access
        self.url = f"{server.scheme}://{server.netloc.rpartition('@')[2]}{server.path.rstrip('/')}"
        self._prefix, self._timeout_s = server.path.rstrip("/"), timeout_s
        self._host, self._port = server.hostname or "", server.port or (443 if server.scheme == "https" else 80)
        proxy = proxy_for(self._host, cluster.text("proxy-url"))
        self._proxy = _address(cluster, "proxy", proxy, "http") if proxy else None
        self._tls: ssl.SSLContext | None = None
        self._headers = [("User-Agent", "kchaos")]
        if server.scheme == "https":  # kubectl, too, sends no credentials in plain text
            shown = credentials(access)
            self._tls = _tls_of(access, shown)
            self._headers += [("Authorization", shown.authorization)] if shown.authorization else []
        if user.text("as"):
            groups = user.fields.get("as-groups") or ()
            self._headers += [("Impersonate-User", user.text("as")), *(("Impersonate-Group", str(g)) for g in groups)]
        if not all(value.isascii() and value.isprintable() for _, value in self._headers):
            raise user.wrong("its token or name has a character that HTTP does not allow")

    def get(self, path: str, accept: str = JSON) -> dict[str, Any]:
        """Return the JSON object at a path. Raises Refused if the server says no, else HarnessError."""
        status, reason, body = self._exchange(path, accept)
        try:
            answer = json.loads(body)
        except (ValueError, RecursionError):
            answer = None
        if status == 200 and isinstance(answer, dict):
            return answer
        if status == 200:
            raise HarnessError(f"{self.url} is no Kubernetes API server: its answer to {path} is no JSON object")
        if status == 401:
            who = self.access.user
            raise Refused(f"{self.url} does not accept the user {who.name!r} of {who.file}: log in again", status)
        said = answer.get("message") if isinstance(answer, dict) else ""
        raise Refused(f"{self.url} refuses to show {path.partition('?')[0]}: {said or f'{status} {reason}'}", status)

    def items(self, path: str, accept: str = JSON, /, **query: str) -> Iterator[dict[str, Any]]:
        """Yield the objects of a list, page by page, each with apiVersion and kind. Raises as :meth:`get`."""
        query = {"limit": str(PAGE), **query}
        while True:
            page = self.get(f"{path}?{urlencode(query)}", accept)
            kind = {"apiVersion": page.get("apiVersion"), "kind": str(page.get("kind")).removesuffix("List")}
            if "items" not in page:
                raise HarnessError(f"{self.url} is no Kubernetes API server: its answer to {path} is no list")
            yield from ({**kind, **one} for one in page["items"] or ())
            following = (page.get("metadata") or {}).get("continue")
            if not following:
                return
            if following == query.get("continue"):
                raise HarnessError(f"{self.url} sends the same page of {path} again and again")
            query["continue"] = following

    def server_certificate(self) -> bytes:
        """Return the certificate that the server shows, as DER, whether it is valid or not. Raises HarnessError."""
        unchecked = tls_context(b"", Credentials())
        unchecked.check_hostname, unchecked.verify_mode = False, ssl.CERT_NONE
        connection = self._connection(unchecked)
        try:
            connection.connect()
            assert isinstance(connection.sock, ssl.SSLSocket)
            return connection.sock.getpeercert(binary_form=True) or b""
        except (OSError, HTTPException) as error:
            raise self._unreachable(error) from error
        finally:
            connection.close()

    def _connection(self, tls: ssl.SSLContext | None) -> _Connection:
        if (proxy := self._proxy) is None:
            connection = _Connection(self._host, self._port, self._timeout_s)
        else:
            connection = _Connection(proxy.hostname or "", proxy.port or 80, self._timeout_s)
            login = _basic(unquote(proxy.username or ""), unquote(proxy.password or ""))
            connection.set_tunnel(self._host, self._port, {"Proxy-Authorization": login} if proxy.username else {})
        connection.default_port = 443 if tls else 80
        connection.tls, connection.expected = tls, self.access.cluster.text("tls-server-name") or self._host
        return connection

    def _exchange(self, path: str, accept: str) -> tuple[int, str, bytes]:
        connection = self._connection(self._tls)
        try:
            connection.putrequest("GET", self._prefix + path)
            for header in (("Accept", accept), *self._headers):
                connection.putheader(*header)
            connection.endheaders()
            with connection.getresponse() as response:
                return response.status, response.reason, response.read()
        except (OSError, HTTPException, UnicodeError) as error:
            raise self._unreachable(error) from error
        finally:
            connection.close()

    def _unreachable(self, error: Exception) -> HarnessError:
        context = self.access.context
        where = f"{self.url}, the cluster of the context {context.name} in {context.file}"
        if isinstance(error, ssl.SSLCertVerificationError):
            return HarnessError(f"can't trust {where}: {error.verify_message}")
        if isinstance(error, TimeoutError):
            return HarnessError(f"no answer within {self._timeout_s:g} s from {where}")
        why = "its name is unknown" if isinstance(error, socket.gaierror) else getattr(error, "strerror", None) or error
        return HarnessError(f"can't reach {where}: {why}")


def _address(cluster: Entry, what: str, text: str, scheme: str) -> SplitResult:
    hint = f"write {scheme}://HOST:PORT"
    try:
        parts = urlsplit(text if "://" in text else f"{scheme}://{text}")
        usable = bool(parts.hostname) and parts.port != 0 and text.isprintable() and " " not in text
    except ValueError as error:
        raise cluster.wrong(f"its {what} is no URL", hint) from error
    if not usable:
        raise cluster.wrong(f"its {what} is no URL", hint)
    if parts.scheme not in (scheme, "http"):
        raise cluster.wrong(f"kchaos can't use a {what} with {parts.scheme}://", hint)
    return parts


def _tls_of(access: Access, shown: Credentials) -> ssl.SSLContext:
    authority = access.cluster.content("certificate-authority")
    try:
        context = tls_context(authority, shown)
    except (ValueError, ssl.SSLError) as error:
        text = "the cluster's authority, or the user's certificate with its key, is no valid PEM or needs a password"
        raise access.context.wrong(text) from error
    if access.cluster.fields.get("insecure-skip-tls-verify") is True:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    elif not authority:
        context.load_default_certs()
    return context
