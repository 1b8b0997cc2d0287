/* isr_history.h - what a partition's changes in the metadata log show about one of its replicas.
 *
 * A candidate is a member of the ISR or the ELR: it has every committed record. Pure. */
#pragma once

#include "core/metadata/image.h"

#define ISR_HISTORY_WITNESSES_MAX 4U

/* All zero: nothing is known, or another replica is a candidate. */
struct isr_history {
    /* The other replicas that were candidates last. Each has every committed record that any other
     * replica is sure to have. */
    int32_t witnesses[ISR_HISTORY_WITNESSES_MAX];
    uint32_t witness_count;
    bool led_alone;       /* See isr_history_on_disk(). */
    bool resigned;        /* It was the last leader, */
    int64_t broker_epoch; /* with this epoch of its broker. */
};

bool isr_history_is_candidate(const struct image_partition *state, int32_t id);
bool isr_history_has_other_candidate(const struct image_partition *state, int32_t id);

/* `state` was the latest in the metadata on the broker's own disk when the process started. */
void isr_history_on_disk(struct isr_history *history,
                         int32_t id,
                         const struct image_partition *state);

/* The partition has changed. `before` is NULL if it is new. `broker_epoch` is that of broker `id`
 * at this point of the metadata log. A snapshot that skips changes erases the history. */
void isr_history_follow(struct isr_history *history,
                        int32_t id,
                        int64_t broker_epoch,
                        const struct image_partition *before,
                        const struct image_partition *now);

bool isr_history_is_witness(const struct isr_history *history, int32_t id);

/* The change from `before` to `now` has removed broker `id` from the replicas. Whether those that
 * remain are known to have its committed records. `in_sync_epoch` is the last leader epoch in which
 * its log is known to have had only records of that epoch's leader. */
bool isr_history_removal_is_verified(const struct image_partition *before,
                                     const struct image_partition *now,
                                     int32_t id,
                                     int32_t in_sync_epoch);
