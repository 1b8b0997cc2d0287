/* private_table.h - the tables that schemac generates for private.h, which tools also print from.
 * As in form.h, they use numbers instead of pointers where they can. */
#pragma once

#include "wire/private.h"

/* schema/README.md describes the types that have these encodings. */
enum wire_private_encoding {
    WIRE_PRIVATE_FIXED, /* A big-endian integer. */
    WIRE_PRIVATE_VARINT,
    WIRE_PRIVATE_BOOL,
    WIRE_PRIVATE_BIT,     /* `argument`: its position. Bit 0 begins a byte. */
    WIRE_PRIVATE_PRESENT, /* `argument`: how many bytes must follow. */
    WIRE_PRIVATE_UUID,
    WIRE_PRIVATE_COUNTERS, /* `argument`: the capacity of the C array. */
    /* The rest are views. Without a length prefix, they reach to the end of the value. */
    WIRE_PRIVATE_TEXT,
    WIRE_PRIVATE_BYTES,
    WIRE_PRIVATE_STRUCT, /* `argument`: its index in wire_private_layouts. */
    WIRE_PRIVATE_LIST,   /* The same. */
};

enum wire_private_flag {
    WIRE_PRIVATE_SIGNED = 1,
    WIRE_PRIVATE_OPTIONAL = 2,
    WIRE_PRIVATE_NON_NEGATIVE = 4,
    WIRE_PRIVATE_MIN = 8, /* `argument` is the bound. */
    WIRE_PRIVATE_MAX = 16,
};

struct wire_private_field {
    uint16_t name, type, about; /* In wire_private_texts. */
    int16_t argument;
    uint8_t offset;   /* In the C struct. */
    uint8_t encoding; /* enum wire_private_encoding */
    uint8_t width;    /* The bytes of a number in C, or of a view's length prefix. */
    uint8_t flags;    /* Set of enum wire_private_flag */
};

/* A struct of one of Kafka's messages that may have a private value. */
struct wire_private_place {
    uint16_t shape;       /* In wire_shapes. */
    uint16_t layout;      /* In wire_private_layouts. */
    uint16_t name;        /* "FetchResponse.PartitionData", in wire_private_texts. */
    uint16_t permissions; /* In wire_private_texts; empty unless the message is a request. */
};

extern const char wire_private_texts[];
extern const struct wire_private_field wire_private_fields[];
extern const struct wire_private *const wire_private_layouts[];
extern const struct wire_private_place wire_private_places[]; /* In the order of the tags. */
extern const uint32_t wire_private_place_count;

struct wire_private_decoded {
    _Alignas(8) uint8_t value[WIRE_PRIVATE_STRUCT_BYTES]; /* The C struct. */
    uint32_t field_count;                                 /* Later fields are absent, and zero. */
    uint32_t ends[WIRE_PRIVATE_FIELDS_MAX]; /* Of each field, from the reader's start. */
};

/* Decodes one struct, without its tag. False: `in->fault` is set. */
MUST_USE bool wire_private_decode(const struct wire_private *layout,
                                  struct reader *in,
                                  struct wire_private_decoded *out);

/* An integer or boolean field of the C struct `value`. A signed one is sign-extended. */
uint64_t wire_private_number(const struct wire_private_field *field, const void *value);
