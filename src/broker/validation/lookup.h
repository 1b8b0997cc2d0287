/* lookup.h - one job's questions to the registry's image, each asked once.
 *
 * The image is locked only for a lookup and the copying of texts. A schema that was parsed stays
 * until lookups_free(). Thread: a worker's. */
#pragma once

#include "broker/registry/sources.h"
#include "broker/validation/parsed.h"
#include "broker/validation/rules.h"

struct registry_store;

struct lookup_query {
    enum rules_side side;
    struct view id; /* As in the record; see rules_id_bytes(). */
    /* From schemas_record_name(), which makes its address identify it. While it is null under a
     * strategy that needs it, the query is for the id's schema in any subject. */
    struct view record_name;
};

enum lookup_status {
    LOOKUP_FOUND,
    LOOKUP_ABSENT,
    LOOKUP_UNUSABLE,  /* It was found, but does not parse; see `problem`. */
    LOOKUP_LOADING,   /* The node has not read the registry's topic. */
    LOOKUP_NO_MEMORY, /* Also if the budget of `work` is exceeded. */
};

struct lookup {
    enum lookup_status status;
    struct view subject; /* That was searched, before any alias. Null: all of the context. */
    const struct schemas_schema *schema; /* If the rules need it for this query; else NULL. */
    uint64_t registry_sequence;          /* Of the image that answered. */
    bool remembered;                     /* For the caller. Starts as false. */
};

/* The caller sets the first part, and then calls lookups_init(). */
struct lookups {
    struct registry_store *store;
    struct parsed_cache *cache;
    struct compress_work *work; /* Only for its budget. */
    struct rules rules;
    struct view topic, context;

    struct registry_problem problem; /* Of the last query that was new. */
    struct arena arena;
    struct map by_query;
    struct list answers;
};

void lookups_init(struct lookups *lookups, uint64_t hash_seed);
void lookups_free(struct lookups *lookups);

/* Lives until lookups_free(). NULL: out of memory. */
MUST_USE struct lookup *lookups_ask(struct lookups *lookups, const struct lookup_query *query);
