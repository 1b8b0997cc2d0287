"""Commits that the event loop submits, on real file systems. Needs root."""
import contextlib
import ctypes
import errno
import os
import select
import signal
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest.mock import patch

import holds
import io_uring
import pytest
import topic_calls
from batches import batch
from dohle import Node, until
from kmsg import Connection
from topic_client import create, list_offsets, produce_errors

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "filesystems"))
from mounts import Mounts, run, shut_down, why_unavailable  # noqa: E402

LIBC = ctypes.CDLL(None)
CLONE_NEWNS = 0x20000
KILL_THREAD, TRAP, FAIL_WITH, KILL_PROCESS = 0, 0x30000, 0x50000, 0x80000000
UNUSED_CALL = 9999
RECORDS = batch(first_ms=int(time.time() * 1000))
BOTH_FILE_SYSTEMS = pytest.mark.parametrize("kind", ["ext4", "xfs"])


@pytest.fixture
def mounts():
    if not io_uring.is_available():
        pytest.skip("needs io_uring")
    if LIBC.unshare(CLONE_NEWNS) != 0:
        pytest.skip("needs root")
    run("mount", "--make-rprivate", "/")
    if reason := why_unavailable("ext4") or why_unavailable("xfs"):
        pytest.skip(reason)
    with Mounts() as made:
        yield made


def node_on(top):
    return Node({"dohle.shards": 1, "dohle.journal.enable": "true", "dohle.journal.bytes": 4 << 20}, data=str(top / "data"))


def produce(node, count):
    with Connection(node.port) as client:
        for _ in range(count):
            assert produce_errors(client, "t", RECORDS) == [0]


def produce_until_submitted(node):
    def submitted():
        produce(node, 10)
        return io_uring.counts(node)[1] >= 5

    create(node, "t")
    until(submitted, "commits through io_uring")


@BOTH_FILE_SYSTEMS
def test_they_survive_a_power_cut(mounts, kind):
    image = mounts.image(kind)
    top = mounts.loop(image)
    with node_on(top) as node:
        produce_until_submitted(node)
        end = list_offsets(node, "t")
        node.kill()
        shut_down(top)
    run("cp", "--sparse=always", image, image.with_name("copy"))
    with node_on(mounts.mount("mount", "-o", "loop,nouuid" if kind == "xfs" else "loop", image.with_name("copy"))) as node:
        assert list_offsets(node, "t") == end


def deny(call, action):
    """Puts this thread, and the processes that it starts, under a seccomp filter."""
    load_number, jump_if_equal, give, allow = 0x20, 0x15, 0x06, 0x7FFF0000
    steps = [(load_number, 0, 0, 0), (jump_if_equal, 0, 1, call), (give, 0, 0, action), (give, 0, 0, allow)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    no_new_privileges, set_seccomp, mode_filter = 38, 22, 2
    assert LIBC.prctl(no_new_privileges, *map(ctypes.c_ulong, (1, 0, 0, 0))) == 0
    assert LIBC.prctl(set_seccomp, ctypes.c_ulong(mode_filter), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


@pytest.mark.parametrize(("call", "action"), [
    (io_uring.SETUP, FAIL_WITH | errno.ENOSYS), (io_uring.REGISTER, FAIL_WITH | errno.EPERM), (io_uring.ENTER, FAIL_WITH | errno.EPERM),
    (io_uring.SETUP, KILL_PROCESS), (io_uring.REGISTER, KILL_THREAD), (io_uring.ENTER, TRAP)])
def test_the_thread_commits_where_a_sandbox_refuses(mounts, call, action):
    with ThreadPoolExecutor(1, initializer=deny, initargs=(call, action)) as sandbox, contextlib.ExitStack() as stack:
        node = sandbox.submit(stack.enter_context, node_on(mounts.new("ext4"))).result()
        create(node, "t")
        produce(node, 30)
        journal = Path(node.directory, ".dohle-journal.0")
        until(lambda: journal.read_bytes().count(RECORDS[16:]) == 29, "all batches but the first, which is synced in its segment")
        assert io_uring.counts(node) == (0, 0)
        assert node.stop() == 0


def test_a_sandbox_that_allows_io_uring_keeps_it(mounts):
    with ThreadPoolExecutor(1, initializer=deny, initargs=(UNUSED_CALL, KILL_PROCESS)) as sandbox, contextlib.ExitStack() as stack:
        produce_until_submitted(sandbox.submit(stack.enter_context, node_on(mounts.new("ext4"))).result())


def test_a_preloaded_library_sees_every_sync(mounts):
    files = holds.Files(mounts.directory() / "holds")
    node = node_on(mounts.new("ext4"))
    with patch.dict(os.environ, files.environment), node, Connection(node.port) as client:
        create(node, "t")
        produce(node, 30)
        with files.syncs("*/.dohle-journal.0") as hold:
            client.send(*topic_calls.produce("t", {0: RECORDS}, acks=-1))
            hold.wait()
        client.receive()
        assert io_uring.counts(node) == (0, 0)


@contextlib.contextmanager
def stopped(process):
    process.send_signal(signal.SIGSTOP)
    try:
        os.waitpid(process.pid, os.WUNTRACED)
        yield
    finally:
        process.send_signal(signal.SIGCONT)


@BOTH_FILE_SYSTEMS
def test_a_hung_device_stops_only_the_acknowledgement(mounts, kind):
    """The device is a file of a FUSE server, which is stopped."""
    if reason := why_unavailable("fuse"):
        pytest.skip(reason)
    image, outer = mounts.image(kind), mounts.directory()
    server = mounts.enter_context(subprocess.Popen(["bindfs", "-f", "--no-allow-other", image.parent, outer]))
    mounts.callback(server.terminate)
    until(outer.is_mount, "the FUSE server")

    def hangs_in_a_submitted_commit():
        """Some commits go to the thread, such as the first one in 100 ms."""
        produce(node, 3)
        with stopped(server):
            client.send(*topic_calls.produce("t", {0: RECORDS}, acks=-1))
            assert not select.select([client.socket], [], [], 0.2)[0]
            started, ended = io_uring.counts(node)
            if started > ended:
                assert list_offsets(node, "t")[0][0] == 0
        assert client.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0
        return started > ended

    with node_on(mounts.loop(outer / "image")) as node, Connection(node.port) as client:
        produce_until_submitted(node)
        until(hangs_in_a_submitted_commit, "a submitted commit to hang")
        assert node.stop() == 0
