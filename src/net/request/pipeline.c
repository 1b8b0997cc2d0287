/* pipeline.c - whether a connection's next request may start while earlier ones are in flight.
 *
 * Only consecutive Produce requests, or consecutive Heartbeats, run together. A Produce request
 * stays in flight until its commit ends, and librdkafka sends one for each partition. A limit of N
 * requests would therefore allow only N batches per commit, however long the sync takes, and the
 * rest would queue in the socket. So beyond NET_PIPELINE_MIN requests, memory is the limit.
 *
 * Each event of a log also visits every request that waits for it, so those for one partition are
 * limited too. They are counted by a hash of their first partition. */
#include "gen/api/keys.h"
#include "gen/produce_request.h"
#include "net/limits/receive_budget.h"
#include "net/request/requests.h"

/* Of a partition in a request, including a subrequest's copy. */
#define PART_OVERHEAD_BYTES 1024U
#define SLOT_REQUESTS_MAX   256U

static uint64_t overhead_bytes(const struct shard *shard)
{
    return (uint64_t)shard->requests->count * NET_REQUEST_OVERHEAD_BYTES +
           shard->requests->deep_parts * PART_OVERHEAD_BYTES;
}

void pipeline_publish(struct shard *shard)
{
    budget_set(&shard->budget->overhead, overhead_bytes(shard));
}

/* Half of the receive budget stays free for the first requests of all connections. */
static bool node_has_room(const struct shard *shard)
{
    const struct receive_budget *budget = shard->budget;
    uint64_t limit = budget->bytes.limit;
    uint64_t used =
        budget_total(&budget->bytes) + budget_others(&budget->overhead) + overhead_bytes(shard);
    return used < (limit > 0 ? limit : NET_RECEIVE_BUDGET_BYTES) / 2;
}

/* A quota acts only after a response, so everything in flight exceeds it unchecked. */
static bool may_deepen(const struct connection *connection, struct view frame)
{
    const struct shard *shard = connection->shard;
    const struct request *last = connection_last_request(connection);
    bool quotas = shard->runtime->charging != SHARD_CHARGE_NOTHING;
    uint64_t bytes = last->pipelined_bytes + last->frame_bytes + frame.size -
                     connection_first_request(connection)->pipelined_bytes;
    if (connection->request_count >= NET_PIPELINE_MAX || (quotas && connection->muted_ms > 0))
        return false;
    if (last->deep_parts > 0 &&
        shard->requests->deep_requests[last->deep_slot] >= SLOT_REQUESTS_MAX)
        return false;
    return bytes <= (quotas ? NET_PIPELINE_QUOTA_BYTES : NET_PIPELINE_BYTES) &&
           node_has_room(shard);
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
    if (flags & NET_API_PIPELINED) return shallow || may_deepen(connection, frame);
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
    if (request->api->key != API_PRODUCE) return;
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

void pipeline_release(struct request *request)
{
    struct requests *all = request->shard->requests;
    assert(all->deep_parts >= request->deep_parts && all->deep_requests[request->deep_slot] > 0);
    all->deep_parts -= request->deep_parts;
    all->deep_requests[request->deep_slot]--;
}
