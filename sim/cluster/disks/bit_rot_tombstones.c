/* bit_rot_tombstones.c - see bit_rot_tombstones.h. */
#include "sim/cluster/disks/bit_rot_tombstones.h"

#include "broker/replica/replica.h"
#include "log/log_damage.h"
#include "sim/cluster/disks/bit_rot_inside.h"

void bit_rot_give_up_tombstones(struct world *world, const struct replica *replica)
{
    struct bit_rot *rot = world->bit_rot;
    if (rot == NULL || replica->log == NULL) return;
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; (range = log_damaged_range(replica->log, i)) != NULL; i++) {
        if (rot->accepted_count == ARRAY_SIZE(rot->accepted)) return; /* The check stays strict. */
        rot->accepted[rot->accepted_count++] =
            (struct bit_rot_range){replica->topic_id, replica->partition, range->start, range->end};
    }
}

void bit_rot_excuse_deleted_keys(const struct world *world, struct world_partition *partition)
{
    const struct bit_rot *rot = world->bit_rot;
    struct contents *contents = &partition->contents;
    for (uint32_t i = 0; rot != NULL && i < rot->accepted_count; i++) {
        const struct bit_rot_range *range = &rot->accepted[i];
        if (range->index != partition->index || !uuid_equal(range->topic_id, partition->topic_id))
            continue;
        contents_excuse_deleted_keys(contents, range->start, range->end);
    }
}
