/* roll.h - starts a new active segment and seals the old one.
 *
 * A roll makes no system call: the new file is created by its first write. Sealing is the job that
 * stores the old segment's indexes and the producer snapshot at the new base offset. It ends when
 * the segment's batches are flushed too. Until then the recovery point stays at or below the
 * segment's base, so after a crash it is scanned and indexed again. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* Roll at `base`, unless the active segment starts there. LOG_OK or LOG_E_MEMORY. */
MUST_USE int log_roll_to(struct log *log, int64_t base);

/* Make a new segment the active one, which the log then owns. False: no memory. */
MUST_USE bool log_roll_into(struct log *log, struct segment *segment);

/* Call after the segment's indexes or its bytes were synced. */
void log_seal_if_synced(struct segment *segment);

/* Seal the segments whose sealing failed or was skipped. */
void log_seal_remaining(struct log *log);
