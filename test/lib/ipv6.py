"""Many containers have no IPv6, not even on the loopback interface."""
import contextlib
import socket


def has_ipv6() -> bool:
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False
