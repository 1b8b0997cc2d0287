"""confluent-kafka's serializers; ../README.md has the protocol."""
import json
import os
import sys
from typing import Any

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

Request = dict[str, Any]


def connect(request: Request) -> Any:
    config = {"url": request["url"], "ssl.ca.location": os.environ["SSL_CERT_FILE"]}
    return SchemaRegistryClient(config | ({"basic.auth.user.info": request["login"]} if request["login"] else {}))


def order_class(request: Request) -> Any:
    pool = descriptor_pool.DescriptorPool()
    for file in json_format.ParseDict(request["descriptors"], descriptor_pb2.FileDescriptorSet()).file:
        pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(request.get("message", "shop.Order")))


def write(client: Any, request: Request) -> dict[str, Any]:
    kind, record, mode = request["schema"]["schemaType"], request["record"], request["mode"]
    config: dict[str, Any] = {"auto.register.schemas": mode in ("register", "header"), "use.latest.version": mode == "latest"}
    config["normalize.schemas"] = request.get("normalize", False)
    if mode == "header":
        config["schema.id.serializer"] = header_schema_id_serializer
    schema = Schema(request["schema"]["schema"], kind, [SchemaReference(**reference) for reference in request["schema"]["references"]])
    if kind == "PROTOBUF":
        order = order_class(request)
        serializer, record = ProtobufSerializer(order, client, config), order(**record)
    else:
        serializer = AvroSerializer(client, schema, conf=config) if kind == "AVRO" else JSONSerializer(schema, client, conf=config)
    context = SerializationContext(request["topic"], MessageField.VALUE, {})
    value = serializer(record, context)
    return {"value": value.hex(), "headers": {name: data.hex() for name, data in context.headers.items()}}


def read(client: Any, request: Request) -> dict[str, Any]:
    kind, value = request["schema"]["schemaType"], bytes.fromhex(request["value"])
    context = SerializationContext(request["topic"], MessageField.VALUE, {name: bytes.fromhex(data) for name, data in request["headers"].items()})
    if kind == "PROTOBUF":
        return {"record": json_format.MessageToDict(ProtobufDeserializer(order_class(request), schema_registry_client=client)(value, context))}
    deserializer = AvroDeserializer(client) if kind == "AVRO" else JSONDeserializer(None, schema_registry_client=client)
    return {"record": deserializer(value, context)}


for line in sys.stdin:
    question = json.loads(line)
    try:
        with connect(question) as registry:
            answer = {"write": write, "read": read}[question["do"]](registry, question)
    except SchemaRegistryError as error:
        answer = {"error": str(error), "status": error.http_status_code}
    except Exception as error:  # Any failure of the library is an answer.
        answer = {"error": repr(error)}
    print(json.dumps(answer), flush=True)
