/* read.h - reads, for the other modules of src/log. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* log_read() of a readable log, also below its log start offset. */
MUST_USE int log_read_segments(struct log *log, const struct log_read *in, struct log_range *out);
