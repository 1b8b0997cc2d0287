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

/* Scalar types with the same result can read each other. Null: it is a message. */
static struct view encoding_of(const struct proto_type *type)
{
    static const char *const groups[] = {"int32 int64 uint32 uint64 bool",
                                         "sint32 sint64",
                                         "string bytes",
                                         "fixed32 sfixed32",
                                         "fixed64 sfixed64",
                                         "float",
                                         "double"};
    if (type->target != NULL)
        return type->target->kind == PROTO_ENUM ? view_of_string(groups[0]) : VIEW_NULL;
    for (size_t i = 0; i < ARRAY_SIZE(groups); i++)
        if (work_is_among(type->name, groups[i])) return view_of_string(groups[i]);
    return VIEW_NULL;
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

static bool compare_types(struct comparison *c,
                          const struct proto_type *reader,
                          const struct proto_type *writer)
{
    struct view reads = encoding_of(reader), writes = encoding_of(writer);
    work_spend(c->work, 8);
    if (reads.null != writes.null)
        return refuse_type(c, "FIELD_KIND_CHANGED", reader->name, writer->name);
    if (!reads.null)
        return view_equal(reads, writes) ||
               refuse_type(c, "FIELD_SCALAR_KIND_CHANGED", reader->name, writer->name);
    if (reader->target == NULL || writer->target == NULL) {
        /* A stored schema may name a type that it does not define. */
        reads = work_slice(reader->name, work_after_last(reader->name, '.'), reader->name.size);
        writes = work_slice(writer->name, work_after_last(writer->name, '.'), writer->name.size);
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
    bool numeric =
        !encoding_of(reader_value).null && !view_is(encoding_of(reader_value), "string bytes");
    if (numeric && reader->label != PROTO_UNLABELED && writer->label != PROTO_UNLABELED)
        return comparison_refuse(
            c, "FIELD_NUMERIC_LABEL_CHANGED",
            "the label of a numeric field has changed; keep it, or use a new field number");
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
