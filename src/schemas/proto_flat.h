/* proto_flat.h - a Protobuf schema with its imports, as descriptors for libprotobuf.
 *
 * The library refuses much that a registry accepts and that does not affect the encoding, such as
 * a proto3 enum without zero or two field names that differ only in case. So these descriptors have
 * only what affects the data. They have no packages, imports or nested declarations. Each name
 * starts with a number, which is an index into `symbols`. Google's well-known types are not among
 * them, and are used by their own names.
 *
 * The C++ adapter in `serde` also includes this file. */
#pragma once

#include <stdint.h>

struct proto_node;

struct proto_symbol {
    /* The full name of a type, or the name of a field or of an enum's value. Empty: the zero that
     * was added to an enum. */
    const char *name;
    const char *json_name; /* Of a field. */
    /* Of a message in the schema's own file: its position among its siblings. Otherwise -1. */
    int32_t index;
    int32_t parent; /* The symbol of the enclosing message. 0: the file. */
};

struct proto_flat {
    const uint8_t *files; /* A FileDescriptorSet. Each file follows those whose types it uses. */
    uint32_t size_bytes;
    const struct proto_symbol *const *symbols; /* The first is the package of the schema. */
    uint32_t symbol_count;
    const struct proto_node *declarations; /* The file, for proto_indexes.h. */
};
