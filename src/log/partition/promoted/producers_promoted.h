/* producers_promoted.h - idempotence for producers that have outlived a failover or a restore.
 *
 * Such a producer keeps its id. In its copied batches, the upper 32 bits of that id are changed. */
#pragma once

#include "log/partition/epochs.h"
#include "log/partition/producers.h"
#include "record/batch_prepare.h"

/* Like producers_check(), for a client's batch outside a transaction, in a log that was a copy.
 * `batch` has the bytes that would be stored.
 * O(producers) for a producer's first batch since the promotion or one out of sequence, else
 * O(log epochs). */
MUST_USE int producers_check_promoted(const struct producers *producers,
                                      const struct epochs *epochs,
                                      const struct batch_verdict *verdict,
                                      struct view batch,
                                      struct producer_batch *first_time);
