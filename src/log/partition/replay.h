/* replay.h - applies stored batches to any producer state. For jobs. */
#pragma once

#include "log/format/index.h"
#include "log/format/scan.h"
#include "log/partition/producers.h"

/* Apply the batch just scanned. If it aborts a transaction, add an entry to `txns`, which may be
 * NULL. Uses the scan's memory. 0 or -errno. */
MUST_USE int replay_batch(struct scan *scan, struct producers *producers, struct index *txns);
