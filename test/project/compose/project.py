"""Runs one Compose file, and checks what its key x-check describes (README.md)."""
import contextlib
import json
import re
import shlex
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import predecessor
from pinned import yaml
from certificates import PASSWORD, Authority, as_options
from debian_root import run
from nodes import wait_for

SECONDS = 40
RESTART_SECONDS = 30  # A broker that was killed waits until its old session has expired.


class Project(contextlib.AbstractContextManager):
    def __init__(self, source: Path, expected: dict | None = None) -> None:
        self.expected = expected or yaml.safe_load(source.read_text())["x-check"]
        self.folder = Path(tempfile.mkdtemp())
        self.name = source.stem
        shutil.copy(source, self.folder / "compose.yaml")
        for name, text in self.expected.get("files", {}).items():
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o755)
        for name in self.expected.get("folders", []):
            (self.folder / name).mkdir()
            (self.folder / name).chmod(0o777)
        if "certificate" in self.expected:
            self.write_stores(self.expected["certificate"])
        self.folder.chmod(0o755)

    def write_stores(self, host: str) -> None:
        authority = Authority(self.folder)
        shutil.copy(authority.certificate, self.folder / "ca.pem")
        keytool = ["keytool", "-noprompt", "-J-XX:TieredStopAtLevel=1"]
        run(*keytool, "-importkeystore", "-srckeystore", authority.issue(f"/CN={host}", f"DNS:{host}").pkcs12()["ssl.keystore.location"],
            "-srcstorepass", PASSWORD, "-destkeystore", "keystore.jks", "-deststoretype", "JKS", "-deststorepass", PASSWORD, cwd=self.folder)
        run(*keytool, "-importcert", "-file", "ca.pem", "-keystore", "truststore.jks", "-storetype", "JKS", "-storepass", PASSWORD, cwd=self.folder)
        (self.folder / ".env").write_text(f"STORE_PASSWORD={PASSWORD}\n")

    def compose(self, *words: str) -> str:
        return run("docker-compose", "--project-name", self.name, *words, cwd=self.folder, seconds=2 * SECONDS)

    def containers(self) -> dict[str, dict]:
        containers = json.loads(run("docker", "inspect", *self.compose("ps", "--all", "--quiet").split()))
        return {container["Config"]["Labels"]["com.docker.compose.service"]: container for container in containers}

    def states(self) -> dict[str, dict]:
        return {name: container["State"] for name, container in self.containers().items()}

    def inherit(self, layout: predecessor.Layout) -> list[Path]:
        """Leaves containers of an earlier image with Kafka's data on their volumes, and returns the log directories.

        A log directory that is on no volume gets one, until the next `down`."""
        file, added = yaml.safe_load((self.folder / "compose.yaml").read_text()), {}
        for server in layout.servers:
            mounted = ["/var/lib/kafka/data", *(volume.split(":")[1] for volume in file["services"][server.service].get("volumes", []))]
            if not any(map(Path(server.log_dir).is_relative_to, mounted)):
                added[server.service] = {"volumes": [f"added-{server.service}:{server.log_dir}"]}
        override = self.folder / "compose.override.yaml"
        volumes: dict[str, dict] = {f"added-{name}": {} for name in added}
        earlier = {server.service: {"image": "earlier", **added.get(server.service, {})} for server in layout.servers}
        override.write_text(yaml.safe_dump({"services": earlier, "volumes": volumes}))
        self.compose("create", "--pull", "never", *earlier)
        override.write_text(yaml.safe_dump({"services": added, "volumes": volumes}))
        containers, directories = self.containers(), []
        for server in layout.servers:
            mount = max((mount for mount in containers[server.service]["Mounts"] if Path(server.log_dir).is_relative_to(mount["Destination"])),
                        key=lambda mount: len(mount["Destination"]))
            directories.append(Path(mount["Source"], Path(server.log_dir).relative_to(mount["Destination"])))
            shutil.copytree(predecessor.written(layout) / str(server.id), directories[-1], dirs_exist_ok=True)
            run("chown", "-R", f"{server.owner}:0", mount["Source"])
        return directories

    def start_servers(self, services: list[str]) -> dict[str, str]:
        """Returns the logs of those that exit."""
        def outcomes() -> dict | None:
            states = self.states()
            logs = {name: self.compose("logs", "--no-color", name) for name in services}
            ended = {name: log for name, log in logs.items() if states[name]["Status"] == "exited"}
            return {"ended": ended} if all(name in ended or "Kafka Server started" in log for name, log in logs.items()) else None

        self.compose("up", "--detach", "--pull", "never", "--no-deps", *services)
        return wait_for("the servers", outcomes, SECONDS + RESTART_SECONDS)["ended"]

    def follow(self, service: str, log: str) -> str:
        """Runs the only command that the log names for a service, and returns it."""
        (command,) = set(re.findall(r"`docker compose ([^`]*SERVICE[^`]*)`", log))
        first, *rest = shlex.split(command.replace("SERVICE", service))
        self.compose(first, *["--detach"] * (first == "up"), *rest)
        return command

    def up(self) -> None:
        """Returns when the init containers have succeeded, and the others are healthy."""
        self.compose("up", "--detach", "--pull", "never")
        deadline, jobs = time.monotonic() + SECONDS, self.expected.get("jobs", [])
        while True:
            states = self.states()
            ended = {name: state["ExitCode"] for name, state in states.items() if state["Status"] != "running"}
            assert all(name in jobs and code == 0 for name, code in ended.items()), f"exit codes: {ended}"
            if len(ended) == len(jobs) and all(state.get("Health", {}).get("Status", "healthy") == "healthy" for state in states.values()):
                return
            assert time.monotonic() < deadline, states
            time.sleep(0.5)

    def client(self, place: str, *words: str, text: str = "") -> str:
        """Runs `dohle` on the host's network or on the project's, until it succeeds."""
        command = ["docker", "run", "--rm", "-i", "--network", "host" if place == "host" else f"{self.name}_default", "-v", f"{self.folder}:/project:ro",
                   "dohle", "dohle", *words, "-b", self.expected[place], "--timeout", "8", *as_options(self.expected.get("client", {}))]
        deadline = time.monotonic() + RESTART_SECONDS
        while True:
            done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=SECONDS, check=False)
            if done.returncode == 0:
                return done.stdout
            assert time.monotonic() < deadline, f"{words} from the {place}: {done.stderr[-400:]}"
            time.sleep(2)

    def places(self) -> list[str]:
        return [place for place in ("host", "network") if place in self.expected]

    def check(self) -> None:
        self.up()
        self.check_records()
        self.check_after_down()

    def check_records(self, topic: str = "probe") -> None:
        places = self.places()
        self.client(places[0], "topic", "create", topic, "--replication-factor", str(self.expected.get("brokers", 1)))
        assert set(self.expected.get("topics", [])) <= {json.loads(line)["topic"] for line in self.client(places[0], "topic", "list", "--json").splitlines()}
        for place in places:
            self.client(place, "produce", topic, text=f"{place}\n")
        assert sorted(self.client(places[-1], "consume", topic).split()) == places

    def check_after_down(self) -> None:
        self.compose("down", "--timeout", "3")
        (self.folder / "compose.override.yaml").unlink(missing_ok=True)
        self.up()
        if self.expected.get("persistent"):
            assert sorted(self.client(self.places()[0], "consume", "probe").split()) == self.places()
        else:
            self.check_records("again")

    def __exit__(self, failure, *unused) -> None:
        if failure is not None:
            print(self.compose("logs", "--no-color", "--tail", "8"))
        self.compose("down", "--volumes", "--timeout", "0")
