/* web_schemas.h - decoded keys and values in the result of `search`; the README lists the fields.
 */
#pragma once

#include "console/web/web_call.h"
#include "reader/record_filter.h"
#include "serde/serde.h"

struct web_schemas {
    struct web_call *call; /* NULL once the registry has been looked for. */
    struct serde *serde;   /* NULL: there is no registry, or `refusal` says why it is not used. */
    struct serde_error refusal;
    struct serde_error first_problem; /* Of the fields that the filter could not decode. */
    bool may_be_readable;             /* The filter's last field may have a readable form. */
    struct view topic;
    int64_t deadline_ms;
    struct out json, readable;
    struct web_schemas_text {
        struct serde_schema_id id;
        bool is_key;
        struct serde_schema *schema;
        char key[SERDE_ID_BYTES + 8]; /* In the response. */
    } texts[64];
    uint32_t text_count;
    size_t text_bytes;
};

/* Sets `serde`. False: an error was logged. */
MUST_USE bool web_schemas_configure(struct web *web);

void web_schemas_begin(struct web_schemas *schemas, struct web_call *call, struct view topic);

/* The `decode` of struct record_filter_decoder; `context` is a struct web_schemas. */
enum record_filter_decoding web_schemas_decode_for_filter(void *context,
                                                          const struct record_filter_field *field,
                                                          struct view *json);

/* Begins the time within which web_schemas_decode() uses the registry. */
void web_schemas_start_clock(struct web_schemas *schemas);

/* Adds members to the open object of a key or value that is not null. `key` is the record's. */
void web_schemas_decode(struct web_schemas *schemas,
                        struct view key,
                        const struct serde_record *record,
                        struct json_writer *writer);

/* Adds the member "schemas". */
void web_schemas_put_texts(const struct web_schemas *schemas, struct json_writer *writer);

void web_schemas_end(struct web_schemas *schemas);

/* The handler that describes the latest schemas of a topic's keys and values. */
bool web_schemas_of_topic(struct web_call *call);

/* Replaces JSON by its encoding in the arena, if the input's "keySchema" or "valueSchema" asks for
 * that. The schema's warning is left in `warning`. */
MUST_USE bool web_schemas_encode(struct web_call *call,
                                 bool is_key,
                                 struct view *bytes,
                                 struct serde_error *warning);
