"""The image's entry point as a plain process, with its paths under a folder."""
import contextlib
import os
import subprocess
import tempfile
import time
from pathlib import Path

from dohle import DEADLINE_SECONDS, DOHLE, ROOT

RUN = ROOT / "packaging/container/run"


class Container(contextlib.AbstractContextManager):
    def __init__(self, variables, files=None, program=DOHLE):
        self.folder = tempfile.TemporaryDirectory()
        self.root = Path(self.folder.name)
        self.log = self.root / "log"
        self.process = None
        self.variables = {"PATH": os.environ["PATH"], "DOHLE": str(program), "DOHLE_CONTAINER_ROOT": str(self.root),
                          "KAFKA_DOHLE_HTTP_LISTENER": "", **variables}
        for name, content in (files or {}).items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_bytes(content.encode() if isinstance(content, str) else content)

    def start(self):
        with self.log.open("w") as log:
            self.process = subprocess.Popen(["sh", RUN], env=self.variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def await_line(self, text="Kafka Server started"):
        deadline = time.monotonic() + DEADLINE_SECONDS
        while True:
            ended = self.process.poll() is not None
            if text in self.log.read_text():
                return self
            assert not ended and time.monotonic() < deadline, f"no line with {text!r}:\n{self.log.read_text()[-2000:]}"
            time.sleep(0.05)

    def exit_code(self):
        return self.process.wait(DEADLINE_SECONDS)

    def stop(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def settings_text(self):
        return (self.root / "opt/kafka/config/server.properties").read_text()

    def __exit__(self, *unused):
        self.stop()
        self.folder.cleanup()


def translated(variables, files=None):
    """The settings file that the entry point writes, without starting a server."""
    with Container(variables, files, program="true") as container:
        assert container.start().exit_code() == 0, container.log.read_text()
        return container.settings_text().replace(str(container.root), "")
