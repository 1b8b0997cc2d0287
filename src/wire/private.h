/* private.h - reads and writes the tagged fields of schema/tagged_fields.json, by their tables.
 *
 * To the rest of `wire` they are unknown fields, whose bytes are in a struct's `tags`. Use the
 * typed functions of gen/tags/, which schema/README.md lists. Pure. Thread: any. */
#pragma once

#include "base/arena.h"
#include "base/reader.h"

/* The largest C struct of a layout, and the most fields in one. */
#define WIRE_PRIVATE_STRUCT_BYTES 256U
#define WIRE_PRIVATE_FIELDS_MAX   32U

/* A tagged field's value, or a struct within one. */
struct wire_private {
    uint16_t tag;         /* 0 for a struct within a value. */
    uint16_t name, about; /* In wire_private_texts. */
    uint16_t fields;      /* The first in wire_private_fields. */
    uint16_t size_bytes;  /* Of the C struct. */
    uint8_t field_count;
    bool exact_size; /* A longer value is invalid. Otherwise its remainder is ignored. */
};

/* Finds the value in a struct's `tags` and decodes it into `out`, which may be NULL. Views point
 * into `tags`. False: it is missing or invalid, and `out` is unchanged. */
bool wire_private_read(const struct wire_private *layout, struct view tags, void *out);

/* Decodes the next element of a list. False: the list has ended, or `in->fault` is set. */
MUST_USE bool wire_private_next(const struct wire_private *layout, struct reader *in, void *out);

/* Encodes one struct, after its tag and size if it has a tag, and returns a view of `out`. Asserts
 * that it fits, and that each string fits its length prefix. */
struct view wire_private_write(const struct wire_private *layout,
                               const void *in,
                               uint8_t *out,
                               size_t room_bytes);

/* The same for an array of structs, into `arena`. Null: out of memory. */
MUST_USE struct view wire_private_encode(const struct wire_private *layout,
                                         struct arena *arena,
                                         const void *items,
                                         uint32_t count);
