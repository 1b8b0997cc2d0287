"""SASL logins on a kmsg.Connection, written from the RFCs and independent of Dohle's client code."""
import base64
import hashlib
import hmac
from collections.abc import Callable
from typing import Any

import kmsg

Response = dict[str, Any]
PACKAGE = "org.apache.kafka.common.security"
MODULES = {
    "PLAIN": f"{PACKAGE}.plain.PlainLoginModule",
    "SCRAM-SHA-256": f"{PACKAGE}.scram.ScramLoginModule",
    "SCRAM-SHA-512": f"{PACKAGE}.scram.ScramLoginModule",
    "OAUTHBEARER": f"{PACKAGE}.oauthbearer.OAuthBearerLoginModule",
    "GSSAPI": "com.sun.security.auth.module.Krb5LoginModule",
}

# A line of `kafka-configs.sh --zookeeper --describe` from Kafka 2.0.1. The password is "secret".
EXPORTED_USER = (
    "Configs for user-principal 'alice' are SCRAM-SHA-512=salt=MWZ0YTRvZ2ZmdXUyZ3YyY2podm42dG95cW8=,"
    "stored_key=BlhOp0+15lynjvgqAaI29HZXZkNpuVL/K+v2u0H+HTk9m+wsi91E/tZsqGMaXVcZju02aijKJhhZzlwUOX1VLw==,"
    "server_key=wqWbwLsTllWoM4fJjD/h9nGzdEb12oZPen+7E26ozNyk47t1E/dcUc/Sm8+c8TYEn3sZZPw0KZj97Om2IveZ+A==,iterations=4096,producer_byte_rate=1000000\n")


def jaas(mechanism: str, **options: object) -> str:
    """A value of sasl.jaas.config."""
    return " ".join([MODULES[mechanism], "required", *(f'{name}="{value}"' for name, value in options.items())]) + ";"


def handshake(connection: kmsg.Connection, mechanism: str, version: int = 1) -> int:
    """Returns the error code."""
    return int(connection.ask("SaslHandshake", version, {"Mechanism": mechanism})["ErrorCode"])


def send(connection: kmsg.Connection, token: str) -> Response:
    return dict(connection.ask("SaslAuthenticate", 2, {"AuthBytes": token.encode()}))


def begin(connection: kmsg.Connection, mechanism: str, token: str) -> Response:
    """The handshake and the first token."""
    assert handshake(connection, mechanism) == 0
    return send(connection, token)


def plain(connection: kmsg.Connection, user: str, password: str) -> Response:
    return begin(connection, "PLAIN", f"\0{user}\0{password}")


def bearer(connection: kmsg.Connection, token: str) -> Response:
    """Acknowledges an error challenge, and returns the last response."""
    response = begin(connection, "OAUTHBEARER", f"n,,\1auth=Bearer {token}\1\1")
    return send(connection, "\1") if response["AuthBytes"] else response


def scram(connection: kmsg.Connection, user: str, password: str, *, bits: int = 256, extensions: str = "",
          final: Callable[[str], str] = "c=biws,r={}".format) -> Response:
    """Returns the last response. `final` builds the client-final message, without its proof, from the nonce."""
    digest = f"sha{bits}"
    bare = f"n={user.replace('=', '=3D').replace(',', '=2C')},r=client{extensions}"
    response = begin(connection, f"SCRAM-SHA-{bits}", "n,," + bare)
    if response["ErrorCode"]:
        return response
    challenge = response["AuthBytes"].decode()
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
    key, message = hmac.digest(salted, b"Client Key", digest), final(fields["r"])
    transcript = f"{bare},{challenge},{message}".encode()
    signature = hmac.digest(hashlib.new(digest, key).digest(), transcript, digest)
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
    response = send(connection, f"{message},p={proof}")
    expected = hmac.digest(hmac.digest(salted, b"Server Key", digest), transcript, digest)
    assert response["ErrorCode"] or response["AuthBytes"] == b"v=" + base64.b64encode(expected), response
    return response
