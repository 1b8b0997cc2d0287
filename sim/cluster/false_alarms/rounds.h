/* rounds.h - clients that write one record to each partition when they are told to.
 *
 * Each tries the broker that took its last record, and then the other replicas once. It uses no
 * metadata, so the result does not depend on which broker it would have asked. */
#pragma once

#include "sim/cluster/world.h"

#define ROUNDS_MAX 5U

/* Named for the role of the first broker of `struct rounds`. The second leads the others. */
enum rounds_partition {
    ROUNDS_LEADS_ACKS_1,
    ROUNDS_LEADS_ACKS_ALL,
    ROUNDS_FOLLOWS_ACKS_1,
    ROUNDS_FOLLOWS_ACKS_ALL,
    ROUNDS_UNREPLICATED, /* It has the only replica; acks=1. */
    ROUNDS_PARTITIONS
};

struct rounds {
    int32_t brokers[WORLD_SERVERS_MAX];
    uint32_t replica_count;   /* At least two. The first brokers have them. */
    uint32_t partition_count; /* With or without the last. */
    uint32_t count;           /* Of the rounds so far. */
    bool acks_all_only;       /* In the next round, for all partitions. */
    struct round_writer *writers[ROUNDS_PARTITIONS]; /* The world owns them. */
};

/* A record's bit in the world's `lost` and `unavailable`. */
static inline uint32_t rounds_bit(uint32_t round, enum rounds_partition partition)
{
    return 1U << (round * ROUNDS_PARTITIONS + partition);
}

/* Runs until the topics exist. The caller has set the first three fields, and zeroed the others. */
void rounds_begin(struct world *world, struct rounds *rounds);

/* Runs one round. A record that no replica acknowledges is `unavailable`. */
void rounds_write(struct world *world, struct rounds *rounds);

/* Once the replicas have converged: an acknowledged record that is not committed is `lost`. */
void rounds_find_lost(struct world *world, const struct rounds *rounds);
