"""Requests by name over a raw socket: encoded and decoded by `dohle wire`, so a test says only what it means.

    with Caller(node, client="me") as caller:
        caller.call("Heartbeat", 4, {"groupId": "g", ...})["errorCode"]
"""
import json
import socket
import subprocess

import kmsg
from dohle import DEADLINE_SECONDS, DOHLE


def encode(api, version, body, client="test", correlation=1):
    return subprocess.run([DOHLE, "wire", "encode", api + "Request", "--version", str(version), "--client", client,
                           "--correlation", str(correlation), "--format", "raw"], check=True,
                          input=json.dumps(body).encode(), stdout=subprocess.PIPE).stdout


def decode(api, version, frame):
    done = subprocess.run([DOHLE, "wire", "decode", "--response", api, "--version", str(version), "--json", "-"],
                          input=frame, check=True, stdout=subprocess.PIPE)
    return json.loads(done.stdout)["body"]


class Caller:
    """One connection of one client id."""

    def __init__(self, node, client="test", seconds=DEADLINE_SECONDS, source="127.0.0.1"):
        self.client = client
        self.socket = socket.create_connection(("127.0.0.1", node.port), timeout=seconds, source_address=(source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, api, version, body):
        self.socket.sendall(encode(api, version, body, self.client))

    def receive_frame(self):
        frame = b""
        while len(frame) < 4 or len(frame) < 4 + int.from_bytes(frame[:4], "big"):
            part = self.socket.recv(1 << 20)
            if not part:
                raise EOFError("the connection was closed")
            frame += part
        return frame

    def receive(self, api, version):
        return decode(api, version, self.receive_frame())

    def ask(self, api, version, values):
        """Like call(), but with the field names and values of kmsg.py."""
        request = kmsg.request_bytes(api, version, values, client=self.client)
        self.socket.sendall(len(request).to_bytes(4, "big") + request)
        return kmsg.response_of(api, version, self.receive_frame()[4:])[1]

    def call(self, api, version, body):
        self.send(api, version, body)
        return self.receive(api, version)

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.close()
