/* web_matches.h - the matches of one call of a search: the earliest ones, or the latest.
 *
 * Each partition has a queue, which begins at the edge of what earlier calls have searched. To make
 * room, the last match of a queue is dropped. So what remains of a partition has no gap, and the
 * next call can go on at the match that was dropped last. */
#pragma once

#include "base/list.h"
#include "base/mem.h"
#include "record/record.h"

enum web_match_kind {
    WEB_MATCH_COMMITTED, /* Or not of a transaction. */
    WEB_MATCH_ABORTED,
    WEB_MATCH_UNDECIDED,  /* Of a transaction that may be open. */
    WEB_MATCH_UNDECODABLE /* It might match. Only its place is kept. */
};

struct web_match {
    struct list link;
    enum web_match_kind kind;
    size_t size_bytes;    /* With `bytes`. */
    int64_t position;     /* The reader's. The record's own offset may be wrong. */
    struct record record; /* Its key, value and headers are in `bytes`, if those are kept. */
    uint8_t bytes[];
};

struct web_queue {
    struct list matches;
    bool has_dropped;
    int64_t dropped_offset, dropped_ms; /* The position and time of the last one dropped. */
};

struct web_matches {
    struct mem *mem;
    struct web_queue *queues; /* Borrowed. Their lists are initialized. */
    uint32_t queue_count;
    bool earlier;     /* The queues run backwards. */
    bool keeps_bytes; /* Otherwise the matches are only counted. */
    uint32_t limit;   /* Of matches that are not WEB_MATCH_UNDECODABLE. */

    uint32_t count, undecodable;
    size_t size_bytes;
    bool has_dropped;
    int64_t cutoff_ms; /* Of the last match that was dropped. */
};

/* Copies a record to the place before `before` in a queue, and then drops what exceeds the limits,
 * but never the only match. False: out of memory. */
MUST_USE bool web_matches_add(struct web_matches *matches,
                              struct list *before,
                              const struct record *record,
                              int64_t position,
                              enum web_match_kind kind);

/* The queue whose first match is the next by time. NULL: all are empty. */
struct web_queue *web_matches_nearest(const struct web_matches *matches);

/* Frees a match without a trace in its queue. */
void web_matches_remove(struct web_matches *matches, struct web_match *match);

/* Drops all that are left. */
void web_matches_drop_all(struct web_matches *matches);

/* NULL if the queue is empty. */
struct web_match *web_queue_first(const struct web_queue *queue);
struct web_match *web_queue_last(const struct web_queue *queue);
