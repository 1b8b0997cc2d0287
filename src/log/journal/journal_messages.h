/* journal_messages.h - tells the operator about a journal. Pure functions; any thread. */
#pragma once

#include "gen/problems.h"
#include "log/journal/journal_replay.h"

struct journal_message {
    char text[4 * DISK_PATH_MAX];
};

/* Its state, and what to do about it. */
struct journal_message journal_describe_state(const struct journal_replay *replay);

/* What a replay that was not refused did. */
struct journal_message journal_describe_result(const struct journal_replay *replay);

/* The named problem of a journal that journal_is_refused(). */
enum problem journal_problem(const struct journal_replay *replay);
