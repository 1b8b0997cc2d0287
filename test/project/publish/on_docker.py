"""Runs a published image on Docker. The arguments are a new directory, the registries' directory, and the `docker run` line of the release notes.

It needs the namespaces of helm/isolation.py. There, a second registry serves the same images on the port that the release names.
"""
import importlib
import os
import shlex
import subprocess
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("compose", "helm")]
import engine  # noqa: E402
import isolation  # noqa: E402
import registries  # noqa: E402
import workflow  # noqa: E402
from debian_root import run  # noqa: E402
from dohle import ROOT  # noqa: E402
from nodes import wait_for  # noqa: E402

PORT = 5000


def check_records(address):
    kcat = ["kcat", "-b", address, "-t", "birds"]
    subprocess.run([*kcat, "-P"], input=b"jackdaw\n", timeout=120, check=True)
    assert subprocess.check_output([*kcat, "-C", "-e", "-q"], timeout=120) == b"jackdaw\n"


def docker_run(line, platform, machine):
    run("docker", "run", "--detach", "--name", platform, "--pull", "always", "--platform", f"linux/{platform}", *line[2:])
    wait_for("the node", lambda: subprocess.run(["docker", "exec", platform, "dohle", "ready"], capture_output=True, check=False).returncode == 0, 600)
    assert run("docker", "exec", platform, "uname", "-m") == f"{machine}\n"
    check_records("localhost:9092")
    run("docker", "exec", platform, "sh", "-c", "kafka-console-consumer --bootstrap-server localhost:9092 --topic birds --from-beginning --max-messages 1 | grep jackdaw")
    run("docker", "stop", "--time", "60", platform)
    assert run("docker", "wait", platform) == "0\n"


def compose(work, image):
    text = (ROOT / "packaging/container/compose.yaml").read_text()
    (work / "compose.yaml").write_text(text.replace("image: dohle\n  pull_policy: never\n", f"image: {image}\n"))
    run("docker-compose", "--project-name", "rehearsal", "up", "--wait", cwd=work)
    check_records("localhost:19092")
    run("docker-compose", "--project-name", "rehearsal", "down", "--volumes", cwd=work)


def testcontainers(image):
    os.environ |= {"TESTCONTAINERS_RYUK_DISABLED": "true", "TESTCONTAINERS_CONNECTION_MODE": "docker_host", "TESTCONTAINERS_HOST_OVERRIDE": "localhost"}
    sys.path.insert(0, str(engine.PREFIX / "python"))
    name, _, version = image.rpartition(":")
    major, _, rest = version.partition(".")
    for tag in ("8.0.0", f"{int(major) + 8}.{rest}"):
        with importlib.import_module("testcontainers.community.kafka").KafkaContainer(f"{name}:{tag}").with_kraft() as container:
            check_records(container.get_bootstrap_server())


def main(work, published, line):
    run("sh", "-ec", workflow.script("package", "Let the kernel run arm64 programs"))
    isolation.prepare(work)
    engine.start(work)
    with registries.docker_registry(published, PORT, login=False):
        docker_run(line, "amd64", "x86_64")
        compose(work, line[-1])
        testcontainers(line[-1])
        docker_run(line, "arm64", "aarch64")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), shlex.split(sys.argv[3]))
