/* bit_rot_tombstones.h - the tombstones that the operator has given up with `--accept-loss`.
 *
 * If the only copy of a damaged range is compacted more or less than the log, the broker warns that
 * it could bring a deleted key back. The functions do nothing in a seed without bit rot. */
#pragma once

#include "sim/cluster/world.h"

struct replica;

/* The operator accepts that risk for the replica's damaged ranges. */
void bit_rot_give_up_tombstones(struct world *world, const struct replica *replica);

/* In the current contents_pass(), allow a deleted key whose tombstone or served value is
 * in such a range. That holds for every replica, because followers copy the healed log. */
void bit_rot_excuse_deleted_keys(const struct world *world, struct world_partition *partition);
