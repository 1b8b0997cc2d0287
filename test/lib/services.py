"""A Kerberos KDC and an OAuth identity provider on loopback, and node settings that use them."""
from __future__ import annotations

import base64
import contextlib
import http.server
import json
import os
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import sasl
from dohle import Skip, free_port
from nodes import Cluster, wait_for

PREFIX = "listener.name.sasl_plaintext."
PASSWORD = "hunter2-password"
CLIENT_SECRET = "hunter2-client"
ASSERTION = "sasl.oauthbearer.assertion."
JWT_BEARER = {"sasl.oauthbearer.jwt.retriever.class": f"{sasl.PACKAGE}.oauthbearer.JwtBearerJwtRetriever"}
REALM = "DOHLE.TEST"
# The connect timeout includes loading the CA certificates and the TLS handshake.
LOGIN_TIMEOUTS = {"sasl.login.connect.timeout.ms": 60000, "sasl.login.read.timeout.ms": 60000}


def run(*command: object, data: bytes = b"") -> bytes:
    done = subprocess.run([str(word) for word in command], input=data, capture_output=True, timeout=300, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout.decode()[-1500:]}{done.stderr.decode()[-3000:]}"
    return done.stdout


@contextlib.contextmanager
def kdc(directory: Path) -> Iterator[Path]:
    """Yields a keytab of kafka/localhost, alice and App.Billing/host. Child processes use this KDC alone."""
    os.environ["PATH"] += ":/usr/sbin"
    if not (shutil.which("krb5kdc") and shutil.which("kadmin.local")):
        raise Skip("needs the packages krb5-kdc and krb5-admin-server")
    port, config, keytab = free_port(), directory / "krb5.conf", directory / "all.keytab"
    config.write_text(f"""[libdefaults]
default_realm = {REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
[realms]
{REALM} = {{
  kdc = 127.0.0.1:{port}
  kdc_listen = 127.0.0.1:{port}
  kdc_tcp_listen = 127.0.0.1:{port}
  database_name = {directory}/principals
  key_stash_file = {directory}/stash
}}
[logging]
default = FILE:{directory}/kdc.log
""")
    os.environ.update(KRB5_CONFIG=str(config), KRB5_KDC_PROFILE=str(config), KRB5RCACHEDIR=str(directory),
                      KRB5CCNAME=f"FILE:{directory}/tickets")
    run("kdb5_util", "create", "-s", "-P", "master")
    names = ("alice", "kafka/localhost", "App.Billing/host")
    run("kadmin.local", data="".join(f"addprinc -randkey {name}\nktadd -k {keytab} {name}\n" for name in names).encode())
    with subprocess.Popen(["krb5kdc", "-n"], stderr=subprocess.DEVNULL) as process:
        try:
            wait_for("the KDC", lambda: socket.create_connection(("127.0.0.1", port))).close()
            yield keytab
        finally:
            process.kill()


def kerberos_jaas(keytab: Path, name: str) -> str:
    return sasl.jaas("GSSAPI", useKeyTab="true", storeKey="true", keyTab=keytab, principal=f"{name}@{REALM}")


def base64url(value: object) -> str:
    """Of bytes, or of any other value as JSON."""
    return base64.urlsafe_b64encode(value if isinstance(value, bytes) else json.dumps(value).encode()).decode().rstrip("=")


def claims(**changes: object) -> dict[str, object]:
    """Valid claims of alice. None removes one."""
    now = int(time.time())
    merged = {"sub": "alice", "iss": "issuer", "aud": "kafka", "iat": now - 100, "exp": now + 3600, **changes}
    return {name: value for name, value in merged.items() if value is not None}


class Key:
    """A signing key for RS256, ES256 or EdDSA. With EdDSA, 448 bits select Ed448."""

    def __init__(self, path: Path, algorithm: str = "ES256", bits: int = 2048) -> None:
        self.path, self.algorithm = path, algorithm
        self.jwk = {"kid": path.name, "use": "sig"}
        if algorithm == "RS256":
            run("openssl", "genrsa", "-out", path, bits)
            modulus = run("openssl", "rsa", "-in", path, "-noout", "-modulus").decode().split("=")[1]
            self.jwk.update(kty="RSA", e="AQAB", n=base64url(bytes.fromhex(modulus)))
        elif algorithm == "EdDSA":
            curve = "Ed448" if bits == 448 else "Ed25519"
            run("openssl", "genpkey", "-algorithm", curve, "-out", path)
            self.jwk.update(kty="OKP", crv=curve, x=base64url(run("openssl", "pkey", "-in", path, "-pubout", "-outform", "DER")[12:]))
        else:
            run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-out", path)
            point = run("openssl", "pkey", "-in", path, "-pubout", "-outform", "DER")[-64:]
            self.jwk.update(kty="EC", crv="P-256", x=base64url(point[:32]), y=base64url(point[32:]))

    def sign(self, payload: object, **header: object) -> str:
        text = f"{base64url({'alg': self.algorithm, 'kid': self.path.name, **header})}.{base64url(payload)}"
        if self.algorithm == "EdDSA":
            with tempfile.NamedTemporaryFile(buffering=0) as file:
                file.write(text.encode())
                return f"{text}.{base64url(run('openssl', 'pkeyutl', '-sign', '-rawin', '-inkey', self.path, '-in', file.name))}"
        signature = run("openssl", "dgst", "-sha256", "-sign", self.path, data=text.encode())
        if self.algorithm == "ES256":  # From two DER integers to two of 32 bytes.
            end = 4 + signature[3]
            signature = b"".join(part[-32:].rjust(32, b"\0") for part in (signature[4:end], signature[end + 2:]))
        return f"{text}.{base64url(signature)}"

    def verify(self, token: str) -> tuple[Any, Any]:
        """The header and claims of an RS256 or ES256 token, which must be signed with this key."""
        header, payload, signature = (base64.urlsafe_b64decode(part + "==") for part in token.split("."))
        if self.algorithm == "ES256":
            assert len(signature) == 64
            numbers = [int.from_bytes(half, "big") for half in (signature[:32], signature[32:])]
            parts = [number.to_bytes(number.bit_length() // 8 + 1, "big") for number in numbers]
            signature = b"".join(bytes([2, len(part)]) + part for part in parts)
            signature = bytes([0x30, len(signature)]) + signature
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(signature)
            run("openssl", "dgst", "-sha256", "-prverify", self.path, "-signature", file.name, data=token.rpartition(".")[0].encode())
        return json.loads(header), json.loads(payload)


class Provider(http.server.ThreadingHTTPServer):
    """Serves `keys` to a GET, and a token for the client id to a POST. Requests wait while `open` is clear."""

    def __init__(self, *keys: Key) -> None:
        super().__init__(("127.0.0.1", free_port()), Handler)
        os.environ["no_proxy"] = "127.0.0.1"
        self.keys, self.status, self.url = list(keys), 200, f"http://127.0.0.1:{self.server_port}/"
        self.requests: list[str] = []
        self.answered: list[str] = []
        self.failures: dict[str, list[tuple[int, object]]] = {}  # By method: the status and body of the next responses.
        self.lifetimes: list[int] = []  # Of the next tokens, in seconds. Later ones last an hour.
        self.granted: list[str] = []
        self.client_key = keys[0]  # Verifies assertions.
        self.assertions: list[tuple[dict[str, str], Any, Any]] = []  # The rest of the form, the header and the claims.
        self.open = threading.Event()
        self.open.set()

    def grant(self, **changes: object) -> str:
        token = self.keys[0].sign(claims(exp=int(time.time()) + (self.lifetimes.pop(0) if self.lifetimes else 3600), **changes))
        self.granted.append(token)
        return token

    def __enter__(self) -> Provider:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *unused: object) -> None:
        self.open.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    server: Provider

    def respond(self, status: int, body: object) -> None:
        self.server.requests.append(self.command)
        self.server.open.wait()
        if failures := self.server.failures.get(self.command):
            status, body = failures.pop(0)
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())
        self.server.answered.append(self.command)

    def do_GET(self) -> None:
        self.respond(self.server.status, {"keys": [key.jwk for key in self.server.keys]})

    def do_POST(self) -> None:
        form = self.rfile.read(int(self.headers["Content-Length"]))
        if "Authorization" not in self.headers:
            fields = dict(urllib.parse.parse_qsl(form.decode(), strict_parsing=True))
            name = "client_assertion" if fields["grant_type"] == "client_credentials" else "assertion"
            header, payload = self.server.client_key.verify(fields.pop(name))
            self.server.assertions.append((fields, header, payload))
            self.respond(200, {"access_token": self.server.keys[0].sign(claims(sub=payload["sub"]))})
            return
        client, secret = base64.b64decode(self.headers["Authorization"].split()[1]).decode().split(":")
        if secret == CLIENT_SECRET and b"grant_type=client_credentials" in form:
            self.respond(200, {"access_token": self.server.grant(sub=client)})
        else:
            self.respond(401, {"error": "invalid_client"})

    def log_message(self, *unused: Any) -> None:
        """Keeps the test output clean."""


def verification(url: str) -> dict[str, str]:
    return {"sasl.oauthbearer.jwks.endpoint.url": url, "sasl.oauthbearer.expected.issuer": "issuer",
            "sasl.oauthbearer.expected.audience": "other,kafka"}


def assertion(url: str, key: Key, subject: str) -> dict[str, object]:
    return {"sasl.oauthbearer.token.endpoint.url": url, ASSERTION + "private.key.file": key.path, ASSERTION + "algorithm": key.algorithm,
            ASSERTION + "claim.iss": "client", ASSERTION + "claim.aud": url, ASSERTION + "claim.sub": subject}


def all_mechanisms(provider: Provider, keytab: Path) -> dict[str, object]:
    """Settings for Dohle and Kafka alike. Nodes log in as the user kafka."""
    settings: dict[str, object] = {
        "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": ",".join(sasl.MODULES),
        "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.kerberos.service.name": "kafka", "sasl.oauthbearer.token.endpoint.url": provider.url,
        "delegation.token.secret.key": "hunter2-tokens", **verification(provider.url), **LOGIN_TIMEOUTS}
    login = {"username": "kafka", "password": PASSWORD}
    entries = {"plain": sasl.jaas("PLAIN", user_kafka=PASSWORD, user_alice=PASSWORD, **login),
               "scram-sha-256": sasl.jaas("SCRAM-SHA-256", **login), "scram-sha-512": sasl.jaas("SCRAM-SHA-512", **login),
               "oauthbearer": sasl.jaas("OAUTHBEARER", clientId="kafka", clientSecret=CLIENT_SECRET),
               "gssapi": kerberos_jaas(keytab, "kafka/localhost")}
    for prefix in (PREFIX, "listener.name.controller."):
        settings.update({f"{prefix}{name}.sasl.jaas.config": entry for name, entry in entries.items()})
        for side, name in (("server", "Validator"), ("login", "Login")):
            settings[f"{prefix}oauthbearer.sasl.{side}.callback.handler.class"] = (
                f"{sasl.PACKAGE}.oauthbearer.OAuthBearer{name}CallbackHandler")
    return settings


class SaslCluster(Cluster):
    """For all_mechanisms(). Nodes are known as localhost, the host of their Kerberos principal."""

    protocol = "SASL_PLAINTEXT"

    def authenticate(self, connection: Any, host: str) -> None:  # type: ignore[override]
        assert sasl.plain(connection, "kafka", PASSWORD)["ErrorCode"] == 0

    def add(self, roles: str = "broker", kind: str = "dohle") -> Any:
        node = super().add(roles, kind)
        node.address, node.controller_address = f"localhost:{node.port}", f"localhost:{node.controller_port}"
        return node

    def start(self, *options: str) -> Any:
        return super().start(*options, *(word for user in ("kafka", "alice") for bits in (256, 512)
                                         for word in ("--add-scram", f"SCRAM-SHA-{bits}=[name={user},password={PASSWORD}]")))
