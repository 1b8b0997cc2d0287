"""Throwaway certificates for tests, made with the openssl command.

    ca = Authority(directory)
    server, alice = ca.issue("/CN=broker"), ca.issue("/CN=alice")
    settings = {**server.keystore(), **ca.truststore()}     # for Dohle, Kafka and Java clients
    ca.wrap(connection, identity=alice)                     # a kmsg.Connection now uses TLS
"""
from __future__ import annotations

import ssl
import subprocess
import tempfile
import time
from pathlib import Path

import kmsg

PASSWORD = "store-secret"
LOOPBACK = "DNS:localhost,IP:127.0.0.1,IP:::1"


def openssl(*arguments: object, data: bytes | None = None) -> bytes:
    done = subprocess.run(["openssl", *map(str, arguments)], input=data, capture_output=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


def validity(days: int) -> list[object]:
    """Options of `openssl x509`. Newer versions refuse negative days, and those before 3.4 have no options for dates."""
    if days >= 0 or tuple(map(int, openssl("version").split()[1].split(b".")[:2])) < (3, 4):
        return ["-days", days]
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + offset * 86400)) for offset in (days - 1, days))
    return ["-not_before", start, "-not_after", end]


class Identity:
    """A key and its certificate. `chain` adds the intermediate CAs, and `pem` holds the chain and the key."""

    def __init__(self, directory: Path | str) -> None:
        self.directory = Path(tempfile.mkdtemp(dir=directory))
        self.key, self.certificate = self.directory / "key.pem", self.directory / "certificate.pem"
        self.chain, self.pem = self.directory / "chain.pem", self.directory / "keystore.pem"

    def create(self, subject: str, issuer: Authority | None, extensions: list[str], days: int, rsa: bool) -> None:
        algorithm = ["rsa:2048"] if rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        request = openssl("req", "-new", "-newkey", *algorithm, "-nodes", "-keyout", self.key, "-utf8", "-subj", subject)
        (self.directory / "extensions").write_text("\n".join(extensions))
        signer = ["-CA", issuer.certificate, "-CAkey", issuer.key] if issuer else ["-key", self.key]
        openssl("x509", "-req", *signer, *validity(days), "-extfile", self.directory / "extensions", "-out", self.certificate, data=request)
        self.chain.write_text(self.certificate.read_text() + (issuer.chain.read_text() if issuer and issuer.parent else ""))
        self.pem.write_text(self.chain.read_text() + self.key.read_text())

    @property
    def der(self) -> bytes:
        return ssl.PEM_cert_to_DER_cert(self.certificate.read_text())

    def keystore(self) -> dict[str, str]:
        return {"ssl.keystore.type": "PEM", "ssl.keystore.location": str(self.pem)}

    def pkcs12(self, *options: str) -> dict[str, str]:
        path = self.directory / f"keystore{''.join(options)}.p12"
        openssl("pkcs12", "-export", "-in", self.pem, "-name", "key", "-out", path, "-passout", f"pass:{PASSWORD}", *options)
        return {"ssl.keystore.type": "PKCS12", "ssl.keystore.location": str(path), "ssl.keystore.password": PASSWORD}


class Authority(Identity):
    def __init__(self, directory: Path | str, subject: str = "/CN=Test CA", parent: Authority | None = None) -> None:
        super().__init__(directory)
        self.parent = parent
        self.create(subject, parent, ["basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign,cRLSign"], 365, False)

    def issue(self, subject: str, names: str = LOOPBACK, days: int = 90, usage: str = "serverAuth,clientAuth", rsa: bool = False) -> Identity:
        """With days=-1 the certificate has expired."""
        identity = Identity(self.directory)
        identity.create(subject, self, [f"subjectAltName={names}", f"extendedKeyUsage={usage}"], days, rsa)
        return identity

    def truststore(self) -> dict[str, str]:
        return {"ssl.truststore.type": "PEM", "ssl.truststore.location": str(self.certificate)}

    def librdkafka(self, identity: Identity | None = None) -> dict[str, str]:
        own = {"ssl.certificate.location": str(identity.chain), "ssl.key.location": str(identity.key)} if identity else {}
        return {"security.protocol": "SSL", "ssl.ca.location": str(self.certificate), **own}

    def context(self, identity: Identity | None = None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.certificate)
        if identity:
            context.load_cert_chain(identity.pem)
        return context

    def wrap(self, connection: kmsg.Connection, host: str = "127.0.0.1", identity: Identity | None = None) -> kmsg.Connection:
        connection.socket = self.context(identity).wrap_socket(connection.socket, server_hostname=host)
        return connection


def as_options(settings: dict[str, str]) -> list[str]:
    """The -X arguments of kcat and dohle."""
    return [word for name, value in settings.items() for word in ("-X", f"{name}={value}")]
