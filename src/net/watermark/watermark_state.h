/* watermark_state.h - the state behind watermark.h, and how the upper layers feed it.
 *
 * In each iteration the event loop calls watermark_read_peers(), handles the mailbox, then calls
 * watermark_input_read() and watermark_advance(). Between these two, the connection layer decides
 * which waiting input holds the watermark back and which is announced as a backlog.
 *
 * Thread: the shard's. Other shards read only the atomic fields. */
#pragma once

#include "base/limits.h"
#include "base/map.h"
#include "net/shard.h"
#include "net/watermark.h"

/* Connections handed to one other shard, which has not read them yet. Their input holds back the
 * sender's watermark. While the first batch waits, further connections join the second. */
struct watermark_handoffs {
    uint64_t count; /* So far. */
    struct {
        uint64_t count; /* The batch ends with this connection; 0: it is empty. */
        int64_t since_ms;
    } batches[2];
};

/* Connections received from one other shard. */
struct watermark_arrivals {
    uint64_t count;
    uint64_t count_before;       /* Up to the previous complete read. */
    uint64_t _Atomic count_read; /* Those that have been read once; the sender looks at it. */
};

struct input_watermark {
    /* Every shard reads this in every iteration, so it has a cache line of its own. */
    char padding_before[64];
    int64_t _Atomic shard_ms;
    char padding_after[64];

    int64_t node_ms;  /* The smaller of `shard_ms` and `peers_ms`. */
    int64_t peers_ms; /* The smallest of the other shards, read before the mailbox was handled. */
    int64_t peer_ms[NET_SHARDS_MAX]; /* Each other shard's, read at the same time. */
    int64_t controller_ms;           /* Of the controller listeners, which are on this shard. */
    int64_t asked_ms;                /* When the other shards were last woken to advance theirs. */

    int64_t read_ms;             /* The iterations so far have read all input up to then. */
    int64_t last_start_ms;       /* When the wait of the previous iteration began. */
    uint32_t accepted;           /* Connections in this iteration. */
    bool input_left;             /* This iteration has left input that was ready. */
    uint32_t partial_iterations; /* Such iterations in a row, */
    int64_t partial_since_ms;    /* and when the first of them began. */

    int64_t paused_ms;    /* After a pause, the watermark stays here; INT64_MAX: there was none. */
    int64_t grace_end_ms; /* Until then. */

    struct watermark_handoffs handoffs[NET_SHARDS_MAX]; /* By receiver. */
    struct watermark_arrivals arrivals[NET_SHARDS_MAX]; /* By sender. */

    struct map backlogs;      /* Announced by any shard, by connection id. */
    struct list unattributed; /* Those whose member or broker is unknown. */
};

void watermark_init(struct shard *shard);
void watermark_free(struct shard *shard);

/* ---- the event loop -------------------------------------------------------------------------- */

struct watermark_iteration {
    int64_t start_ms;     /* When its wait began. */
    int64_t due_ms;       /* When it should have run at the latest. */
    uint32_t event_count; /* Delivered by io_turn(). */
    uint32_t connection_count;
};

/* Times that waiting input does not let the watermarks pass. */
struct watermark_limits {
    int64_t shard_ms;
    int64_t controller_ms;
};

/* Read the other shards' watermarks. What they posted before is in the mailbox by now. */
void watermark_read_peers(struct shard *shard);

/* Returns the time up to which all input that is not known to wait has been read. */
int64_t watermark_input_read(struct shard *shard, const struct watermark_iteration *iteration);

/* Publish the shard's watermark. Returns the time up to which session timers may fire. */
int64_t watermark_advance(struct shard *shard,
                          const struct watermark_iteration *iteration,
                          struct watermark_limits limits);

/* What holds the shard's own watermark back. */
enum watermark_hold {
    WATERMARK_NOT_HELD,
    WATERMARK_HELD_BY_CONNECTION,
    WATERMARK_HELD_BY_PAUSE, /* shard_hold() */
};

/* When the loop must run next for its session timers. Wakes the shards that these wait for. */
int64_t watermark_next_ms(struct shard *shard, enum watermark_hold hold);

/* ---- connections ----------------------------------------------------------------------------- */

/* This iteration does not read everything that is ready. */
static inline void watermark_input_left(struct shard *shard)
{
    shard->watermark->input_left = true;
}

/* A connection was accepted. It is read in the next iteration at the earliest. */
void watermark_accepted(struct shard *shard);

/* A connection goes to another shard, or has come from one. Its unread input arrived after
 * `since_ms`. */
void watermark_handed_off(struct shard *shard, const struct shard *receiver, int64_t since_ms);
void watermark_received(struct shard *shard, const struct shard *sender);

/* A connection id that is unique in the node and names the shard. `serial` counts from 1. */
static inline uint64_t watermark_connection_id(const struct shard *shard, uint64_t serial)
{
    return serial * NET_SHARDS_MAX + shard->index;
}

/* Waiting input of one connection. */
struct watermark_backlog {
    uint64_t connection_id;
    int64_t since_ms;
    bool unattributed;    /* Its first session request is among it, so the sender is unknown. */
    struct view group_id; /* If unattributed: the group of that request; null for a broker. */
};

enum watermark_announcement {
    WATERMARK_ANNOUNCED, /* It now delays only the connection's own members. */
    WATERMARK_UNCHANGED, /* No memory. An earlier announcement, if any, still stands. */
    WATERMARK_RETRACTED, /* No memory. Nothing is announced for the connection. */
};

/* Tell all shards of a backlog, replacing an outdated announcement. */
enum watermark_announcement watermark_announce(struct shard *shard,
                                               const struct watermark_backlog *waiting);
void watermark_retract(struct shard *shard, uint64_t connection_id);
