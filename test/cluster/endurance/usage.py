"""What a node uses, and the rule for growth."""
import contextlib
import os
import re
import statistics
import urllib.request
from pathlib import Path

from client import TIMEOUT_SECONDS

# How far a median may rise. Worker threads start on first use, each with a stack and possibly a malloc arena.
ALLOWANCES = {"private KiB": 2048, "allocated KiB": 256, "descriptors": 24, "mappings": 32, "threads": 8, "disk KiB": 1024, "files": 100}


def metrics(node):
    """The values of /metrics by name, including labels."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{node.http}/metrics", timeout=TIMEOUT_SECONDS) as response:
        return {name: float(value) for name, value in re.findall(r"^(\w.*) (\S+)$", response.read().decode(), re.MULTILINE)}


def file_sizes(directory):
    for folder, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                yield os.stat(f"{folder}/{name}").st_size


def sample(node):
    process = Path(f"/proc/{node.process.pid}")
    memory = dict(re.findall(r"(\w+): +(\d+) kB", (process / "smaps_rollup").read_text()))
    sizes = list(file_sizes(node.directory))
    return {"private KiB": int(memory["Anonymous"]) + int(memory["Swap"]), "allocated KiB": int(metrics(node)["dohle_memory_bytes"]) // 1024,
            "descriptors": len(os.listdir(process / "fd")), "mappings": (process / "maps").read_text().count("\n"),
            "threads": len(os.listdir(process / "task")), "disk KiB": sum(sizes) // 1024, "files": len(sizes)}


def cpu_seconds(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def medians(samples, name):
    """Of the second and the last quarter of the samples. The first quarter is the warm-up."""
    values, quarter = [entry[name] for entry in samples], len(samples) // 4
    assert quarter >= 3, f"only {len(samples)} samples; run for longer"
    return statistics.median_low(values[quarter:2 * quarter]), statistics.median_low(values[-quarter:])


def growth(samples):
    """Describes each resource that grew by more than its allowance."""
    compared = {name: medians(samples, name) for name in ALLOWANCES}
    return [f"{name} grew from {before} to {after}" for name, (before, after) in compared.items() if after - before > ALLOWANCES[name]]
