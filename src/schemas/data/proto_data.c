/* proto_data.c - walks Protobuf's wire format along its schema.
 *
 * Unknown fields only have to be well-formed. A known field with another wire type is refused,
 * although libprotobuf would treat it as unknown: the data was not written with this schema. */
#include "base/reader.h"
#include "base/utf8.h"
#include "schemas/data.h"
#include "schemas/data/proto_indexes.h"

enum wire { WIRE_VARINT, WIRE_64, WIRE_SIZED, WIRE_GROUP, WIRE_GROUP_END, WIRE_32 };
enum { TEXT_BYTES_PER_STEP = 16, DEPTH_MAX = 100 /* As in libprotobuf. */ };

struct walk {
    struct work *work;
    struct reader in;
    const struct comparison_path *path;
    uint32_t depth;
};

/* What the fields of a message, a group or a map's entry are checked against. */
struct scope {
    const struct proto_node *message; /* NULL: unknown. */
    const struct proto_node *map;     /* The map field, if this is one of its entries. */
    uint32_t group_number;            /* 0: it ends with the input. */
};

static void walk_fields(struct walk *w, struct scope scope);

static void require(struct walk *w, bool condition, const char *problem)
{
    if (w->in.fault != READER_OK) data_refuse(w->work, w->path, "the data is truncated or corrupt");
    if (!condition) data_refuse(w->work, w->path, problem);
}

static struct view take_sized(struct walk *w)
{
    uint32_t size = reader_uvarint(&w->in);
    const uint8_t *bytes = reader_take(&w->in, size);
    require(w, true, "");
    return view_of(bytes, size);
}

static void skip_value(struct walk *w, uint32_t tag)
{
    work_spend(w->work, 1);
    switch (tag & 7) {
    case WIRE_VARINT: (void)reader_uvarlong(&w->in); break;
    case WIRE_64: (void)reader_be64(&w->in); break;
    case WIRE_32: (void)reader_be32(&w->in); break;
    case WIRE_SIZED: (void)take_sized(w); break;
    case WIRE_GROUP: walk_fields(w, (struct scope){.group_number = tag >> 3}); break;
    default: require(w, false, "a wire type is invalid");
    }
    require(w, true, "");
}

static enum wire wire_of(const struct proto_type *type)
{
    /* By the numbers of descriptor.proto. The others are varints. */
    static const uint8_t wires[PROTO_TYPE_COUNT] = {[1] = WIRE_64,
                                                    [2] = WIRE_32,
                                                    [6] = WIRE_64,
                                                    [7] = WIRE_32,
                                                    [15] = WIRE_32,
                                                    [16] = WIRE_64,
                                                    [PROTO_TYPE_STRING] = WIRE_SIZED,
                                                    [PROTO_TYPE_BYTES] = WIRE_SIZED};
    if (type->target == NULL) return (enum wire)wires[type->scalar];
    if (type->target->kind == PROTO_GROUP) return WIRE_GROUP;
    return type->target->kind == PROTO_ENUM ? WIRE_VARINT : WIRE_SIZED;
}

/* Makes the next length-delimited value the whole input. Returns the input that follows it. */
static struct reader enter_sized(struct walk *w)
{
    struct view bytes = take_sized(w);
    struct reader rest = w->in;
    w->in = reader_of(bytes);
    return rest;
}

static void walk_nested(struct walk *w, struct scope scope)
{
    struct reader rest = enter_sized(w);
    walk_fields(w, scope);
    w->in = rest;
}

/* `type` is that of `field`, or of the key or value of its map. */
static void walk_value(struct walk *w,
                       const struct proto_node *field,
                       const struct proto_type *type,
                       uint32_t tag)
{
    enum wire expected = wire_of(type);
    bool packable = expected != WIRE_SIZED && expected != WIRE_GROUP;
    if (type->scalar == PROTO_TYPE_NAMED && type->target == NULL) {
        skip_value(w, tag); /* A stored schema may name a type that it does not define. */
        return;
    }
    if (packable && (tag & 7) == WIRE_SIZED && field->label == PROTO_REPEATED) {
        struct reader rest = enter_sized(w);
        while (reader_left(&w->in) > 0)
            skip_value(w, expected);
        w->in = rest;
        return;
    }
    /* A group that was registered as a descriptor is stored as a message field, as in Confluent. */
    if (expected == WIRE_SIZED && type->target != NULL && (tag & 7) == WIRE_GROUP &&
        proto_file_of(field)->syntax != PROTO_3)
        expected = WIRE_GROUP;
    require(w, (tag & 7) == expected, "its wire type is not that of its type");
    if (expected == WIRE_GROUP) {
        walk_fields(w, (struct scope){.message = type->target, .group_number = tag >> 3});
    } else if (expected == WIRE_SIZED && type->target != NULL) {
        walk_nested(w, (struct scope){.message = type->target});
    } else if (type->scalar == PROTO_TYPE_STRING && proto_file_of(field)->syntax == PROTO_3) {
        struct view text = take_sized(w);
        work_spend(w->work, text.size / TEXT_BYTES_PER_STEP);
        require(w, utf8_is_valid(text), "a string is not UTF-8");
    } else {
        skip_value(w, tag);
    }
}

/* Returns the field of the scope's message that the tag names, or NULL. */
static const struct proto_node *walk_field(struct walk *w, struct scope scope, uint32_t tag)
{
    int64_t number = tag >> 3;
    const struct proto_node *field = NULL;
    if (scope.map != NULL && number <= 2) {
        walk_value(w, scope.map, number == 1 ? &scope.map->key : &scope.map->type, tag);
        return NULL;
    }
    if (scope.message != NULL)
        field = work_find(w->work, scope.message->numbers, view_of(&number, sizeof(number)));
    if (field == NULL) {
        skip_value(w, tag);
        return NULL;
    }
    struct comparison_path path = {w->path, field->name};
    w->path = &path;
    if (field->key.name.size > 0) {
        require(w, (tag & 7) == WIRE_SIZED, "its wire type is not that of a map");
        walk_nested(w, (struct scope){.map = field});
    } else {
        walk_value(w, field, &field->type, tag);
    }
    w->path = path.parent;
    return field;
}

static struct work_list required_fields(struct work *work, const struct proto_node *message)
{
    struct work_list fields = {0};
    if (message == NULL || proto_file_of(message)->syntax == PROTO_3) return fields;
    work_spend(work, message->children.count / 4);
    work_foreach (struct proto_node, field, message->children) {
        if (field->label == PROTO_REQUIRED) work_push(work, &fields, field);
    }
    return fields;
}

static void walk_fields(struct walk *w, struct scope scope)
{
    struct work_list missing = required_fields(w->work, scope.message);
    require(w, ++w->depth <= DEPTH_MAX, "messages are nested more than 100 levels deep");
    while (scope.group_number != 0 || reader_left(&w->in) > 0) {
        uint32_t tag = reader_uvarint(&w->in);
        require(w, tag >> 3 != 0, "a field has the number 0");
        if (tag == (scope.group_number << 3 | WIRE_GROUP_END)) break;
        const struct proto_node *field = walk_field(w, scope, tag);
        work_spend(w->work, 1 + missing.count / 16);
        for (uint32_t i = 0; i < missing.count; i++)
            if (missing.items[i] == field) missing.items[i] = missing.items[--missing.count];
    }
    w->depth--;
    if (missing.count == 0) return;
    const struct proto_node *field = missing.items[0];
    data_refuse(w->work, &(struct comparison_path){w->path, field->name},
                "it is required, but missing");
}

/* ---- message indexes ------------------------------------------------------------------------- */

static const struct proto_node *selected_message(struct work *work, const struct schemas_data *data)
{
    struct proto_candidates found;
    proto_indexes_resolve(data->schema->parsed, data->indexes, data->candidate + 1, &found);
    work_spend(work, found.steps);
    if (found.count <= data->candidate)
        work_invalid(work, "the message indexes select no message of the schema");
    return found.items[data->candidate];
}

struct view proto_data_name(struct work *work, const struct schemas_data *data)
{
    return selected_message(work, data)->full;
}

void proto_data_check(struct work *work, const struct schemas_data *data)
{
    struct walk w = {.work = work, .in = reader_of(data->payload)};
    walk_fields(&w, (struct scope){.message = selected_message(work, data)});
}
