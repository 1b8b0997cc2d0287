/* replacement.h - the only path by which a replica's log is emptied and fetched again.
 *
 * Collects the facts for core/replication/replacement_plan.h, which has the states, and carries its
 * plan out. Thread: the shard's. */
#pragma once

#include "base/list.h"
#include "core/replication/replacement_plan.h"

struct node;
struct replica;

/* Part of struct replica. Times are monotonic. */
struct replacement {
    struct list link; /* In replicas.replacing, unless the state is REPLACEMENT_NONE. */
    enum replacement_state state;
    enum replacement_wait wait;
    enum replacement_wait logged_wait;
    uint32_t causes;         /* A set of enum replacement_cause. */
    int32_t repeated_epoch;  /* The partition epoch in which it last repeated its resignation. */
    bool was_intact;         /* When it resigned; so it may take its directory back. */
    bool can_be_in_sync;     /* False while it may need the new copy to reach the ISR at all. */
    bool measured;           /* `copy_bytes` is set. */
    uint64_t copy_bytes;     /* The size of the previous log, which this one is to reach. */
    uint64_t reserved_bytes; /* See log/replica/copy_room.h. */
    int64_t wait_since_ms;
    int64_t review_ms;  /* When it looks at its facts again. */
    int64_t backoff_ms; /* It does not resign before then. */
};

/* Add a cause, or take a set of them back. The next replicas_turn() acts on that. */
void replacement_request(struct replica *replica, enum replacement_cause cause);
void replacement_cancel(struct replica *replica, uint32_t causes);

/* The partition has changed in the image, and replica.state has not followed yet. */
void replacement_follow(struct replica *replica, const struct image_partition *state);

/* Advance it. True: the replica has been freed, and an empty one has taken its place. */
MUST_USE bool replacement_review(struct replica *replica);

/* Schedule the reviews that are due. Returns when to be called next, on the monotonic clock. */
int64_t replacement_turn(struct node *node);

/* The replica is being freed. */
void replacement_end(struct replica *replica);

/* Whether it has asked to leave the ISR, and still has its old log. */
bool replacement_has_begun(const struct replica *replica);

/* Whether the controller is to refuse that request if the ISR cannot spare the replica. */
bool replacement_is_conditional(const struct replica *replica);

/* The controller has refused it. */
void replacement_refused(struct replica *replica);

/* Whether the replica must not fetch. Its waits are woken when that changes. */
bool replacement_pauses_fetching(const struct replica *replica);

/* Whether it waits for room or for the ISR, which can take an operator. */
bool replacement_is_blocked(const struct replica *replica);

struct replacement_text {
    char text[800];
};

/* What it waits for, and the command that ends the wait. Its `wait` is not AWAITS_NOTHING, and the
 * partition is in the image. */
struct replacement_text replacement_describe(struct replica *replica);
