"""Set-ups that `dohle check migration` must object to. run-test runs the check alone, and run-soak compares with Kafka."""
import hmac
import json
import ssl
import struct
from collections.abc import Iterator
from pathlib import Path

import sasl
from certificates import Authority, Identity, openssl
from clients import certificate, password, token, with_sasl
from compare import SCRAM_USER, Setup
from issuers import CA_EXTENSIONS, authority, issue
from services import Key, base64url, claims, verification


def der(tag: int, *parts: bytes) -> bytes:
    body = b"".join(parts)
    length = len(body).to_bytes((len(body).bit_length() + 7) // 8, "big")
    return bytes([tag]) + (length if len(body) < 128 else bytes([0x80 + len(length)]) + length) + body


def pkcs12(*entries: tuple[str, Identity]) -> bytes:
    """Trusted certificates with these aliases, without a password."""
    def oid(digits: str) -> bytes:
        return der(6, bytes.fromhex(digits))

    def data(*items: bytes) -> bytes:
        return der(0x30, oid("2a864886f70d010701"), der(0xa0, der(4, der(0x30, *items))))

    def bag(alias: str, entry: Identity) -> bytes:
        name = der(0x30, oid("2a864886f70d010914"), der(0x31, der(0x1e, alias.encode("utf-16-be"))))
        trusted = der(0x30, oid("6086480186f966adca7b0101"), der(0x31, oid("551d2500")))
        content = der(0x30, oid("2a864886f70d01091601"), der(0xa0, der(4, entry.der)))
        return der(0x30, oid("2a864886f70d010c0a0103"), der(0xa0, content), der(0x31, name, trusted))

    return der(0x30, der(2, b"\3"), data(data(*(bag(*entry) for entry in entries))))


def jks(*entries: tuple[str, Identity]) -> bytes:
    """Like pkcs12(). Without a password, the final digest is not verified."""
    return struct.pack(">III", 0xfeedfeed, 1, len(entries)) + b"".join(
        struct.pack(">IH", 2, len(alias)) + alias.encode() + struct.pack(">QI", 0, len(entry.der)) + entry.der for alias, entry in entries) + bytes(20)


def truststores(directory: Path) -> Iterator[Setup]:
    one, two = Authority(directory), Authority(directory, "/CN=Other CA")
    constrained = authority(directory, "/CN=Constrained", [*CA_EXTENSIONS, "nameConstraints=critical,permitted;DNS:example.com"])
    alice, bob, john = one.issue("/CN=alice"), two.issue("/CN=bob"), issue(constrained, directory, "/CN=john.doe")
    first, second = one.certificate.read_bytes(), two.certificate.read_bytes()
    only_alice = {"alice": (certificate(alice), "CN=alice"), "bob": (certificate(bob, ssl.TLSVersion.TLSv1_2), None)}
    both = {**only_alice, "bob": (certificate(bob), "CN=bob")}
    for name, kind, content, clients, objection in (
            ("PEM files joined without a line break", "PEM", first.strip() + second, only_alice, "runs into other text"),
            ("PEM files joined with a space", "PEM", first.strip() + b" " + second, only_alice, "runs into other text"),
            ("text after END", "PEM", first + second.strip() + b'"\n', only_alice, "runs into other text"),
            ("text after BEGIN", "PEM", first + second.replace(b"\n", b"", 1), only_alice, "runs into other text"),
            ("PEM with comments and CRLF", "PEM", first.strip() + b" # one\n" + second.replace(b"\n", b"\r\n").strip(), both, None),
            ("PKCS#12 with two aliases", "PKCS12", pkcs12(("a", two), ("b", one)), both, None),
            ("PKCS#12 with one alias twice", "PKCS12", pkcs12(("ca", two), ("CA", one)), only_alice, "one alias"),
            ("JKS with one alias twice", "JKS", jks(("ca", two), ("ca", one)), only_alice, "one alias"),
            ("JKS with an alias in upper case", "JKS", jks(("a", one), ("B", two)), only_alice, "upper-case"),
            ("PKCS#12 with an empty password", "PKCS12", openssl("pkcs12", "-export", "-in", alice.pem, "-passout", "pass:"),
             {"alice": (certificate(alice), None)}, "without a store password"),
            ("a root with name constraints", "PEM", constrained.certificate.read_bytes(), {"john": (certificate(john), "CN=john.doe")}, "name constraints")):
        (directory / name).write_bytes(content)
        yield Setup(name, "SSL", {**alice.keystore(), "ssl.client.auth": "required", "ssl.truststore.type": kind,
                                  "ssl.truststore.location": directory / name}, clients, objection)
    mutual = {**alice.keystore(), **one.truststore(), "ssl.client.auth": "required"}
    yield Setup("a repeated group that can be empty", "SSL", {**mutual, "ssl.principal.mapping.rules": r"RULE:^CN=([a-z]*\.?)*$/x$1/"},
                {"alice": (certificate(alice), "x")}, "repeated group", starts=False)
    yield Setup("such a group outside the replacement", "SSL", {**mutual, "ssl.principal.mapping.rules": r"RULE:^CN=(?<all>([a-z]*\.?)*)$/x$1/"},
                {"alice": (certificate(alice), "xalice")})


def mechanisms(jwks: Path) -> Iterator[Setup]:
    """No entry may name ScramLoginModule."""
    entry, secret = sasl.jaas("PLAIN", user_bob="b"), b"s" * 32
    yield Setup("SCRAM without its login module", "SASL_PLAINTEXT", {"sasl.enabled.mechanisms": "SCRAM-SHA-256", "scram-sha-256.sasl.jaas.config": entry},
                {"user": (with_sasl(lambda connection: sasl.scram(connection, SCRAM_USER, SCRAM_USER)), None)}, "ScramLoginModule")
    yield Setup("the handler of another mechanism", "SASL_PLAINTEXT", {
        "sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": entry,
        "plain.sasl.server.callback.handler.class": f"{sasl.PACKAGE}.authenticator.SaslServerCallbackHandler"},
        {"bob": (password("bob", "b"), None)}, "another mechanism")
    jwks.write_text(json.dumps({"keys": [Key(jwks.with_suffix(".key")).jwk, {"kty": "oct", "kid": "shared", "k": base64url(secret)}]}))
    text = f"{base64url({'alg': 'HS256', 'kid': 'shared'})}.{base64url(claims())}"
    yield Setup("a symmetric key in the JWKS", "SASL_PLAINTEXT", {
        **verification(f"file:{jwks}"), "sasl.enabled.mechanisms": "OAUTHBEARER", "oauthbearer.sasl.jaas.config": sasl.jaas("OAUTHBEARER"),
        "oauthbearer.sasl.server.callback.handler.class": f"{sasl.PACKAGE}.oauthbearer.OAuthBearerValidatorCallbackHandler"},
        {"HMAC": (token(f"{text}.{base64url(hmac.digest(secret, text.encode(), 'sha256'))}"), "alice")}, "symmetric key")


def setups(directory: Path) -> list[Setup]:
    return [*truststores(directory), *mechanisms(directory / "jwks")]
