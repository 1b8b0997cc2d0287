/* shard_loop.c - one iteration of the event loop. See shard.h. */
#include <stdatomic.h>

#include "net/limits/receive_budget.h"
#include "net/loop/event_loop.h"
#include "net/request/requests.h"
#include "net/runtime/slice_queue.h"
#include "net/runtime/watchdog_state.h"

#define LONG_ITERATION_US 5000

static bool is_stopped(const struct shard *shard)
{
    return atomic_load_explicit(&shard->loop->stopped, memory_order_relaxed);
}

/* When to stop waiting for I/O. */
static int64_t wait_until_ms(struct shard *shard, int64_t until_ms)
{
    if (connections_have_work(shard) || shard->slices->task_count > 0 ||
        !mailbox_empty(&shard->runtime->mailbox) || !list_empty(&shard->transports->readable) ||
        is_stopped(shard) || (receive_budget_is_waiting(shard) && receive_budget_is_due(shard)))
        return 0;
    until_ms = sooner_ms(until_ms, wheel_next_ms(&shard->clock));
    return MAX(0, sooner_ms(until_ms, watermark_next_ms(shard, input_wait_hold(shard))));
}

static void count_iteration(struct shard *shard, int64_t start_us)
{
    struct utilization *utilization = &shard->loop->utilization;
    int64_t end_us = io_now_us(shard->io), end_ms = end_us / 1000;
    metric_add(&shard->metrics, METRIC_TURNS, 1);
    metric_max(&shard->metrics, METRIC_TURN_MAX_US, (uint64_t)(end_us - start_us));
    if (end_us - start_us > LONG_ITERATION_US) metric_add(&shard->metrics, METRIC_TURNS_LONG, 1);
    utilization->busy_ms += end_ms - io_now_ms(shard->io);
    if (shard->count > 1) {
        load_update(shard, utilization->busy_ms, end_ms);
        pipeline_publish(shard);
    }
    if (!utilization_window_ended(utilization, end_ms)) return;
    utilization_next_window(utilization, end_ms, shard->say, shard->index);
    latency_advance(&shard->requests->latency, end_ms);
}

/* Returns the number of messages handled in this iteration. */
static uint32_t handle_messages(struct shard *shard)
{
    watermark_read_peers(shard); /* First, so that these messages are all that they cover. */
    runtime_handle_messages(shard);
    uint32_t count = runtime_take_message_count(shard);
    metric_add(&shard->metrics, METRIC_LETTERS, count);
    return count;
}

/* Returns how many fired. */
static uint32_t fire_timers(struct shard *shard, const struct watermark_iteration *iteration)
{
    int64_t read_ms = watermark_input_read(shard, iteration);
    int64_t sessions_ms = watermark_advance(shard, iteration, input_wait_update(shard, read_ms));
    uint32_t count = runtime_fire_timers(shard, &shard->clock, io_now_ms(shard->io));
    return count + runtime_fire_timers(shard, &shard->sessions, sessions_ms);
}

uint32_t shard_turn(struct shard *shard, int64_t until_ms)
{
    until_ms = wait_until_ms(shard, until_ms);
    struct watermark_iteration iteration = {.due_ms = MAX(until_ms, io_now_ms(shard->io)),
                                            .start_ms = io_now_us(shard->io) / 1000};
    slice_reset(shard);
    runtime_wake_peers(shard, true);
    uint32_t handled = iteration.event_count = io_turn(shard->io, until_ms);
    int64_t start_us = io_now_us(shard->io);
    if (!list_empty(&shard->transports->readable)) handled += transport_deliver(shard->transports);
    handled += handle_messages(shard);
    iteration.connection_count = shard->connections->count;
    handled += fire_timers(shard, &iteration);
    handled += slice_run_tasks(shard);
    if (receive_budget_is_waiting(shard)) receive_budget_retry(shard);
    connections_resume(shard);
    runtime_wake_peers(shard, true); /* Before the hook writes to files. */
    if (shard->runtime->hooks.turn_end != NULL) shard->runtime->hooks.turn_end(shard);
    runtime_wake_peers(shard, false);
    connections_flush(shard);
    connections_release_closed(shard);

    count_iteration(shard, start_us);
    watchdog_respond(shard->watchdog);
    return handled;
}

void shard_run(struct shard *shard)
{
    while (!is_stopped(shard))
        shard_turn(shard, INT64_MAX);
}

void shard_stop(struct shard *shard)
{
    atomic_store_explicit(&shard->loop->stopped, true, memory_order_relaxed);
    io_wake(shard->io);
}
