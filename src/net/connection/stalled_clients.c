/* stalled_clients.c - closing connections that have stopped while they hold memory that is needed.
 *
 * Half of a request, or a response without records, cannot be made smaller. While there is enough
 * memory, a client may keep either until connections.max.idle.ms. Consumers are never closed for
 * not reading, because their responses are shortened instead. */
#include "net/connection/connection_inside.h"
#include "net/limits/receive_budget.h"

#define CHECK_INTERVAL_MS 1000
#define INPUT_STALL_MS    10000 /* Other requests only wait meanwhile. */
#define OUTPUT_STALL_MS   2000  /* Other requests may fail for lack of memory. */
#define HELD_BYTES_MIN    16384U
#define SLOW_BYTES_PER_MS 1024U

#define RAISE_BUDGET "raise that setting (at most a quarter of dohle.memory.max is used)"

static bool holds_input(const struct connection *connection)
{
    const struct receive_budget *budget = connection->shard->budget;
    return connection->input.buf != NULL &&
           (connection->input.buf->size_bytes >= HELD_BYTES_MIN ||
            budget->favour.reader == connection || budget->cluster_favour.reader == connection);
}

/* Other unfinished requests hold most of the budget, and they wait for this one, which arrives
 * slowly although it is read. */
static bool delays_unfinished_requests(const struct connection *connection, int64_t polled_ms)
{
    const struct receive_budget *budget = connection->shard->budget;
    if (budget->favour.reader != connection || connection->frame_start_ms == 0) return false;
    uint32_t own_bytes = connection->input.buf->size_bytes;
    return budget_total(&budget->buffers) >= own_bytes + budget->bytes.limit / 2 &&
           polled_ms - connection->frame_start_ms >= INPUT_STALL_MS &&
           polled_ms - connection->wait.watched_ms >=
               CHECK_INTERVAL_MS / 2 + own_bytes / SLOW_BYTES_PER_MS;
}

static bool holds_output(const struct connection *connection)
{
    return connection->write_blocked && connection->pausable && !connection->fetches;
}

/* Only the time for which the shard has watched the socket counts, not the node's own pauses. */
static void close_if_stalled(struct connection *connection)
{
    struct shard *shard = connection->shard;
    int64_t polled_ms = shard->watermark->read_ms;
    bool input_needed = receive_budget_exhausted(shard) && holds_input(connection) &&
                        connection->want & IO_READABLE;
    if (input_needed &&
        polled_ms - MAX(connection->read_ms, connection->wait.watched_ms) >= INPUT_STALL_MS)
        connection_close(connection, "the client stopped in the middle of a request while "
                                     "queued.max.request.bytes was used up; check the client "
                                     "and its network, or " RAISE_BUDGET);
    else if (input_needed && delays_unfinished_requests(connection, polled_ms))
        connection_close(connection, "the client sent a request too slowly while "
                                     "queued.max.request.bytes was used up; " RAISE_BUDGET);
    else if (connections_memory_above(shard, 7) && holds_output(connection) &&
             polled_ms - connection->active_ms >= OUTPUT_STALL_MS)
        connection_close(connection, "the client did not read its responses while "
                                     "dohle.memory.max was nearly used up; check the client "
                                     "and its network, or raise that setting");
}

void stalled_clients_check(struct shard *shard, struct shard_timer *timer)
{
    bool short_of_memory = receive_budget_exhausted(shard) || connections_memory_above(shard, 7);
    if (shard->budget->buffers.used == 0 && shard->connections->write_blocked_count == 0) return;
    stalled_clients_watch(shard);
    if (!short_of_memory) return;
    /* Closing one connection may close others, so no position in the list is kept. */
    struct list *open = &shard->connections->open;
    for (uint32_t left = shard->connections->count; left > 0 && !list_empty(open); left--) {
        struct list *link = list_pop(open);
        list_append(open, link);
        close_if_stalled(container_of(link, struct connection, link));
    }
}

void stalled_clients_watch(struct shard *shard)
{
    struct shard_timer *timer = &shard->connections->stall_check;
    if (!wheel_armed(&timer->entry))
        shard_timer_set(shard, timer, io_now_ms(shard->io) + CHECK_INTERVAL_MS);
}
