/* peek.h - what an append leaves for log_peek.h. Thread: the shard's. */
#pragma once

#include "log/log_peek.h"

/* Directly after the batch's hint was added. `has_one_timestamp` is as in struct batch_verdict. */
void log_peek_note_append(struct log *log,
                          const struct batch_header *header,
                          bool has_one_timestamp);
