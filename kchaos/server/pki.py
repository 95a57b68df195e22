"""The certificates of a served cluster, and the kubeconfig of its administrator."""

from __future__ import annotations

import base64
import ipaddress
import json
import os
import ssl
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from kchaos.models.api.request import USER
from kchaos.models.security.authentication import CLUSTER_CA

LOOPBACK = ("localhost", "127.0.0.1", "::1")
AUTHORITY_FILE = "ca.pem"
_AUTHORITY_LIFE = timedelta(days=3650)
_LIFE = timedelta(days=365)
_NO_CHECK_TIME = 0x200000
"""OpenSSL's X509_V_FLAG_NO_CHECK_TIME, for which ``ssl`` has no name."""


@dataclass(frozen=True, slots=True)
class Pki:
    """Certificates and keys, as PEM."""

    ca_cert: str
    ca_key: str = field(repr=False)
    server_cert: str
    server_key: str = field(repr=False)
    admin_cert: str
    admin_key: str = field(repr=False)


class Authority:
    """A certificate authority."""

    def __init__(self, certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> None:
        self.certificate = certificate
        self.key = key

    @classmethod
    def new(cls) -> Authority:
        """Return an authority with a new key."""
        key = ec.generate_private_key(ec.SECP256R1())
        name = _name(CLUSTER_CA)
        builder = _builder(name, name, key, _AUTHORITY_LIFE, authority=True)
        return cls(builder.sign(key, hashes.SHA256()), key)

    @classmethod
    def load(cls, pem: str) -> Authority:
        """Return the authority whose certificate and key are in ``pem``. Raises ValueError if they are not."""
        certificate = x509.load_pem_x509_certificate(pem.encode())
        try:
            key = serialization.load_pem_private_key(pem.encode(), None)
        except TypeError as error:
            raise ValueError("the key is encrypted") from error
        if not isinstance(key, ec.EllipticCurvePrivateKey) or key.public_key() != certificate.public_key():
            raise ValueError("the key is not that of the certificate")
        return cls(certificate, key)

    def client(self, user: str, groups: Iterable[str] = (), life: timedelta = _LIFE) -> tuple[str, str]:
        """Return a client's certificate and key."""
        return self._issue(_name(user, groups), life, x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH]))

    def server(self, hosts: Iterable[str]) -> tuple[str, str]:
        """Return a certificate and key for serving under these names and addresses."""
        names = x509.SubjectAlternativeName([_host(host) for host in dict.fromkeys(hosts)])
        usage = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])
        return self._issue(_name("kube-apiserver"), _LIFE, usage, names)

    def pki(self, hosts: Iterable[str] = ()) -> Pki:
        """Return new certificates for the server and the administrator."""
        server = self.server((*LOOPBACK, *hosts))
        admin = self.client(USER.user, ("system:masters",))
        return Pki(_certificate_pem(self.certificate), _key_pem(self.key), *server, *admin)

    def _issue(self, subject: x509.Name, life: timedelta, *extensions: x509.ExtensionType) -> tuple[str, str]:
        key = ec.generate_private_key(ec.SECP256R1())
        builder = _builder(subject, self.certificate.subject, key, life, authority=False)
        for extension in (x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()), *extensions):
            builder = builder.add_extension(extension, critical=False)
        return _certificate_pem(builder.sign(self.key, hashes.SHA256())), _key_pem(key)


def make_pki(hosts: Iterable[str] = ()) -> Pki:
    """Return the certificates of a new cluster. The server's is valid for loopback and for ``hosts``."""
    return Authority.new().pki(hosts)


def stored_pki(directory: Path, hosts: Iterable[str] = ()) -> Pki:
    """Return certificates of the authority that is kept in ``directory``, which is made on the first call.

    Kubeconfigs from earlier calls stay valid. Raises ValueError if the file is damaged, and OSError.
    """
    path = directory / AUTHORITY_FILE
    if path.exists():
        try:
            return Authority.load(path.read_text(encoding="ascii")).pki(hosts)
        except ValueError as error:
            raise ValueError(f"{path} holds no certificate with its key: delete it to get new ones") from error
    pki = make_pki(hosts)
    directory.mkdir(parents=True, exist_ok=True)
    descriptor, unfinished = tempfile.mkstemp(dir=directory)  # only its owner can read it
    with os.fdopen(descriptor, "w", encoding="ascii") as file:
        file.write(pki.ca_cert + pki.ca_key)
    Path(unfinished).replace(path)
    return pki


def kubeconfig(pki: Pki, url: str, name: str = "kchaos") -> str:
    """Return the text of the administrator's kubeconfig."""
    ca, certificate, key = (
        base64.b64encode(pem.encode()).decode() for pem in (pki.ca_cert, pki.admin_cert, pki.admin_key)
    )
    quoted = json.dumps(name)
    return f"""\
apiVersion: v1
kind: Config
current-context: {quoted}
clusters:
- name: {quoted}
  cluster:
    server: {json.dumps(url)}
    certificate-authority-data: {ca}
contexts:
- name: {quoted}
  context:
    cluster: {quoted}
    user: {quoted}
users:
- name: {quoted}
  user:
    client-certificate-data: {certificate}
    client-key-data: {key}
"""


class _Session(ssl.SSLObject):
    """Tells a client why its certificate is refused. Event loops would close without sending the alert."""

    _refusal: ssl.SSLCertVerificationError | None = None

    def do_handshake(self) -> None:
        if self._refusal is not None:
            raise ssl.SSLError(*self._refusal.args)
        try:
            super().do_handshake()
        except ssl.SSLCertVerificationError as error:
            self._refusal = error.with_traceback(None)
            raise ssl.SSLWantReadError from None  # so that what is pending is sent


def server_context(pki: Pki) -> ssl.SSLContext:
    """Return the TLS settings of the server, which asks for a client certificate but does not insist."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_mode = ssl.CERT_OPTIONAL
    # The dates are checked with each request instead, so that an expired certificate gets its 401. That of another
    # authority fails in the handshake: ``ssl`` cannot leave the verification to us.
    context.verify_flags |= ssl.VerifyFlags(_NO_CHECK_TIME)
    context.sslobject_class = _Session
    context.load_verify_locations(cadata=pki.ca_cert)
    context.set_alpn_protocols(["http/1.1"])
    with tempfile.TemporaryDirectory() as directory:  # ``ssl`` reads keys only from files
        path = Path(directory, "server.pem")
        path.write_text(pki.server_cert + pki.server_key, encoding="ascii")
        context.load_cert_chain(path)
    return context


def _name(common_name: str, organizations: Iterable[str] = ()) -> x509.Name:
    attributes = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, one) for one in organizations]
    return x509.Name([*attributes, x509.NameAttribute(NameOID.COMMON_NAME, common_name)])


def _host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host.encode("idna").decode())


def _builder(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePrivateKey, life: timedelta, authority: bool
) -> x509.CertificateBuilder:
    start = datetime.now(UTC) - timedelta(days=1)  # for clients whose clock is behind
    usage = x509.KeyUsage(
        digital_signature=True,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=authority,
        crl_sign=authority,
        encipher_only=False,
        decipher_only=False,
    )
    return (
        x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number())
        .not_valid_before(start)
        .not_valid_after(start + life)
        .add_extension(x509.BasicConstraints(ca=authority, path_length=None), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _certificate_pem(certificate: x509.Certificate) -> str:
    return certificate.public_bytes(serialization.Encoding.PEM).decode()


def _key_pem(key: ec.EllipticCurvePrivateKey) -> str:
    form = serialization.PrivateFormat.TraditionalOpenSSL
    return key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption()).decode()
