"""Random Protobuf files and changes to them. A message refers only to later ones, and the first is the one that is written."""
SCALARS = ["int32", "int64", "uint32", "uint64", "bool", "sint32", "sint64", "fixed32", "sfixed32", "fixed64", "sfixed64", "float", "double",
           "string", "bytes"]
MESSAGES = ["A", "B", "C"]
# What stands before a field's type. "map" gives it a key, and "o1" and "o2" are oneofs.
FORMS = {2: ["optional", "optional", "required", "repeated", "map", "o1", "o2"], 3: ["", "", "optional", "repeated", "map", "o1", "o2"]}


def new_type(random, message):
    later = MESSAGES[MESSAGES.index(message) + 1:]
    return random.choice([*SCALARS, "E", *later * 4])


def new_field(random, syntax, message):
    return {"form": random.choice(FORMS[syntax]), "type": new_type(random, message), "key": random.choice(["string", "int32", "int64", "sint32"])}


def new_schema(random):
    syntax = random.choice([2, 3])
    return {"syntax": syntax, "enum": [0, 1, 2], "messages": {name: {number: new_field(random, syntax, name) for number in random.sample(range(1, 6), 3)}
                                                              for name in MESSAGES}}


def change(random, schema):
    name, choice = random.choice(["A", *MESSAGES]), random.random()
    fields = schema["messages"][name]
    number = random.choice(list(fields))
    other = new_field(random, schema["syntax"], name)
    if choice < 0.08:
        schema["syntax"] = 5 - schema["syntax"]
        for field in (field for message in schema["messages"].values() for field in message.values()):
            field["form"] = field["form"] if field["form"] in FORMS[schema["syntax"]] else "optional"
    elif choice < 0.12:
        schema["enum"] = [0, *random.sample([1, 2, -1], 2)]
    elif choice < 0.2:
        fields[random.randint(1, 6)] = other
    elif choice < 0.3:
        fields[random.randint(1, 6)] = fields.pop(number)
    elif choice < 0.35 and len(fields) > 1:
        del fields[number]
    else:
        part = random.choice(["form", "form", "form", "type", "type", "key"])
        fields[number][part] = other[part]
    return schema


def narrows(writer, reader):
    """Whether a proto2 enum loses a value, which docs/reference/registry.md lists as accepted."""
    is_used = any(field["type"] == "E" == reader["messages"][name].get(number, {}).get("type")
                  for name, fields in writer["messages"].items() for number, field in fields.items())
    return is_used and reader["syntax"] == 2 and not set(writer["enum"]) <= set(reader["enum"])


def oneofs(fields):
    return sorted({field["form"] for field in fields.values()} & {"o1", "o2"})


def source(schema):
    """For the registry."""
    text = f'syntax = "proto{schema["syntax"]}"; '
    for name, fields in schema["messages"].items():
        lines = {"": "", **dict.fromkeys(oneofs(fields), "")}
        for number, field in fields.items():
            form, kind = field["form"], field["type"]
            start = f"map<{field['key']}, {kind}>" if form == "map" else kind if form in lines else f"{form} {kind}"
            lines[form if form in lines else ""] += f"{start} f{number} = {number}; "
        text += f"message {name} {{ " + "".join(f"oneof {oneof} {{ {body}}} " if oneof else body for oneof, body in lines.items()) + "} "
    return text + "enum E { " + "".join(f"V{number + 1} = {number}; " for number in schema["enum"]) + "}"


def described(name, number, label, kind, more=""):
    typed = f"type: TYPE_{kind.upper()}" if kind in SCALARS else f'type_name: "{kind}"'
    return f'field {{ name: "{name}" number: {number} label: LABEL_{label.upper()} {typed} {more} }} '


def for_java(schema):
    """A FileDescriptorProto in the text format."""
    values = "".join(f'value {{ name: "V{number + 1}" number: {number} }} ' for number in schema["enum"])
    text = f'name: "f" syntax: "proto{schema["syntax"]}" enum_type {{ name: "E" {values}}} '
    for name, fields in schema["messages"].items():
        groups, body = oneofs(fields), ""
        for number, field in sorted(fields.items(), key=lambda item: item[1]["form"]):  # The members of a oneof must be adjacent.
            form, kind = field["form"], field["type"]
            if form == "map":
                entry = described("key", 1, "optional", field["key"]) + described("value", 2, "optional", kind)
                body += f'nested_type {{ name: "F{number}Entry" {entry} options {{ map_entry: true }} }} '
                body += described(f"f{number}", number, "repeated", f"F{number}Entry")
            elif form == "optional" and schema["syntax"] == 3:
                body += described(f"f{number}", number, form, kind, f"proto3_optional: true oneof_index: {len(groups)}")
                groups.append(f"_f{number}")
            elif form in groups:
                body += described(f"f{number}", number, "optional", kind, f"oneof_index: {groups.index(form)}")
            else:
                body += described(f"f{number}", number, form or "optional", kind)
        text += f'message_type {{ name: "{name}" {body}' + "".join(f'oneof_decl {{ name: "{group}" }} ' for group in groups) + "} "
    return text
