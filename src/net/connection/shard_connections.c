/* shard_connections.c - what a shard does with all of its connections. */
#include "net/connection/connection_inside.h"
#include "net/connection/output.h"

void connections_init(struct shard *shard, const struct connection_request_ops *requests)
{
    struct connections *all = shard->connections;
    *all = (struct connections){.requests = *requests,
                                .sample_size = AFFINITY_SAMPLE_REQUESTS,
                                .paused_since_ms = INT64_MAX};
    list_init(&all->open);
    list_init(&all->closed);
    list_init(&all->flush);
    list_init(&all->resume);
    list_init(&all->held);
    list_init(&all->blocked);
    list_init(&all->walks);
    list_init(&all->spare_chunks);
    shard_timer_init(&all->stall_check, stalled_clients_check);
}

void connections_free(struct shard *shard)
{
    struct connections *all = shard->connections;
    assert(all->count == 0);
    assert(list_empty(&all->closed));
    shard_timer_cancel(&all->stall_check);
    output_free_spares(shard);
    buf_release(all->receive);
    buf_release(all->copies);
}

uint32_t shard_connection_count(const struct shard *shard)
{
    return shard->connections->count;
}

/* ---- an iteration ---------------------------------------------------------------------------- */

static void move_all(struct list *from, struct list *to)
{
    while (!list_empty(from))
        list_append(to, list_pop(from));
}

void connections_resume(struct shard *shard)
{
    struct list batch;
    list_init(&batch);
    move_all(&shard->connections->resume, &batch);
    while (!list_empty(&batch))
        input_resume(container_of(list_pop(&batch), struct connection, resume));
}

void connections_flush(struct shard *shard)
{
    struct list batch;
    list_init(&batch);
    move_all(&shard->connections->flush, &batch);
    while (!list_empty(&batch))
        output_flush(container_of(list_pop(&batch), struct connection, flush));
}

void connections_release_closed(struct shard *shard)
{
    list_foreach (node, &shard->connections->closed) {
        struct connection *connection = container_of(node, struct connection, link);
        if (!connection->growing) connection_release(connection);
    }
}

/* ---- backpressure ---------------------------------------------------------------------------- */

static void lift_hold(struct shard *shard, enum connection_hold hold)
{
    move_all(&shard->connections->blocked, &shard->connections->held);
    list_foreach (node, &shard->connections->held) {
        struct connection *connection = container_of(node, struct connection, held);
        if (!(connection->holds & hold)) continue;
        connection->holds &= (uint8_t)~hold;
        connection_resume(connection);
    }
}

void connections_budget_available(struct shard *shard)
{
    lift_hold(shard, CONNECTION_NO_BUDGET);
}

void shard_hold(struct shard *shard, bool held)
{
    if (connections_paused(shard) == held) return;
    shard->connections->paused_since_ms = held ? io_now_ms(shard->io) : INT64_MAX;
    if (!held) lift_hold(shard, CONNECTION_SHARD_PAUSED);
}
