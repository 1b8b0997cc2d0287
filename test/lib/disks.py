"""Disks that fill, hang or become slow, for the nodes of a nodes.Cluster.

    with Cluster(combined=["dohle"] * 3, settings=FAST_DETECTION) as cluster, Disks(cluster) as disks:
        cluster.start()
        disks[cluster[1]].hang()
        disks[cluster[1]].heal()

With `megabytes`, each disk is a tmpfs in a private mount namespace, which needs root. Only such a disk can be filled.
A hung or slow disk delays syncs (sync_delay.c); its reads and writes still work.
"""
import collections
import contextlib
import ctypes
import math
import os
import shutil
import subprocess
import threading

import failures
import holds
import preload
from dohle import Skip

CLONE_NEWNS = 0x20000
# Thresholds for tests that wait for a sick disk to be detected. Syncs of SLOW_MS are then slow.
FAST_DETECTION = {"dohle.disk.hung.ms": 2000, "dohle.disk.slow.ms": 200, "dohle.disk.slow.window.ms": 1500, "dohle.disk.recovery.ms": 200}
SLOW_MS = 400


def environment():
    """The variables that a process needs for its disks to hang or become slow."""
    return preload.environment(holds.LIBRARY)


class Disk:
    def __init__(self, path, mounted):
        self.path, self.mounted = path, mounted
        self.filler, self.delay = path / "filler", path.with_name(f"{path.name}.delay")
        self.hold = None
        self.filling, self.healed = None, threading.Event()

    def take(self, size):
        assert self.mounted
        with open(self.filler, "ab", buffering=0) as file, contextlib.suppress(OSError):
            while size > 0:
                size -= file.write(bytes(min(size, 1 << 20)))

    def fill(self):
        """Like a program that goes on writing: it also takes the space that the node releases, once that has been free for 0.1 s.

        A node frees its reserves for a moment when it renews them. Taking those would make a test's result depend on chance."""
        def keep_full():
            free = collections.deque([0], maxlen=6)
            while not self.healed.wait(0.02):
                free.append(shutil.disk_usage(self.path).free)
                if size := min(free):
                    self.take(size)
                    free.append(0)
        self.take(math.inf)
        self.healed.clear()
        self.filling = threading.Thread(target=keep_full, daemon=True)
        self.filling.start()

    def slow(self, milliseconds=SLOW_MS):
        holds.replace_link(self.delay, str(milliseconds))

    def hang(self):
        """Holds every sync until heal() or slow(). Returns the holds.Hold."""
        if not (self.hold and self.hold.active):
            self.hold = holds.FileHold(self.delay, "*")
        return self.hold

    def heal(self):
        self.healed.set()
        if self.filling:
            self.filling.join()
        self.filler.unlink(missing_ok=True)
        self.delay.unlink(missing_ok=True)


class Disks:
    """Puts the directory of each of `nodes`, by default all, on a disk of its own. Create it before they start."""

    def __init__(self, cluster, megabytes=None, nodes=None):
        self.cluster, self.megabytes, self.all, self.first = cluster, megabytes, [], {}
        if megabytes:
            if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
                raise Skip(f"creating a mount namespace needs root: {os.strerror(ctypes.get_errno())}")
            subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        for node in cluster.nodes if nodes is None else nodes:
            self.first[node.id] = self.add(node)
            node.directory = self.first[node.id].path / "data"

    def add(self, node):
        """Returns a further disk. Name a directory below its `path` in the node's settings."""
        path = self.cluster.directory / f"disk-{node.id}-{len(self.all)}"
        path.mkdir()
        if self.megabytes:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={self.megabytes}m", "disk", path], check=True)
        node.environment.update(environment())
        self.all.append(Disk(path, bool(self.megabytes)))
        return self.all[-1]

    def __getitem__(self, node):
        return self.first[node.id]

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        """Pauses the nodes before it unmounts their disks, whose loss they would log as an error. The cluster then kills them."""
        failures.keep_files()
        for node in self.cluster.nodes:
            if self.megabytes and node.running:
                node.pause()
        for disk in self.all:
            disk.heal()
            if disk.mounted:
                subprocess.run(["umount", "--lazy", disk.path], check=True)
