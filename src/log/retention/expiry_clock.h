/* expiry_clock.h - the wall-clock time by which records expire.
 *
 * Followers adopt their leader's log start offset, so a clock that is ahead would delete records on
 * every replica. Records therefore expire only as far as a second clock confirms the node's own.
 * The state belongs to the node. Thread: any shard's, with its own `logs`. */
#pragma once

#include "log/log_manager.h"

/* A clock counts as confirmed while it is within this of the confirmed time. */
#define EXPIRY_CLOCK_TOLERANCE_MS 30000

enum expiry_clock_source {
    EXPIRY_CLOCK_OWN,     /* There is no other clock to compare. This is the initial state. */
    EXPIRY_CLOCK_PENDING, /* Other nodes are being asked, and nothing expires. */
    EXPIRY_CLOCK_RECORDS, /* None has responded: each log goes by its newest record. */
    EXPIRY_CLOCK_PEER,    /* The confirmed time is the monotonic clock plus `offset_ms`. */
};

struct expiry_clock {
    enum expiry_clock_source source;
    int64_t offset_ms;
};

/* Only one thread may set it. The other shards must then be woken, for the checks that they have
 * put off. */
void expiry_clock_set(struct logs *logs, struct expiry_clock clock);
struct expiry_clock expiry_clock_get(const struct logs *logs);

/* The wall clock, or an earlier time if that is not confirmed; 0 if no time is. */
int64_t expiry_clock_ms(const struct logs *logs);

/* The same for the records of one log, which must be loaded. */
int64_t expiry_clock_log_ms(const struct log *log);
