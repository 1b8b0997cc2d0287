/* transaction_internal.h - shared by the files of this folder. */
#pragma once

#include "core/transaction/transaction.h"

static inline bool transaction_is_prepared(const struct transaction_metadata *metadata)
{
    return metadata->state == TRANSACTION_PREPARE_COMMIT ||
           metadata->state == TRANSACTION_PREPARE_ABORT;
}

/* Add the record that makes `next` the id's metadata; NULL: a tombstone. NONE, or
 * COORDINATOR_NOT_AVAILABLE without memory. */
MUST_USE enum kafka_error transaction_record_add(const struct transactions *all,
                                                 struct step *step,
                                                 struct view id,
                                                 const struct transaction_metadata *next);

/* The union, in the arena; the keys' bytes are borrowed. Check arena->failed. */
struct transaction_partitions transaction_partitions_merge(struct arena *arena,
                                                           struct transaction_partitions a,
                                                           struct transaction_partitions b);

/* Replace a borrowed set by a copy in one block of `mem`. False: no memory. */
MUST_USE bool transaction_partitions_own(struct mem *mem, struct transaction_partitions *set);
void transaction_partitions_free(struct mem *mem, struct transaction_partitions set);
