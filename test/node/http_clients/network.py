"""A faulty network between libcurl and a server on loopback."""
import contextlib
import os
import re
import select
import socket
import struct
import threading
from collections.abc import Iterator
from pathlib import Path

import preload
from dohle import free_port

HOST = "service.test"


def resolver_environment(directory: Path) -> dict[str, str]:
    return {**preload.environment(Path(__file__).with_name("resolver.c")), "LOOKUP_FAILS": str(directory / "no-lookup")}


class Relay:
    """Forwards to the port `target`, both as that server and as an HTTP proxy. A fault ends the open connections."""

    def __init__(self, target: int) -> None:
        self.target, self.port, self.fault = target, free_port(), ""
        self.address = f"{HOST}:{self.port}"
        self.listen()

    def listen(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", self.port), backlog=128)
        threading.Thread(target=self.accept, args=(self.listener,), daemon=True).start()

    def accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.forward, args=(listener.accept()[0],), daemon=True).start()

    def forward(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.target)) as server:
            while True:
                source = select.select([client, server], [], [])[0][0]
                if not (data := source.recv(1 << 20)):
                    return
                if self.fault == "proxy login":
                    client.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
                    return
                if self.fault:
                    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    return
                (server if source is client else client).sendall(re.sub(rb"\A([A-Z]+) http://[^/ ]+", rb"\1 ", data))

    @contextlib.contextmanager
    def failing(self, fault: str) -> Iterator[None]:
        """Faults: lookup, refused, reset, proxy login."""
        flag = Path(os.environ["LOOKUP_FAILS"])
        self.fault = fault
        if fault == "lookup":
            flag.touch()
        if fault == "refused":
            self.close()
        try:
            yield
        finally:
            self.fault = ""
            flag.unlink(missing_ok=True)
            if fault == "refused":
                self.listen()

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
