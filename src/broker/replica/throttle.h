/* throttle.h - replication throttles (KIP-73): one byte rate per node for each direction.
 *
 * All traffic of the replicas that a topic lists counts, but only replicas outside the ISR wait.
 * While a partition's ISR is too small, its replicas wait only for out-of-sync traffic: the other
 * traffic can use up the rate for ever.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/lookup.h"

struct replica;

enum throttle_side { THROTTLE_LEADER, THROTTLE_FOLLOWER, THROTTLE_SIDES };

struct throttles {
    struct setting_number rates[THROTTLE_SIDES], window_count, window_seconds;
};

void throttle_init(struct throttles *throttles);

/* Bytes per second; INT64_MAX if the replica is not throttled. It must have a log. */
int64_t throttle_rate(struct replica *replica, enum throttle_side side);

/* How long an out-of-sync transfer of this replica must wait; 0: not at all. */
int64_t throttle_wait_ms(struct replica *replica, enum throttle_side side);

void throttle_record(struct replica *replica,
                     enum throttle_side side,
                     uint32_t bytes,
                     bool in_sync);
