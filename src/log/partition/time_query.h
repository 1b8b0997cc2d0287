/* time_query.h - finds offsets by timestamp, and loads the timestamps of inactive segments.
 *
 * Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* Start the queries that log_query_start() has queued. */
void log_queries_turn(struct log *log);

/* Make each segment's first and largest timestamp known. LOG_OK, LOG_E_MEMORY, -errno, or
 * LOG_LATER: call again after LOG_EVENT_READY. */
MUST_USE int log_times_load(struct log *log);
