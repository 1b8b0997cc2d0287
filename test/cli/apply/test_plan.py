"""What `dohle apply` changes, refuses and spares, and what `dohle export` writes."""
import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import manual
import pytest
from applying import HERE, NOTHING, apply, export, lines, values
from dohle import DOHLE, Node, check_dohle, free_port, run_dohle, until
from fault_server import started

DELETE_ALL = ["--allow-empty", *(f"--delete-extra={kind}" for kind in ("topics", "configs", "acls"))]


def test_a_second_apply_and_the_export_only_read(server):
    apply(server, HERE / "shop.yaml")
    server.dohle("acl add User:null read group:~ group:<< group:#a:b group:“a group:\x1b[0m")
    server.control("reset")
    exported = export(server)
    for source in (HERE / "shop.yaml", exported):
        assert apply(server, source).stdout == NOTHING
    assert apply(server, export(server, "--prefix", "shop."), *DELETE_ALL).stdout == NOTHING
    assert not [request for request in server.control("requests")["requests"] if re.search("Create|Alter|Delete|Produce$", request["api"])]
    assert "\x1b" not in exported and "secret" not in exported and "9223372036854775807" in exported


def test_drift(server):
    apply(server, "{topics: {t: {config: {retention.ms: 1, segment.ms: 9}}}, quotas: {user: a, producer_byte_rate: 1}}")
    wanted = "{topics: {t: {partitions: 2, config: {retention.ms: 2}}}, quotas: {user: a, producer_byte_rate: 2}}"
    assert "keys" in apply(server, wanted, "--dry-run").stderr
    topic, kept, quota, summary = map(json.loads, apply(server, wanted, "--check", "--json", status=3).stdout.splitlines())
    assert topic == {"action": "alter", "kind": "topic", "name": "t",
                     "properties": [{"name": name, "from": "1", "to": "2"} for name in ("partitions", "retention.ms")]}
    assert (kept["action"], quota["name"], summary) == ("keep", "user=a", {"changes": 2, "executed": False})
    apply(server, wanted)
    assert "segment.ms=9" in apply(server, wanted, "--check").stdout
    assert "keep   quota user=a: producer_byte_rate=2" in apply(server, "quotas: {user: a, consumer_byte_rate: 3}").stdout
    assert "keep" not in apply(server, "quotas: {user: b, consumer_byte_rate: 3}").stdout
    apply(server, "prefix: t", "--check", *DELETE_ALL, status=3)
    apply(server, wanted, "--check")


@pytest.mark.parametrize(("change", "command"), [("partitions: 1", "dohle topic delete t"), ("replicas: 2", "dohle cluster rebalance --topic t")])
def test_a_topic_is_never_recreated(server, change, command):
    server.dohle("topic create t -p 2")
    before = export(server)
    assert command in apply(server, f"topics: {{new: , t: {{{change}}}}}", status=1).stderr
    assert export(server) == before


@pytest.mark.parametrize("rule", ["Metadata error=LEADER_NOT_AVAILABLE", "DescribeConfigs error=TOPIC_AUTHORIZATION_FAILED",
                                  *(f"Describe{kind} error=CLUSTER_AUTHORIZATION_FAILED" for kind in ("Acls", "ClientQuotas", "UserScramCredentials"))])
def test_no_plan_and_no_export_from_a_failed_read(server, rule):
    server.dohle("topic create shop.audit")
    before = export(server)
    server.control(f"add api={rule}")
    assert not apply(server, HERE / "shop.yaml", status=1).stdout
    assert not check_dohle("export", "--skip", "schemas", "-b", server.address, status=1).stdout
    server.control("reset")
    assert export(server) == before


def test_a_topic_that_a_client_creates_first_is_no_success(server):
    rule = server.control("add api=CreateTopics client=late skip=1 delay_ms=60000")["id"]
    with ThreadPoolExecutor() as pool:
        late = pool.submit(run_dohle, "apply", "-", "-b", server.address, "-X", "client.id=late", "--timeout", 4, input="topics: {t: {partitions: 3}}")
        until(lambda: late.done() or server.control(f"rule {rule}")["fired"])
        server.dohle("topic create t")
        server.control("reset")
    assert late.result().returncode == 1 and "applied" not in late.result().stdout


def test_deletion(server):
    with started("--topic a.mirrored:1 --topic a.declared-mirror:1") as source:
        server.dohle(f"mirror run --once --from {source.address} --skip acls")
    server.dohle("topic create a.t a.old a.safe a.declared-safe a.s-changelog _own b.t b.old -c segment.ms=9")
    server.dohle("topic alter a.t -c leader.replication.throttled.replicas=*")
    server.dohle("cluster set dohle.protected.topics=a.safe,a.declared-safe")
    server.dohle("acl add User:u read topic:a.t topic:b.t topic:*")
    server.dohle("acl add User:u write topic:a.t --deny")
    until(lambda: "DENY" in server.dohle("acl list --principal User:u"))
    topics = "topics: {a.t: , b.t: , a.declared-safe: , a.declared-mirror: {partitions: 2, records: [value: a]}}"
    owned, before = f"prefix: [a., _]\n{topics}", export(server)
    assert apply(server, owned).stdout.endswith(NOTHING)
    assert "prefix" in apply(server, topics, *DELETE_ALL, "--yes", status=2).stderr
    assert "--yes" in apply(server, owned, *DELETE_ALL, status=2).stderr
    assert export(server) == before
    assert [line for line in apply(server, owned, *DELETE_ALL, "--yes").stdout.splitlines() if not line.startswith("keep")] == [
        "unset  topic a.t: segment.ms=9", "delete topic a.old", "delete acl User:u: allow=read, topic=a.t", "applied 3 changes"]
    after = export(server)
    assert "a.old" not in after and after.count("segment.ms") == 6 and after.count("User:u") == 3
    assert re.search(r"leader.replication.throttled.replicas\W+\*", server.dohle("config describe --topic a.t"))


@pytest.mark.parametrize(("commands", "reason"), [(["topic delete a.old", "topic create a.old -c dohle.restore.id=mirror/source"], "recreated"),
                                                  (["cluster set dohle.protected.topics=a.t"], "protected")], ids=["recreated", "protected"])
def test_a_topic_changes_while_the_plan_waits_for_its_confirmation(server, tmp_path, commands, reason):
    server.dohle("topic create a.t a.old -c segment.ms=9")
    (tmp_path / "kafka.yaml").write_text("{prefix: a., topics: {a.t: }}")
    keyboard, terminal = os.openpty()
    with subprocess.Popen([DOHLE, "apply", tmp_path, *DELETE_ALL, "-b", server.address, "--timeout", "60"], stdin=terminal,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process, open(keyboard, "w") as keys:
        os.close(terminal)
        assert "a.t" in process.stdout.readline()
        for command in commands:
            server.dohle(command)
        before = export(server)
        print("y", file=keys, flush=True)
        errors = process.communicate()[1]
    assert export(server) == before and process.returncode == 1 and reason in errors


def test_skipped_input_prevents_deletion(server, tmp_path):
    server.dohle("topic create g.b")
    for name, text in {"a.yaml": "{prefix: g., schemas: {s: {file: ./s.json}}}", "s.json": "{}", "README.md": "", "c.yaml": "kind: Kafka"}.items():
        (tmp_path / name).write_text(text)
    strimzi = "kind: KafkaTopic\nmetadata:\n  name: b\n"
    for name, text in [("b.yaml", "  g.b: {}"), ("b.json", '{"g.b": {}}'), ("b.yaml", ""), ("b.yaml.txt", "topics: {g.b: }"), ("b.yaml", "kind: Topic"),
                       ("b.yaml", "kind: Secret\ntopics: {g.b: }"), ("b.yaml", "kind: List"), ("b.yaml", strimzi + "spec: {name: g.b}")]:
        (tmp_path / name).write_text(text)
        errors = apply(server, tmp_path, *DELETE_ALL, "--yes", status=1).stderr
        assert name in errors and "--delete-extra" in errors
        (tmp_path / name).unlink()
    assert "delete topic g.b" in apply(server, tmp_path, *DELETE_ALL, "--yes").stdout


def test_a_topic_that_is_recreated_during_its_deletion_stays(server):
    server.dohle("topic create g.b")
    rule = server.control("add api=DeleteTopics client=late delay_ms=60000")["id"]
    with ThreadPoolExecutor() as pool:
        late = pool.submit(apply, server, "prefix: g.", *DELETE_ALL, "--yes", "-X", "client.id=late")
        until(lambda: late.done() or server.control(f"rule {rule}")["fired"])
        server.dohle("topic delete g.b")
        server.dohle("topic create g.b")
        server.control("reset")
    assert "delete topic g.b" in late.result().stdout and "g.b" in export(server)


@pytest.mark.parametrize("fault", ["error=THROTTLING_QUOTA_EXCEEDED", "lose_response=true", "disconnect=true"])
def test_a_deletion_is_retried(server, fault):
    server.dohle("topic create g.a g.b")
    server.control(f"add api=DeleteTopics times=1 {fault}")
    apply(server, "prefix: g.", *DELETE_ALL, "--yes")
    assert export(server) == "topics: {}\n"


def test_schemas_with_references(server, tmp_path):
    (tmp_path / "money.proto").write_text('syntax = "proto3";\nmessage Money { int32 cents = 1; }\n')
    (tmp_path / "kafka.yaml").write_text("""
        topics: {t: {records: [{key: tea, value: {price: {cents: 5}}}]}}
        schemas:
          t-key: {type: avro, schema: {type: string}, compatibility: full}
          t-value:
            type: protobuf
            schema: 'syntax = "proto3"; import "money.proto"; message Item { Money price = 1; }'
            references: [{name: money.proto, subject: money}]
          money: {file: money.proto}""")
    apply(server, tmp_path)
    [record] = lines(server, "consume", "t")
    assert (record["key"], record["value"]) == ("\0\0\0\0\1\6tea", "\0\0\0\0\3\0\n\2\x08\5")  # Each with its schema's id.
    assert apply(server, tmp_path).stdout == NOTHING and "FULL" in server.dohle("schema level t-key")
    (tmp_path / "money.proto").write_text('syntax = "proto3"; message Money { string cents = 1; }')
    assert "not compatible" in apply(server, tmp_path, "--dry-run", status=1).stderr
    (tmp_path / "money.proto").write_text('syntax = "proto3"; message Money { int32 cents = 1; string unit = 2; }')
    assert "applied 2 changes" in apply(server, tmp_path).stdout
    exported = export(server)
    assert apply(server, exported).stdout == NOTHING
    with started("--registry") as other:
        apply(other, exported)
        assert export(other) == exported


@pytest.mark.parametrize("level", ["", ", compatibility: none"])
def test_going_back_to_an_earlier_schema_fails_until_the_later_ones_are_deleted(server, level):
    def file(number, more=""):
        return f"schemas: {{s: {{type: json, schema: {{title: v{number}}}{more}}}}}"

    for number in (1, 2, 3):
        apply(server, file(number))
    apply(server, file(1, level), "--check", status=1)
    commands = re.findall("`dohle (.*)`", apply(server, file(1, level), status=1).stderr)
    assert commands == ["schema delete s 2", "schema delete s 3"]
    for command in commands:
        server.dohle(f"{command} --yes")
    apply(server, file(1, level))
    apply(server, file(1, level), "--check")


def test_a_reference_to_a_version_that_the_registry_lacks(empty):
    text = "schemas: {a: {type: json, schema: {}}, b: {type: json, schema: {}, references: {name: n, subject: a, version: 2}}}"
    assert 'remove the reference\'s "version"' in apply(empty, text, status=1).stderr


def test_passwords(tmp_path):
    def logs_in(password):
        login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", "sasl.username=alice", f"sasl.password={password}"]
        return run_dohle("topic", "list", "-b", secured, *(word for item in login for word in ("-X", item))).returncode == 0

    secured = f"127.0.0.1:{free_port()}"
    node = Node({"sasl.enabled.mechanisms": "SCRAM-SHA-512"})
    node.settings["listeners"] += f",SASL_PLAINTEXT://{secured}"
    (tmp_path / "password").write_bytes(b"\xef\xbb\xbffrom a file\r\n")
    (tmp_path / "kafka.yaml").write_text("users: {alice: {password-file: password}}")
    strimzi = (HERE / "strimzi/generated-secret.yaml").read_text().replace("planner", "alice")
    with node:
        apply(node, "users: {alice: {password-env: ALICE_PASSWORD}}")
        assert apply(node, tmp_path).stdout == NOTHING
        until(lambda: logs_in("first secret"))
        assert "from a file" not in apply(node, tmp_path, "--set-passwords").stdout
        until(lambda: logs_in("from a file"))
        assert "--skip acls" in apply(node, strimzi, status=1).stderr
        apply(node, strimzi, "--set-passwords", "--skip", "acls")
        until(lambda: logs_in("example"))
        apply(node, "users: {alice: {password-env: ALICE_PASSWORD, mechanism: SCRAM-SHA-256}}", "--set-passwords")
        until(lambda: logs_in("first secret"))
        apply(node, "users: {bob: {password-env: ALICE_PASSWORD, mechanism: SCRAM-SHA-512}}")
        assert "keeps its password" in apply(node, "users: {bob: {password-env: ALICE_PASSWORD}}").stderr


def test_more_topics_than_fit_one_request(server):
    for retention in (1, 2):
        text = json.dumps({"prefix": "t", "topics": {f"t{n}": {"config": {"retention.ms": retention + n}} for n in range(150)}})
        assert "applied 150 changes" in apply(server, text).stdout
    apply(server, "prefix: t", *DELETE_ALL, "--yes")
    assert export(server) == "topics: {}\n"


def test_the_manual(server, tmp_path):
    topics, users = manual.blocks("docs/declare.md", "yaml")
    (tmp_path / "kafka.yaml").write_text(topics)
    (tmp_path / "users.yaml").write_text(users)
    apply(server, users.replace("allow: read", "allow: [read, write]"), MAILER_PASSWORD="secret")
    manual.check_output([(f"cd {tmp_path} && {line}", output) for line, output in manual.commands("docs/declare.md")], server.address)
    assert values(server, "prices") == ['{"cents":250}']
    assert not apply(server, manual.blocks("docs/reference/declare.md", "yaml")[0]).stderr
