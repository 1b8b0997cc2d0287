/* cleanup.h - what the log's other files call of retention and compaction. Thread: the shard's. */
#pragma once

#include "log/log_manager.h"

/* A setting's `delay_ms` (>= 0) after `at_ms`; INT64_MAX, for never, if that is out of range. */
static inline int64_t log_after_ms(int64_t at_ms, int64_t delay_ms)
{
    return at_ms > INT64_MAX - delay_ms ? INT64_MAX : at_ms + delay_ms;
}

/* retain.c: LOG_OK: done for now; LOG_LATER: ask again after LOG_EVENT_READY. */
MUST_USE int log_retain(struct log *log);
/* Once per sweep: retry failed seals, because only sealed segments are cleaned up. */
void log_retain_prepare(struct log *log);
/* Retention checks skip a log until it is configured and recovered. Make up for the last one. */
void log_retain_if_missed(struct log *log);
void log_retain_soon(struct log *log); /* Queue it for log_retain(), which opens it if need be. */
/* May the log's first segment be deleted for want of space? / Delete it; false: no memory. */
bool log_first_may_go(const struct log *log);
MUST_USE bool log_first_goes(struct log *log);

/* clean.c */
int64_t logs_clean_turn(struct logs *logs, int64_t now_ms);
void logs_clean_abandon(struct logs *logs);
