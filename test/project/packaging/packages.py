"""Shared by run-interop and run-soak: commands, the manual's code blocks, and checks of a bundled program."""
import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import textwrap
import urllib.request
from pathlib import Path
from xml.etree import ElementTree

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "test/lib"))
from dohle import Skip, build_lock, free_port, need_toolchain  # noqa: E402
from nodes import wait_for  # noqa: E402
from registry_client import Registry, check_formats  # noqa: E402

VERSION = re.search(r'DOHLE_VERSION +"(.*)"', (ROOT / "src/cli/version.h").read_text())[1]
CPU = os.uname().machine
TOOLS = ROOT / "build/packaging-tools"
SCHEMAS = (("avro", '{"id":1,"item":"tea","note":null}', ["order.avsc"]),
           ("protobuf", '{"orderId":7}', ["order.proto", "--value-message", "Refund"]),
           ("well-known", '{"struct":{"a":[true]},"mask":"a.b","count":7}', [HERE / "well_known.proto"]))
# Without DOHLE, so that the packages run their own program.
ENVIRONMENT = {name: value for name, value in os.environ.items() if name != "DOHLE"} | {
    "SUITE": str(HERE), "PIP_DISABLE_PIP_VERSION_CHECK": "1", "npm_config_audit": "false", "npm_config_fund": "false",
    "npm_config_update_notifier": "false"}


def run(*command, cwd=ROOT, code=0, seconds=900, **variables):
    done = subprocess.run([str(word) for word in command], cwd=cwd, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=seconds, env=ENVIRONMENT | {name: str(value) for name, value in variables.items()})
    assert done.returncode == code, f"{command}: exit code {done.returncode}\n{done.stdout[-6000:]}"
    return done.stdout


def need(toolchain):
    if reason := need_toolchain(toolchain):
        raise Skip(reason)


def blocks(heading, language, page=None):
    """The code blocks of one section of the page. Without a page, those of one language's instructions."""
    instructions = {"Python": ("docs/test/python.md", None), "Node.js": ("docs/test/node.md", None), "Java": ("docs/test/java.md", None),
                    "Go": ("docs/test/go.md", "Go applications"), "Go libraries": ("docs/test/go.md", "Go libraries")}
    page, heading = (page, heading) if page else instructions[heading]
    section = (ROOT / page).read_text()
    if heading:
        section = section.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found = [textwrap.dedent(block) for block in re.findall(rf"^ *```{language}\n(.*?)^ *```", section, re.S | re.M)]
    assert found, f"{page} has no {language} block under {heading}"
    return found


def python_tools():
    """The directory of a virtual environment with pip, auditwheel, and what the Python example needs."""
    lists = [HERE / "requirements.txt", ROOT / "examples/pytest/requirements.txt"]
    pins, stamp = "".join(path.read_text() for path in lists), TOOLS / "installed"
    with build_lock("packaging-tools"):
        if not stamp.exists() or stamp.read_text() != pins:
            run(sys.executable, "-m", "venv", "--clear", TOOLS)
            run(TOOLS / "bin/pip", "install", "-q", "--no-compile", "--only-binary", ":all:", *(f"-r{path}" for path in lists))
            stamp.write_text(pins)
    return TOOLS


def left_behind(directory):
    """The servers' files in a temporary directory, and the servers that use it."""
    found = [path.name for path in Path(directory).glob("dohle*")]
    if sys.platform == "darwin":
        processes = run("ps", "-axEww", "-o", "pid=,command=").splitlines()
        return found + [line.split()[0] for line in processes if f"TMPDIR={directory}" in line and " --test" in line]
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"TMPDIR={directory}".encode() in (process / "environ").read_bytes() and b"--test" in (process / "cmdline").read_bytes():
                found.append(process.name)
    return found


@contextlib.contextmanager
def private_tmp():
    """A TMPDIR in which no server and no file of one may remain."""
    with tempfile.TemporaryDirectory(prefix="packaging-") as directory:
        yield directory
        wait_for("the servers and their files to go", lambda: not left_behind(directory))


def maven_tests(project):
    """Returns the number of tests, and the stack trace of each failed one."""
    with private_tmp() as directory:
        output = run("mvn", "-q", "-B", "test", "-Dmaven.test.failure.ignore", f"-DargLine=-Djava.io.tmpdir={directory}",
                     cwd=project, TMPDIR=directory, XDG_CACHE_HOME=project.parent / "cache")
    cases = [case for report in project.glob("target/surefire-reports/*.xml") for case in ElementTree.parse(report).iter("testcase")]
    assert cases, output
    return len(cases), {case.get("name"): problem.text for case in cases for problem in case if problem.tag in ("failure", "error", "skipped")}


def check_program(*program):
    """The console, the schema registry, the client commands, Avro, Protobuf and the reader of captures work with the bundled libraries."""
    http, tap = f"127.0.0.1:{free_port()}", f"/tmp/packaging-{os.getpid()}.pcap"
    with subprocess.Popen([*map(str, program), "start", "--test", "--log-level", "warn", "--set", f"dohle.http.listener={http}", "--tap", tap,
                           "--registry"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        ready = json.loads(server.stdout.readline())
        address = ready["bootstrap"]
        check_formats(Registry(int(ready["registry"].rpartition(":")[2])))
        with urllib.request.urlopen(f"http://{http}/", timeout=60) as page:
            assert b"<html" in page.read().lower()
        run(*program, "topic", "create", "birds", "-b", address)
        subprocess.run([*program, "produce", "birds", "-b", address], input=b"jackdaw\n", check=True, timeout=120)
        assert run(*program, "consume", "birds", "-b", address) == "jackdaw\n"
        for topic, record, schema in SCHEMAS:
            options = [topic, "-b", address, "--value-schema", ROOT / "examples/schemas" / schema[0], *schema[1:]]
            subprocess.run([*program, "produce", "--create", *options], input=f"{record}\n".encode(), check=True, timeout=120)
            trace = run(*program, "consume", *options, LD_DEBUG="libs")
            loaded = "".join(re.findall("calling init: .*", trace))
            assert record in trace and "libprotobuf" not in loaded and "libstdc++" not in loaded, trace[-2000:]
    try:
        assert server.returncode == 0 and "CreateTopics" in run(*program, "wire", "decode", "--pcap", tap, "--port", address.split(":")[1])
    finally:
        Path(tap).unlink(missing_ok=True)
