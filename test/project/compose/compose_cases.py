"""One case for each file in files/, and those that need more than a Compose file."""
import importlib
import os
import re
import subprocess
import sys
from pathlib import Path

import engine
import predecessor
from pinned import yaml
from dohle import ROOT
from project import Project


def case_of(source):
    def test():
        with Project(source) as project:
            try:
                project.check()
            except AssertionError:
                if project.expected.get("unsupported", "\0") not in project.compose("logs"):
                    raise
            else:
                assert "unsupported" not in project.expected, "it works now; update the file and the manual"

    test.__name__ = f"test_{source.stem.replace('-', '_')}"
    return test


def inherited_case_of(source):
    def test():
        layout = predecessor.layout_of(source)
        with Project(source) as project:
            directories = project.inherit(layout)
            refused = project.start_servers([server.service for server in layout.servers])
            # The further brokers of a file for ZooKeeper first ask for the settings of a cluster.
            commands = {project.follow(service, log) for service, log in refused.items() if "unsupported" not in project.expected or "expects others" not in log}
            print(f"{source.stem}: {f'starts after {sorted(commands)}' if commands else 'starts at once'}")
            # Bitnami's user is the only other reason to refuse.
            has_other_owner = layout.servers[0].owner == 1001 and "user:" not in source.read_text()
            assert bool(commands) == (layout.uses_zookeeper or has_other_owner), refused
            if "unsupported" in project.expected:
                return
            project.up()
            if layout.uses_zookeeper:
                for server, directory in zip(layout.servers, directories, strict=True):
                    (segment,) = directory.glob(f"**/{predecessor.TOPIC}-0/*.log")
                    assert segment.read_bytes() == (predecessor.written(layout) / str(server.id) / segment.parent.name / segment.name).read_bytes()
            else:
                assert project.client(project.places()[0], "consume", predecessor.TOPIC).split() == predecessor.RECORDS
            project.check_records()
            project.check_after_down()

    test.__name__ = f"test_inherited_by_{source.stem.replace('-', '_')}"
    return test


def test_the_manuals_cluster():
    with Project(ROOT / "packaging/container/compose.yaml", {"host": "localhost:19092", "network": "dohle-1:9092", "brokers": 3}) as project:
        project.check()


def test_brokers_that_expect_others_form_a_cluster_as_advised():
    services = {name: {"environment": {"KAFKA_DEFAULT_REPLICATION_FACTOR": 3}} for name in ("kafka1", "kafka2", "kafka3")}
    with Project(Path(__file__).with_name("files") / "confluent-zookeeper-cluster.yaml") as project:
        override = project.folder / "compose.override.yaml"
        override.write_text(yaml.safe_dump({"services": services}))
        refused = project.start_servers(list(services))
        for name, service in services.items():
            (words,) = re.findall(r"For a cluster of several.* run `docker compose up`: (.*)", refused[name])
            words = words.replace("ID@HOST:PORT,ID@HOST:PORT", "1@kafka1:PORT,2@kafka2:PORT,3@kafka3:PORT").replace(":PORT", ":29093")
            service["environment"] |= dict(word.split("=", 1) for word in words.split())
        override.write_text(yaml.safe_dump({"services": services}))
        project.up()
        project.check_records()


def test_a_volume_of_bitnamis_user_names_its_owner():
    def start(*options):
        return subprocess.run(["docker", "run", "--rm", "-v", "owned:/bitnami", *options], capture_output=True, text=True, timeout=60, check=False)

    format_volume = ("dohle", "/etc/kafka/docker/run", "format", "--standalone")
    assert start("--user", "1001", *format_volume).returncode == 0
    assert '"user: 1001"' in start("dohle").stderr


def check_testcontainers(kraft):
    os.environ |= {"TESTCONTAINERS_RYUK_DISABLED": "true", "TESTCONTAINERS_CONNECTION_MODE": "docker_host", "TESTCONTAINERS_HOST_OVERRIDE": "localhost"}
    sys.path.insert(0, str(engine.PREFIX / "python"))
    container = importlib.import_module("testcontainers.community.kafka").KafkaContainer("dohle:8.0.0" if kraft else "dohle")
    with container.with_kraft() if kraft else container:
        kcat = ["kcat", "-b", container.get_bootstrap_server(), "-t", "words"]
        subprocess.run([*kcat, "-P"], input=b"one\n", timeout=60, check=True)
        assert subprocess.check_output([*kcat, "-C", "-e", "-q"], timeout=60) == b"one\n"


def test_testcontainers_for_python():
    check_testcontainers(kraft=False)


def test_testcontainers_for_python_with_kraft():
    check_testcontainers(kraft=True)


FILES = sorted(Path(__file__).with_name("files").glob("*.yaml"))
CASES = [*(inherited_case_of(source) for source in FILES if not yaml.safe_load(source.read_text())["x-check"].get("formats")), *map(case_of, FILES),
         *(case for name, case in globals().items() if name.startswith("test_"))]
