/* log_stored_start.h - the log start offset that survives a crash.
 *
 * Readers see a new log start offset at once, but its checkpoint is written in the background.
 * Thread: the shard's. */
#pragma once

#include "log/log.h"

/* At most log_start(). LOG_EVENT_START follows when it rises. Needs an open log. */
int64_t log_stored_start(const struct log *log);
