/* isolation.h - an isolated broker refuses the clients of partitions that may have a new leader.
 *
 * core/lifecycle decides whether it is isolated. Replicas keep their roles, so they serve again as
 * soon as that ends. Thread: the shard's, unless stated otherwise. */
#pragma once

#include "core/lifecycle/reachability.h"

#define ISOLATION_REASON "the broker is cut off from the cluster"

struct image_partition;
struct node;
struct replica;

/* Part of struct replicas. The first shard writes that of every shard. */
struct isolation {
    _Atomic uint8_t level;                              /* enum isolation_level */
    _Atomic int32_t silent_ids[REACHABILITY_PEERS_MAX]; /* -1: unused. */
    _Atomic bool is_fenced;                             /* As a peer has reported. */
    _Atomic bool may_be_replaced;                       /* See struct broker_lifecycle. */
    _Atomic int64_t cleared_offset;                     /* See isolation_require_metadata(). */
    _Atomic bool changed;                               /* isolation_turn() is due. */
};

/* Tells all shards, and logs a change of the level. First shard only. */
void isolation_set(struct node *first,
                   enum isolation_level level,
                   const struct reachability *peers,
                   bool reports_fenced);

/* The same for the suspicion that the broker was replaced, which precedes an isolation. */
void isolation_set_suspicion(struct node *first, bool may_be_replaced);

/* A shard needs the followers until it has the metadata that the first one has now. Otherwise it
 * might not know that the broker was replaced. First shard only. */
void isolation_require_metadata(struct node *first);

/* Makes isolation_turn() due on all shards. First shard only. */
void isolation_wake_shards(struct node *first);

/* Whether an acks=1 write must wait for the followers, because a new leader would truncate it. */
bool isolation_needs_followers(const struct replica *replica);

/* Wakes what waits on the replicas that are now refused, or that need no followers any more.
 * Call it while `changed` is set. False: the shard first needs newer metadata. */
bool isolation_turn(struct node *node);

/* Whether clients are to get NOT_LEADER_OR_FOLLOWER or NOT_COORDINATOR for this replica. */
bool isolation_refuses(const struct replica *replica);

/* Whether it also knows that it has lost the leadership. Otherwise what it has appended may still
 * be committed. */
bool isolation_knows_successor(const struct replica *replica);

/* Whether this broker must not name the partition's leader. It closes the connection instead,
 * because clients would repeat the request there after an error. Accepts NULL. */
bool isolation_hides(const struct node *node, const struct image_partition *state);
