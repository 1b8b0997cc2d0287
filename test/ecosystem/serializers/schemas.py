"""The schema of RECORD in each format, with its nested type inline or in a referenced schema."""
import json
from typing import Any

FORMATS = ("AVRO", "PROTOBUF", "JSON")
RECORD = {"id": 7, "item": "čaj", "customer": {"name": "Ada"}}
Schema = dict[str, Any]

AVRO_CUSTOMER = {"type": "record", "name": "Customer", "namespace": "shop", "fields": [{"name": "name", "type": "string"}]}
JSON_CUSTOMER = {"type": "object", "properties": {"name": {"type": "string"}}}
PROTO_HEAD = 'syntax = "proto3";\npackage shop;\n'
PROTO_CUSTOMER = "message Customer { string name = 1; }\n"
# The name by which an order refers to the customer's schema, and that schema.
CUSTOMERS = {"AVRO": ("shop.Customer", json.dumps(AVRO_CUSTOMER)), "PROTOBUF": ("customer.proto", PROTO_HEAD + PROTO_CUSTOMER),
             "JSON": ("http://shop.test/customer.json", json.dumps({"$id": "http://shop.test/customer.json", **JSON_CUSTOMER}))}


def descriptors(referencing: bool) -> dict[str, Any]:
    """A FileDescriptorSet in JSON, as generated code would hold it."""
    def message(name: str, *fields: dict[str, str]) -> dict[str, Any]:
        return {"name": name, "field": [{"number": number, "label": "LABEL_OPTIONAL", "jsonName": field["name"], **field}
                                        for number, field in enumerate(fields, 1)]}

    customer = message("Customer", {"name": "name", "type": "TYPE_STRING"})
    order = message("Order", {"name": "id", "type": "TYPE_INT32"}, {"name": "item", "type": "TYPE_STRING"},
                    {"name": "customer", "type": "TYPE_MESSAGE", "typeName": ".shop.Customer"})
    head = {"syntax": "proto3", "package": "shop"}
    if not referencing:
        return {"file": [{**head, "name": "order.proto", "messageType": [order, customer]}]}
    return {"file": [{**head, "name": "customer.proto", "messageType": [customer]},
                     {**head, "name": "order.proto", "dependency": ["customer.proto"], "messageType": [order]}]}


def order(kind: str, referencing: bool, id_is_text: bool = False) -> Schema:
    """The body of a registration. A reference is to version 1 of the subject `customer-KIND`."""
    name = CUSTOMERS[kind][0]
    id_type = "string" if id_is_text else {"AVRO": "int", "PROTOBUF": "int32", "JSON": "integer"}[kind]
    if kind == "AVRO":
        types = {"id": id_type, "item": "string", "customer": name if referencing else AVRO_CUSTOMER}
        text = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": key, "type": types[key]} for key in types]})
    elif kind == "JSON":
        text = json.dumps({"title": "Order", "type": "object", "properties": {
            "id": {"type": id_type}, "item": {"type": "string"}, "customer": {"$ref": name} if referencing else JSON_CUSTOMER}})
    else:
        message = f"message Order {{ {id_type} id = 1; string item = 2; {'shop.' * referencing}Customer customer = 3; }}\n"
        text = PROTO_HEAD + (f'import "{name}";\n{message}' if referencing else message + PROTO_CUSTOMER)
    return {"schemaType": kind, "schema": text, "references": [{"name": name, "subject": f"customer-{kind}", "version": 1}] * referencing}


NESTED_RECORDS = {"Line": {"sku": "tea"}, "Parcel": {"kg": 1.5}, "Stamp": {"cents": 80}}


def nested_descriptors() -> dict[str, Any]:
    """An order that declares a map, Line, another map, Parcel and Stamp."""
    def message(name: str, **types: str) -> dict[str, Any]:
        return {"name": name, "field": [{"name": field, "jsonName": field, "number": number, "label": "LABEL_OPTIONAL", "type": f"TYPE_{kind}"}
                                        for number, (field, kind) in enumerate(types.items(), 1)]}

    tags, notes = (message(f"{name}Entry", key="STRING", value="INT32") | {"options": {"mapEntry": True}} for name in ("Tags", "Notes"))
    outer = message("Order", tags="MESSAGE", notes="MESSAGE")
    for field in outer["field"]:
        field.update(label="LABEL_REPEATED", typeName=f".shop.Order.{field['name'].title()}Entry")
    outer["nestedType"] = [tags, message("Line", sku="STRING"), notes, message("Parcel", kg="DOUBLE"), message("Stamp", cents="INT32")]
    return {"file": [{"syntax": "proto3", "package": "shop", "name": "order.proto", "messageType": [outer]}]}
