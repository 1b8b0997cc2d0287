/* log_room.h - the room that dohle.disk.max.bytes leaves for new replicas. Thread: the shard's. */
#pragma once

#include "base/base.h"

struct logs;

/* Whether the node can store `bytes` more and stay 1/32 of its limit below the size at which it
 * deletes segments. Always true without a limit. */
bool logs_have_room(const struct logs *logs, uint64_t bytes);

/* The same, for an append that follows at once. If true, the other shards count the bytes. */
MUST_USE bool logs_take_room(struct logs *logs, uint32_t bytes);
