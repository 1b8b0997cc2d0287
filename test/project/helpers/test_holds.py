"""holds.py and preload.py, on real processes."""
import json
import os
import select
import shutil
import subprocess
import sys

import disks
import holds
import kmsg
import preload
import pytest
import topic_calls
import topic_client
from batches import batch
from dohle import DOHLE
from nodes import Cluster


def responded(connection):
    return bool(select.select([connection.socket], [], [], 0)[0])


def errors(connection):
    return set(topic_calls.values_of(connection.receive(), "ErrorCode"))


@pytest.fixture
def sync():
    """Starts a process that syncs a new file."""
    processes = []

    def start(environment, path, call="fsync"):
        path.parent.mkdir(exist_ok=True)
        path.touch()
        program = f"import os, sys; os.{call}(os.open(sys.argv[1], os.O_WRONLY))"
        processes.append(subprocess.Popen([sys.executable, "-Sc", program, path], env=os.environ | environment))
        return processes[-1]
    yield start
    for process in processes:
        process.kill()
        process.wait()


def test_only_matching_syncs_are_held(tmp_path, sync):
    files = holds.Files(tmp_path)
    with files.syncs("*/a b.log") as hold:
        assert sync(files.environment, tmp_path / "other.log").wait() == 0
        assert hold.count() == 0
        held = [sync(files.environment, tmp_path / "a b.log", call) for call in ("fsync", "fdatasync")]
        hold.wait(2)
        assert [process.poll() for process in held] == [None, None]
        with pytest.raises(AssertionError, match="already held"):
            files.syncs()
    assert [process.wait() for process in held] == [0, 0]


def test_successive_holds_are_independent(tmp_path, sync):
    files = holds.Files(tmp_path)
    with files.syncs() as first:
        released = sync(files.environment, tmp_path / "file")
        first.wait()
    with files.syncs() as second:
        assert released.wait() == 0
        assert (first.count(), second.count()) == (1, 0)
        first.release()
        sync(files.environment, tmp_path / "file")
        second.wait()


def test_a_hung_disk_holds_only_its_own_syncs(tmp_path, sync):
    disk = disks.Disk(tmp_path / "disk-1", mounted=False)
    hold = disk.hang()
    held = sync(disks.environment(), disk.path / "file")
    hold.wait()
    assert disk.hang() is hold
    assert sync(disks.environment(), tmp_path / "disk-2/file").wait() == 0
    assert held.poll() is None
    disk.slow(1)
    assert held.wait() == 0


@pytest.mark.parametrize("calls", ["syncs", "writes", "reads"])
def test_a_node_responds_after_the_release(calls):
    produce = topic_calls.produce("t", {0: batch()}, acks=-1)
    fetch = "Fetch", 12, {"Topics": [{"Topic": "t", "Partitions": [{"PartitionMaxBytes": 9999}]}]}
    with Cluster(combined=["dohle"]) as cluster:
        files = holds.Files.of(cluster[1])
        cluster.start().create_topic("t", replicas=1)
        with cluster[1].connect() as connection:
            connection.send(*produce)
            assert errors(connection) == {0}
            with getattr(files, calls)("*/t-0/*.log") as hold:
                connection.send(*(fetch if calls == "reads" else produce))
                hold.wait()
                assert not responded(connection)
            assert errors(connection) == {0}


def test_a_request_is_applied_after_the_release():
    with subprocess.Popen([DOHLE, "start", "--test", "--topic", "t:1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        ready = json.loads(server.stdout.readline())
        with kmsg.Connection(ready["port"]) as held, kmsg.Connection(ready["port"]) as other:
            with holds.requests(ready["control"], "api=Produce times=1") as hold:
                assert hold.count() == 0
                held.send(*topic_calls.produce("t", {0: batch()}))
                hold.wait()
                assert topic_client.produce_errors(other, "t", batch()) == [0]
                assert not responded(held)
            assert topic_calls.values_of(held.receive(), "BaseOffset") == [1]
            hold.release()
            assert hold.count() == 1


def test_a_library_is_loaded_from_a_path_with_a_space(monkeypatch):
    monkeypatch.setattr(preload, "DIRECTORY", preload.DIRECTORY.with_name("test-lib with a space"))
    try:
        maps = subprocess.check_output(["cat", "/proc/self/maps"], env=os.environ | preload.environment(holds.LIBRARY), text=True)
    finally:
        shutil.rmtree(preload.DIRECTORY)
    assert "/test-lib with a space/" in maps
