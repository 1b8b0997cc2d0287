/* balance_batch.h - checks a batch of moves against the cluster as it is now.
 *
 * A plan can be hours old, and a copy can take hours, so the caller checks before a move starts and
 * for as long as it runs. Pure. All pointers are borrowed for the call. */
#pragma once

#include "core/balance/balance.h"
#include "core/balance/balance_disks.h"

#define BALANCE_BATCH_MAX 100 /* Moves, not counting those of others. */
#define BALANCE_NO_LIMIT  (INT64_MAX / 4)

/* In place of a broker id. */
#define BALANCE_NO_LEADER (-1)
#define BALANCE_NO_BROKER (-2)

struct balance_ids {
    const int32_t *items;
    int32_t count;
};

/* The bytes per second of new records that count against a broker's throttles. */
struct balance_traffic {
    int64_t sent_per_s, received_per_s;
};

/* An unfenced broker. The check uses up its room. */
struct balance_host {
    int32_t id;
    struct balance_disk *disks; /* Log directories with their free bytes; none if unknown. */
    int32_t disk_count;
    int32_t open_count;       /* The first so many take new replicas, and share no disk. */
    int64_t limit_room_bytes; /* Below its disk limit, or BALANCE_NO_LIMIT. */

    struct balance_traffic traffic; /* Result; zeroed by the caller. */
};

/* A replica that a move adds. */
struct balance_copy {
    int32_t broker;
    int64_t bytes; /* Copied so far. */
    int32_t disk;  /* An index, or BALANCE_DISK_ANY. For a planned move, it is a result. */
};

enum balance_phase {
    BALANCE_PLANNED,
    BALANCE_RUNNING,
    BALANCE_ENDED,   /* Its replicas stay in the throttle lists until the batch ends. */
    BALANCE_FOREIGN, /* Somebody else's, which needs room too. */
};

enum balance_verdict {
    BALANCE_PROCEED,
    BALANCE_COMPLETE,  /* It has the planned replicas, or its topic was deleted. */
    BALANCE_CHANGED,   /* Planned, but its replicas are no longer `from`. */
    BALANCE_TAKEN,     /* Somebody else is reassigning the partition. */
    BALANCE_UNLISTED,  /* Started, but neither in progress nor complete. Metadata may lag. */
    BALANCE_DAMAGED,   /* It would remove a running replica, and leave only damaged ones. */
    BALANCE_DISK_FULL, /* These two concern `full_broker`. */
    BALANCE_OVER_LIMIT,
};

struct balance_move {
    struct view topic;
    int32_t index;
    enum balance_phase phase;
    struct balance_ids from, to;
    struct balance_copy *copies;
    int32_t copy_count;

    /* The partition now. */
    struct balance_ids replicas; /* None: it was deleted. */
    struct balance_ids isr, offline;
    struct balance_ids damaged; /* Replicas that are known to have damaged ranges. */
    struct balance_ids target;  /* Of its reassignment; none if there is none in progress. */
    int32_t leader;
    int64_t bytes, growth_per_s; /* Of the leader's log. */

    /* Results. */
    enum balance_verdict verdict;
    int32_t full_broker;
    int32_t blocker; /* A broker that it needs and that is down, or one of the values above. */
    int32_t lagging; /* A broker that it needs and that is not in the ISR, or BALANCE_NO_BROKER. */
    int64_t missing_bytes; /* Of all its copies. */
    bool source_damaged;   /* A copy is unfinished, and may have to wait at a damaged range. */
};

struct balance_batch {
    struct balance_host *hosts;
    int32_t host_count;
    struct balance_move *moves;
    int32_t move_count;
};

/* Sets all results. Room goes first to others' moves, then to running ones, and 90% of the rest to
 * planned ones. */
void balance_batch_check(struct balance_batch *batch);

/* NULL: the broker is fenced or unregistered. */
struct balance_host *balance_batch_host(const struct balance_batch *batch, int32_t id);
