"""Clients that log in to a listener and return their principal, or None if they are rejected."""
import ctypes
import ssl
from collections.abc import Callable
from pathlib import Path

import kmsg
import sasl
from certificates import Identity

Client = Callable[[int], str | None]


def principal(connection: kmsg.Connection) -> str | None:
    """A delegation token names its owner. Clients without a name cannot have one."""
    response = connection.ask("CreateDelegationToken", 2, {"MaxLifetimeMs": -1})
    assert response["ErrorCode"] in (0, 64), response
    return str(response["PrincipalName"]) if response["ErrorCode"] == 0 else "ANONYMOUS"


def certificate(identity: Identity, version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3) -> Client:
    def log_in(port: int) -> str | None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        context.load_cert_chain(identity.pem)
        with kmsg.Connection(port, 120) as connection:
            try:
                connection.socket = context.wrap_socket(connection.socket)
                return principal(connection)
            except (ssl.SSLError, ConnectionError, EOFError):
                return None
    return log_in


def with_sasl(exchange: Callable[[kmsg.Connection], sasl.Response]) -> Client:
    def log_in(port: int) -> str | None:
        with kmsg.Connection(port, 120) as connection:
            try:
                return principal(connection) if exchange(connection)["ErrorCode"] == 0 else None
            except (ConnectionError, EOFError):
                return None
    return log_in


def password(user: str, secret: str) -> Client:
    return with_sasl(lambda connection: sasl.plain(connection, user, secret))


def token(text: str) -> Client:
    return with_sasl(lambda connection: sasl.bearer(connection, text))


class Buffer(ctypes.Structure):
    _fields_ = (("size", ctypes.c_size_t), ("data", ctypes.c_char_p))


class Output(ctypes.Structure):
    _fields_ = (("size", ctypes.c_size_t), ("data", ctypes.c_void_p))


def ticket(cache: Path, server: str) -> Client:
    """GSSAPI (RFC 4752) without mutual authentication, with the tickets in `cache`."""
    def exchange(connection: kmsg.Connection) -> sasl.Response:
        library, ref = ctypes.CDLL("libgssapi_krb5.so.2"), ctypes.byref
        minor, name, context, out = ctypes.c_uint32(), ctypes.c_void_p(), ctypes.c_void_p(), Output()

        def call(function: str, *arguments: object) -> None:
            assert getattr(library, function)(ref(minor), *arguments) == 0, (function, minor)

        def send() -> sasl.Response:
            return dict(connection.ask("SaslAuthenticate", 2, {"AuthBytes": ctypes.string_at(out.data, out.size)}))

        call("gss_krb5_ccache_name", bytes(cache), None)
        call("gss_import_name", ref(Buffer(len(server), server.encode())), ctypes.c_void_p.in_dll(library, "GSS_C_NT_USER_NAME"), ref(name))
        call("gss_init_sec_context", None, ref(context), name, None, 32, 0, None, None, None, ref(out), None, None)
        assert sasl.handshake(connection, "GSSAPI") == 0
        if (response := send())["ErrorCode"] != 0:
            return response
        call("gss_wrap", context, 0, 0, ref(Buffer(4, b"\1\0\0\0")), None, ref(out))
        return send()
    return with_sasl(exchange)
