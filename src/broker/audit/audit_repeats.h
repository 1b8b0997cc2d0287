/* audit_repeats.h - counts events that a client repeats too often to log each.
 *
 * Each count is logged within a minute, as its key and "repeated=N". Keys never share a counter.
 * Thread: the shard's. */
#pragma once

#include "broker/audit/audit_line.h"
#include "broker/broker.h"

enum audit_repeat_kind {
    AUDIT_REPEAT_FAILURE, /* The first 100 of each minute are logged. */
    AUDIT_REPEAT_COMMIT,  /* The first 10 of a minute are; after more, none until a quiet minute. */
    AUDIT_REPEAT_MARKER,  /* None is. */
    AUDIT_REPEAT_MIRROR,  /* None is. */
};

/* NULL: log the event, also if there is no room for its key. Otherwise the caller adds the event to
 * the returned counter, which is valid until it returns to the event loop. */
uint64_t *audit_repeats_counter(struct node *node,
                                enum audit_repeat_kind kind,
                                const struct audit_line *key);
