/* planner_inside.h - the planner's working state. A broker is its index in `plan->brokers`. */
#pragma once

#include "core/balance/balance.h"

#define PLANNER_VACANT (-1)

struct planner_broker {
    enum balance_broker_state state;
    int32_t rack; /* The index of the first broker in it. */
    double scale; /* Its capacity relative to the others'. */
    int64_t room_bytes;
    struct balance_totals totals;
    int32_t topic_replicas, topic_leaders; /* Of the topic that balance_counts.c is planning. */

    /* For balance_weights.c, in the unit of the measure. */
    double level; /* What it would carry in a perfect balance. */
    double kept;  /* The part of its total that the current sweep has decided on. */
};

struct planner_partition {
    struct balance_partition *in;
    int32_t *before; /* `in->current_count` brokers. */
    int32_t *slots;  /* `count` brokers, the preferred leader first. */
    int32_t count;
    bool fixed; /* The planner may not change `slots`. */
};

struct planner {
    struct balance_plan *plan;
    struct arena *arena;
    struct planner_broker *brokers;
    int32_t broker_count;
    struct planner_partition *partitions; /* In the plan's order. */
    int32_t partition_count;
    int32_t *slots; /* Of all partitions. */
    size_t slot_count;
    int32_t *largest_first; /* Indexes of partitions. */
};

/* Adds a partition's slots to the brokers' totals and room (1), or takes them out (-1). Slots
 * change only while they are taken out. */
void planner_account(struct planner *planner, const struct planner_partition *partition, int sign);

/* The replicas, other than that in `slot`, that are in the rack of `broker`. */
int32_t planner_in_rack(const struct planner *planner,
                        const struct planner_partition *partition,
                        int32_t slot,
                        int32_t broker);

/* In the order of preference for keeping a replica. */
enum planner_health { PLANNER_IN_SYNC, PLANNER_UNREACHABLE, PLANNER_LAGGING, PLANNER_DOWN };

/* Of the partition's replica on `broker`. It counts only where the replication factor is lowered,
 * and is PLANNER_IN_SYNC elsewhere. */
enum planner_health planner_health(const struct planner *planner,
                                   const struct planner_partition *partition,
                                   int32_t broker);

/* Whether `broker` could get a further replica of the partition, racks aside. */
bool planner_accepts(const struct planner *planner,
                     const struct planner_partition *partition,
                     int32_t broker);

/* Whether the partition can change if `slot` does; PLANNER_VACANT for a change of the order. */
bool planner_may_change(const struct planner *planner,
                        const struct planner_partition *partition,
                        int32_t slot);

/* The emptiest broker in the best rack for a slot; the present one wins a tie. PLANNER_VACANT:
 * there is none. */
int32_t planner_best_broker(const struct planner *planner,
                            const struct planner_partition *partition,
                            int32_t slot);

/* A step changes a partition that is taken out of the totals. True if it did. */
typedef bool planner_step(struct planner *planner, struct planner_partition *partition);

/* Applies the step to all partitions that are not fixed, topic by topic, until nothing changes. */
void balance_counts_repeat(struct planner *planner, planner_step *step);
planner_step balance_counts_move_replicas, balance_counts_move_leader;

/* Sets each broker's `level` for the plan's measure. */
void balance_levels_set(struct planner *planner);

/* If the fullest broker is above `limit` times its level, makes the exchange of two replicas that
 * helps it most. False: there is none. */
bool balance_exchange_once(struct planner *planner, double limit);

/* Evens out sizes or loads. False: out of memory. */
MUST_USE bool balance_weights_even_out(struct planner *planner);
