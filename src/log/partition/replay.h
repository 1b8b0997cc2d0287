/* replay.h - applies stored batches to any producer state. For jobs. */
#pragma once

#include "log/format/index.h"
#include "log/format/scan.h"
#include "log/partition/producers.h"

/* Apply the batch just scanned. If it aborts a transaction, add an entry to `txns`, which may be
 * NULL. Uses the scan's memory. 0 or -errno. */
MUST_USE int replay_batch(struct scan *scan, struct producers *producers, struct index *txns);

/* Load the producer snapshot at `path` into empty `producers`. LOG_OK; LOG_NOT_FOUND: it is missing
 * or invalid; -errno. */
MUST_USE int replay_snapshot(struct io *io, const char *path, struct producers *producers);

/* replay_batch() for the whole segment file at `path`. LOG_OK, LOG_E_DAMAGED or -errno. */
MUST_USE int replay_segment(struct scan *scan,
                            const char *path,
                            struct producers *producers,
                            struct index *txns);
