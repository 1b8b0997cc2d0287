/* schema_check.h - the complete schema validation of one batch. Thread: a worker's. */
#pragma once

#include <stdatomic.h>

#include "broker/validation/accepted.h"
#include "broker/validation/parsed.h"

#define SCHEMA_CHECK_ERRORS_MAX   100U
#define SCHEMA_CHECK_ACCEPTED_MAX 64U

struct registry_store;

enum schema_check_outcome {
    SCHEMA_CHECK_VALID,
    SCHEMA_CHECK_INVALID,     /* See `errors`. */
    SCHEMA_CHECK_MALFORMED,   /* See `fault`. Only dohle.produce.validation=header lets one through.
                               */
    SCHEMA_CHECK_UNDECIDED,   /* It depends on registrations that this node may not have read. */
    SCHEMA_CHECK_OVER_BUDGET, /* Run it again without a budget. */
    SCHEMA_CHECK_NO_MEMORY,
    SCHEMA_CHECK_CANCELLED,
};

struct schema_check_error {
    struct schema_check_error *next;
    int32_t index;      /* Of the record in its batch. */
    struct view reason; /* Valid UTF-8 without control characters. */
};

struct schema_check {
    /* Borrowed input. */
    struct mem *mem; /* For decompression. */
    struct registry_store *store;
    struct parsed_cache *cache;
    const atomic_bool *cancelled;
    struct rules rules;
    struct uuid topic_id;
    struct view topic, context;
    struct view batch;          /* Of magic 2, with a valid header. */
    uint32_t received_bytes;    /* Of the batch; it limits the size of the reasons. */
    uint32_t message_bytes_max; /* The topic's max.message.bytes. */
    uint64_t hash_seed;
    uint64_t budget; /* In the units of record/compress.h, or COMPRESS_BUDGET_NONE. */
    bool synced;     /* The image has every registration from before the batch arrived. */
    bool has_acls;   /* The producer may not be allowed to read other subjects than the topic's. */

    /* Output. */
    struct arena results; /* The caller initializes and frees it. Each run resets it. */
    enum record_fault fault;
    struct schema_check_error *errors; /* In the order of the records; not always all. */
    uint32_t error_count;
    /* Ids that were found in their subjects, in an image with at least this sequence. */
    uint64_t registry_sequence;
    uint32_t accepted_count;
    struct accepted_prefix *accepted;
};

enum schema_check_outcome schema_check_run(struct schema_check *check);
