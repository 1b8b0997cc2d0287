/* group_coordinator.h - the group coordinator: the state machine of core/group/group.h, run by the
 * coordinator runtime on __consumer_offsets.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/coordinator/coordinator.h"

#define GROUP_OFFSETS_TOPIC "__consumer_offsets"

/* Add the group coordinator to a shard; coordinator_close() frees it. 0 or -ENOMEM. */
MUST_USE int group_coordinator_open(struct node *node);
