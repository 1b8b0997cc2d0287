/* proto_encode_flat.c - see proto_flat.h. The numbers are those of descriptor.proto. */
#include <stdio.h>

#include "schemas/proto.h"

/* libprotobuf recurses through the types of fields, with up to 512 bytes of stack for each. */
#define TYPES_MAX 4000

struct flat {
    struct work *work;
    const struct proto_node *indexed; /* The file whose messages have indexes. */
    struct proto_buffer files;
    struct proto_buffer extensions; /* The last file. */
    struct work_list symbols;
    struct work_table *types;        /* A struct type, by the address of its node. */
    struct work_table *proto2_files; /* By their import paths. */
    uint32_t type_count;
};

struct type {
    struct view name;      /* Of a message, or of an enum for proto2. Empty: not given yet. */
    struct view open_name; /* Of an enum for proto3 and maps, which starts with zero. */
    struct proto_symbol *symbol;
    int32_t symbol_index;
    struct work_list extensions; /* The fields that extend a message. */
};

/* Returns the name in the descriptors. */
static struct view add_symbol(struct flat *f, struct view name, const char *suffix)
{
    char text[16];
    struct proto_symbol *symbol = WORK_NEW(f->work, struct proto_symbol);
    *symbol = (struct proto_symbol){(const char *)work_copy(f->work, name).data, "", -1, 0};
    (void)snprintf(text, sizeof(text), "%u%s", f->symbols.count, suffix);
    work_push(f->work, &f->symbols, symbol);
    return work_copy(f->work, view_of_string(text));
}

static struct proto_symbol *last_symbol(const struct flat *f)
{
    return f->symbols.items[f->symbols.count - 1];
}

static struct type *type_of(struct flat *f, const struct proto_node *node)
{
    void **slot = work_slot(f->work, &f->types, work_copy(f->work, view_of(&node, sizeof(void *))));
    if (*slot != NULL) return *slot;
    struct type *type = *slot = WORK_NEW(f->work, struct type);
    if (node->kind == PROTO_ENUM) return type;
    type->symbol_index = (int32_t)f->symbols.count;
    type->name = add_symbol(f, node->full, "");
    type->symbol = last_symbol(f);
    return type;
}

static void count_type(struct flat *f)
{
    if (++f->type_count > TYPES_MAX)
        work_too_large(f->work, "there are more than %d message types", TYPES_MAX);
}

/* ---- editions -------------------------------------------------------------------------------- */

static bool has_option(const struct proto_node *node, const char *name, const char *value)
{
    const struct proto_option *option = proto_option_named(node, name);
    return option != NULL && view_is(option->text, value);
}

/* Whether the innermost "features.NAME = X" or "features = { NAME: X }" has this value. */
static bool has_feature(struct work *work,
                        const struct proto_node *node,
                        const char *name,
                        const char *value)
{
    struct view found = VIEW_NULL, prefix = VIEW("features.");
    if (proto_file_of(node)->syntax != PROTO_EDITION) return false;
    for (; node != NULL && found.null; node = node->parent) {
        work_foreach (struct proto_option, option, node->options) {
            work_spend(work, 1 + option->items.count);
            if (!option->custom && work_starts(option->name, prefix) &&
                view_is(work_slice(option->name, prefix.size, option->name.size), name))
                found = option->text;
            work_foreach (struct proto_option, item, option->items) {
                if (view_is(item->name, name)) found = item->text;
            }
        }
    }
    return view_is(found, value);
}

static bool is_required(struct work *work, const struct proto_node *field)
{
    return field->label == PROTO_REQUIRED ||
           has_feature(work, field, "field_presence", "LEGACY_REQUIRED");
}

static bool is_delimited(struct work *work, const struct proto_node *field)
{
    return field->kind == PROTO_GROUP || field->delimited ||
           has_feature(work, field, "message_encoding", "DELIMITED");
}

/* The library has no editions. Such a file becomes proto3 if that can express it. */
static bool needs_proto2(struct flat *f, const struct proto_node *node, bool edition)
{
    struct work *work = f->work;
    switch (node->kind) {
    case PROTO_GROUP: return true;
    case PROTO_FIELD:
        return is_required(work, node) || is_delimited(work, node) ||
               has_feature(work, node, "utf8_validation", "NONE");
    case PROTO_ENUM: return has_feature(work, node, "enum_type", "CLOSED");
    case PROTO_EXTEND:
    case PROTO_EXTENSIONS: return edition;
    case PROTO_IMPORT: return edition && work_find(work, f->proto2_files, node->name) != NULL;
    default: break;
    }
    work_foreach (struct proto_node, child, node->children) {
        if (needs_proto2(f, child, edition)) return true;
    }
    return false;
}

/* ---- types ----------------------------------------------------------------------------------- */

static void put_constant(struct flat *f, struct proto_buffer *b, struct view name, int64_t number)
{
    struct proto_buffer part = proto_encode_named(f->work, add_symbol(f, name, ""));
    proto_encode_integer(&part, 2, number);
    proto_encode_part(b, 2, &part);
}

/* Each enum gets a file of its own, with the syntax that its users need. */
static struct view put_enum(struct flat *f, const struct proto_node *node, bool open)
{
    struct view name = add_symbol(f, node->full, "E"), zero = VIEW("");
    struct proto_buffer file = proto_encode_named(f->work, name);
    struct proto_buffer part = proto_encode_named(f->work, name);
    struct work_list constants = proto_children(f->work, node, PROTO_CONSTANT);
    work_foreach (struct proto_node, constant, constants) {
        if (constant->number == 0 && zero.size == 0) zero = constant->name;
    }
    if (open) put_constant(f, &part, zero, 0);
    work_foreach (struct proto_node, constant, constants)
        put_constant(f, &part, constant->name, constant->number);
    proto_encode_bytes(&part, 3, VIEW("\x10\x01")); /* allow_alias = true */
    proto_encode_part(&file, 5, &part);
    if (open) proto_encode_bytes(&file, 12, VIEW("proto3"));
    proto_encode_part(&f->files, 1, &file);
    return name;
}

static bool is_in_library(const struct proto_node *node)
{
    return proto_file_of(node)->well_known &&
           !work_is_among(node->name, "FeatureSet FeatureSetDefaults Edition");
}

static void put_type(struct flat *f,
                     struct proto_buffer *b,
                     const struct proto_type *type,
                     bool open)
{
    const struct proto_node *target = type->target;
    if (target == NULL) {
        proto_encode_integer(b, 5, type->scalar);
        return;
    }
    bool enumeration = target->kind == PROTO_ENUM;
    struct view name = target->full;
    if (!is_in_library(target) ||
        (enumeration && open && proto_file_of(target)->syntax != PROTO_3)) {
        struct type *own = type_of(f, target);
        struct view *known = enumeration && open ? &own->open_name : &own->name;
        if (known->size == 0) *known = put_enum(f, target, open);
        name = *known;
    }
    proto_encode_integer(b, 5, enumeration ? PROTO_TYPE_ENUM : PROTO_TYPE_MESSAGE);
    proto_encode_bytes(b, 6, work_join(f->work, VIEW(""), ".", name));
}

/* ---- fields ---------------------------------------------------------------------------------- */

/* A group's field has its name in lower case. `camel`: as protoc derives a JSON name. */
static struct view field_name(struct work *work, const struct proto_node *field, bool camel)
{
    const struct proto_option *given = proto_option_named(field, "json_name");
    if (camel && given != NULL) return given->text;
    uint8_t *text = work_get(work, field->name.size);
    uint32_t size = 0;
    for (uint32_t i = 0; i < field->name.size; i++) {
        uint8_t c = field->name.data[i];
        if (field->kind == PROTO_GROUP && c >= 'A' && c <= 'Z') c |= 0x20;
        if (camel && i > 0 && field->name.data[i - 1] == '_' && c >= 'a') c &= (uint8_t)~0x20;
        if (!camel || c != '_') text[size++] = c;
    }
    return view_of(text, size);
}

static bool is_packed(struct work *work, const struct proto_node *field)
{
    const struct proto_type *type = &field->type;
    enum proto_syntax syntax = proto_file_of(field)->syntax;
    if (type->target != NULL
            ? type->target->kind != PROTO_ENUM
            : type->scalar == PROTO_TYPE_STRING || type->scalar == PROTO_TYPE_BYTES)
        return false;
    if (proto_option_named(field, "packed") != NULL) return has_option(field, "packed", "true");
    return syntax >= PROTO_3 && !has_feature(work, field, "repeated_field_encoding", "EXPANDED");
}

/* Starts a field's descriptor. A map's entry type is added to `message`. */
static struct proto_buffer field_of(struct flat *f,
                                    struct proto_buffer *message,
                                    const struct proto_node *field,
                                    struct view json_name,
                                    bool proto3)
{
    struct work *work = f->work;
    struct view name = add_symbol(f, field_name(work, field, false), "");
    struct proto_buffer part = proto_encode_named(work, name);
    const struct proto_type *types[2];
    bool repeated = field->label == PROTO_REPEATED || field->key.name.size > 0;
    bool required =
        message != NULL && field->parent->kind != PROTO_ONEOF && is_required(work, field);
    last_symbol(f)->json_name = (const char *)work_copy(work, json_name).data;
    proto_encode_integer(&part, 3, field->number);
    proto_encode_integer(&part, 4,
                         repeated   ? PROTO_REPEATED
                         : required ? PROTO_REQUIRED
                                    : PROTO_OPTIONAL);
    if (message == NULL || !repeated || field->parent->map_entry ||
        !proto_map_types(field, &types[0], &types[1]) ||
        work_is_among(types[0]->name, "double float bytes")) {
        put_type(f, &part, &field->type, proto3);
        if (field->type.target != NULL && field->type.target->kind != PROTO_ENUM &&
            is_delimited(work, field))
            proto_encode_integer(&part, 5, PROTO_TYPE_GROUP); /* The last value counts. */
        if (repeated)
            proto_encode_bytes(&part, 8,
                               is_packed(work, field) ? VIEW("\x10\x01") : VIEW("\x10\0"));
        return part;
    }
    name = work_join(work, name, "Entry", VIEW(""));
    struct proto_buffer entry = proto_encode_named(work, name);
    for (uint32_t i = 0; i < 2; i++) {
        struct proto_buffer member = proto_encode_named(work, i == 0 ? VIEW("key") : VIEW("value"));
        proto_encode_integer(&member, 3, i + 1);
        put_type(f, &member, types[i], true);
        proto_encode_part(&entry, 2, &member);
    }
    if (field->key.name.size > 0) count_type(f);
    proto_encode_bytes(&entry, 7, VIEW("\x38\x01")); /* map_entry = true */
    proto_encode_part(message, 3, &entry);
    proto_encode_bytes(&part, 6, name);
    return part;
}

/* A proto3 field has presence only in a oneof, so such a field gets one of its own. */
static const struct proto_node *oneof_of(struct work *work,
                                         const struct proto_node *field,
                                         bool proto3)
{
    if (field->parent->kind == PROTO_ONEOF) return field->parent;
    if (!proto3 || field->label == PROTO_REPEATED || field->key.name.size > 0) return NULL;
    bool by_default = proto_file_of(field)->syntax == PROTO_EDITION &&
                      !has_feature(work, field, "field_presence", "IMPLICIT");
    return by_default || field->label == PROTO_OPTIONAL ? field : NULL;
}

/* Fields with the same JSON name appear under their declared names. */
static void put_fields(struct flat *f, struct proto_buffer *b, struct work_list fields, bool proto3)
{
    struct work *work = f->work;
    struct work_table *owners = NULL; /* By JSON name: its field, or `f` if it has several. */
    const struct proto_node *last_oneof = NULL;
    int64_t oneof_count = 0;
    work_foreach (struct proto_node, field, fields) {
        void **owner = work_slot(work, &owners, field_name(work, field, true));
        *owner = *owner == NULL ? (void *)field : f;
    }
    work_foreach (struct proto_node, field, fields) {
        struct view json_name = field_name(work, field, true);
        bool shared = work_find(work, owners, json_name) == f;
        struct proto_buffer part = field_of(f, b, field, shared ? field->name : json_name, proto3);
        const struct proto_node *oneof = oneof_of(work, field, proto3);
        if (oneof != NULL && oneof != last_oneof) {
            struct proto_buffer declared = proto_encode_named(work, add_symbol(f, oneof->name, ""));
            proto_encode_part(b, 8, &declared);
            oneof_count++;
        }
        if (oneof != NULL) proto_encode_integer(&part, 9, oneof_count - 1);
        last_oneof = oneof;
        proto_encode_part(b, 2, &part);
    }
}

/* An extension that Protobuf does not allow is left out, so it is an unknown field. */
static void put_extensions(struct flat *f,
                           struct proto_buffer *b,
                           const struct proto_node *message,
                           const struct type *type)
{
    struct work *work = f->work;
    struct work_table *numbers = NULL;
    bool message_set =
        message->numbers == NULL && has_option(message, "message_set_wire_format", "true");
    if (message_set) proto_encode_bytes(b, 7, VIEW("\x08\x01"));
    work_foreach (struct proto_node, field, type->extensions) {
        struct view number = view_of(&field->number, sizeof(field->number));
        void **taken = work_slot(work, &numbers, number);
        bool one_message = field->kind == PROTO_FIELD && field->label != PROTO_REPEATED &&
                           field->type.target != NULL && field->type.target->kind != PROTO_ENUM;
        /* The library compares each range with all other ranges and with all fields. */
        work_spend(work, (type->extensions.count + message->children.count) / 8);
        if (*taken != NULL || work_find(work, message->numbers, number) != NULL ||
            field->key.name.size > 0 ||
            (message_set ? !one_message : field->number > PROTO_NUMBER_MAX))
            continue;
        *taken = field;
        struct view name =
            work_qualify(work, field->parent->parent->full, field_name(work, field, false));
        struct proto_buffer range = {.work = work};
        struct proto_buffer part =
            field_of(f, NULL, field,
                     work_join(work, work_join(work, VIEW(""), "[", name), "]", VIEW("")), false);
        proto_encode_bytes(&part, 2, work_join(work, VIEW(""), ".", type->name));
        proto_encode_part(&f->extensions, 7, &part);
        proto_encode_integer(&range, 1, field->number);
        proto_encode_integer(&range, 2, field->number + 1);
        proto_encode_part(b, 5, &range);
    }
}

/* ---- files ----------------------------------------------------------------------------------- */

struct place {
    struct proto_buffer *file;
    bool proto3;
    int32_t parent, next_index;
};

/* Message indexes count messages and groups in the order of the text. */
static void put_messages(struct flat *f, const struct proto_node *node, struct place *place)
{
    work_foreach (struct proto_node, child, node->children) {
        if (child->kind == PROTO_ONEOF || child->kind == PROTO_EXTEND)
            put_messages(f, child, place);
        if ((child->kind != PROTO_MESSAGE && child->kind != PROTO_GROUP) || is_in_library(child))
            continue;
        const struct type *type = type_of(f, child);
        struct proto_buffer part = proto_encode_named(f->work, type->name);
        count_type(f);
        type->symbol->parent = place->parent;
        if (proto_file_of(child) == f->indexed) type->symbol->index = place->next_index++;
        put_fields(f, &part, proto_fields(f->work, child), place->proto3);
        if (!place->proto3) put_extensions(f, &part, child, type);
        proto_encode_part(place->file, 4, &part);
        put_messages(f, child, &(struct place){place->file, place->proto3, type->symbol_index, 0});
    }
}

/* Returns whether it became proto3. Only the first import of a file has it as its target. */
static bool put_file(struct flat *f, const struct proto_node *file)
{
    work_foreach (struct proto_node, import, file->children) {
        const struct proto_node *imported =
            import->kind == PROTO_IMPORT ? import->type.target : NULL;
        if (imported != NULL && !put_file(f, imported) && !imported->well_known)
            *work_slot(f->work, &f->proto2_files, import->name) = import;
    }
    struct proto_buffer b = proto_encode_named(f->work, add_symbol(f, file->name, ""));
    bool proto3 = file->syntax >= PROTO_3 && !needs_proto2(f, file, file->syntax == PROTO_EDITION);
    put_messages(f, file, &(struct place){&b, proto3, 0, 0});
    if (proto3) proto_encode_bytes(&b, 12, VIEW("proto3"));
    proto_encode_part(&f->files, 1, &b);
    return proto3;
}

static void find_extensions(struct flat *f, const struct proto_node *node)
{
    work_foreach (struct proto_node, child, node->children) {
        if (node->kind == PROTO_EXTEND)
            work_push(f->work, &type_of(f, node->type.target)->extensions, child);
        bool imports = child->kind == PROTO_IMPORT && child->type.target != NULL;
        find_extensions(f, imports ? child->type.target : child);
    }
}

void proto_encode_flat(struct work *work, const struct proto_node *file, struct proto_flat *out)
{
    struct flat f = {.work = work, .indexed = proto_effective_file(file), .files.work = work};
    f.extensions = proto_encode_named(work, add_symbol(&f, f.indexed->name, ""));
    find_extensions(&f, file);
    put_file(&f, file);
    proto_encode_part(&f.files, 1, &f.extensions);
    *out = (struct proto_flat){f.files.data, f.files.size,
                               (const struct proto_symbol *const *)f.symbols.items, f.symbols.count,
                               file};
}
