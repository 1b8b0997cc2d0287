/* load.h - how busy each shard has been in the last moment, for placing connections.
 *
 * Thread: a shard writes its own figure, and any shard may read it. */
#pragma once

#include "base/base.h"

#define LOAD_WINDOW_MS 250

struct shard;

struct shard_load {
    int64_t _Atomic window_start_ms; /* The end of the window that `percent` describes. */
    uint32_t _Atomic percent;
    int64_t window_start_busy_ms;
};

/* Call after an iteration, with the loop's busy time since startup. */
void load_update(struct shard *shard, int64_t busy_ms, int64_t now_ms);

/* From 0 to 100. A shard that has not reported for two windows counts as idle. */
uint32_t load_percent(const struct shard *shard, int64_t now_ms);
