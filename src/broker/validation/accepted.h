/* accepted.h - the schema ids that a shard has found in the subjects of its topics. With them, the
 * event loop validates a batch without the registry's lock.
 *
 * The table has a fixed size, and only holds what is valid: an id that it lacks goes to a worker.
 * Thread: the shard's. */
#pragma once

#include "broker/validation/rules.h"

#define ACCEPTED_PREFIX_BYTES 30U

/* The start of an id source: the id, and Protobuf's message indexes if they decide the subject. */
struct accepted_prefix {
    uint8_t side; /* enum rules_side */
    uint8_t size_bytes;
    uint8_t bytes[ACCEPTED_PREFIX_BYTES];
};

/* What an entry depends on. It counts only while all three are the same. */
struct accepted_scope {
    struct uuid topic_id;
    uint64_t registry_sequence;
    uint32_t config_changes;
};

struct accepted_table {
    struct mem *mem;
    uint64_t seed;
    struct accepted_entry *entries; /* NULL until the first is added. */
    uint32_t next_victim;
};

/* Does nothing without memory. */
void accepted_add(struct accepted_table *table,
                  const struct accepted_scope *scope,
                  const struct accepted_prefix *prefix);

/* Whether the table has the id of every key and value in a batch of magic 2. Also false if the
 * batch is malformed, or exceeds the budget of `work`. */
bool accepted_covers(const struct accepted_table *table,
                     const struct accepted_scope *scope,
                     const struct rules *rules,
                     struct compress_work *work,
                     struct view batch);

void accepted_free(struct accepted_table *table);
