/* rebalance_plan.h - chooses the replicas and the preferred leader of each partition.
 *
 * The goals, most important first: a partition's replicas are in as many racks as possible, each
 * topic is spread evenly, and the brokers' totals are even. A replica moves only if that improves
 * one of them, so a plan of its own result is empty. Sizes and traffic are not considered.
 * The caller owns all memory. */
#pragma once

#include "base/view.h"

struct rebalance_count {
    int32_t topic; /* Of the topic that is being planned. */
    int32_t total;
};

/* A broker that may hold replicas. Replicas on any other broker are moved away. */
struct rebalance_broker {
    int32_t id;
    struct view rack;                         /* Null: a rack of its own. */
    struct rebalance_count replicas, leaders; /* Zero before planning. */
};

struct rebalance_partition {
    struct view topic;
    int32_t index;
    const int32_t *current; /* Broker ids, the preferred leader first. */
    int32_t current_count;
    int32_t *target;      /* The result, in the same form. */
    int32_t target_count; /* From current_count to the number of brokers; 0: leave it alone. */
};

struct rebalance_plan {
    struct rebalance_broker *brokers; /* Sorted by rebalance_plan_compute(). */
    int32_t broker_count;
    struct rebalance_partition *partitions; /* Those of one topic are adjacent. */
    int32_t partition_count;
};

/* Fills in the targets and removes the partitions that do not change. */
void rebalance_plan_compute(struct rebalance_plan *plan);

/* The number of partitions from `first` up to `end` that belong to the topic of `first`. */
int32_t rebalance_topic_size(const struct rebalance_partition *first,
                             const struct rebalance_partition *end);

bool rebalance_contains(const int32_t *ids, int32_t count, int32_t id);
