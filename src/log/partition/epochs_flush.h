/* epochs_flush.h - the job that writes leader-epoch-checkpoint. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* Queue a write of the file, unless one is queued. The log must have a directory that is online. */
void log_epochs_flush(struct log *log);

/* Whether the file has the leader epochs of all offsets below `end`. The log must be loaded. */
bool log_epochs_are_flushed(const struct log *log, int64_t end);

/* False if they were rebuilt from the local segments of a log that may have remote ones. After a
 * crash, their first offset would pass for the log start offset. */
bool log_epochs_may_be_stored(const struct log *log);
