/* clean_select.h - which log is compacted next, and which part of it. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

#define CLEAN_RETRY_MS INT64_C(250)

struct clean_range {
    int64_t dirty_from; /* First dirty offset. */
    int64_t dirty_end;  /* First uncleanable offset. */
    uint64_t clean_bytes;
    uint64_t dirty_bytes;
    bool overdue; /* max.compaction.lag.ms has passed. */
};

/* Visit the next slice of the shard's logs. Returns whether more remain. */
bool clean_select_step(struct logs *logs);

/* After the last step: the log to compact and its range, or NULL. */
struct log *clean_select_result(struct logs *logs, struct clean_range *range);

/* Leave the log out for CLEAN_RETRY_MS, doubled with each failure in a row up to 64 s. */
void clean_select_failed(struct log *log);
