/* pace.h - delays a commit briefly, so that the writers that the previous one released can join it.
 *
 * A producer that waits for its acknowledgement, and a follower, which fetches again only after its
 * sync, append just after a commit has ended. If the next one began at once, they would wait for it
 * and then for their own. Thread: the shard's. */
#pragma once

#include "base/list.h"

struct log_directory;
struct logs;

/* A source of appends that asks for more as soon as the previous ones are durable. */
struct logs_feed {
    struct list link;      /* Its owner initializes it, and removes it before freeing the feed. */
    int64_t delivered_us;  /* Monotonic. */
    int64_t round_trip_ms; /* From the request to that delivery. */
};

/* The feed has just appended records. */
void logs_feed_delivered(struct logs *logs, struct logs_feed *feed, int64_t round_trip_ms);

/* Private to src/log. Times are monotonic. */

struct commit_pace {
    int64_t started_us, ended_us; /* Of the previous commit. */
    uint64_t gathered_bytes;      /* Waiting at the last turn. */
    bool contended;               /* Appends were waiting when it ended. */
};

/* A commit that acknowledges appends has ended. */
void pace_ended(struct commit_pace *pace,
                struct log_directory *directory,
                int64_t started_us,
                int64_t now_us,
                bool contended);

/* The next commit waits for no feed, and for no other shard, beyond this time. */
int64_t pace_deadline_ms(const struct commit_pace *pace);

/* For a shard whose clients the previous commit has released along with those of other shards.
 * Whether it sleeps until they have had time to append again, and the next commit must wait for it.
 * Otherwise each append would wake its shard, and only half of them would join that commit. */
bool pace_gathers(const struct commit_pace *pace, const struct log_directory *directory);

/* Whether the next commit, which has `bytes` so far, should wait. Then `*until_ms` is when to ask
 * again at the latest. Otherwise the caller begins the commit. */
bool pace_waits(struct commit_pace *pace,
                struct log_directory *directory,
                uint64_t bytes,
                int64_t *until_ms);
