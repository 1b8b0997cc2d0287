"""A CA that publishes revocation lists, and a web server on loopback for them and for OAuth."""
import contextlib
import http.server
import json
import os
import ssl
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from certificates import Authority, Identity, openssl
from dohle import free_port

CA_EXTENSIONS = ["basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign,cRLSign"]
NO_KEY_IDS = ("authorityKeyIdentifier=none", "subjectKeyIdentifier=none")
Page = bytes | dict[str, Any] | str  # Text is the target of a redirect.


def issue(issuer: Authority | None, directory: Path, subject: str, *extensions: str, days: int = 30) -> Identity:
    identity = Identity(directory)
    identity.create(subject, issuer, list(extensions), days, rsa=False)
    return identity


def authority(directory: Path, subject: str, extensions: list[str], parent: Authority | None = None, days: int = 30) -> Authority:
    made = Authority(directory, subject, parent)
    made.create(subject, parent, extensions, days, rsa=False)
    return made


def revocation_list(ca: Authority, *revoked: Identity, form: str = "PEM", expired: bool = False) -> bytes:
    (ca.directory / "index").write_text("")
    (ca.directory / "ca.cnf").write_text(f"[ca]\ndefault_ca=one\n[one]\ndatabase={ca.directory}/index\nunique_subject=no\ndefault_md=sha256\n")
    signer = "ca", "-config", ca.directory / "ca.cnf", "-cert", ca.certificate, "-keyfile", ca.key
    for identity in revoked:
        openssl(*signer, "-revoke", identity.certificate)
    dates = ("-crl_lastupdate", "20200101000000Z", "-crl_nextupdate", "20200201000000Z") if expired else ("-crldays", "7")
    return openssl("crl", "-outform", form, data=openssl(*signer, "-gencrl", *dates))


@contextlib.contextmanager
def web_server(page_of: Callable[[str], Page], identity: Identity | None = None) -> Iterator[str]:
    """Yields the base URL. GET and POST both return `page_of(path)`."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            page = page_of(self.path)
            body = page if isinstance(page, bytes) else json.dumps(page).encode()
            with contextlib.suppress(OSError):
                self.send_response(307 if isinstance(page, str) else 200)
                if isinstance(page, str):
                    self.send_header("Location", page)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        def do_POST(self) -> None:
            self.do_GET()

        def log_message(self, *unused: Any) -> None:
            """Keeps the test output clean."""

    os.environ["no_proxy"] = "127.0.0.1"
    with http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), Handler) as server:
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity.pem)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"{'https' if identity else 'http'}://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
