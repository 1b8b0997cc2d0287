"""A proxy in front of a broker, which can change its responses."""
import contextlib
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from typing import BinaryIO


def read_frame(stream: BinaryIO) -> bytes:
    size = stream.read(4)
    return size + stream.read(int.from_bytes(size))


@contextlib.contextmanager
def proxy(port: int, alter: Callable[[bytes, bytes], bytes]) -> Iterator[str]:
    """Yields a bootstrap address. `alter` gets each request and response, and returns the response, or nothing to close the connection."""
    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as broker, broker.makefile("rb") as responses:
                while request := read_frame(self.rfile):
                    broker.sendall(request)
                    if not (response := alter(request, read_frame(responses))):
                        return
                    self.wfile.write(response)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
