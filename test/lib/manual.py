"""Reads the examples of the manual and runs them on free ports."""
import contextlib
import os
import re
import subprocess
import textwrap
from pathlib import Path

from dohle import DOHLE, ROOT

ENVIRONMENT = dict(os.environ, PATH=f"{Path(DOHLE).resolve().parent}:{os.environ['PATH']}")
# What varies between runs: times, cluster ids and temporary topic names.
MASKS = [(r" +\([\d.]+ ms\)", ""), (r"[\d.]+ ms", "N ms"), (r"in \d+\.\d s", "in N s"), (r'"timestamp":\d+', '"timestamp":N'),
         (r"cluster [\w-]{22}", "cluster ID"), (r"dohle-doctor[-\w]+", "TOPIC"), (r"\d+ APIs", "N APIs")]


def blocks(page, language, heading=None):
    """The code blocks in that language of the page, or of one of its sections; `page` is relative to the repository."""
    text = (ROOT / page).read_text()
    if heading:
        text = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    found = [textwrap.dedent(block) for block in re.findall(rf"^ *```{language}\n(.*?)^ *```", text, re.S | re.M)]
    assert found, f"{page} has no {language} block"
    return found


def commands(page):
    """(command, expected output) for all console blocks, in order."""
    return [part.split("\n", 1) for block in blocks(page, "console") for part in re.split(r"^\$ ", block, flags=re.M)[1:]]


def masked(text):
    for pattern, replacement in MASKS:
        text = re.sub(pattern, replacement, text)
    return text


def check_output(examples, address):
    """Run the result of commands() against the broker at `address`."""
    for command, expected in examples:
        done = subprocess.run(re.sub(r"(localhost|127\.0\.0\.1):9092", address, command), shell=True, cwd=ROOT, text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=dict(ENVIRONMENT, DOHLE_BOOTSTRAP=address))
        got = done.stdout.replace(address, "127.0.0.1:9092")
        assert masked(got) == masked(expected), f"$ {command}\nexpected:\n{expected}got:\n{got}"


def properties(block, port, controller_port, directory):
    """A properties block with other ports and another log directory."""
    block = block.replace(":9092\n", f":{port}\n").replace(":9092,", f":{port},").replace(":9093\n", f":{controller_port}\n")
    return re.sub(r"log\.dirs=.*", f"log.dirs={directory}", block)


@contextlib.contextmanager
def server(*arguments, cwd=None):
    """Run `dohle start ARGUMENTS`, yield its ready line, and stop it cleanly."""
    with subprocess.Popen([Path(DOHLE).resolve(), "start", *arguments, "--set", "dohle.http.listener="], cwd=cwd, text=True,
                          stdout=subprocess.PIPE) as process:
        try:
            line = process.stdout.readline()
            assert line, f"dohle start {arguments} failed"
            yield line
        finally:
            process.terminate()
    assert process.returncode == 0, process.returncode
