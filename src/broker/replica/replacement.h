/* replacement.h - the only path by which a replica's log is emptied and fetched again.
 *
 * Collects the facts for core/replication/replacement_plan.h, which has the states, and carries its
 * plan out. Thread: the shard's. */
#pragma once

#include "broker/replica/repair.h"
#include "core/replication/replacement_plan.h"

struct node;
struct replica;

/* Part of every struct replica, so it is kept small. */
struct replacement {
    struct replacement_progress *progress; /* Owned. NULL if the state is REPLACEMENT_NONE. */
    enum replacement_state state : 8;
    enum replacement_wait wait : 8;
    uint8_t causes;      /* A set of enum replacement_cause. */
    bool was_intact;     /* When it resigned; so it may take its directory back. */
    bool can_be_in_sync; /* False while it may need the new copy to reach the ISR at all. */
    bool measured;       /* It is known whether the log is an unfinished new copy. */
};

/* Add a cause, or take a set of them back. The next replicas_turn() acts on that. */
void replacement_request(struct replica *replica, enum replacement_cause cause);
void replacement_cancel(struct replica *replica, uint32_t causes);

/* The partition has changed in the image, and replica.state has not followed yet. */
void replacement_follow(struct replica *replica, const struct image_partition *state);

/* Advance it. REPAIR_REVIEW_AGAIN: memory is short. */
MUST_USE enum repair_review replacement_review(struct replica *replica);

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
