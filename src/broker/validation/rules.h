/* rules.h - what a topic's configs demand of its records, and where a record has its schema id. */
#pragma once

#include "base/arena.h"
#include "record/record.h"

#define RULES_PAYLOAD_CONFIG "dohle.schema.payload.validation"

struct node;
struct replica;

enum rules_side { RULES_KEY, RULES_VALUE, RULES_SIDES };

enum rules_strategy : uint8_t {
    RULES_OFF, /* This side is not validated. */
    RULES_TOPIC_NAME,
    RULES_RECORD_NAME,
    RULES_TOPIC_RECORD_NAME,
};

struct rules {
    enum rules_strategy strategies[RULES_SIDES];
    bool payload;
};

/* False: nothing is validated. O(1) while no config changes. Thread: the shard's. */
bool rules_of(struct replica *replica, struct rules *out);

/* The same from the topic's configs, without a cache. */
bool rules_of_topic(const struct node *node, struct view topic, struct rules *out);

/* The name of the topic's registry context, such as "." or ".lab". Constant or in the arena; null
 * without memory. Thread: the shard's. */
struct view rules_context(const struct node *node, struct view topic, struct arena *arena);

/* A schema id is byte 0 and a number of 4 bytes, or byte 1 and a GUID. */
#define RULES_NUMBER_BYTES 5U
#define RULES_GUID_BYTES   17U

/* The header `__key_schema_id` or `__value_schema_id`, if the record has it with a value; else the
 * key or value itself. It should begin with a schema id. O(headers). */
struct view rules_id_source(const struct record *record, enum rules_side side, bool *in_header);

/* The size of the schema id at the start of `source`; 0 if there is none. */
static inline uint32_t rules_id_bytes(struct view source)
{
    if (source.size == 0 || source.data[0] > 1) return 0;
    uint32_t size = source.data[0] == 0 ? RULES_NUMBER_BYTES : RULES_GUID_BYTES;
    return size <= source.size ? size : 0;
}

/* Work budget units (record/compress.h) to read a record and find its ids. */
static inline uint64_t rules_record_units(const struct record *record)
{
    return 30 * (1 + (uint64_t)record->header_count);
}
