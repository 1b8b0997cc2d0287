/* balance.h - chooses the replicas and the preferred leader of each partition.
 *
 * Pure. The rules come first: a partition's replicas are in as many racks as possible, and only an
 * open broker with enough free space gets a replica. Within them, the plan evens out its measure.
 * A plan of its own result is empty, unless free space was the limit. README.md has the method. */
#pragma once

#include "base/arena.h"

enum balance_measure {
    BALANCE_COUNT, /* Replicas and leaders, of each topic and in total. */
    BALANCE_SIZE,  /* Bytes, relative to each broker's capacity. */
    BALANCE_LOAD,  /* The traffic of the preferred leaders. */
};

enum balance_broker_state {
    BALANCE_OPEN,
    BALANCE_DOWN,     /* Keeps its replicas and gets no more. */
    BALANCE_CORDONED, /* The controller refuses a target that names it, even for a replica it has.
                       */
    BALANCE_UNREGISTERED, /* No target may name it either. */
    BALANCE_DRAINED,      /* Loses all replicas. */
};

struct balance_totals {
    int32_t replicas, leaders;
    int64_t bytes;
    int64_t load;
};

struct balance_broker {
    int32_t id;
    struct view rack; /* Null: a rack of its own. */
    enum balance_broker_state state;
    int64_t capacity_bytes; /* 0: unknown, and then all brokers count as equally large. */
    int64_t room_bytes;     /* How much may be copied to it. What leaves it makes no room. */
    int64_t follower_load;  /* Bytes per second that its followers serve, whoever leads. */
    bool limited;           /* Its disk limit leaves less room than its disks do. */
    bool unreachable;       /* It may have died, although it is not fenced. */
    bool listed; /* For the caller: it has listed the replicas of all its log directories. */
    bool may_have_hidden; /* For the caller: replicas of topics that the user may not describe. */

    struct balance_totals before, after; /* Results. */
};

/* Why a partition stays as it is, although it should change. */
enum balance_problem {
    BALANCE_FINE,
    BALANCE_OFFLINE,
    BALANCE_REPLICA_UNAVAILABLE, /* On `problem_broker`. No obstacle with `only_required`. */
    BALANCE_TOO_FEW_BROKERS,
    BALANCE_NO_SPACE,
    BALANCE_WANTED_UNAVAILABLE, /* These two concern `problem_broker` in `wanted`. */
    BALANCE_WANTED_CORDONED,
    BALANCE_WANTED_OUTDATED, /* Its brokers are no longer those in `original`. */
};

struct balance_partition {
    struct view topic;
    int32_t index;
    const int32_t *current; /* Broker ids, the preferred leader first. */
    int32_t current_count;
    const int32_t *lagging; /* Those of `current` that are offline, damaged or not in the ISR. */
    int32_t lagging_count;
    bool offline;            /* It has no leader to copy from. */
    int64_t bytes;           /* Of one replica. */
    int64_t load;            /* Of the leader, in bytes per second. */
    int32_t target_count;    /* The replication factor to plan for; 0: leave it alone. */
    const int32_t *wanted;   /* NULL, or `target_count` distinct ids that the caller has chosen. */
    const int32_t *original; /* NULL, or the replicas that it had when `wanted` was chosen. */
    int32_t original_count;

    /* Results. */
    int32_t *target;    /* In the arena; NULL: unchanged. */
    int64_t copy_bytes; /* For all its new replicas. */
    enum balance_problem problem;
    int32_t problem_broker;
};

struct balance_plan {
    enum balance_measure measure;
    bool only_required; /* Replace, add and drop replicas, but move none for the sake of balance. */
    struct balance_broker *brokers; /* With every id in `current`. Sorted by balance_compute(). */
    int32_t broker_count;
    struct balance_partition *partitions; /* Those of one topic are adjacent. */
    int32_t partition_count;

    int32_t move_count; /* Results: the partitions with a target, and the sum of their bytes. */
    int64_t copy_bytes;
};

/* Sets all results; it may be called again with other inputs. False: out of memory. */
MUST_USE bool balance_compute(struct balance_plan *plan, struct arena *arena);

/* Lowers the room and the capacity of a broker that may hold only `limit_bytes` of replicas. */
void balance_limit_broker(struct balance_broker *broker, int64_t limit_bytes, int64_t used_bytes);

bool balance_contains(const int32_t *ids, int32_t count, int32_t id);
