"""Records with schema ids, for topics with schema validation."""
import struct
import time
from collections.abc import Sequence
from typing import Any

import batches
import topic_calls

KEYS, VALUES = "confluent.key.schema.validation", "confluent.value.schema.validation"
PAYLOAD = "dohle.schema.payload.validation"
NOT_ENOUGH_REPLICAS, INVALID_RECORD = 19, 87
# A value, or the arguments of batches.record().
Record = bytes | None | dict[str, Any]


def strategy(name: str, side: str = "value") -> dict[str, str]:
    return {f"confluent.{side}.subject.name.strategy": f"io.confluent.kafka.serializers.subject.{name}Strategy"}


def framed(schema_id: int, payload: bytes = b"") -> bytes:
    return struct.pack(">bi", 0, schema_id) + payload


def batch(records: Sequence[Record], **options: Any) -> bytes:
    encoded = [batches.record(offset=i, **(record if isinstance(record, dict) else {"value": record})) for i, record in enumerate(records)]
    return batches.batch(encoded, first_ms=int(time.time() * 1000), **options)


def call(topic: str, records: Sequence[Record], **options: Any) -> topic_calls.Call:
    return topic_calls.produce(topic, {0: batch(records, **options)})


def results(response: dict[str, Any]) -> list[dict[str, Any]]:
    return list(response["Responses"][0]["PartitionResponses"])


def refusals(server: Any, topic: str, *records: Record, **options: Any) -> dict[int, str]:
    """Produces one batch. Returns the reasons by the index of their record, which are none if it was appended."""
    (result,) = results(server.request(*call(topic, records, **options)))
    reasons = {error["BatchIndex"]: error["BatchIndexErrorMessage"] for error in result["RecordErrors"]}
    assert (result["ErrorCode"], result["BaseOffset"] < 0) == ((INVALID_RECORD, True) if reasons else (0, False)), result
    assert not reasons or result["ErrorMessage"] == f"record {min(reasons)} failed schema validation: {reasons[min(reasons)]}", result
    return reasons
