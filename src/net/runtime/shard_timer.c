/* shard_timer.c - timers that call a function. See shard.h. */
#include "net/runtime/runtime.h"

void shard_timer_init(struct shard_timer *timer,
                      void (*fire)(struct shard *shard, struct shard_timer *timer))
{
    wheel_entry_init(&timer->entry);
    timer->wheel = NULL;
    timer->fire = fire;
}

static void timer_set(struct wheel *wheel, struct shard_timer *timer, int64_t at_ms)
{
    if (timer->wheel != NULL && timer->wheel != wheel) wheel_cancel(timer->wheel, &timer->entry);
    timer->wheel = wheel;
    wheel_set(wheel, &timer->entry, at_ms);
}

void shard_timer_set(struct shard *shard, struct shard_timer *timer, int64_t at_ms)
{
    timer_set(&shard->clock, timer, at_ms);
}

void shard_session_set(struct shard *shard, struct shard_timer *timer, int64_t at_ms)
{
    timer_set(&shard->sessions, timer, at_ms);
}

void shard_timer_cancel(struct shard_timer *timer)
{
    if (timer->wheel != NULL) wheel_cancel(timer->wheel, &timer->entry);
}

uint32_t runtime_fire_timers(struct shard *shard, struct wheel *wheel, int64_t until_ms)
{
    uint32_t count = 0;
    struct wheel_entry *entry;
    while (count < NET_TIMERS_PER_TURN && (entry = wheel_expired(wheel, until_ms)) != NULL) {
        struct shard_timer *timer = container_of(entry, struct shard_timer, entry);
        count++;
        timer->fire(shard, timer);
    }
    return count;
}
