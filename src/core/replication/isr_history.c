/* isr_history.c - see isr_history.h. */
#include "core/replication/isr_history.h"

bool isr_history_is_candidate(const struct image_partition *state, int32_t id)
{
    return image_ids_have(image_list(state, IMAGE_ISR), id) ||
           image_ids_have(image_list(state, IMAGE_ELR), id);
}

bool isr_history_has_other_candidate(const struct image_partition *state, int32_t id)
{
    uint32_t own = image_ids_have(image_list(state, IMAGE_ISR), id) +
                   image_ids_have(image_list(state, IMAGE_ELR), id);
    return (uint32_t)state->counts[IMAGE_ISR] + state->counts[IMAGE_ELR] > own;
}

void isr_history_on_disk(struct isr_history *history,
                         int32_t id,
                         const struct image_partition *state)
{
    history->led_alone = state->leader == id && !isr_history_has_other_candidate(state, id);
}

static void add_witnesses(struct isr_history *history, int32_t id, struct image_ids ids)
{
    for (uint32_t i = 0; i < ids.count && history->witness_count < ISR_HISTORY_WITNESSES_MAX; i++)
        if (ids.items[i] != id) history->witnesses[history->witness_count++] = ids.items[i];
}

void isr_history_follow(struct isr_history *history,
                        int32_t id,
                        int64_t broker_epoch,
                        const struct image_partition *before,
                        const struct image_partition *now)
{
    if (before == NULL || now->partition_epoch - 1 != before->partition_epoch ||
        isr_history_has_other_candidate(now, id)) {
        *history = (struct isr_history){0};
        return;
    }
    add_witnesses(history, id, image_list(before, IMAGE_ISR));
    add_witnesses(history, id, image_list(before, IMAGE_ELR));
    if (before->leader != id) return;
    history->resigned = now->leader != id;
    history->broker_epoch = broker_epoch;
}

bool isr_history_is_witness(const struct isr_history *history, int32_t id)
{
    return image_ids_have((struct image_ids){history->witnesses, history->witness_count}, id);
}

static bool has_kept_a_candidate(const struct image_partition *before,
                                 const struct image_partition *now)
{
    struct image_ids isr = image_list(now, IMAGE_ISR);
    for (uint32_t i = 0; i < isr.count; i++)
        if (isr_history_is_candidate(before, isr.items[i])) return true;
    return false;
}

bool isr_history_removal_is_verified(const struct image_partition *before,
                                     const struct image_partition *now,
                                     int32_t id,
                                     int32_t in_sync_epoch)
{
    if (now->leader == IMAGE_NO_LEADER || in_sync_epoch < now->unclean_epoch_max) return false;
    /* A cancelled reassignment can elect a replica that is out of sync, and does not mark that. */
    return !image_ids_have(image_list(before, IMAGE_ADDING), id) ||
           has_kept_a_candidate(before, now);
}
