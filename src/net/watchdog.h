/* watchdog.h - how a shard finds out that another shard's event loop is blocked.
 *
 * An idle shard and a blocked one look the same, so a shard is woken first. It responds by
 * completing an iteration. Only time in which the asking shard ran counts as silence: a pause of
 * the whole process blocks nobody.
 *
 * Thread: the asking shard's. */
#pragma once

#include "base/base.h"

#define WATCHDOG_PERIOD_MS 250 /* Between two checks of a shard that has not responded. */

/* After so much silence a shard gets no new connections, and postpones only the timeouts of the
 * members that use its connections. */
#define WATCHDOG_BLOCKED_MS 5000

struct shard;

/* Wake shard `index` and watch it until it responds. No effect while it is being watched. */
void watchdog_ask(struct shard *shard, uint32_t index);
void watchdog_ask_all(struct shard *shard);

/* The latest monotonic time after which all shards are known to have run: now with one shard, and
 * otherwise that of the last watchdog_ask_all() to which all have responded. */
int64_t watchdog_all_ran_ms(const struct shard *shard);

/* For how long that shard has not responded, as of the last check; 0 if it is not being watched. */
int64_t watchdog_silent_ms(const struct shard *shard, uint32_t index);

static inline bool watchdog_is_blocked(const struct shard *shard, uint32_t index)
{
    return watchdog_silent_ms(shard, index) >= WATCHDOG_BLOCKED_MS;
}
