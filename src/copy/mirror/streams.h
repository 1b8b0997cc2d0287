/* streams.h - copies a mirror's records, with a stream for each leader of the source.
 *
 * The streams never wait. They advance whenever the caller waits for either cluster, so records
 * flow while it reads topics and groups. The caller compares a partition's logs and then starts it.
 * After any error the partition is STREAM_UNCHECKED, until the caller has compared it again.
 *
 * A round is a moment. A partition has reached it when the destination has acknowledged all that
 * the source had then. The streams do not wait for each other to reach a round. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "copy/cluster/brokers.h"

/*   UNCHECKED, STOPPED -> BEHIND, JOINING    streams_start()
 *   BEHIND    -> FETCHING                    its turn in a backlog fetch
 *   BEHIND    -> JOINING                     it had only waited for the destination
 *   JOINING   -> FOLLOWING                   its offset is sent to the fetch session
 *   FETCHING, FOLLOWING -> BEHIND, JOINING   a response, by whether the source has more
 *   any       -> UNCHECKED, STOPPED          streams_stop() */
enum stream_state {
    STREAM_BEHIND,
    STREAM_FETCHING,
    STREAM_JOINING,
    STREAM_FOLLOWING,
    STREAM_UNCHECKED,
    STREAM_STOPPED, /* `copy.stop` has the reason. */
};
#define STREAM_RUNNING_STATES STREAM_UNCHECKED

struct stream_round {
    uint64_t number; /* From 1. */
    int64_t wall_ms;
};

/* The source had no offset from `end` on when the round began. */
struct stream_goal {
    int64_t end;
    struct stream_round round;
};

/* While it runs: acknowledged <= copy.destination.position (sent) <= copy.end (fetched). */
struct stream_partition {
    enum stream_state state;
    int32_t index;
    struct stream_topic *topic;
    struct backup_partition copy;
    int64_t acknowledged;          /* -1 until it is started. */
    int64_t acknowledged_at_round; /* When the latest round began. */
    int64_t initial_gap_end;       /* For the caller: the copy needs no offset below this one. */
    int64_t compared_end;          /* For the caller: the copy's end at its last comparison. */
    int32_t local_leader;
    uint64_t reached; /* The number of a round. */

    /* Private. */
    struct stream_goal goal, latest; /* `goal` stays until it is reached. */
    struct stream_leader *leader;    /* NULL unless it runs. */
    struct list link;                /* In the leader's list for its state. */
    struct stream_writer *writer; /* Has all its unacknowledged appends, so they stay in order. */
    bool was_refused;             /* Since it last reached a round. */
    uint32_t append_count;
    uint64_t turn; /* The number of its leader's backlog requests when it last got records. */
    uint32_t batch_bytes; /* Of the last batch, or 0. */
};

struct stream_topic {
    struct view name, target, restore_id;
    struct uuid id, local_id;
    BACKUP_LIST(struct stream_partition *) partitions;

    /* Private. */
    struct arena arena; /* Of itself and its members. */
    struct list link;
    struct map_node by_name, by_id;
    enum { STREAM_TOPIC_FOLLOWED, STREAM_TOPIC_UNCONFIRMED, STREAM_TOPIC_REMOVED } state;
    int64_t tombstone_ms;   /* Its delete.retention.ms; INT64_MAX if it is not compacted. */
    uint64_t refused_round; /* When it last had an error that no retry ends, or 0. */
};

enum streams_mode {
    STREAMS_TO_GOAL, /* Each partition ends at the goal that it was started with. */
    STREAMS_FOLLOW,
};

struct streams {
    enum streams_mode mode;
    struct stream_round round; /* The latest. */
    uint64_t removed_count;    /* Of topics. */
    /* A partition has failed in a way that may pass, for this reason. The caller resets it. */
    bool needs_retry;
    char problem[TALK_PROBLEM_BYTES];

    /* Private. */
    struct brokers *from, *to;
    struct copier *copier;
    struct arena arena; /* Of the leaders and writers. */
    struct list topics, spare_buffers;
    struct map by_name, by_id;
    BACKUP_LIST(struct stream_leader *) leaders;
    BACKUP_LIST(struct stream_writer *) writers;
    uint32_t spare_count;
    uint64_t unacknowledged_bytes;
    int64_t session_due_us;  /* As `due_us` of the copier, for the fetch sessions alone. */
    int64_t quota_due_ms[2]; /* The next warning, by enum brokers_role; monotonic. */
};

/* Borrows its arguments, of which both clusters are open. `out` must not move. */
void streams_open(struct brokers *from,
                  struct brokers *to,
                  struct copier *copier,
                  struct streams *out);
void streams_close(struct streams *streams); /* Before the clusters close. Accepts a zeroed one. */

/* Adds or updates a topic, and copies what it needs of it. New partitions are STREAM_UNCHECKED. */
void streams_follow(struct streams *streams,
                    const struct backup_topic *source,
                    struct uuid local_id);

/* Removes the topics that streams_follow() has not named since the last call. */
void streams_remove_others(struct streams *streams);

/* By the topic's name in the source. NULL if it is not followed. Valid until a topic is removed. */
struct stream_partition *streams_find(const struct streams *streams,
                                      struct view topic,
                                      int64_t index);

static inline bool streams_is_running(const struct stream_partition *partition)
{
    return partition->state < STREAM_RUNNING_STATES;
}

/* Whether a cluster has refused it, and it has not caught up since. */
bool streams_is_refused(const struct stream_partition *partition);

/* Copies from `compared`, whose goal was listed in the latest round, between the leaders that the
 * clients' metadata names. If that is not possible yet, it sets `needs_retry`. */
void streams_start(struct streams *streams,
                   struct stream_partition *partition,
                   const struct backup_partition *compared);

/* Appends that were sent may still succeed. */
void streams_stop(struct stream_partition *partition, enum backup_stop stop);

void streams_begin_round(struct streams *streams);

/* Takes a high watermark of a running partition, from a request that was sent in that round. */
void streams_observe(struct stream_partition *partition, struct stream_goal seen);

/* Counts the partitions that have not reached a round. */
struct streams_lag {
    uint32_t running, stopped;
    uint32_t refused; /* A cluster refuses them, and none of their records was ever copied. */
    uint32_t unchecked;
};
struct streams_lag streams_lag(const struct streams *streams, uint64_t round);

/* With STREAMS_TO_GOAL: waits until each partition has reached its goal or has failed. */
MUST_USE enum copy_result streams_finish(struct streams *streams);
