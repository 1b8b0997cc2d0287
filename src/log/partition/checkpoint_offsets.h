/* checkpoint_offsets.h - a log's entries in the checkpoint files. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* The flushed offset, but never above what exists only in memory: the indexes of an unsealed
 * segment, or an epoch that leader-epoch-checkpoint lacks. Recovery finds those again. */
int64_t log_recovery_point(const struct log *log);

/* The log's offset in that file; -1: it has no entry. */
int64_t log_checkpoint_value(const struct log *log, enum checkpoint_kind kind);

/* Keep the offsets of a loaded log for the checkpoints, before it is closed or goes offline. */
void log_checkpoint_remember(struct log *log);
