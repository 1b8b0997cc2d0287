/* producers_query.h - look up single producers of a log. Thread: the log's shard. */
#pragma once

#include "log/log.h"

/* False: the log is not open or does not know the producer. O(1). */
MUST_USE bool log_producer_find(struct log *log, int64_t producer_id, struct log_producer *out);

/* The producer whose open transaction has the lowest first offset. False: there is none. O(1). */
MUST_USE bool log_oldest_transaction(struct log *log, struct log_producer *out);

/* For how many milliseconds that transaction has been open in this process; 0 if there is none. It
 * depends neither on record timestamps nor on the wall clock. O(1). */
int64_t log_oldest_transaction_ms(const struct log *log);
