"""Makes a node look like Kafka before 2.6 to Dohle's commands: it has no topic ids, and cannot list quotas, users or transactions."""
import queue
import socket

import kmsg
from link import Link

HIDDEN = {48, 50, 66}  # DescribeClientQuotas, DescribeUserScramCredentials and ListTransactions.
NEWEST = {1: 11, 3: 9}  # Of Fetch and Metadata.


class OldSource(Link):
    """Changes the first response of each connection, because a command begins with ApiVersions."""

    def _read(self, source: socket.socket, in_flight: queue.SimpleQueue[tuple[float, bytes]], origin: str) -> None:
        if origin and (size := source.recv(4, socket.MSG_WAITALL)):
            frame = source.recv(int.from_bytes(size), socket.MSG_WAITALL)
            apis = [api | {"MaxVersion": NEWEST.get(api["ApiKey"], api["MaxVersion"])}
                    for api in kmsg.decode("ApiVersionsResponse", 3, frame[4:])["ApiKeys"] if api["ApiKey"] not in HIDDEN]
            frame = frame[:4] + kmsg.encode("ApiVersionsResponse", 3, {"ApiKeys": apis})
            in_flight.put((0, len(frame).to_bytes(4) + frame))
        super()._read(source, in_flight, origin)
