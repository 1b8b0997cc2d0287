/* pipeline.c - whether a connection's next request may start while earlier ones are in flight.
 *
 * Produce requests keep their order themselves, so consecutive ones always run together. Any other
 * request starts when those before it are applied (request_applied), if it is of their kind.
 *
 * A request that writes stays in flight until its commit ends. A limit of N requests would
 * therefore allow only N for each commit, however long the sync takes, and the rest would queue in
 * the socket. So memory is the limit. Pipelines that wait, whatever for, leave a part of the
 * receive budget to the first request of each connection.
 *
 * Each event of a log also visits every Produce request that waits for it, so those for one
 * partition are limited too. They are counted by a hash of their first partition. */
#include "gen/produce_request.h"
#include "net/limits/receive_budget.h"
#include "net/request/requests.h"
#include "net/subrequest.h"

_Static_assert(NET_PIPELINE_MAX <= UINT16_MAX, "a connection counts its requests in 16 bits");

/* Of a partition in a request, including a subrequest's copy. */
#define PART_OVERHEAD_BYTES 1024U
#define SLOT_REQUESTS_MAX   256U

/* The frames in flight of a connection's other requests. Their partitions take many times their
 * size on the wire, in memory and in time. A thousand commits of one partition still fit. */
#define OTHER_BYTES_MAX (64U * 1024U)

/* For so long after a mute, a connection pipelines only Produce requests. */
#define THROTTLED_MS 1000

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

/* The connection's frames in flight, if this one started. */
static uint64_t bytes_with(const struct connection *connection, struct view frame)
{
    const struct request *last = connection_last_request(connection);
    return last->pipelined_bytes + last->frame_bytes + frame.size -
           connection_first_request(connection)->pipelined_bytes;
}

/* A quota on request time acts only after a response, so everything in flight exceeds it. */
static bool may_deepen(const struct connection *connection, struct view frame)
{
    const struct shard *shard = connection->shard;
    const struct request *last = connection_last_request(connection);
    bool quotas = shard->runtime->charging == SHARD_CHARGE_TIME;
    if (connection->request_count >= NET_PIPELINE_MAX) return false;
    if (quotas && connection->muted_ms > 0 &&
        runtime_api_has(shard, last->api->key, NET_API_PIPELINED))
        return false;
    if (last->deep_parts > 0 &&
        shard->requests->deep_requests[last->deep_slot] >= SLOT_REQUESTS_MAX)
        return false;
    return bytes_with(connection, frame) <=
               (quotas ? NET_PIPELINE_QUOTA_BYTES : NET_PIPELINE_BYTES) &&
           used_bytes(shard) < limit_bytes(shard) / 2;
}

/* The mutes of requests that are in flight together overlap, and each has an upper limit. */
static bool was_just_throttled(const struct connection *connection)
{
    return connection->muted_ms > 0 &&
           io_now_ms(connection->shard->io) < connection->muted_until_ms + THROTTLED_MS;
}

/* Requests that are applied at once may share a trip to another shard, which handles them in order.
 * With quotas, each waits for the one before it, which may throttle the connection. */
static bool keeps_order(const struct connection *connection, int16_t key)
{
    const struct shard *shard = connection->shard;
    int16_t last_key = connection_last_request(connection)->api->key;
    if (key == last_key && runtime_api_has(shard, key, NET_API_PIPELINED)) return true;
    if (was_just_throttled(connection)) return false;
    if (key != last_key)
        return connection->unapplied_count == 0 &&
               runtime_api_has(shard, key, NET_API_FOR_COORDINATOR) &&
               runtime_api_has(shard, last_key, NET_API_FOR_COORDINATOR);
    return connection->unapplied_count == 0 ||
           (runtime_api_has(shard, key, NET_API_PIPELINED_WITHOUT_QUOTAS) &&
            connection->unapplied_count < NET_PIPELINE_MIN &&
            shard->runtime->charging == SHARD_CHARGE_NOTHING);
}

bool pipeline_admits(const struct connection *connection, struct view frame)
{
    assert(connection->request_count > 0);
    assert(connection->unapplied_count <= connection->request_count);
    const struct request *last = connection_last_request(connection);
    if (frame.size < 2 || last->offloaded || last->exclusive) return false;
    int16_t key = (int16_t)load_be16(frame.data);
    if (!keeps_order(connection, key)) return false;
    if (!runtime_api_has(connection->shard, key, NET_API_PIPELINED) &&
        bytes_with(connection, frame) > OTHER_BYTES_MAX)
        return false;
    return connection->request_count < NET_PIPELINE_MIN ? may_pipeline(connection->shard)
                                                        : may_deepen(connection, frame);
}

/* ---- applied requests ------------------------------------------------------------------------ */

void pipeline_advance(struct request *request)
{
    struct connection *connection = request->connection;
    assert(!request->applied && connection->unapplied_count > 0);
    request->applied = true;
    connection->unapplied_count--;
    if (connection->holds & CONNECTION_IN_PROCESS) connection_resume(connection);
}

/* The limits must see the memory that a waiting request has taken beside its frame. */
static void count_waiting(struct request *request, size_t size_bytes)
{
    uint32_t bytes = (uint32_t)MIN(size_bytes, (size_t)(UINT32_MAX - request->waiting_bytes));
    request->waiting_bytes += bytes;
    request->shard->requests->waiting_bytes += bytes;
}

void pipeline_count_waiting(struct request *request)
{
    size_t bytes = request->arena.used_bytes;
    for (const struct request_attachment *each = request->attachments; each != NULL;
         each = each->next)
        bytes += each->size_bytes;
    if (request->frame == REQUEST_FRAME_KEPT && bytes > request->waiting_bytes)
        count_waiting(request, bytes - request->waiting_bytes);
}

/* The subrequest's response comes after this message, so the parent is alive. */
static void on_subrequest_applied(void *owner, struct letter *letter)
{
    struct subrequest *subrequest = container_of(letter, struct subrequest, applied_transfer);
    assert(owner == subrequest->origin);
    if (subrequest->parent->connection != NULL)
        count_waiting(subrequest->parent, subrequest->applied_bytes);
    request_applied(subrequest->parent);
}

void request_applied(struct request *request)
{
    struct subrequest *subrequest = request->subrequest;
    if (request->later_parts > 0) {
        request->later_parts--;
        return;
    }
    if (request->applied || request->exclusive || request->throttle_ms > 0) return;
    if (request->connection != NULL) {
        if (request->frame == REQUEST_FRAME_KEPT) count_waiting(request, request->arena.used_bytes);
        pipeline_advance(request);
    } else if (subrequest != NULL && request->connection_id != 0) {
        request->applied = true;
        subrequest->applied_bytes = request->arena.used_bytes;
        subrequest->applied_transfer.open = on_subrequest_applied;
        runtime_send(request->shard, subrequest->origin, &subrequest->applied_transfer);
    }
}

/* ---- Produce --------------------------------------------------------------------------------- */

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
