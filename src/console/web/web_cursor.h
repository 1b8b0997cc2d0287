/* web_cursor.h - how far a search has come in each partition.
 *
 * The page sends a response's cursor back with its next call, so no node keeps anything of a
 * search, and any node can continue it. */
#pragma once

#include "console/web/web_task.h"

#define WEB_CURSOR_ATTEMPTS 3 /* Calls in a row in which a partition may fail. */

/* The offsets from `low` up to `high` have been searched: start <= low <= high <= end. */
struct web_position {
    int32_t partition;
    bool known;   /* Its offsets have been listed. Until then they are 0. */
    bool added;   /* It is newer than the search, which therefore reads it from its start. */
    bool blocked; /* `end` is where an open transaction begins. */
    int64_t start, low, high, end;
    int64_t stable; /* The last stable offset. */
    int64_t rest;   /* Offsets that are left out because they follow a record past the end time. */
    /* The timestamps next to `low` and `high`; INT64_MAX and INT64_MIN if they are not known. */
    int64_t low_ms, high_ms;
    int64_t window;      /* How many offsets before `low` to read next. 0: none were read yet. */
    int64_t failures;    /* In a row. */
    struct view problem; /* Of the last failure; empty after a success. */
};

struct web_cursor {
    struct view topic;
    struct uuid topic_id;
    struct web_position *positions; /* By ascending partition, in the talk's arena. */
    uint32_t count;
    bool uncommitted;
    int64_t from_ms, until_ms; /* Of the records that match. 0: unlimited. */
    bool is_long;              /* The previous call has used up its time. */
    bool recreated;            /* The input's cursor was that of a former topic of this name. */
};

/* Takes the input's cursor or begins one, and lists the offsets that it lacks. With the input's
 * `follow`, it also gains the new records and partitions. False: an error was reported. */
MUST_USE bool web_cursor_open(struct task *task, struct web_cursor *out);

/* Counts a failure. Unless `may_pass`, the partition gets no further attempt. */
void web_cursor_fail(struct web_position *position, struct view problem, bool may_pass);

/* Whether the partition has offsets to search before `low`, or else from `high` on. */
bool web_cursor_has_more(const struct web_position *position, bool earlier);

/* Adds "cursor", "earlier" and "later" to the open object. */
void web_cursor_put(const struct web_cursor *cursor, struct json_writer *writer);
