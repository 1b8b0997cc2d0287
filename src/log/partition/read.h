/* read.h - reads, for the other modules of src/log. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* log_read() of a readable log, also below its log start offset. */
MUST_USE int log_read_segments(struct log *log, const struct log_read *in, struct log_range *out);

/* Check the segment's transaction index against its batches, once. LOG_OK, LOG_E_MEMORY, -errno, or
 * LOG_LATER: call again after LOG_EVENT_READY. */
MUST_USE int log_txn_index_verify(struct log *log, struct segment *segment);

/* The segment's transaction index lacks entries, or its file is damaged. Its next verification
 * writes the file again. */
void log_txn_index_distrust(struct segment *segment);
