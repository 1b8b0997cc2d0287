/* presence.h - takes a partition offline if its active segment was removed or replaced.
 *
 * Writes and syncs of an open file succeed even if it has no name any more, and the next start
 * would not find those records. So a job looks the segments up by name. The shard repeats a lookup
 * that has failed, because it may have renamed the file itself. Thread: the shard's. */
#pragma once

#include "io/io.h"
#include "log/sweep.h"
#include "record/sink.h"

struct log_directory;
struct logs;

/* Which active segments a sweep checks. Each includes those before it. */
enum presence_scope {
    PRESENCE_NONE,
    PRESENCE_WRITTEN, /* Those that have grown since their last check. */
    PRESENCE_ALL,
};

struct log_presence {
    struct log_directory *directory;
    enum presence_scope scope, next_scope; /* Of the running sweep; of the requested one. */
    struct log_sweep sweep;
    struct io_op op;
    struct sink lookups; /* For the job. */
};

/* Ask for a sweep in each log directory. */
void logs_presence_request(struct logs *logs, enum presence_scope scope);

static inline bool log_presence_has_work(const struct log_presence *presence)
{
    return presence->sweep.active || presence->next_scope != PRESENCE_NONE;
}

/* Check the next slice of the logs. Returns the next deadline, in monotonic milliseconds. */
int64_t log_presence_turn(struct log_presence *presence, int64_t now_ms);
