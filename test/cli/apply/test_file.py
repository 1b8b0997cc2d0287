"""Reading the file: its variants, its errors and its limits."""
import json
import re

import pytest
from applying import HERE, NOTHING, apply, export, lines, values

SHOP = (HERE / "shop.yaml").read_text()
TOPIC = "kind: KafkaTopic\nmetadata: {name: a}\n"
VARIANTS = {
    "crlf": SHOP.replace("\n", "\r\n").encode(),
    "cr": SHOP.replace("\n", "\r").encode(),
    "byte-order-mark": SHOP.encode("utf-8-sig"),
    "utf-16": SHOP.encode("utf-16"),
    "no-last-line-end": SHOP.rstrip().encode(),
    "trailing-blanks": SHOP.replace("\n", " \t\n").encode(),
    "single-quotes": SHOP.replace('"', "'").encode(),
    "quoted-numbers": re.sub(r": ([\d.]+)\n", r': "\1"\n', SHOP).encode(),
    "upper-case-words": SHOP.replace("read, write", "READ, Write").replace("true", "True").encode(),
    "exponent-from-helm": SHOP.replace("7d", "6.048e+08").encode(),
    "document-markers": f"---\n{SHOP}...\n---\n".encode(),
}
# The text, and a pattern for what follows the file's name in the error.
ERRORS = {
    "tabs": ("topics:\n\ta:\n", "2: .*spaces, not tabs"),
    "letter-case": ("Topics:\n  a:\n", '1: .*did you mean "topics"'),
    "typographic-quotes": ("acls:\n- {principal: 'User:a', allow: read, topic: “a”}", "2: .*typographic"),
    "no-break-space": ("prefix:\u00a0a\ntopics:\n", "2: .*no-break"),
    "markdown": ("```yaml\ntopics:\n```", "1: .*Markdown"),
    "comment": ("// all topics\ntopics:\n", "2: .*begins with #"),
    "wide-letters": (TOPIC.replace("K", "\uff2b"), "1: .*ASCII"),
    "not-utf-8": ("topics:\n  a: # caf\udce9\n  b:\n", "2: .*UTF-8"),
    "json-not-utf-8": ('{"topics": {"a": {"records": {"value": "\udcc2b"}}}}', "1: .*UTF-8"),
    "misspelled-key": ("topics:\n  a:\n    partitons: 3\n", '3: .*did you mean "partitions"'),
    "other-spelling": ("topics:\n  a:\n    replicationFactor: 3\n", '3: .*did you mean "replicas"'),
    "indentation": ("topics:\n  a:\n  partitions: 3\n", "3: .*indentation"),
    "list": ("topics:\n- name: a\n", "2: .*without a dash"),
    "stray-config": ("topics:\n  a:\n    retention.ms: 3\n", '3: .*below "config:"'),
    "unknown-config": ("topics:\n  a:\n  b:\n    config:\n      log.retention.ms: 3\n", r"5: .*\nhint: did you mean retention.ms"),
    "config-value": ("topics:\n  a:\n    config:\n      cleanup.policy: Compact\n", "4: cleanup.policy .*compact"),
    "config-range": ("topics:\n  a:\n    config:\n      segment.ms: 0\n", "4: .*segment.ms"),
    "replicas": ("topics:\n  a:\n  b: {replicas: 3}", r"3: .*\n.*--max-replicas 1"),
    "repeated-key": ("topics:\n  a:\n  a:\n", "3: .*already on line 2"),
    "repeated-topic": (f"topics:\n  a:\n---\n{TOPIC}", r"\d: .*also declared at"),
    "control-character": ('topics:\n  "a\\e[0m":\n', r'2: topic "a\?\[0m"'),
    "variable": ("topics:\n  a:\n    partitions: ${N}\n", "3: .*envsubst"),
    "template": (TOPIC + "spec:\n  partitions: {{ .n }}\n", "4: .*helm template"),
    "misspelled-kind": (TOPIC.replace("KafkaT", "Kafkat"), '1: .*did you mean "KafkaTopic"'),
    "strimzi-key": (TOPIC + "spec:\n  configs: {}\n", '4: .*did you mean "config"'),
    "other-tool": ("apiVersion: kafka.jikkou.io/v1\nkind: KafkaTopicList\n", "1: .*another tool"),
    "empty": ("# nothing\n", " found nothing"),
    "bare-asterisk": ("acls:\n- topic: *\n", "2: .*in quotes"),
    "principal": ("acls:\n- {principal: a, allow: read, topic: a}", '2: .*"User:a"'),
    "operation": ("acls:\n- {principal: 'User:a', allow: consume, topic: a}", "2: .*no operation"),
    "inline-password": ("users:\n  a: {password: hunter2}", "2: .*password-file"),
    "password-in-a-key": ("users:\n  a: {password:hunter2}", "2: .*password-file"),
    "binary-control-character": ("topics:\n  a: {partitions: !!binary mzMxbQ==}", "2: !!binary"),
    "no-password": ("topics: {a: }\nusers: {b-c: }", "2: .*SCRAM_PASSWORD_B_C"),
    "quota": ("topics: {a: }\nquotas: [{ip: 192.0.2.1, producer_byte_rate: 1}]", "2: producer_byte_rate"),
    "schema": ("topics: {a: }\nschemas: {s: {type: avro, schema: {type: lung}}}", "2: .*lung"),
    "reference": ("topics: {a: }\nschemas: {s: {type: json, schema: {}, references: {name: n, subject: absent}}}", "2: .*absent"),
    "cycle": ("schemas: {s: {type: json, schema: {}, references: {name: n, subject: s}}}", "1: .*cycle"),
    "record-for-schema": ("schemas: {a-value: {type: avro, schema: {type: long}}}\ntopics: {a: {records: [value: x]}}", "2: .*does not match"),
    "record-without-key": ("topics: {a: {config: {cleanup.policy: compact},\n records: [value: x]}}", '2: .*needs a "key"'),
    "colliding-names": ("topics: {a.b: {}, a_b: {}}", "1: .*collides"),
    "colon-in-value": ("topics: {a: {records: [value: {id:1}]}}", "1: .*space after"),
    "colon-in-header": ("topics: {a: {records: [headers: {id:1}]}}", "1: .*space after"),
    "comma-in-value": ("topics: {a: {records: [value: {text: hello, world}]}}", "1: .*comma in quotes"),
    "comma-in-header": ("topics: {a: {records: [headers: {accept: a,b}]}}", "1: .*comma in quotes"),
    "comma-in-config": ("topics: {a: {config: {cleanup.policy: compact,delete}}}", "1: .*comma in quotes"),
    "comma-in-prefix": ("prefix: a., b.", "1: .*as a list"),
    "spec-in-metadata": ("kind: KafkaTopic\nmetadata:\n  name: a\n  spec: {partitions: 6}", "4: .*indentation"),
    "no-separator": (f"apiVersion: kafka.strimzi.io/v1\n{TOPIC}" * 2, "4: .*---"),
    "bare-record": ("topics: {a: {records: [hello]}}", '1: .*"value: '),
    "bare-schema-file": ("schemas: {a-value: o.avsc}", '1: .*"file: '),
    "bare-password": ("users: {a: hunter2}", '1: .*"password-file: '),
    "schema-in-topic": ("topics: {a: {schema: o.avsc}}", '1: .*"schemas: {a-value'),
    "record-partition": ("topics: {a: {records: [partition: 1]}}", "1: .*no partition 1"),
    "record-size": ("topics: {a: {config: {max.message.bytes: 64}, records: [value: x]}}", "1: .*max.message.bytes"),
    "record-in-future": ("topics: {a: {records: [timestamp: 99999999999999]}}", "1: .*after.max.ms"),
    "size": ("#" * (16 << 20) + "\n", " .*16 MiB"),
    "nesting": ("x-a: " + "[" * 100000, "1: .*64 levels"),
    "nesting-by-alias": ("x-0: &0 a\n" + "".join(f"x-{n + 1}: &{n + 1} [*{n}]\n" for n in range(99)), r"\d+: .*64 levels"),
    "aliases": ("x-0: &0 a\n" + "".join(f"x-{n + 1}: &{n + 1} [*{n}, *{n}]\n" for n in range(60)), r"\d+: .*64 MiB"),
    "acls-by-alias": ("acls: [&a {principal: 'User:a', allow: &o 'read,write,alter,create,delete', deny: *o, topic: a, group: a}" + ", *a" * 25000 + "]",
                      "1: .*500000 ACLs"),
    "alias-of-itself": ("topics: &a {b: *a}", "1: .*anchor"),
}


@pytest.mark.parametrize("name", VARIANTS)
def test_a_variant_has_the_same_plan(empty, tmp_path, name):
    (tmp_path / "kafka.yaml").write_bytes(VARIANTS[name])
    assert apply(empty, tmp_path, "--dry-run").stdout == apply(empty, SHOP, "--dry-run").stdout != NOTHING


@pytest.mark.parametrize("name", ERRORS)
def test_an_error_names_its_line_and_changes_nothing(empty, tmp_path, name):
    text, pattern = ERRORS[name]
    (tmp_path / "kafka.yaml").write_text(text, errors="surrogateescape")
    done = apply(empty, tmp_path / "kafka.yaml", status=1)
    assert re.search("kafka.yaml:" + pattern, done.stderr), done.stderr
    assert "hunter2" not in done.stderr and not done.stdout and export(empty) == "topics: {}\n"


def test_json_with_tabs_and_surrogate_pairs(server):
    texts = ["\\ud83d\\ude00", "a/b \U0001f600"]
    apply(server, "\t" + json.dumps({"topics": {"t": {"records": [{"value": text} for text in texts]}}}, indent="\t").replace("/", "\\/"))
    assert values(server, "t") == texts


def test_a_mounted_folder_with_other_files(server, tmp_path):
    for name, text in {"..data/a.yaml": TOPIC, "more/b.YML": "topics: {b: }", "schema.json": '{"type": "object"}', "notes.txt": "{",
                       "kustomization.yaml": "resources: [a.yaml]", "other.yaml": "kind: Job\nspec: {a: !Ref b, a: 1}"}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "a.yaml").symlink_to("..data/a.yaml")
    assert re.findall(r"create topic (\w)", apply(server, tmp_path).stdout) == ["a", "b"]


def test_strimzi_files(server):
    warnings = apply(server, HERE / "strimzi", "--max-replicas", 1).stderr
    assert "lowered to 1" in warnings and '"affinity" has no effect' in warnings and "SCRAM_PASSWORD_SIGNALS" in warnings
    assert export(server) == (HERE / "strimzi-export.yaml").read_text()
    apply(server, HERE / "strimzi", "--max-replicas", 1, "--check")


def test_a_list_from_kubectl(server):
    done = apply(server, """
        kind: List
        items:
        - {kind: KafkaTopic, metadata: {name: offsets}, spec: {topicName: __consumer_offsets, partitions: 2}}
        - kind: KafkaUser
          metadata: {name: a}
          spec:
            authentication: {type: tls-external}
            authorization: {acls: [{resource: {type: transactionalId, name: t}, operations: [Write], type: deny}]}
            quotas: {consumerByteRate: 5}""")
    assert "internal" in done.stderr and "topic" not in done.stdout
    assert lines(server, "quota", "list") == [{"entity": {"user": "CN=a"}, "quotas": {"consumer_byte_rate": 5}}]
    assert server.dohle("acl list").split() == ["DENY", "User:CN=a", "WRITE", "TRANSACTIONAL_ID:t"]


def test_an_ineffective_acl_gets_each_warning_once(empty):
    for text in ("acls: {principal: 'User:a', deny: [read, write], topic: 'a,b*', host: localhost}",
                 "kind: KafkaUser\nmetadata: {name: a}\n"
                 "spec: {authorization: {acls: [{resource: {type: topic, name: 'a,b*'}, operations: [Read, Write], host: localhost}]}}"):
        warnings = apply(empty, text, "--dry-run").stderr
        assert [warnings.count(part) for part in ("matches no client", "comma", "wildcard")] == [1, 1, 1]


@pytest.mark.parametrize(("text", "warning"), [
    ("acls: {principal: 'User: a', deny: read, topic: a}", "with a space"), ("acls: {principal: 'User:a', deny: read, group: 'a '}", "with a space"),
    ("quotas: {user: 'User:a', producer_byte_rate: 1}", 'without "User:"'), ("quotas: {client-id: '*', producer_byte_rate: 1}", "<default>")])
def test_a_name_that_matches_nobody_gets_a_warning(empty, text, warning):
    assert warning in apply(empty, text, "--dry-run").stderr
