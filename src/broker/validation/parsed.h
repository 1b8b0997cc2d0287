/* parsed.h - the parsed schemas and compiled patterns that the validation jobs of all shards share,
 * and their memory.
 *
 * Thread: any but an event loop, except for creating and freeing it. */
#pragma once

#include <pthread.h>

#include "base/list.h"
#include "base/map.h"
#include "schemas/data.h"
#include "sys/memory.h"

/* A registry that has lost its topic may load another schema under an id, hence the GUID. */
struct parsed_key {
    struct uuid guid;
    int32_t id;
    uint32_t context_index;
};

struct parsed_schema {
    struct schemas_schema *schema;

    /* Private. */
    struct parsed_key key;
    struct map_node by_key;
    struct list idle; /* While it has no users. */
    uint32_t user_count;
};

struct parsed_cache {
    struct memory_share memory; /* For the schemas, and for all that the jobs need to check data. */
    size_t part_bytes;          /* The most for idle schemas, and for checking one key or value. */

    /* Private. */
    pthread_mutex_t lock;
    struct map by_key;
    struct list idle; /* Least recently used first. */
    size_t idle_bytes;
    struct list checkers; /* Idle ones that have compiled patterns; least recently used first. */
    size_t checker_bytes;
};

/* NULL: out of memory. */
MUST_USE struct parsed_cache *parsed_cache_new(struct mem *mem, uint64_t limit_bytes);
/* No schema may have a user. Accepts NULL. */
void parsed_cache_free(struct parsed_cache *cache);

/* Both results are for parsed_release(). NULL: it is not cached. */
MUST_USE struct parsed_schema *parsed_find(struct parsed_cache *cache,
                                           const struct parsed_key *key);
/* Takes `schema`, also on failure. NULL: out of memory. */
MUST_USE struct parsed_schema *parsed_add(struct parsed_cache *cache,
                                          const struct parsed_key *key,
                                          struct schemas_schema *schema);
/* Accepts NULL. */
void parsed_release(struct parsed_cache *cache, struct parsed_schema *parsed);

/* A checker for the caller alone, with the patterns of the topic's earlier batches if there is one.
 * It borrows `budget` until parsed_release_checker(). NULL: out of memory. */
MUST_USE struct schemas_checker *parsed_take_checker(struct parsed_cache *cache,
                                                     struct uuid topic_id,
                                                     struct schemas_budget *budget);
/* Takes `checker`, which may be NULL. */
void parsed_release_checker(struct parsed_cache *cache,
                            struct uuid topic_id,
                            struct schemas_checker *checker);

/* Frees all idle schemas and checkers, after an allocation from `memory` has failed. */
void parsed_drop_idle(struct parsed_cache *cache);
