"""What a node has submitted through io_uring, as the kernel counts it."""
import contextlib
import ctypes
import os
import re
import struct
from pathlib import Path

from dohle import Node

SETUP, ENTER, REGISTER = 425, 426, 427  # The same on x86-64 and arm64.
SETUP_COOP_TASKRUN = 1 << 8


def is_available() -> bool:
    parameters = ctypes.create_string_buffer(struct.pack("III", 0, 0, SETUP_COOP_TASKRUN), 120)
    descriptor: int = ctypes.CDLL(None).syscall(SETUP, 1, parameters)
    if descriptor >= 0:
        os.close(descriptor)
    return descriptor >= 0


def counts(node: Node) -> tuple[int, int]:
    """How many writes have started, and how many have ended. The kernel may report nothing while one is being submitted."""
    text = ""
    for link in Path(f"/proc/{node.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if "[io_uring]" in os.readlink(link):
                text += (link.parent.with_name("fdinfo") / link.name).read_text()
    started, ended = (sum(map(int, re.findall(rf"^{name}:\s*(\d+)", text, re.M))) for name in ("SqHead", "CqTail"))
    return started, ended
