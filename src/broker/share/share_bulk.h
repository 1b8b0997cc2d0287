/* share_bulk.h - one operation of the share coordinator on many partitions of a group, a few at a
 * time. For the group coordinator. Thread: the calling shard's. */
#pragma once

#include "broker/share/share_persister.h"

struct share_bulk_item {
    struct share_key key;
    int32_t leader_epoch; /* From a summary. */
    int64_t start_offset; /* To initialize with; from a summary. */
    int64_t lag;          /* From a summary with `with_lag`; else -1. */
    int16_t error;
    void *context; /* The caller's. */
};

/* Embedded in the caller's state and zeroed. It and what it points to are borrowed until `done`. */
struct share_bulk {
    struct node *node;
    struct arena *arena;
    enum share_operation operation; /* INITIALIZE, DELETE or SUMMARY. */
    struct view group;
    int32_t state_epoch;
    bool with_lag;
    bool (*wanted)(struct share_bulk *bulk); /* False: send nothing more. May be NULL. */
    void (*done)(struct share_bulk *bulk);
    struct share_bulk_item *items;
    uint32_t count;
    int16_t error; /* The first of any item. */

    /* Private. */
    uint32_t next, pending;
    struct map_node lock;
};

/* Add a partition. Without memory the arena has failed. */
void share_bulk_add(struct share_bulk *bulk,
                    struct share_key key,
                    int64_t start_offset,
                    void *context);

/* `done` is called once, possibly inside this call. */
void share_bulk_run(struct share_bulk *bulk);

/* At most one bulk of a group holds the lock. False: another one does, or no memory. */
MUST_USE bool share_bulk_lock(struct share_bulk *bulk);
void share_bulk_unlock(struct share_bulk *bulk);
