/* demotion.h - carries out the order of core/replication/tail_order.h on one replica.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"

/* Whether the open log must be truncated before the replica takes a role in this leader epoch. It
 * may begin that; then the log is not ready until its next event. */
bool demotion_delays_role(struct replica *replica, int32_t leader_epoch);
