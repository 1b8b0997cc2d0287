"""Replays what Confluent Schema Registry 8.3.1 answered and wrote (test/golden/registry)."""
import base64
import json

from dohle import ROOT
from registry_client import RegistryNode, create_topic, produce, records

# Calls that Confluent answers with 40403, although the subject has the schema. The values are the ids that Dohle finds.
CONFLUENT_IS_WRONG = {"the same, normalized": 11, "key order, normalized lookup": 16}
# Hard deletes, after which Dohle also writes a NOOP record that keeps the id from being given out again.
RETIRED_IDS = [20, 23]


def golden(name):
    return [json.loads(line) for line in (ROOT / "test/golden/registry" / name).read_text().splitlines()]


def comparable(value):
    if isinstance(value, list):
        return [comparable(item) for item in value]
    if isinstance(value, dict):
        return {key: 0 if key == "ts" else comparable(item) for key, item in value.items() if key not in ("message", "messages", "reasons")}
    return value


def difference(registry, call):
    status, text = registry.raw(call["method"], call["path"], call.get("body"))
    expected = call["response"]
    answer = text if isinstance(expected, str) else json.loads(text)
    if call.get("what") in CONFLUENT_IS_WRONG:
        assert call["status"] == 404
        return None if answer.get("id") == CONFLUENT_IS_WRONG[call["what"]] else f"{call['what']}: {text}"
    if "format=serialized" in call["path"]:  # Confluent's descriptor leaves its types unresolved, so only the message is compared.
        assert b"Tally" in base64.b64decode(answer["schema"])
        answer["schema"] = expected["schema"]
    reasons = expected.get("reasons", []) if isinstance(expected, dict) else []
    if (status, comparable(answer)) != (call["status"], comparable(expected)) or not all(reason in text for reason in reasons):
        return f"{call.get('what', '')}: {call['method']} {call['path']}: {status} {text}\n  Confluent: {call['status']} {expected}"
    return None


def replay(registry, name):
    differences = [text for call in golden(name) if (text := difference(registry, call))]
    assert not differences, f"{len(differences)} answers of {name} differ\n" + "\n".join(differences[:10])


def test_calls_and_their_records():
    with RegistryNode({"dohle.shards": "3"}, dirs=2) as node:
        replay(node.registry, "calls.jsonl")
        written = records(node)
        assert [json.loads(key)["retiredId"] for key, _ in written if "NOOP" in key] == RETIRED_IDS
        assert [pair for pair in written if "NOOP" not in pair[0]] == [
            (record["key"], record["value"]) for record in golden("topic.jsonl") if "NOOP" not in record["key"]]
        node.restart()
        replay(node.registry, "reads.jsonl")
        assert node.stop() == 0


def test_reads_of_confluents_topic():
    with RegistryNode() as node:
        create_topic(node)
        topic = [(record["key"], record["value"]) for record in golden("topic.jsonl")]
        produce(node, topic)
        replay(node.registry, "reads.jsonl")
        assert records(node) == topic
