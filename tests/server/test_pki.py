"""Certificates, and who the server takes a client for."""

from __future__ import annotations

import base64
import ssl
from contextlib import closing
from datetime import timedelta
from pathlib import Path

import pytest
import yaml

from kchaos.models.api.errors import ApiError
from kchaos.models.security.authentication import Bearer, of_certificate
from kchaos.server.pki import AUTHORITY_FILE, Authority, Pki, kubeconfig, make_pki, stored_pki
from tests.server.served import MAPS, served


def client(pki: Pki, folder: Path, *certificate_and_key: str) -> ssl.SSLContext:
    context = ssl.create_default_context(cadata=pki.ca_cert)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    if certificate_and_key:
        (folder / "client.pem").write_text("".join(certificate_and_key), encoding="ascii")
        context.load_cert_chain(folder / "client.pem")
    return context


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_the_kubeconfig_passes_strict_verification_and_names_the_administrator(tmp_path: Path, host: str) -> None:
    pki = make_pki()
    config = yaml.safe_load(kubeconfig(pki, "https://[::1]:6443"))
    cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    assert cluster["server"] == "https://[::1]:6443"
    assert base64.b64decode(cluster["certificate-authority-data"]).decode() == pki.ca_cert
    own = (base64.b64decode(user[f"client-{part}-data"]).decode() for part in ("certificate", "key"))
    with served(pki) as server, closing(server.connect(client(pki, tmp_path, *own), host)) as connection:
        connection.request("GET", MAPS)
        assert connection.getresponse().status == 200
    identity = of_certificate(server.backend.requests[0].credential, 0.0)
    assert (identity.user, identity.groups) == ("kubernetes-admin", ("system:masters", "system:authenticated"))


def test_the_server_is_known_by_the_names_that_it_was_given(tmp_path: Path) -> None:
    pki = make_pki(["cluster.test", "192.0.2.7"])
    context = client(pki, tmp_path)
    with served(pki) as server:
        for name in ("cluster.test", "192.0.2.7", "::1"):
            context.wrap_socket(server.raw(b""), server_hostname=name).close()
        with pytest.raises(ssl.SSLCertVerificationError):
            context.wrap_socket(server.raw(b""), server_hostname="other.test")


def test_an_expired_certificate_passes_the_handshake_and_is_unauthorised(tmp_path: Path) -> None:
    authority = Authority.new()
    pki = authority.pki()
    with served(pki) as server:
        server.ask("GET", MAPS, tls=client(pki, tmp_path, *authority.client("old", life=timedelta(hours=1))))
    with pytest.raises(ApiError, match="Unauthorized"):
        of_certificate(server.backend.requests[0].credential, 0.0)


def test_a_certificate_of_another_authority_or_for_servers_reaches_nothing(tmp_path: Path) -> None:
    pki, other = make_pki(), make_pki()
    with served(pki) as server:
        for wrong in ((other.admin_cert, other.admin_key), (pki.server_cert, pki.server_key)):
            with pytest.raises(ssl.SSLError, match="alert"):
                server.ask("GET", MAPS, tls=client(pki, tmp_path, *wrong))
        assert server.backend.requests == []
        assert server.ask("GET", MAPS, tls=client(pki, tmp_path)).code == 200


def test_nobody_is_anonymous_unless_the_server_listens_on_loopback(tmp_path: Path) -> None:
    pki = make_pki()
    tls = client(pki, tmp_path)
    with served(pki, host="0.0.0.0") as server:
        for path in (MAPS, "/healthz", "/version", "/kchaos/faults", "/nope"):
            assert server.ask("GET", path, tls=tls).code == 401
            assert server.ask("GET", path, tls=tls, Authorization="Basic YTpi").code == 401
        assert server.backend.requests == []
        assert server.ask("GET", MAPS, tls=tls, Authorization="Bearer t").code == 200
        assert server.backend.requests[0].credential == Bearer("t")


def test_plain_http_is_for_loopback_alone() -> None:
    with pytest.raises(ValueError, match="without TLS"), served(host="0.0.0.0"):
        pass


def test_a_kubeconfig_outlasts_a_restart_with_the_stored_authority(tmp_path: Path) -> None:
    first = stored_pki(tmp_path / "state")
    assert (tmp_path / "state" / AUTHORITY_FILE).stat().st_mode & 0o077 == 0
    with served(stored_pki(tmp_path / "state")) as server:
        assert server.ask("GET", MAPS, tls=client(first, tmp_path, first.admin_cert, first.admin_key)).code == 200


@pytest.mark.parametrize("damage", ["empty", "no key", "other key"])
def test_a_damaged_authority_is_named(tmp_path: Path, damage: str) -> None:
    certificate = make_pki().ca_cert
    text = {"empty": "", "no key": certificate, "other key": certificate + make_pki().ca_key}[damage]
    (tmp_path / AUTHORITY_FILE).write_text(text, encoding="ascii")
    with pytest.raises(ValueError, match=r"ca\.pem holds no certificate with its key"):
        stored_pki(tmp_path)
