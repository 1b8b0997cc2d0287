/* load.c - see load.h. The two atomics are not read together: the figure is only a hint. */
#include <stdatomic.h>

#include "net/runtime/runtime.h"

void load_update(struct shard *shard, int64_t busy_ms, int64_t now_ms)
{
    struct shard_load *load = &shard->runtime->load;
    int64_t window_ms = now_ms - atomic_load_explicit(&load->window_start_ms, memory_order_relaxed);
    if (window_ms < LOAD_WINDOW_MS) return;
    int64_t percent = (busy_ms - load->window_start_busy_ms) * 100 / window_ms;
    load->window_start_busy_ms = busy_ms;
    atomic_store_explicit(&load->percent, (uint32_t)MIN(percent, 100), memory_order_relaxed);
    atomic_store_explicit(&load->window_start_ms, now_ms, memory_order_relaxed);
}

uint32_t load_percent(const struct shard *shard, int64_t now_ms)
{
    const struct shard_load *load = &shard->runtime->load;
    int64_t age_ms = now_ms - atomic_load_explicit(&load->window_start_ms, memory_order_relaxed);
    if (age_ms > 2 * LOAD_WINDOW_MS) return 0;
    return atomic_load_explicit(&load->percent, memory_order_relaxed);
}
