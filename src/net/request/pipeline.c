/* pipeline.c - whether a connection's next request may start while earlier ones are in flight.
 *
 * Only consecutive Produce requests, or consecutive Heartbeats, run together. A Produce request
 * stays in flight until its commit ends, and librdkafka sends one for each partition. A limit of N
 * requests would therefore allow only N batches per commit, however long the sync takes, and the
 * rest would queue in the socket. So memory is the limit. Pipelines that wait, whatever for, leave
 * a part of the receive budget to the first request of each connection.
 *
 * Each event of a log also visits every request that waits for it, so those for one partition are
 * limited too. They are counted by a hash of their first partition. */
#include "gen/produce_request.h"
#include "net/limits/receive_budget.h"
#include "net/request/requests.h"

/* Of a partition in a request, including a subrequest's copy. */
#define PART_OVERHEAD_BYTES 1024U
#define SLOT_REQUESTS_MAX   256U

/* Up to NET_PIPELINE_MIN requests may always start while the node's take less than this. */
#define SHALLOW_ROOM_MIN_BYTES (UINT64_C(2) * 1024 * 1024)

static uint64_t overhead_bytes(const struct shard *shard)
{
    return (uint64_t)shard->requests->count * NET_REQUEST_OVERHEAD_BYTES +
           shard->requests->deep_parts * PART_OVERHEAD_BYTES + shard->requests->waiting_bytes;
}

void pipeline_publish(struct shard *shard)
{
    budget_set(&shard->budget->overhead, overhead_bytes(shard));
}

/* By the requests of all shards. */
static uint64_t used_bytes(const struct shard *shard)
{
    const struct receive_budget *budget = shard->budget;
    return budget_total(&budget->bytes) + budget_others(&budget->overhead) + overhead_bytes(shard);
}

static uint64_t limit_bytes(const struct shard *shard)
{
    return shard->budget->bytes.limit > 0 ? shard->budget->bytes.limit : NET_RECEIVE_BUDGET_BYTES;
}

/* Deep pipelines stop at half of the limit, so they leave room for these. */
static bool may_pipeline(const struct shard *shard)
{
    return used_bytes(shard) < MAX(limit_bytes(shard) / 8 * 5, SHALLOW_ROOM_MIN_BYTES);
}

/* A quota on request time acts only after a response, so everything in flight exceeds it. */
static bool may_deepen(const struct connection *connection, struct view frame)
{
    const struct shard *shard = connection->shard;
    const struct request *last = connection_last_request(connection);
    bool quotas = shard->runtime->charging == SHARD_CHARGE_TIME;
    uint64_t bytes = last->pipelined_bytes + last->frame_bytes + frame.size -
                     connection_first_request(connection)->pipelined_bytes;
    if (connection->request_count >= NET_PIPELINE_MAX || (quotas && connection->muted_ms > 0))
        return false;
    if (last->deep_parts > 0 &&
        shard->requests->deep_requests[last->deep_slot] >= SLOT_REQUESTS_MAX)
        return false;
    return bytes <= (quotas ? NET_PIPELINE_QUOTA_BYTES : NET_PIPELINE_BYTES) &&
           used_bytes(shard) < limit_bytes(shard) / 2;
}

/* Heartbeats run together because their group may be on another shard, which then handles those of
 * one iteration at once. With quotas, each waits for the response before it and its throttling. */
bool pipeline_admits(const struct connection *connection, struct view frame)
{
    const struct shard *shard = connection->shard;
    assert(connection->request_count > 0);
    const struct request *last = connection_last_request(connection);
    if (frame.size < 2 || last->offloaded || last->exclusive) return false;
    if ((int16_t)load_be16(frame.data) != last->api->key) return false; /* All have this key. */
    uint8_t flags = shard->runtime->handlers[last->api->key]->flags;
    bool shallow = connection->request_count < NET_PIPELINE_MIN;
    if (flags & NET_API_PIPELINED)
        return shallow ? may_pipeline(shard) : may_deepen(connection, frame);
    return shallow && flags & NET_API_PIPELINED_WITHOUT_QUOTAS &&
           shard->runtime->charging == SHARD_CHARGE_NOTHING;
}

void pipeline_append(struct connection *connection, struct request *request)
{
    if (connection->request_count > 0)
        request->pipelined_bytes = connection_last_request(connection)->pipelined_bytes +
                                   connection_last_request(connection)->frame_bytes;
    list_append(&connection->requests, &request->link);
    connection->request_count++;
}

void pipeline_charge(struct request *request)
{
    struct requests *all = request->shard->requests;
    const struct produce_request *in = request->message;
    for (int32_t t = 0; t < in->topic_data.count; t++) {
        const struct produce_request_topic_produce_data *topic = &in->topic_data.items[t];
        if (topic->partition_data.count <= 0) continue;
        if (request->deep_parts == 0)
            request->deep_slot =
                (uint8_t)(map_hash(0, topic->name) +
                          map_hash(0, view_of(&topic->topic_id, sizeof(topic->topic_id))) +
                          (uint32_t)topic->partition_data.items[0].index);
        request->deep_parts += (uint32_t)topic->partition_data.count;
    }
    all->deep_parts += request->deep_parts;
    all->deep_requests[request->deep_slot] += request->deep_parts > 0;
}

void request_allow_frame_release(struct request *request, uint32_t partition_count)
{
    assert(request->frame == REQUEST_FRAME_KEPT && request->subrequest == NULL);
    assert(partition_count >= request->deep_parts); /* Those are counted already. */
    uint64_t bytes = (uint64_t)(partition_count - request->deep_parts) * PART_OVERHEAD_BYTES +
                     request->arena.used_bytes;
    request->frame = REQUEST_FRAME_RELEASABLE;
    /* It never counts for more than if it had kept its frame. */
    request->waiting_bytes = (uint32_t)MIN(bytes, request->frame_bytes);
    request->shard->requests->waiting_bytes += request->waiting_bytes;
}

void pipeline_release(struct request *request)
{
    struct requests *all = request->shard->requests;
    assert(all->deep_parts >= request->deep_parts && all->deep_requests[request->deep_slot] > 0);
    all->deep_parts -= request->deep_parts;
    all->deep_requests[request->deep_slot]--;
}
