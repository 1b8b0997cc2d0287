/* share_batch.h - the persisted state of a range of records. Pure. */
#pragma once

#include "gen/share_snapshot_value.h"

/* Kafka's DeliveryState. */
enum share_delivery : uint8_t {
    SHARE_AVAILABLE = 0,
    SHARE_ACQUIRED = 1, /* Never persisted. */
    SHARE_ACKNOWLEDGED = 2,
    SHARE_ARCHIVING = 3, /* On its way to the dead-letter topic. */
    SHARE_ARCHIVED = 4,
};

/* Of one share partition; its snapshot then fits a record batch of the default size. */
#define SHARE_BATCHES_MAX 40000

/* Every message's StateBatch has this layout. */
typedef struct share_snapshot_value_state_batch share_batch;

struct share_batches {
    share_batch *items;
    int32_t count;
};

/* Whether offsets, states and delivery counts are in range. */
bool share_batches_valid(struct share_batches batches);

/* Combine two valid lists, in any order, into a sorted one without overlaps that starts at or after
 * `start_offset`. For each offset the highest (delivery count, state) wins, so a late write cannot
 * undo a newer one. The result is in the arena; check arena->failed. O(n log n). */
struct share_batches share_batches_merge(struct arena *arena,
                                         struct share_batches a,
                                         struct share_batches b,
                                         int64_t start_offset);
