"""What a template leaves when a value is missing or was not replaced, and input that was meant for something else."""
import base64
import json
import re

import pytest
from applying import NOTHING, apply, export, values
from dohle import check_dohle, until

RULE = "kind: KafkaUser\nmetadata: {name: a}\nspec:\n  authorization:\n    acls:\n    - {operations: [Read], %s}"
SCRAM = "kind: KafkaUser\nmetadata: {name: a}\nspec: {authentication: {type: scram-sha-512}}\n---\n"
SECRET = "kind: Secret\nmetadata: {name: a}\n"
REDPANDA = "apiVersion: cluster.redpanda.com/v1alpha2\nkind: Topic\nmetadata: {name: a}\nspec: {partitions: 1}\n"
# The text, and a pattern for the error.
REFUSED = {
    "host": ("acls: {principal: 'User:a', allow: read, topic: a, host: }", '"host" is empty'),
    "host-in-json": ('{"acls": {"principal": "User:a", "allow": "read", "topic": "a", "host": null}}', '"host" is empty'),
    "deny": ("acls: {principal: 'User:a', allow: all, deny: , topic: a}", '"deny" is empty'),
    "denied-topic": ("acls: {principal: 'User:a', deny: read, topic: , group: g}", '"topic" is empty'),
    "denied-prefix": ("acls: {principal: 'User:a', deny: read, topic: a, prefixed: }", '"prefixed" is empty'),
    "denied-user": ("acls: {principal: 'User:', deny: read, topic: a}", "has no name"),
    "quota-entity": ("quotas: {user: , client-id: c, producer_byte_rate: 1}", '"user" is empty'),
    "strimzi-host": (RULE % "resource: {type: topic, name: a}, host: ", '"host" is empty'),
    "strimzi-type": (RULE % "resource: {type: topic, name: a}, type: ", '"type" is empty'),
    "strimzi-pattern": (RULE % "resource: {type: topic, name: a, patternType: }, type: deny", '"patternType" is empty'),
    "exclude": ("prefix: a.\nexclude:\n", '"exclude" is empty'),
    "exclude-list": ("prefix: a.\nexclude: []", "empty list"),
    "exclude-prefix": ("exclude: hr.eu.", r'"hr.eu.\*"'),
    "exclude-relative": ("prefix: shop.\nexclude: eu.*", r':2: .*"shop.eu.\*"'),
    "exclude-regex": ("exclude: .*-dlq", r"only \* is special"),
    "principal": ("acls: {principal: 'User:${APP}', allow: read, topic: a}", '"principal" has a placeholder'),
    "topic": ("acls: {principal: 'User:a', deny: read, topic: $TOPIC.in}", '"topic" has a placeholder'),
    "group": ("acls: {principal: 'User:a', allow: read, group: '{{ .group }}'}", '"group" has a placeholder'),
    "missing-in-go": ("acls: {principal: 'User:a', allow: read, topic: a, host: <no value>}", '"host" has a placeholder'),
    "prefix": ("prefix: $(TEAM).", '"prefix" has a placeholder'),
    "excluded": ("exclude: ['${OTHER}*']", "placeholder"),
    "user": ("users: {'${APP}': {password-env: ALICE_PASSWORD}}", "placeholder"),
    "subject": ("schemas: {'${T}-value': {type: json, schema: {}}}", "placeholder"),
    "quota": ("quotas: {user: '${APP}', producer_byte_rate: 1}", "placeholder"),
    "strimzi-user": ("kind: KafkaUser\nmetadata:\n  name: ${APP}", "placeholder"),
    "strimzi-resource": (RULE % "resource: {type: group, name: '${G}'}", "placeholder"),
    "password": (SCRAM + SECRET + "stringData: {password: '${PASSWORD}'}", "is a placeholder"),
    "password-for-base64": (SCRAM + SECRET + "data: {password: $APP_PASSWORD}", "is a placeholder"),
    "password-in-base64": (SCRAM + SECRET + f"data: {{password: {base64.b64encode(b'{{ .password }}').decode()}}}", "is a placeholder"),
    "secret-as-variable": ("users: {a: {password-env: hunter2}}", "password-env"),
    "secret-in-capitals": ("users: {a: {password-env: HUNTER2}}", "password-env"),
    "secret-as-path": ("users: {a: {password-file: x/hunter2}}", "password-file.*No such file"),
    "secret-as-key": ("users: {a: {hunter2}}", "password-file"),
    "secret-in-a-name": ("users: {a:hunter2}", "password-file"),
    "secret-in-another-key": ("users:\n  a: {secret=hunter2: 1}", "unknown key"),
    "secret-in-a-config": ("topics: {a: {config: {ssl.key.password=hunter2}}}", "needs a value"),
    "secret-in-strimzi": (SCRAM.replace("512", "512, password:hunter2") + "topics: {a/b: }", "a/b"),
    "secret-in-strimzi-rule": (RULE % "password:hunter2", "unknown key"),
    "only-a-secret": (SECRET + "stringData: {password: hunter2}", "only a Secret"),
    "redpanda": (REDPANDA, "another tool"),
    "redpanda-beside-a-secret": (f"{SECRET}---\n{REDPANDA}", ":4: .*another tool"),
    "redpanda-beside-a-prefix": (f"prefix: a\n---\n{REDPANDA}", "another tool"),
    "line-separator": ('topics: {a: {records: [value: "a\x85b"]}}', r"\\u0085"),
    "tag-directives": ("".join(f"%TAG !t{n}! tag:a\n" for n in range(300000)) + "---\ntopics: {}", "%TAG lines"),
}
TOPICS = "prefix: a.\ntopics: {a.kept: {config: {retention.ms: -1}}}\n"
USER = "kind: KafkaUser\nmetadata: {name: u}\nspec:\n  authorization:\n"
# The files of a folder, in which None is an empty folder, and the kind that they would delete.
EMPTY = {
    "no-topic": ({"a.yaml": "prefix: a."}, "topics"),
    "only-a-user": ({"a.yaml": "prefix: a.", "b.yaml": USER}, "topics"),
    "empty-mapping": ({"a.yaml": "prefix: a.", "b.yaml": "topics: {}"}, "topics"),
    "one-of-two-prefixes": ({"a.yaml": "prefix: [a., b.]", "b.yaml": "topics: {b.t: }"}, "topics"),
    "one-of-two-folders": ({"a.yaml": TOPICS, "more": None}, "topics"),
    "section": ({"a.yaml": TOPICS, "b.yaml": "topics:"}, "topics"),
    "list": ({"a.yaml": TOPICS, "b.yaml": "kind: List\nitems: []"}, "topics"),
    "topic-name": ({"a.yaml": TOPICS, "b.yaml": "kind: KafkaTopic\nmetadata: {name: b}\nspec: {topicName: }"}, "topics"),
    "config": ({"a.yaml": "prefix: a.\ntopics: {a.kept: {config: }}"}, "configs"),
    "nothing": ({"a.yaml": "prefix: a."}, "acls"),
    "acls": ({"a.yaml": TOPICS + "acls:"}, "acls"),
    "folder-of-users": ({"a.yaml": TOPICS, "users": None}, "acls"),
    "only-a-prefix": ({"a.yaml": "prefix: a.\nexclude: a.x"}, "topics"),
    "dropped-topics": ({"a.yaml": "prefix: a.\nacls: {principal: 'User:u', allow: read, topic: a.kept}"}, "topics"),
    "topics-of-another-prefix": ({"a.yaml": "prefix: a.\ntopics: {b.t: }"}, "topics"),
    "dropped-configs": ({"a.yaml": "prefix: a.\ntopics: {a.kept: {partitions: 1}}"}, "configs"),
    "dropped-acls": ({"a.yaml": TOPICS}, "acls"),
    "empty-list-of-acls": ({"a.yaml": TOPICS + "acls: []"}, "acls"),
    "acls-of-another-prefix": ({"a.yaml": TOPICS + "acls: {principal: 'User:v', allow: read, topic: b.t}"}, "acls"),
    "dropped-rules": ({"a.yaml": "kind: KafkaUser\nmetadata: {name: u}"}, "user-acls"),
    "acls-of-another-user": ({"a.yaml": "users: {u: {password-env: ALICE_PASSWORD}}\nacls: {principal: 'User:v', allow: read, topic: a.kept}"}, "user-acls"),
    "rules": ({"a.yaml": USER + "    acls:"}, "user-acls"),
}


@pytest.mark.parametrize("name", REFUSED)
def test_a_slip_is_refused_without_its_secret(empty, name):
    text, pattern = REFUSED[name]
    done = apply(empty, text, status=1)
    assert re.search(pattern, done.stderr) and "hunter2" not in done.stderr.lower(), done.stderr
    assert not done.stdout and export(empty) == "topics: {}\n"


@pytest.mark.parametrize("name", EMPTY)
def test_empty_input_deletes_only_with_allow_empty(server, tmp_path, name):
    files, kind = EMPTY[name]
    apply(server, "topics: {a.kept: {config: {retention.ms: -1}}, a.other: }\nacls: {principal: 'User:u', allow: read, topic: a.kept}")
    before = export(server)
    for path, text in files.items():
        (tmp_path / path).mkdir() if text is None else (tmp_path / path).write_text(text)
    job = (tmp_path, "--delete-extra", kind, "--yes")
    assert "--allow-empty" in apply(server, *job, status=1).stderr
    assert "--allow-empty" in apply(server, *job, "--check", status=3).stderr
    assert export(server) == before
    assert re.search("^(delete|unset)", apply(server, *job, "--allow-empty").stdout, re.M)
    assert apply(server, *job).stdout.endswith(NOTHING)


def test_names_and_records_that_only_resemble_a_slip(server):
    apply(server, "topics: {t: {records: [value: '${A} {{ b }}']}}\nacls: {principal: 'User:HOST$', allow: read, group: $Default}", ALICE_PASSWORD="a${b")
    assert values(server, "t") == ["${A} {{ b }}"]
    apply(server, "users: {!!str '${A}': {password-env: ALICE_PASSWORD}}\nacls: {principal: !!str 'User:', allow: read, group: !!str $GROUP}", ALICE_PASSWORD="${a}b")
    check_dohle("acl", "add", "User:a", "read", "group:a\u2028b", "-b", server.address, "--timeout", 60)
    until(lambda: "User:a" in server.dohle("acl list"))
    assert apply(server, export(server)).stdout == NOTHING


def test_a_password_that_is_a_placeholder_can_be_set_by_hand(server):
    text = "users: {alice: {password-env: ALICE_PASSWORD}}"
    [command] = re.findall("`dohle (.*)`", apply(server, text, status=1, ALICE_PASSWORD="$(PASSWORD)").stderr)
    server.dohle(command, "$(PASSWORD)\n")
    until(lambda: "SCRAM-SHA-512" in server.dohle("user list"))
    assert apply(server, text, ALICE_PASSWORD="$(PASSWORD)").stdout == NOTHING


@pytest.mark.parametrize("source", ["password-env: UNSET_PASSWORD", "password-file: missing", "password-env: TEMPLATE_PASSWORD"])
def test_a_plan_needs_no_password(server, source):
    text, unrendered = f"users: {{alice: {{{source}}}}}", {"TEMPLATE_PASSWORD": "${PASSWORD}"}
    for option, status in ("--dry-run", 0), ("--check", 3):
        done = apply(server, text, option, status=status, **unrendered)
        assert "create user alice" in done.stdout and "password" in done.stderr
    apply(server, text, status=1, **unrendered)
    apply(server, "users: {alice: {password-env: ALICE_PASSWORD}}")
    assert "alter  user alice" in apply(server, text, "--set-passwords", "--dry-run", **unrendered).stdout
    apply(server, text, "--set-passwords", status=1, **unrendered)


def test_another_tools_topic_beside_a_declared_one_gets_a_warning(empty):
    assert "this Topic is skipped" in apply(empty, f"topics: {{t: }}\n---\n{REDPANDA}", "--dry-run").stderr


def test_json_keeps_every_character(server, tmp_path):
    text = "a \x7f \x80 \x85 \u2028 \u2029 \ufeff \uffff b"
    (tmp_path / "a.json").write_text(json.dumps({"topics": {"t": {"records": [{"value": text}]}}}, ensure_ascii=False))
    apply(server, tmp_path)
    assert json.loads(server.dohle("consume t --json"))["value"] == text
