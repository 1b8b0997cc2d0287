/* utilization.c - see utilization.h. */
#include "net/utilization.h"

#include "sys/say.h"

void utilization_next_window(struct utilization *loop,
                             int64_t now_ms,
                             const struct say *log,
                             uint32_t index)
{
    assert(utilization_window_ended(loop, now_ms));
    loop->last_window_ms = now_ms - loop->window_start_ms;
    loop->last_busy_ms = loop->busy_ms - loop->window_start_busy_ms;
    loop->window_start_ms = now_ms;
    loop->window_start_busy_ms = loop->busy_ms;
    bool saturated =
        loop->last_busy_ms * 100 >= loop->last_window_ms * UTILIZATION_SATURATED_PERCENT;
    loop->saturated_windows = saturated ? loop->saturated_windows + 1 : 0;
    if (loop->saturated_windows < UTILIZATION_SATURATED_WINDOWS || now_ms < loop->next_warning_ms)
        return;
    loop->next_warning_ms = now_ms + UTILIZATION_WARNING_EVERY_MS;
    say(log, SAY_WARN, SAY_IN_NET,
        "the event loop of shard %u is saturated: it has been busy at least %d%% of the time for a "
        "minute, so requests wait for it; raise dohle.shards if the machine has idle CPUs, or move "
        "partitions to other brokers",
        index, UTILIZATION_SATURATED_PERCENT);
}

double utilization_idle_ratio(const struct utilization *loop, int64_t now_ms)
{
    int64_t all_ms = loop->last_window_ms + now_ms - loop->window_start_ms;
    int64_t busy_ms = loop->last_busy_ms + loop->busy_ms - loop->window_start_busy_ms;
    return all_ms <= 0 ? 1 : (double)MAX(all_ms - busy_ms, 0) / (double)all_ms;
}
