"""What an earlier image has left, and files for ZooKeeper mode. project/compose runs the commands that need Docker."""
import contextlib
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

import services
from containers import RUN, Container
from dohle import DOHLE, ROOT, Skip, check_dohle, free_port

DATA = "var/lib/kafka/data"
ZOOKEEPER = {"KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181"}
OLD_FILES = {"meta.properties": "broker.id=1\nversion=0\n", "recovery-point-offset-checkpoint": "0\n0\n", ".lock": "",
             "orders-0/00000000000000000000.log": "records"}


def listening(**variables):
    return {"KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{free_port()}", **variables}


def address_of(container):
    return re.findall(r"PLAINTEXT://([^,]*)", container.variables["KAFKA_LISTENERS"])[0]


def left_in(*directories):
    return {f"{directory}/{name}": text for directory in directories for name, text in OLD_FILES.items()}


def contents(directory):
    return {str(path.relative_to(directory)): path.read_text() for path in directory.rglob("*") if path.is_file()}


def refusal(container, status):
    assert container.start().exit_code() == status, container.log.read_text()
    return container.log.read_text()


def set_aside(container, log):
    (words,) = re.findall(r"`docker compose run .* SERVICE (set-aside [^`]*)`", log)
    return subprocess.run(["sh", RUN, *shlex.split(words)], env=container.variables, check=False).returncode


def advised(log, purpose):
    (words,) = re.findall(rf"{purpose}.* run `docker compose up`: (.*)", log)
    return dict(word.split("=", 1) for word in words.split())


def test_data_of_zookeeper_mode_is_set_aside_by_the_named_command():
    kraft = {"KAFKA_PROCESS_ROLES": "broker,controller"}
    for directories, variables in (([DATA], ZOOKEEPER), (["bitnami/kafka/data"], {"KAFKA_CFG_ZOOKEEPER_CONNECT": "zookeeper:2181"}),
                                   (["a", "b c"], ZOOKEEPER), ([DATA], kraft)):
        with Container(listening(**variables), left_in(*directories)) as container:
            paths = [container.root / directory for directory in directories]
            if len(paths) > 1:
                container.variables["KAFKA_LOG_DIRS"] = ", ".join(map(str, paths))
            log = refusal(container, 1)
            assert all(contents(path) == OLD_FILES for path in paths)
            assert set_aside(container, log) == 0
            container.start().await_line()
            assert set_aside(container, log) == 1
            check_dohle("topic", "create", "orders", "-b", address_of(container))
            assert all(contents(path / ".snapshots/zookeeper") == OLD_FILES for path in paths)


def test_a_second_set_aside_keeps_the_first():
    with Container(ZOOKEEPER, left_in(DATA, f"{DATA}/.snapshots/zookeeper")) as container:
        assert set_aside(container, refusal(container, 1)) == 0
        assert all(contents(container.root / DATA / ".snapshots" / name) == OLD_FILES for name in ("zookeeper", "zookeeper-2"))


def test_the_named_command_fits_the_kind_of_volume():
    for source, command in ((f"/var/lib/docker/volumes/{'0f' * 32}/_data", "up --renew-anon-volumes"), ("/var/lib/docker/volumes/cafe/_data", "run"),
                            ("/home/alice/data", "run")):
        for target in (f"/{DATA}", "/var/lib/kafka"):
            mounts = f"1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 {source} {target} rw - ext4 /dev/sda1 rw\n"
            with Container(ZOOKEEPER, left_in(DATA) | {"proc/self/mountinfo": mounts}) as container:
                (named,) = re.findall("`docker compose ([^`]*SERVICE)", refusal(container, 1))
                assert named.startswith(command), named


def test_a_migrated_directory_is_not_taken_for_zookeepers():
    with Container(ZOOKEEPER, left_in(DATA) | {f"{DATA}/__cluster_metadata-0/quorum-state": ""}, program="true") as container:
        assert "set-aside" not in refusal(container, 0)
        assert subprocess.run(["sh", RUN, "set-aside", container.root / DATA], env=container.variables, check=False).returncode == 1


def test_a_broker_that_expects_others_starts_alone_as_advised():
    for name in ("OFFSETS_TOPIC_REPLICATION_FACTOR", "CFG_DEFAULT_REPLICATION_FACTOR", "MIN_INSYNC_REPLICAS", "TRANSACTION_STATE_LOG_REPLICATION_FACTOR",
                 "TRANSACTION_STATE_LOG_MIN_ISR"):
        with Container(listening(**ZOOKEEPER, **{f"KAFKA_{name}": "2"})) as container:
            log = refusal(container, 2)
            assert not any(container.root.rglob("meta.properties"))
            container.variables |= advised(log, "For a single broker")
            container.start().await_line()
    with Container({}, {"mnt/shared/config/server.properties": "zookeeper.connect=zookeeper:2181\ndefault.replication.factor = 3\n"}) as container:
        assert "KAFKA_DEFAULT_REPLICATION_FACTOR=3" in refusal(container, 2)


def test_brokers_of_zookeeper_mode_form_a_cluster_as_advised():
    ports = {node: free_port() for node in (1, 2, 3)}
    with contextlib.ExitStack() as stack:
        containers = {node: stack.enter_context(Container(listening(**ZOOKEEPER, KAFKA_BROKER_ID=str(node), KAFKA_DEFAULT_REPLICATION_FACTOR="3"), left_in(DATA)))
                      for node in ports}
        for node, container in containers.items():
            variables = advised(refusal(container, 2), "For a cluster of several")
            container.variables |= {name: value.replace("PORT", str(ports[node])) for name, value in variables.items()}
            container.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"] = ",".join(f"{voter}@localhost:{port}" for voter, port in ports.items())
            assert set_aside(container, refusal(container, 1)) == 0
        for container in [container.start() for container in containers.values()]:
            container.await_line()
        check_dohle("topic", "create", "orders", "--replication-factor", "3", "-b", address_of(containers[1]))


def test_at_most_one_broker_of_a_file_starts_alone():
    for ids, hosts, starting in (("1 2 3", "localhost " * 3, [0]), ("0 1 2", "kafka-0 kafka-1 kafka-2", [1]), ("0 1", "Broker1 Broker2", [1]),
                                 ("1001 1002", "a b", []), ("-1 -1 -1", "kafka01.lan kafka02.lan kafka11.lan", [0]), ("- -", "kafka0 kafka1", [1]),
                                 ("0", "kafka", [0]), ("0", "10.0.0.2", [0]), ("-", "server2", [0]), ("1", "kafka0", [0])):
        for index, (number, host) in enumerate(zip(ids.split(), hosts.split(), strict=True)):
            variables = {**ZOOKEEPER, "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1", "KAFKA_ADVERTISED_LISTENERS": f"A://localhost:1,B://{host}:2"}
            with Container(variables | ({} if number == "-" else {"KAFKA_BROKER_ID": number}), program="true") as container:
                if index not in starting:
                    container.variables |= advised(refusal(container, 2), "For a single broker")
                refusal(container, 0)


def in_compose(name, variables, files=None):
    """A container to which Docker's DNS gives this name. A script stands in for the lookup."""
    container = Container(ZOOKEEPER | variables, {
        "etc/resolv.conf": "nameserver 127.0.0.11\n", "etc/hosts": f"172.18.0.3\t{os.uname().nodename}\n",
        "bin/getent": f'#!/bin/sh\n[ "$*" = "-s dns hosts 172.18.0.3" ] && echo "172.18.0.3      {name}.shop_default"\n', **(files or {})}, program="true")
    (container.root / "bin/getent").chmod(0o755)
    container.variables["PATH"] = f"{container.root}/bin:{os.environ['PATH']}"
    return container


def test_only_the_first_replica_of_a_scaled_service_starts():
    for name, variables in (("shop-kafka-2", {}), ("shop_kafka_11", {"KAFKA_BROKER_ID": "-1"})):
        with in_compose(name, variables) as container:
            log = refusal(container, 2)
            assert name in log and "--scale SERVICE=1" in log and "KAFKA_CONTROLLER_QUORUM_VOTERS" in advised(log, "For a cluster of several")
            container.variables |= advised(log, "If the service is not scaled")
            refusal(container, 0)
    for name, files in (("shop-kafka-1", {}), ("kafka-2", {}), ("shop-kafka-run-123456789012", {}), ("shop-kafka-2", {"bin/getent": "#!/bin/sh\nexit 2\n"}),
                        ("shop-kafka-2", {"etc/resolv.conf": ""}), ("shop-kafka-2", {f"{DATA}/__cluster_metadata-0/quorum-state": ""})):
        with in_compose(name, {}, files) as container:
            assert "is a cluster of its own" in refusal(container, 0)


def test_a_single_broker_with_another_id_starts_as_advised():
    for ids in ({"KAFKA_CFG_BROKER_ID": "2"}, {"KAFKA_BROKER_ID": "3", "KAFKA_NODE_ID": "3"},
                {"KAFKA_NODE_ID": "0", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka0:9092"}):
        with Container(listening(**ZOOKEEPER, **ids)) as container:
            container.variables |= advised(refusal(container, 2), "For a single broker")
            container.start().await_line("[KafkaServer id=1] started")


def test_a_broker_with_another_id_that_has_run_alone_keeps_starting():
    with Container(listening(KAFKA_BROKER_ID="2")) as container:
        container.start().await_line().stop()
        container.variables |= ZOOKEEPER
        container.start().await_line("is a cluster of its own").await_line()


def test_a_single_broker_of_zookeeper_mode_keeps_starting():
    unused = {"KAFKA_BROKER_ID": "1", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1", "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "3"}
    with Container(listening(**ZOOKEEPER, **unused)) as container:
        container.start().await_line().stop()
        container.variables["KAFKA_DEFAULT_REPLICATION_FACTOR"] = "3"
        container.start().await_line("is a cluster of its own").await_line()


def test_a_broker_that_has_run_alone_says_that_it_ignores_the_voters():
    port = free_port()
    with Container(listening(**ZOOKEEPER, KAFKA_BROKER_ID="1")) as container:
        container.start().await_line("a new volume").await_line().stop()
        container.variables |= {name: value.replace("PORT", str(port)) for name, value in advised(container.log.read_text(), "For a cluster of several").items()}
        container.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"] = f"1@localhost:{port},2@localhost:{free_port()}"
        container.start().await_line("controller.quorum.voters is ignored").await_line()


def test_kafka_server_start_checks_a_file_for_zookeeper_mode():
    with Container({}, left_in(DATA) | {"file": "zookeeper.connect=zookeeper:2181\ndefault.replication.factor=3"}, program="true") as container:
        def start(*words):
            command = [RUN.with_name("kafka-server-start"), container.root / "file", "--override", f"log.dirs={container.root / DATA}", *words]
            return subprocess.run(command, env=container.variables, capture_output=True, text=True, check=False)

        alone = ("--override", "default.replication.factor=1")
        assert (done := start()).returncode == 2 and done.stderr.endswith(f": {' '.join(alone)}\n"), done
        assert (done := start(*alone)).returncode == 1 and set_aside(container, done.stderr) == 0
        assert start(*alone).returncode == 0


def test_the_authorizers_of_zookeeper_mode_enforce_acls():
    for name in ("authorizer.AclAuthorizer", "auth.SimpleAclAuthorizer"):
        with Container(listening(**ZOOKEEPER, KAFKA_AUTHORIZER_CLASS_NAME=f"kafka.security.{name}", KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND="true")) as container:
            at = ("--bootstrap-server", address_of(container.start().await_line()))
            check_dohle("kafka-acls", *at, "--add", "--allow-principal", "User:other", "--topic", "closed")
            check_dohle("kafka-acls", *at, "--add", "--deny-principal", "User:*", "--operation", "Create", "--cluster")
            check_dohle("kafka-topics", *at, "--create", "--topic", "open")
            assert "uthoriz" in check_dohle("kafka-topics", *at, "--create", "--topic", "closed", status=1).stderr


def test_a_cluster_id_may_have_another_spelling():
    stem = "MkU3OEVBNTcwNTJENDM2Q"
    with Container(listening(CLUSTER_ID=f"{stem}g")) as container:
        container.start().await_line().stop()
        for spelling in ("k", "g==", "v"):
            container.variables["CLUSTER_ID"] = stem + spelling
            subprocess.run(["sh", RUN, "format", "--standalone", "--ignore-formatted"], env=container.variables, capture_output=True, check=True)
            container.start().await_line(f"is stored as {stem}g").await_line()
            assert f"{stem}g" in check_dohle("cluster", "describe", "-b", address_of(container)).stdout
            container.stop()
        for other in ("w", "gAA"):
            container.variables["CLUSTER_ID"] = stem + other
            (container.variables["CLUSTER_ID"],) = re.findall(r"give --cluster-id (\S+) \(in the container: set CLUSTER_ID", refusal(container, 1))
        container.start().await_line()


def test_a_format_script_with_a_random_id_keeps_a_formatted_volume():
    with Container(listening()) as container:
        script = container.root / "configure"
        script.write_text(RUN.with_name("configure").read_text().replace("/etc/kafka/docker/run", str(RUN)).replace("/etc/kafka/", f"{container.root}/"))
        for cluster_id in ("4L6g3nShT-eMCtK--X86sw", "6L6g3nShT-eMCtK--X86sw"):
            subprocess.run(["bash", "-c", f". {script}; kafka-storage format --standalone --ignore-formatted -t {cluster_id} -c file"], env=container.variables, check=True)
            assert "cluster.id=4L6g" in (container.root / DATA / "meta.properties").read_text()


def test_kerberos_logins_with_a_read_only_root():
    if os.geteuid() != 0 or not shutil.which("unshare"):
        raise Skip("needs root")
    image = dict(re.findall(r"(\w+)=(\S+)", " ".join(re.findall("^ENV .*", (ROOT / "packaging/container/Containerfile").read_text(), re.M))))
    before, address = dict(os.environ), f"localhost:{free_port()}"
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, contextlib.ExitStack() as stack:
        stack.callback(os.environ.update, before)
        stack.callback(os.environ.clear)
        keytab = stack.enter_context(services.kdc(Path(folder)))
        program = Path(folder, "program")
        program.write_text(f"#!/bin/sh\nexec unshare --mount sh -ec 'mount -t tmpfs -o ro none /var/tmp; exec \"$@\"' - '{DOHLE}' \"$@\"\n")
        program.chmod(0o755)
        container = stack.enter_context(Container({
            **image, "KRB5_CONFIG": os.environ["KRB5_CONFIG"], "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{free_port()},SASL_PLAINTEXT://{address}",
            "KAFKA_SASL_KERBEROS_SERVICE_NAME": "kafka",
            "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_GSSAPI_SASL_JAAS_CONFIG": services.kerberos_jaas(keytab, "kafka/localhost")}, program=program))
        container.start().await_line()
        client = Path(folder, "client")
        client.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.principal=alice\nsasl.kerberos.keytab={keytab}\n")
        assert "alice" in check_dohle("user", "whoami", "-b", address, "--client-config", client).stdout
