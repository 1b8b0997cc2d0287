/* record_filter.h - decides whether a record matches all conditions of a search.
 *
 * docs/reference/client-commands.md defines the conditions. One thread at a time. */
#pragma once

#include "record/record.h"
#include "serde/serde.h"

enum record_filter_kind {
    FILTER_HEADER, /* "NAME=VALUE", or "NAME" for any value. */
    FILTER_KEY,    /* The whole key. */
    FILTER_FIELD,  /* "PATH=VALUE" or "PATH", in the JSON of the value. */
    FILTER_TEXT,   /* A part of the key, the value or a header. */
};

struct record_filter_condition {
    enum record_filter_kind kind;
    struct view text; /* As the user typed it. */
    bool ignores_case, is_regex;
};

enum record_filter_decoding {
    FILTER_PLAIN,      /* It has no schema, so its bytes are searched. */
    FILTER_DECODED,    /* `json` is set, and stays valid until the next call. */
    FILTER_UNDECODABLE /* Its bytes are searched, but they cannot show that it does not match. */
};

/* A key or value that a condition needs as JSON. */
struct record_filter_field {
    struct serde_record record; /* For serde_decode(). */
    struct view key;            /* The record's, for serde_decode_internal(). */
    struct view path; /* For `path` of struct serde_choice, which saves most of the work. */
    bool readable;    /* Likewise. */
};

struct record_filter_decoder {
    /* Called only for what may have a schema: a field with a schema id in its prefix or in a
     * header, a field of an internal topic, and those of the two flags. NULL: nothing is decoded.
     */
    enum record_filter_decoding (*decode)(void *context,
                                          const struct record_filter_field *field,
                                          struct view *json);
    void *context;
    bool all_keys, all_values; /* The user has chosen a schema, so they need no id. */
    /* If the JSON does not match, `decode` is called again with `readable`. It may then return
     * FILTER_PLAIN to say that there is no such form. */
    bool has_readable;
};

struct record_filter;

/* A filter without conditions, which every record matches. NULL: out of memory. */
MUST_USE struct record_filter *record_filter_new(struct mem *mem,
                                                 const struct record_filter_decoder *decoder);
void record_filter_free(struct record_filter *filter); /* Accepts NULL. */

/* Copies the condition. Returns NULL, or what is wrong with it, which lasts as long as the filter.
 */
MUST_USE const char *record_filter_add(struct record_filter *filter,
                                       const struct record_filter_condition *condition);

/* Of its largest expression: see regex_instructions(). A text that ignores case is one too. */
uint32_t record_filter_instructions(const struct record_filter *filter);

enum record_filter_result {
    FILTER_MISMATCH,
    FILTER_UNDECIDED, /* It depends on a key or value that could not be decoded. */
    FILTER_MATCH
};

/* Uses the record's key, value and `header_bytes`. */
enum record_filter_result record_filter_test(struct record_filter *filter,
                                             struct view topic,
                                             const struct record *record);

/* The `header` of struct serde_record, for the record's key or value. */
struct view record_filter_schema_header(const struct record *record, bool is_key);

/* The shortcut, for records as they are stored. Returns the size of a prefix of `records` that
 * lacks what the filter looks for. A record inside that prefix is a mismatch, unless
 * record_filter_must_decode() is true for it. */
uint32_t record_filter_skip(const struct record_filter *filter,
                            struct view topic,
                            struct view records);
bool record_filter_must_decode(const struct record_filter *filter, const struct record *record);
