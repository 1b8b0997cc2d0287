/* producers_promoted.h - idempotence for producers that have outlived a failover or a restore.
 *
 * Such a producer keeps its id. In its copied batches, the upper 32 bits of that id are changed. */
#pragma once

#include "log/partition/producers.h"
#include "record/batch_prepare.h"

/* Like producers_check(), for a client's batch outside a transaction, in a log that was a copy.
 * `batch` has the bytes that would be stored. It may have to read a copied batch, and can then
 * return LOG_LATER, LOG_E_MEMORY or -errno.
 * O(producers) for a producer's first batch since the promotion or one out of sequence, else
 * O(log epochs). */
MUST_USE int producers_check_promoted(struct log *log,
                                      const struct batch_verdict *verdict,
                                      struct view batch,
                                      struct producer_batch *first_time);
