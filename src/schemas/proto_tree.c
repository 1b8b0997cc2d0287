/* proto_tree.c - builds and queries the tree of a .proto file. */
#include "schemas/proto.h"

#include "base/hex.h"

const struct proto_node *proto_file_of(const struct proto_node *node)
{
    while (node->parent != NULL)
        node = node->parent;
    return node;
}

const struct proto_node *proto_effective_file(const struct proto_node *file)
{
    if (file->children.count != 1) return file;
    const struct proto_node *import = file->children.items[0];
    bool wraps = import->kind == PROTO_IMPORT && import->label == PROTO_PUBLIC;
    return wraps && import->type.target != NULL ? import->type.target : file;
}

struct proto_node *proto_add(struct work *work, struct proto_node *parent, enum proto_kind kind)
{
    struct proto_node *node = WORK_NEW(work, struct proto_node);
    node->kind = kind;
    node->parent = parent;
    if (parent != NULL) work_push(work, &parent->children, node);
    return node;
}

struct proto_option *proto_add_option(struct work *work,
                                      struct work_list *list,
                                      struct view name,
                                      enum proto_value kind)
{
    struct proto_option *option = WORK_NEW(work, struct proto_option);
    option->name = name;
    option->kind = kind;
    if (list != NULL) work_push(work, list, option);
    return option;
}

struct work_list proto_children(struct work *work,
                                const struct proto_node *node,
                                enum proto_kind kind)
{
    struct work_list list = {0};
    work_spend(work, node->children.count / 8);
    work_foreach (struct proto_node, child, node->children) {
        if (child->kind == kind) work_push(work, &list, child);
    }
    return list;
}

struct work_list proto_fields(struct work *work, const struct proto_node *message)
{
    struct work_list list = {0};
    work_spend(work, message->children.count);
    work_foreach (struct proto_node, child, message->children) {
        if (child->kind == PROTO_FIELD || child->kind == PROTO_GROUP) work_push(work, &list, child);
        if (child->kind != PROTO_ONEOF) continue;
        work_foreach (struct proto_node, member, child->children)
            work_push(work, &list, member);
    }
    return list;
}

struct proto_option *proto_option_named(const struct proto_node *node, const char *name)
{
    struct proto_option *found = NULL;
    work_foreach (struct proto_option, option, node->options) {
        if (!option->custom && view_is(option->name, name)) found = option;
    }
    return found;
}

const char *proto_scalar_name(uint64_t scalar)
{
    static const char *const names[PROTO_TYPE_COUNT] = {
        NULL,      "double",   "float",    "int64",  "uint64", "int32", "fixed64",
        "fixed32", "bool",     "string",   NULL,     NULL,     "bytes", "uint32",
        NULL,      "sfixed32", "sfixed64", "sint32", "sint64"};
    return scalar < PROTO_TYPE_COUNT ? names[scalar] : NULL;
}

struct proto_type proto_type_named(struct view name)
{
    for (uint32_t i = 1; i < PROTO_TYPE_COUNT; i++)
        if (view_is(name, proto_scalar_name(i)))
            return (struct proto_type){.name = name, .scalar = i};
    return (struct proto_type){.name = name};
}

bool proto_map_types(const struct proto_node *field,
                     const struct proto_type **key,
                     const struct proto_type **value)
{
    const struct proto_node *entry = field->type.target;
    *key = &field->key;
    *value = &field->type;
    if (field->key.name.size > 0) return true;
    if (entry == NULL || !entry->map_entry) return false;
    *key = &((const struct proto_node *)entry->children.items[0])->type;
    *value = &((const struct proto_node *)entry->children.items[1])->type;
    return true;
}

bool proto_integer(struct view word, int64_t *out)
{
    bool negative = work_starts(word, VIEW("-"));
    struct view digits = work_slice(word, negative, word.size);
    int base = work_starts(digits, VIEW("0")) ? 8 : 10;
    if (work_starts(digits, VIEW("0x")) || work_starts(digits, VIEW("0X"))) {
        base = 16;
        digits = work_slice(digits, 2, digits.size);
    }
    *out = 0;
    for (uint32_t i = 0; i < digits.size; i++) {
        int digit = hex_digit(digits.data[i]);
        if (digit < 0 || digit >= base || *out > (INT64_MAX - digit) / base) return false;
        *out = *out * base + digit;
    }
    if (negative) *out = -*out;
    return digits.size > 0;
}

bool proto_is_path(struct view name)
{
    struct view rest = work_slice(name, work_starts(name, VIEW(".")), name.size);
    for (;;) {
        uint32_t dot = work_first(rest, '.');
        if (!work_is_identifier(work_slice(rest, 0, dot))) return false;
        if (dot == rest.size) return true;
        rest = work_slice(rest, dot + 1, rest.size);
    }
}
