"""Installs the client libraries under build/serializers, and talks to the agents that use them."""
import contextlib
import hashlib
import json
import os
import select
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from clients import missing_toolchain, run

from dohle import ROOT, Skip, build_lock

HERE = Path(__file__).resolve().parent
BUILD = ROOT / "build/serializers"
LANGUAGES = {"confluent-python": "python", "confluent-javascript": "node", "kafkajs": "node", "franz-go": "go"}
PINS = {"python": "requirements.txt", "node": "package-lock.json"}
ANSWER_SECONDS = 120


def install_libraries(language: str, folder: Path) -> None:
    if language == "node":
        for name in "package.json", "package-lock.json":
            shutil.copy(HERE / "node" / name, folder)
        run(["npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"], 600, cwd=folder)
    else:
        run([sys.executable, "-m", "venv", "--clear", folder], 300)
        run([folder / "bin/pip", "install", "-q", "--no-compile", "--only-binary", ":all:", "--disable-pip-version-check", "-r",
             HERE / "python/requirements.txt"], 600)


def install(language: str) -> list[str | Path]:
    """Returns the agent's command. Raises Skip if the toolchain is missing."""
    if reason := missing_toolchain(language):
        raise Skip(reason)
    folder, stamp = BUILD / language, BUILD / f"{language}.made"
    folder.mkdir(parents=True, exist_ok=True)
    with build_lock(f"serializers-{language}"):
        if language == "go":
            run(["go", "build", "-buildvcs=false", "-o", folder / "agent", "."], 600, cwd=HERE / "go")
            return [folder / "agent"]
        digest = hashlib.sha256((HERE / language / PINS[language]).read_bytes()).hexdigest()
        if not stamp.exists() or stamp.read_text() != digest:
            install_libraries(language, folder)
            stamp.write_text(digest)
        if language == "node":
            return ["node", shutil.copy(HERE / "node/agent.mjs", folder)]
        return [folder / "bin/python", HERE / "python/agent.py"]


class Agents(contextlib.ExitStack):
    """One process for each language, started at its first use. All trust the CA in the file `ca`."""

    def __init__(self, ca: str) -> None:
        super().__init__()
        self.ca = ca
        self.processes: dict[str, subprocess.Popen[str]] = {}

    def ask(self, client: str, request: dict[str, Any]) -> Any:
        language = LANGUAGES[client]
        if language not in self.processes:
            environment = {**os.environ, "SSL_CERT_FILE": self.ca, "NODE_EXTRA_CA_CERTS": self.ca, "no_proxy": "127.0.0.1", "NO_PROXY": "127.0.0.1"}
            process = subprocess.Popen(install(language), stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8", env=environment)
            self.processes[language] = self.enter_context(process)
            self.callback(process.kill)
        process = self.processes[language]
        assert process.stdin and process.stdout
        print(json.dumps({"client": client, **request}), file=process.stdin, flush=True)
        assert select.select([process.stdout], [], [], ANSWER_SECONDS)[0], f"{client} has not answered in {ANSWER_SECONDS} s"
        line = process.stdout.readline()
        assert line, f"the agent of {client} has exited"
        return json.loads(line)
