/* watermark.c - the watermark of a shard and of the node. See watermark.h.
 *
 * The clock is read before the wait. Whatever had arrived by then is delivered by this iteration,
 * unless the iteration is partial: it hit the limit on events, accepts or reads. A run of partial
 * iterations counts as a complete one once it is long enough to have served every connection.
 *
 * A new connection is first read in the next iteration. Its input arrived after the previous
 * iteration began, and holds the watermark there. If it is handed to another shard, it does so
 * until that shard has read it. A blocked shard (watchdog.h) holds back no other shard's watermark.
 */
#include <stdatomic.h>

#include "net/watchdog.h"
#include "net/watermark/watermark_state.h"

#define EVENTS_PER_ITERATION 256U /* The most that io_turn() delivers at once. */
#define PAUSE_MIN_MS         1000 /* An iteration that begins so late follows a pause. */
#define GRACE_MAX_MS         5000 /* The default heartbeat interval of consumer groups. */

void watermark_init(struct shard *shard)
{
    struct input_watermark *watermark = shard->watermark;
    int64_t now_ms = io_now_ms(shard->io);
    atomic_init(&watermark->shard_ms, now_ms);
    watermark->node_ms = watermark->controller_ms = now_ms;
    watermark->last_start_ms = watermark->read_ms = now_ms;
    watermark->paused_ms = INT64_MAX;
    list_init(&watermark->unattributed);
    map_init(&watermark->backlogs, shard->mem, 0); /* No client chooses the keys. */
}

void watermark_free(struct shard *shard)
{
    map_free(&shard->watermark->backlogs);
}

int64_t watermark_of_shard(const struct shard *shard)
{
    return atomic_load_explicit(&shard->watermark->shard_ms, memory_order_acquire);
}

int64_t watermark_of_controller(const struct shard *shard)
{
    return shard->watermark->controller_ms;
}

/* ---- other shards ---------------------------------------------------------------------------- */

/* The smallest of the other shards that are not blocked. `each`, if not NULL, gets those of all. */
static int64_t smallest_of_peers(const struct shard *shard, int64_t *each)
{
    int64_t smallest = INT64_MAX;
    if (shard->count == 1) return smallest;
    for (uint32_t i = 0; i < shard->count; i++) {
        if (shard->peers[i] == NULL || shard->peers[i] == shard) continue;
        int64_t peer_ms = watermark_of_shard(shard->peers[i]);
        if (each != NULL) each[i] = peer_ms;
        if (!watchdog_is_blocked(shard, i)) smallest = sooner_ms(smallest, peer_ms);
    }
    return smallest;
}

int64_t watermark_of_node(const struct shard *shard)
{
    return sooner_ms(watermark_of_shard(shard), smallest_of_peers(shard, NULL));
}

void watermark_read_peers(struct shard *shard)
{
    struct input_watermark *watermark = shard->watermark;
    watermark->peers_ms = smallest_of_peers(shard, watermark->peer_ms);
}

/* A session timer is due by the clock, but a sleeping shard has not advanced its watermark. This
 * runs once per millisecond at most: waking does not move a watermark that is held, and two shards
 * that wait for each other would spin. */
static void wake_lagging_peers(struct shard *shard, int64_t due_ms)
{
    if (shard->watermark->asked_ms == io_now_ms(shard->io)) return;
    shard->watermark->asked_ms = io_now_ms(shard->io);
    for (uint32_t i = 0; i < shard->count; i++) {
        if (shard->peers[i] == NULL || shard->peers[i] == shard ||
            watermark_of_shard(shard->peers[i]) >= due_ms)
            continue;
        watchdog_ask(shard, i);
        io_wake(shard->peers[i]->io);
    }
}

/* ---- new connections ------------------------------------------------------------------------- */

void watermark_accepted(struct shard *shard)
{
    if (++shard->watermark->accepted >= IO_ACCEPTS_PER_TURN) watermark_input_left(shard);
}

void watermark_handed_off(struct shard *shard, const struct shard *receiver, int64_t since_ms)
{
    struct watermark_handoffs *handoffs = &shard->watermark->handoffs[receiver->index];
    assert(receiver != shard);
    uint32_t batch = handoffs->batches[0].count != 0;
    if (handoffs->batches[batch].count == 0 || since_ms < handoffs->batches[batch].since_ms)
        handoffs->batches[batch].since_ms = since_ms;
    handoffs->batches[batch].count = ++handoffs->count;
}

void watermark_received(struct shard *shard, const struct shard *sender)
{
    shard->watermark->arrivals[sender->index].count++;
}

/* All ready input has been read, so the connections that arrived before this iteration have too. */
static void confirm_arrivals(struct shard *shard)
{
    for (uint32_t i = 0; i < shard->count; i++) {
        struct watermark_arrivals *arrivals = &shard->watermark->arrivals[i];
        atomic_store_explicit(&arrivals->count_read, arrivals->count_before, memory_order_release);
        arrivals->count_before = arrivals->count;
    }
}

/* Since when a connection that was handed off may have unread input; INT64_MAX: none has. */
static int64_t handoffs_since_ms(struct shard *shard)
{
    int64_t since_ms = INT64_MAX;
    for (uint32_t i = 0; i < shard->count; i++) {
        struct watermark_handoffs *handoffs = &shard->watermark->handoffs[i];
        if (handoffs->batches[0].count == 0) continue;
        uint64_t read = atomic_load_explicit(
            &shard->peers[i]->watermark->arrivals[shard->index].count_read, memory_order_acquire);
        while (handoffs->batches[0].count != 0 && read >= handoffs->batches[0].count) {
            handoffs->batches[0] = handoffs->batches[1];
            handoffs->batches[1].count = 0;
        }
        if (handoffs->batches[0].count == 0 || watchdog_is_blocked(shard, i)) continue;
        since_ms = MIN(since_ms, handoffs->batches[0].since_ms);
        if (handoffs->batches[1].count != 0)
            since_ms = MIN(since_ms, handoffs->batches[1].since_ms);
        if (handoffs->batches[0].since_ms < io_now_ms(shard->io) - WATCHDOG_PERIOD_MS)
            watchdog_ask(shard, i);
    }
    return since_ms;
}

/* ---- an iteration ---------------------------------------------------------------------------- */

/* Whatever paused this shard may have paused its clients too, such as a machine that they share. So
 * they get as long again to send their heartbeats, up to a limit. The grace period is not extended:
 * members expire even on a shard that is always late. */
static void check_pause(struct shard *shard, int64_t due_ms)
{
    struct input_watermark *watermark = shard->watermark;
    int64_t now_ms = io_now_ms(shard->io);
    if (watermark->paused_ms != INT64_MAX) {
        if (now_ms >= watermark->grace_end_ms) watermark->paused_ms = INT64_MAX;
    } else if (due_ms <= now_ms - PAUSE_MIN_MS && wheel_next_ms(&shard->sessions) <= now_ms) {
        watermark->paused_ms = due_ms - 1;
        watermark->grace_end_ms = now_ms + MIN(now_ms - due_ms, GRACE_MAX_MS);
    }
}

static int64_t known_connections_read_ms(struct shard *shard,
                                         const struct watermark_iteration *iteration)
{
    struct input_watermark *watermark = shard->watermark;
    bool partial = watermark->input_left || iteration->event_count >= EVENTS_PER_ITERATION;
    watermark->input_left = false;
    if (partial) {
        if (watermark->partial_iterations++ == 0) watermark->partial_since_ms = iteration->start_ms;
        if (watermark->partial_iterations <= 1 + iteration->connection_count / EVENTS_PER_ITERATION)
            return watermark_of_shard(shard);
    }
    confirm_arrivals(shard);
    watermark->partial_iterations = 0;
    watermark->read_ms = partial ? watermark->partial_since_ms : iteration->start_ms;
    return watermark->read_ms;
}

int64_t watermark_input_read(struct shard *shard, const struct watermark_iteration *iteration)
{
    struct input_watermark *watermark = shard->watermark;
    check_pause(shard, iteration->due_ms);
    int64_t read_ms = known_connections_read_ms(shard, iteration);
    return watermark->accepted > 0 ? MIN(read_ms, watermark->last_start_ms) : read_ms;
}

int64_t watermark_advance(struct shard *shard,
                          const struct watermark_iteration *iteration,
                          struct watermark_limits limits)
{
    struct input_watermark *watermark = shard->watermark;
    int64_t now_ms = io_now_ms(shard->io), floor_ms = now_ms - NET_WATERMARK_HOLD_MAX_MS;
    watermark->controller_ms = MAX(watermark->controller_ms, MAX(limits.controller_ms, floor_ms));
    watermark->accepted = 0;
    watermark->last_start_ms = iteration->start_ms;
    int64_t shard_ms = sooner_ms(limits.shard_ms, handoffs_since_ms(shard));
    shard_ms = MIN(MAX(shard_ms, floor_ms), watermark->paused_ms);
    if (shard_ms > watermark_of_shard(shard))
        atomic_store_explicit(&watermark->shard_ms, shard_ms, memory_order_release);
    shard_ms = watermark_of_shard(shard);
    metric_set(&shard->metrics, METRIC_HORIZON_LAG_MS, (uint64_t)MAX(0, now_ms - shard_ms));
    watermark->node_ms = MIN(watermark->peers_ms, shard_ms);
    return watermark->node_ms;
}

int64_t watermark_next_ms(struct shard *shard, enum watermark_hold hold)
{
    if (shard->watermark->paused_ms != INT64_MAX) return shard->watermark->grace_end_ms;
    int64_t now_ms = io_now_ms(shard->io), due_ms = wheel_next_ms(&shard->sessions);
    if (due_ms > now_ms || watermark_of_node(shard) >= due_ms) return due_ms;
    wake_lagging_peers(shard, due_ms);
    /* The timer waits for another shard, which does not report its progress. */
    if (watermark_of_shard(shard) >= due_ms || handoffs_since_ms(shard) != INT64_MAX)
        return now_ms + 1;
    /* An event ends a pause; without one, the watermark moves when it may be held no longer. */
    if (hold == WATERMARK_HELD_BY_PAUSE) return due_ms + NET_WATERMARK_HOLD_MAX_MS;
    return hold == WATERMARK_HELD_BY_CONNECTION ? now_ms + 1 : due_ms;
}
