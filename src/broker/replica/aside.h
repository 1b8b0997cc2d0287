/* aside.h - replicas in slow, full or hung log directories step aside (core/disk/step_aside.h).
 *
 * While a directory is not healthy, every replica is checked twice a second, in slices. Before
 * metadata.version 3.7-IV2 no single replica can step aside, so the broker asks to be fenced if all
 * of them can.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/replica/peer_disks.h"

struct replica;

/* What one pass over the replicas has found. */
struct aside_pass {
    uint32_t aside_count, left_count, returned_count;
    uint32_t needed_count; /* Replicas that must stay. */
};

/* Part of struct replicas. */
struct aside {
    struct peer_disks peers;
    struct list *next; /* The pass's position in replicas.all; NULL between passes. */
    struct aside_pass pass;
    bool enabled; /* dohle.disk.step.aside.enable, read when a condition changes. */
    bool active;  /* A directory was not healthy in the last pass, or a replica was aside. */
    bool changed; /* A condition has changed during this pass. */
    int64_t due_ms;
    uint32_t changes_seen;
    _Atomic uint8_t fence_vote; /* The first shard reads it. */
    bool fenced;                /* First shard: the result of the votes. */
};

/* Decide again for one replica, whose partition has changed. Call assignments_update() afterwards.
 */
void aside_review(struct replica *replica);

/* Returns when to be called next, on the monotonic clock. */
int64_t aside_turn(struct node *node);

/* Whether the broker's heartbeats are to carry WantFence. First shard only. */
bool aside_wants_fence(const struct node *node);
