"""A network link with a delay and a bandwidth, as proxies on loopback."""
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable
from typing import Any, Self

from dohle import free_port


class Link:
    """All its connections share the bandwidth of each direction. The attributes may change at any time."""

    def __init__(self, round_trip_s: float = 0, bytes_per_s: float = 0) -> None:
        self.round_trip_s, self.bytes_per_s = round_trip_s, bytes_per_s
        self.carried = 0  # Bytes in both directions.
        self.extra_s: dict[str, float] = {}  # A further delay of the responses from an address.
        self.frozen: set[str] = set()  # Addresses whose responses are held.
        self._free_at, self._lock = [0.0, 0.0], threading.Lock()
        self._sockets: list[socket.socket] = []

    def attach(self, node: Any) -> str:
        """Gives a cluster's broker a second listener behind the link, before it starts. Returns that address."""
        port, listener = free_port(), socket.create_server(("127.0.0.1", 0))
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        controller = f",CONTROLLER://{node.controller_address}" if node.is_controller else ""
        node.settings.update({"listeners": f"PLAINTEXT://{node.address},FAR://127.0.0.1:{port}{controller}",
                              "advertised.listeners": f"PLAINTEXT://{node.address},FAR://{address}",
                              "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT,CONTROLLER:PLAINTEXT"})
        self._sockets.append(listener)
        self._spawn(self._accept, listener, port, address)
        return address

    @staticmethod
    def _spawn(function: Callable[..., None], *arguments: object) -> None:
        def run() -> None:
            with contextlib.suppress(OSError):
                function(*arguments)
        threading.Thread(target=run, daemon=True).start()

    def _accept(self, listener: socket.socket, port: int, address: str) -> None:
        while True:
            client, server = listener.accept()[0], socket.socket()
            self._sockets += [client, server]
            server.connect_ex(("127.0.0.1", port))
            for source, target, origin in ((client, server, ""), (server, client, address)):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                in_flight: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
                self._spawn(self._read, source, in_flight, origin)
                self._spawn(self._deliver, target, in_flight, origin)

    def _read(self, source: socket.socket, in_flight: queue.SimpleQueue[tuple[float, bytes]], origin: str) -> None:
        direction = bool(origin)
        with contextlib.suppress(OSError):
            while data := source.recv(int(self.bytes_per_s / 50) or 1 << 18):
                with self._lock:
                    self.carried += len(data)
                    sent = self._free_at[direction] = max(self._free_at[direction], time.monotonic()) + len(data) / (self.bytes_per_s or float("inf"))
                in_flight.put((sent + self.round_trip_s / 2 + self.extra_s.get(origin, 0), data))
                time.sleep(max(sent - time.monotonic(), 0))
        in_flight.put((0, b""))

    def _deliver(self, target: socket.socket, in_flight: queue.SimpleQueue[tuple[float, bytes]], origin: str) -> None:
        for due, data in iter(in_flight.get, (0, b"")):
            time.sleep(max(due - time.monotonic(), 0))
            while origin in self.frozen:
                time.sleep(0.02)
            target.sendall(data)
        target.shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.frozen.clear()
        for each in self._sockets:
            with each, contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
