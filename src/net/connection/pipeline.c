/* pipeline.c - whether a connection's next request may start while earlier ones are in flight.
 *
 * Only consecutive Produce requests, or consecutive Heartbeats, run together. A Produce request
 * stays in flight until its commit ends, and librdkafka sends one for each partition. A limit of N
 * requests would therefore allow only N batches per commit, however long the sync takes, and the
 * rest would queue in the socket. So beyond NET_PIPELINE_MIN requests, memory is the limit. */
#include "net/inside.h"

static struct request *first_of(const struct connection *connection)
{
    return container_of(connection->requests.next, struct request, link);
}

static struct request *last_of(const struct connection *connection)
{
    return container_of(connection->requests.previous, struct request, link);
}

/* Half of the receive budget stays free for the first requests of all connections. */
static bool shard_has_room(const struct shard_state *state)
{
    uint64_t budget = state->settings.receive_budget_bytes;
    uint64_t used =
        state->budget_used_bytes + (uint64_t)state->request_count * NET_REQUEST_OVERHEAD_BYTES;
    return used < (budget > 0 ? budget : NET_RECEIVE_BUDGET_BYTES) / 2;
}

/* A quota acts only after a response, so everything in flight exceeds it unchecked. */
static bool may_deepen(const struct connection *connection, struct view frame)
{
    const struct shard_state *state = connection->shard->state;
    const struct request *last = last_of(connection);
    bool quotas = state->charging != SHARD_CHARGE_NOTHING;
    uint64_t bytes = last->pipelined_bytes + last->frame_bytes + frame.size -
                     first_of(connection)->pipelined_bytes;
    if (connection->request_count >= NET_PIPELINE_MAX || (quotas && connection->muted_ms > 0))
        return false;
    return bytes <= (quotas ? NET_PIPELINE_QUOTA_BYTES : NET_PIPELINE_BYTES) &&
           shard_has_room(state);
}

/* Heartbeats run together because their group may be on another shard, which then handles those of
 * one iteration at once. With quotas, each waits for the response before it and its throttling. */
bool pipeline_admits(const struct connection *connection, struct view frame)
{
    const struct shard_state *state = connection->shard->state;
    assert(connection->request_count > 0);
    const struct request *last = last_of(connection);
    if (frame.size < 2 || last->offloaded || last->exclusive) return false;
    if ((int16_t)load_be16(frame.data) != last->api->key) return false; /* All have this key. */
    uint8_t flags = state->handlers[last->api->key]->flags;
    bool shallow = connection->request_count < NET_PIPELINE_MIN;
    if (flags & NET_API_PIPELINED) return shallow || may_deepen(connection, frame);
    return shallow && flags & NET_API_PIPELINED_WITHOUT_QUOTAS &&
           state->charging == SHARD_CHARGE_NOTHING;
}

void pipeline_append(struct connection *connection, struct request *request)
{
    if (connection->request_count > 0)
        request->pipelined_bytes =
            last_of(connection)->pipelined_bytes + last_of(connection)->frame_bytes;
    list_append(&connection->requests, &request->link);
    connection->request_count++;
}
