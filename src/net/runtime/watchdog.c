/* watchdog.c - see watchdog.h. */
#include "net/watchdog.h"

#include <stdatomic.h>

#include "net/runtime/watchdog_state.h"

static uint64_t iterations_of(const struct shard *shard, uint32_t index)
{
    return atomic_load_explicit(&shard->peers[index]->watchdog->iterations, memory_order_relaxed);
}

static void check_peer(struct shard *shard, uint32_t index)
{
    struct watchdog_peer *peer = &shard->watchdog->peers[index];
    int64_t now_ms = io_now_ms(shard->io);
    bool was_blocked = watchdog_is_blocked(shard, index);
    if (shard->peers[index] == NULL || iterations_of(shard, index) != peer->iterations) {
        if (was_blocked)
            say(shard->say, SAY_INFO, SAY_IN_NET, "shard %u responds to shard %u again", index,
                shard->index);
        *peer = (struct watchdog_peer){.ran_ms = peer->asked_ms};
        return;
    }
    peer->silent_ms += MIN(now_ms - peer->checked_ms, 2 * WATCHDOG_PERIOD_MS);
    peer->checked_ms = now_ms;
    if (!was_blocked && watchdog_is_blocked(shard, index))
        say(shard->say, SAY_WARN, SAY_IN_NET,
            "shard %u has not responded to shard %u for %d s; check whether a file system is frozen",
            index, shard->index, WATCHDOG_BLOCKED_MS / 1000);
}

static void check(struct shard *shard, struct shard_timer *timer)
{
    struct watchdog *watchdog = shard->watchdog;
    watchdog->watched_count = 0;
    for (uint32_t i = 0; i < shard->count; i++) {
        if (watchdog->peers[i].watched) check_peer(shard, i);
        watchdog->watched_count += watchdog->peers[i].watched;
    }
    if (watchdog->watched_count > 0)
        shard_timer_set(shard, timer, io_now_ms(shard->io) + WATCHDOG_PERIOD_MS);
}

void watchdog_init(struct watchdog *watchdog)
{
    atomic_init(&watchdog->iterations, 0);
    shard_timer_init(&watchdog->timer, check);
}

void watchdog_respond(struct watchdog *watchdog)
{
    uint64_t count = atomic_load_explicit(&watchdog->iterations, memory_order_relaxed);
    atomic_store_explicit(&watchdog->iterations, count + 1, memory_order_relaxed);
}

void watchdog_ask(struct shard *shard, uint32_t index)
{
    struct watchdog *watchdog = shard->watchdog;
    assert(index < shard->count && index != shard->index);
    if (watchdog->peers[index].watched || shard->peers[index] == NULL) return;
    watchdog->peers[index] = (struct watchdog_peer){
        .ran_ms = watchdog->peers[index].ran_ms,
        .watched = true,
        .asked_ms = io_now_ms(shard->io),
        .iterations = iterations_of(shard, index),
        .checked_ms = io_now_ms(shard->io),
    };
    io_wake(shard->peers[index]->io);
    if (watchdog->watched_count++ == 0)
        shard_timer_set(shard, &watchdog->timer, io_now_ms(shard->io) + WATCHDOG_PERIOD_MS);
}

void watchdog_ask_all(struct shard *shard)
{
    for (uint32_t i = 0; i < shard->count; i++)
        if (i != shard->index) watchdog_ask(shard, i);
}

int64_t watchdog_all_ran_ms(const struct shard *shard)
{
    int64_t ran_ms = io_now_ms(shard->io);
    for (uint32_t i = 0; i < shard->count; i++)
        if (i != shard->index) ran_ms = MIN(ran_ms, shard->watchdog->peers[i].ran_ms);
    return ran_ms;
}

int64_t watchdog_silent_ms(const struct shard *shard, uint32_t index)
{
    return shard->watchdog->peers[index].silent_ms;
}
