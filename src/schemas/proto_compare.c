/* proto_compare.c - compares .proto files: messages by name, and fields by number. */
#include "schemas/proto.h"

static bool compare_messages(struct comparison *c, const void *reader, const void *writer);

static const struct proto_node *field_like(struct work *work,
                                           const struct proto_node *message,
                                           const struct proto_node *field)
{
    return work_find(work, message->numbers, view_of(&field->number, sizeof(field->number)));
}

/* The name without the package. */
static struct view local_name(const struct proto_node *type)
{
    const struct proto_node *file = proto_file_of(type);
    return work_slice(type->full, file->name.size + (file->name.size > 0), type->full.size);
}

enum encoding { VARINT, ZIGZAG, DELIMITED, FIXED32, FIXED64, FLOAT, DOUBLE };

struct scalar {
    const char *name;
    enum encoding encoding;
    uint8_t bits; /* Without the sign. A string has fewer than bytes, because it must be UTF-8. */
    bool is_signed;
};

/* An enum is like int32. NULL: it is a message. */
static const struct scalar *scalar_of(const struct proto_type *type)
{
    static const struct scalar scalars[] = {
        {"int32",    VARINT,    31, true },
        {"int64",    VARINT,    63, true },
        {"uint32",   VARINT,    32, false},
        {"uint64",   VARINT,    64, false},
        {"bool",     VARINT,    1,  false},
        {"sint32",   ZIGZAG,    31, true },
        {"sint64",   ZIGZAG,    63, true },
        {"string",   DELIMITED, 7,  false},
        {"bytes",    DELIMITED, 8,  false},
        {"fixed32",  FIXED32,   32, false},
        {"sfixed32", FIXED32,   31, true },
        {"fixed64",  FIXED64,   64, false},
        {"sfixed64", FIXED64,   63, true },
        {"float",    FLOAT,     31, true },
        {"double",   DOUBLE,    63, true },
    };
    if (type->target != NULL) return type->target->kind == PROTO_ENUM ? scalars : NULL;
    for (size_t i = 0; i < ARRAY_SIZE(scalars); i++)
        if (view_is(type->name, scalars[i].name)) return &scalars[i];
    return NULL;
}

/* For two scalars of one encoding. An enum of proto2 holds only the numbers that it lists. */
static bool holds_all_values(const struct proto_type *reader, const struct proto_type *writer)
{
    const struct scalar *reads = scalar_of(reader), *writes = scalar_of(writer);
    if (reader->target != NULL && writer->target == NULL &&
        proto_file_of(reader->target)->syntax != PROTO_3)
        return false;
    return reads->bits >= writes->bits && (reads->is_signed || !writes->is_signed);
}

static bool refuse_type(struct comparison *c,
                        const char *code,
                        struct view reads,
                        struct view writes)
{
    return comparison_refuse(
        c, code,
        "the %s schema's %.*s cannot read the %s schema's %.*s; keep the type, or use a new field number",
        c->reader, SHOW(reads), c->writer, SHOW(writes));
}

static bool compare_scalars(struct comparison *c,
                            const struct proto_type *reader,
                            const struct proto_type *writer)
{
    if (scalar_of(reader)->encoding != scalar_of(writer)->encoding)
        return refuse_type(c, "FIELD_SCALAR_KIND_CHANGED", reader->name, writer->name);
    return holds_all_values(reader, writer) ||
           comparison_refuse(
               c, "FIELD_SCALAR_KIND_CHANGED",
               "the %s schema's %.*s cannot hold every value of the %s schema's %.*s; keep the type, or use a new field number",
               c->reader, SHOW(reader->name), c->writer, SHOW(writer->name));
}

static bool compare_types(struct comparison *c,
                          const struct proto_type *reader,
                          const struct proto_type *writer)
{
    bool is_scalar = scalar_of(reader) != NULL;
    work_spend(c->work, 8);
    if (is_scalar != (scalar_of(writer) != NULL))
        return refuse_type(c, "FIELD_KIND_CHANGED", reader->name, writer->name);
    if (is_scalar) return compare_scalars(c, reader, writer);
    if (reader->target == NULL || writer->target == NULL) {
        /* A stored schema may name a type that it does not define. */
        struct view reads =
            work_slice(reader->name, work_after_last(reader->name, '.'), reader->name.size);
        struct view writes =
            work_slice(writer->name, work_after_last(writer->name, '.'), writer->name.size);
        return view_equal(reads, writes) ||
               refuse_type(c, "FIELD_NAMED_TYPE_CHANGED", reader->name, writer->name);
    }
    if (reader->target->kind != writer->target->kind)
        return refuse_type(c, "FIELD_KIND_CHANGED", reader->name, writer->name);
    work_spend(c->work, reader->target->full.size / 256);
    if (!view_equal(local_name(reader->target), local_name(writer->target)))
        return refuse_type(c, "FIELD_NAMED_TYPE_CHANGED", reader->target->full,
                           writer->target->full);
    /* compare_scope() reaches the file's own messages, so only imported ones are followed. */
    if (!proto_file_of(reader->target)->imported && !proto_file_of(writer->target)->imported &&
        reader->target->kind == PROTO_MESSAGE)
        return true;
    return comparison_pair(c, compare_messages, reader->target, writer->target);
}

static bool compare_field(struct comparison *c, const void *reader_field, const void *writer_field)
{
    const struct proto_node *reader = reader_field, *writer = writer_field;
    const struct proto_type *reader_key = NULL, *reader_value = NULL, *writer_key = NULL,
                            *writer_value = NULL;
    if (reader == NULL || writer == NULL)
        return comparison_refuse(
            c, reader != NULL ? "REQUIRED_FIELD_ADDED" : "REQUIRED_FIELD_REMOVED",
            "only the %s schema has this required field; keep required fields, and make new ones optional",
            reader != NULL ? c->reader : c->writer);
    bool map = proto_map_types(reader, &reader_key, &reader_value);
    if (map != proto_map_types(writer, &writer_key, &writer_value))
        return refuse_type(c, "FIELD_KIND_CHANGED", map ? VIEW("map") : reader->type.name,
                           map ? writer->type.name : VIEW("map"));
    if (!compare_types(c, reader_value, writer_value)) return false;
    if (map) return compare_types(c, reader_key, writer_key);
    if (reader->label == writer->label) return true;
    const struct scalar *scalar = scalar_of(reader_value);
    bool numeric = scalar != NULL && scalar->encoding != DELIMITED;
    if (numeric && reader->label != PROTO_UNLABELED && writer->label != PROTO_UNLABELED)
        return comparison_refuse(
            c, "FIELD_NUMERIC_LABEL_CHANGED",
            "the label of a numeric field has changed; keep it, or use a new field number");
    if (writer->label == PROTO_REPEATED)
        return comparison_refuse(
            c, "FIELD_LABEL_CHANGED",
            "only the %s schema's field is repeated, so values would be lost; keep its label, or use a new field number",
            c->writer);
    return reader->label != PROTO_REQUIRED ||
           comparison_refuse(
               c, "REQUIRED_FIELD_ADDED",
               "the %s schema requires this field, which data of the %s one may lack; keep its label",
               c->reader, c->writer);
}

/* Of a oneof's members only one survives, so the writer must not be able to set two. */
static bool compare_oneof(struct comparison *c,
                          const void *reader_oneof,
                          const void *writer_message)
{
    const struct proto_node *oneof = reader_oneof, *first_oneof = NULL;
    uint32_t plain = 0, oneofs = 0;
    work_foreach (struct proto_node, member, oneof->children) {
        const struct proto_node *written = field_like(c->work, writer_message, member);
        if (written == NULL) continue;
        plain += written->parent->kind != PROTO_ONEOF;
        if (written->parent->kind != PROTO_ONEOF || written->parent == first_oneof) continue;
        if (oneofs++ == 0) first_oneof = written->parent;
    }
    return plain + oneofs <= 1 ||
           comparison_refuse(
               c, plain > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF",
               "the %s schema's oneof has fields that data of the %s one may set together, so values would be lost; %s",
               c->reader, c->writer,
               comparison_either(c, "move at most one field into a new oneof",
                                 "keep the fields in the oneof"));
}

static bool compare_oneofs(struct comparison *c,
                           const struct proto_node *reader,
                           const struct proto_node *writer)
{
    struct work_table *by_name = NULL;
    bool ok = true;
    work_foreach (struct proto_node, oneof, reader->children) {
        if (oneof->kind != PROTO_ONEOF) continue;
        *work_slot(c->work, &by_name, oneof->name) = oneof;
        ok &= comparison_at(c, oneof->name, compare_oneof, oneof, writer);
    }
    work_foreach (struct proto_node, oneof, writer->children) {
        const struct proto_node *kept =
            oneof->kind == PROTO_ONEOF ? work_find(c->work, by_name, oneof->name) : NULL;
        if (kept == NULL) continue;
        work_foreach (struct proto_node, member, oneof->children) {
            const struct proto_node *read = field_like(c->work, reader, member);
            if (read == NULL || read->parent != kept)
                ok = comparison_refuse(
                    c, "ONEOF_FIELD_REMOVED",
                    "the %s schema's oneof '%.*s' lacks the field '%.*s'; %s", c->reader,
                    SHOW(oneof->name), SHOW(member->name),
                    comparison_either(c, "keep it there", "add it outside the oneof"));
        }
    }
    return ok;
}

static bool compare_messages(struct comparison *c, const void *reader, const void *writer)
{
    struct work_list reads = proto_fields(c->work, reader), writes = proto_fields(c->work, writer);
    bool ok = true;
    work_foreach (struct proto_node, read, reads) {
        const struct proto_node *written = field_like(c->work, writer, read);
        /* Of two fields with one number in a stored schema, the first counts. */
        if (field_like(c->work, reader, read) != read) continue;
        if (written != NULL || read->label == PROTO_REQUIRED)
            ok &= comparison_at(c, read->name, compare_field, read, written);
    }
    work_foreach (struct proto_node, written, writes) {
        if (written->label == PROTO_REQUIRED && field_like(c->work, reader, written) == NULL)
            ok &= comparison_at(c, written->name, compare_field, NULL, written);
    }
    return compare_oneofs(c, reader, writer) && ok;
}

/* Two files, or two messages with those inside them. */
static bool compare_scope(struct comparison *c, const void *reader_node, const void *writer_node)
{
    const struct proto_node *reader = reader_node, *writer = writer_node;
    struct work_table *by_name = NULL;
    bool ok = reader->kind == PROTO_FILE || comparison_pair(c, compare_messages, reader, writer);
    work_foreach (struct proto_node, message, reader->children) {
        if (message->kind == PROTO_MESSAGE) *work_slot(c->work, &by_name, message->name) = message;
    }
    work_foreach (struct proto_node, message, writer->children) {
        if (message->kind != PROTO_MESSAGE || message->map_entry) continue;
        const struct proto_node *kept = work_find(c->work, by_name, message->name);
        if (kept != NULL)
            ok &= comparison_at(c, message->name, compare_scope, kept, message);
        else
            ok = comparison_refuse(
                c, "MESSAGE_REMOVED", "the %s schema lacks the message '%.*s'; %s", c->reader,
                SHOW(message->name),
                comparison_either(c, "keep it",
                                  "put it in an imported file, or use the level BACKWARD"));
    }
    return ok;
}

bool proto_compare(struct comparison *c, const void *reader_file, const void *writer_file)
{
    const struct proto_node *reader = reader_file, *writer = writer_file;
    bool ok =
        view_equal(reader->name, writer->name) ||
        comparison_refuse(
            c, "PACKAGE_CHANGED",
            "the package is '%.*s' in the %s schema and '%.*s' in the %s one; keep the package",
            SHOW(reader->name), c->reader, SHOW(writer->name), c->writer);
    return compare_scope(c, reader, writer) && ok;
}
