/* write_markers.c - WriteTxnMarkers: a partition leader ends a producer's transaction.
 *
 * A request from outside the node goes to every shard. Each reports success for the partitions of
 * the others, and spread_join_markers() keeps the errors. */
#include "broker/coordinator/coordinator.h"
#include "broker/produce/verification.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "broker/shard/rpc.h"
#include "broker/shard/shards.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/write_txn_markers_request.h"
#include "gen/write_txn_markers_response.h"
#include "log/partition/producers_query.h"
#include "record/control.h"

struct marker_item {
    struct replica_item base;
    const struct write_txn_markers_request_writable_txn_marker *marker;
    int16_t *error_code;
    int64_t offset_end;   /* 0: not appended yet. */
    int32_t leader_epoch; /* Of the append. */
};

/* The topics of all markers form one sequence. */
struct cursor {
    bool authorized;
    int32_t marker_index, topic_next;
    const struct write_txn_markers_request_writable_txn_marker *marker;
    const struct write_txn_markers_request_writable_txn_marker_topic *in;
    struct write_txn_markers_response_writable_txn_marker_topic_result *out;
};

/* Kafka's coordinator may send several markers of one producer, and expects one result for all. */
static struct write_txn_markers_response_writable_txn_marker_result *result_for(
    struct request *request,
    struct write_txn_markers_response *out,
    int64_t producer_id)
{
    slice_spend(request->shard, (uint32_t)out->markers.count / 512);
    for (int32_t i = out->markers.count; i-- > 0;)
        if (out->markers.items[i].producer_id == producer_id) return &out->markers.items[i];
    out->markers.items = replica_request_grow(request, out->markers.items, out->markers.count,
                                              sizeof(*out->markers.items));
    if (out->markers.items == NULL) return NULL;
    out->markers.items[out->markers.count] =
        (struct write_txn_markers_response_writable_txn_marker_result){.producer_id = producer_id};
    return &out->markers.items[out->markers.count++];
}

static int32_t start_topic(struct request *request, void *response, void *state, int32_t t)
{
    const struct write_txn_markers_request *in = request->message;
    struct cursor *at = state;
    if (t == 0)
        at->authorized = rpc_is_local(request) ||
                         auth_probe(request, AUTH_ALTER, AUTH_CLUSTER, AUTH_CLUSTER_NAME) ||
                         auth_is_broker(request);
    for (; at->topic_next >= in->markers.items[at->marker_index].topics.count; at->marker_index++)
        at->topic_next = 0;
    at->marker = &in->markers.items[at->marker_index];
    at->in = &at->marker->topics.items[at->topic_next++];
    struct write_txn_markers_response_writable_txn_marker_result *result =
        result_for(request, response, at->marker->producer_id);
    if (result == NULL) return 0;
    result->topics.items =
        replica_request_grow(request, result->topics.items, result->topics.count, sizeof(*at->out));
    if (result->topics.items == NULL) return 0;
    int32_t count = at->in->partition_indexes.count;
    at->out = &result->topics.items[result->topics.count++];
    *at->out = (struct write_txn_markers_response_writable_txn_marker_topic_result){
        .name = at->in->name,
        .partitions.items =
            broker_array(request, (size_t)count, sizeof(*at->out->partitions.items)),
        .partitions.count = count,
    };
    return count;
}

static int16_t locate(struct replica_item *base, void *state, int32_t p, struct replica **out)
{
    struct marker_item *item = container_of(base, struct marker_item, base);
    struct node *node = node_of(base->request->shard);
    const struct cursor *at = state;
    int32_t partition = at->in->partition_indexes.items[p];
    at->out->partitions.items[p].partition_index = partition;
    item->error_code = &at->out->partitions.items[p].error_code;
    item->marker = at->marker;
    if (shards_owner(node, at->in->name, partition) != node->index) return KAFKA_NONE;
    if (!at->authorized) return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    const struct image_topic *topic = image_topic(node->image, at->in->name);
    if (topic == NULL || replica_get(node, topic, partition) == NULL)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (at->marker->producer_id < 0 || at->marker->producer_epoch < 0) return KAFKA_INVALID_REQUEST;
    return replica_leader(node, topic, partition, -1, out);
}

/* A result of log_append(). */
static int append(struct marker_item *item, struct replica *replica)
{
    struct node *node = replica->node;
    struct control_marker_batch batch = {
        .leader_epoch = partition_leader_epoch(replica->state),
        .producer_id = item->marker->producer_id,
        .producer_epoch = item->marker->producer_epoch,
        .timestamp_ms = io_wall_ms(node->io),
        .marker.commit = item->marker->transaction_result,
        .marker.coordinator_epoch = item->marker->coordinator_epoch,
    };
    struct log_append in = {
        .buf = buf_new(node->mem, CONTROL_MARKER_BYTES),
        .size_bytes = CONTROL_MARKER_BYTES,
        .leader_epoch = batch.leader_epoch,
        .wall_ms = batch.timestamp_ms,
        .origin = LOG_COORDINATOR,
        .produce_version = INT16_MAX,
        .marker_txn_version = item->marker->transaction_version >= 2 ? 2 : 0,
    };
    struct log_appended appended;
    if (in.buf == NULL) return LOG_E_MEMORY;
    control_marker_store(&batch, in.buf->data);
    int result = log_append(replica->log, &in, &appended);
    buf_release(in.buf);
    if (result != LOG_OK) return result;
    item->base.applied = true;
    item->offset_end = appended.offset_end;
    item->leader_epoch = batch.leader_epoch;
    replica_acknowledge(replica, appended.offset_end); /* EndTxn has returned. */
    verification_marker_appended(replica, batch.producer_id, batch.producer_epoch,
                                 in.marker_txn_version);
    coordinator_marker_appended(replica, batch.producer_id, batch.marker.commit);
    return LOG_OK;
}

/* A marker would take the offset of a restored record. A producer whose writes the topic has
 * refused needs none. Any other must wait until the restore has ended. */
static enum replica_step skip_during_restore(struct marker_item *item, struct replica *replica)
{
    struct log_producer known;
    if (log_producer_find(replica->log, item->marker->producer_id, &known) &&
        known.txn_offset_first >= 0)
        return replica_item_fail(&item->base, KAFKA_REQUEST_TIMED_OUT);
    verification_marker_appended(replica, item->marker->producer_id, item->marker->producer_epoch,
                                 item->marker->transaction_version >= 2 ? 2 : 0);
    return REPLICA_STEP_DONE;
}

static enum replica_step step(struct replica_item *base)
{
    struct marker_item *item = container_of(base, struct marker_item, base);
    struct replica *replica = base->wait.replica;
    if (item->offset_end > 0) {
        /* In a later epoch, the offset may hold another leader's record. */
        if (partition_leader_epoch(replica->state) != item->leader_epoch)
            return replica_item_fail(base, KAFKA_NOT_LEADER_OR_FOLLOWER);
        return log_high_watermark(replica->log) >= item->offset_end ? REPLICA_STEP_DONE
                                                                    : REPLICA_STEP_WAIT;
    }
    if (!coordinator_accepts_marker(replica->node, log_topic(replica->log), replica->partition))
        return replica_item_fail(base, KAFKA_NOT_LEADER_OR_FOLLOWER);
    if (replica_is_restoring(replica)) return skip_during_restore(item, replica);
    if (!partition_enough_in_sync(replica->state, replica_min_insync(replica)))
        return replica_item_fail(base, KAFKA_NOT_ENOUGH_REPLICAS);
    int result = append(item, replica);
    return result == LOG_OK || result == LOG_LATER ? REPLICA_STEP_WAIT
                                                   : replica_item_fail(base, replica_error(result));
}

static void fail(struct replica_item *base, int16_t error)
{
    *container_of(base, struct marker_item, base)->error_code = error;
}

void handle_write_txn_markers(struct shard *shard, struct request *request)
{
    static const struct replica_request_type type = {
        .item_bytes = sizeof(struct marker_item),
        .state_bytes = sizeof(struct cursor),
        .timeout_error = KAFKA_REQUEST_TIMED_OUT,
        .topic = start_topic,
        .locate = locate,
        .step = step,
        .fail = fail,
    };
    const struct write_txn_markers_request *in = request->message;
    struct node *node = node_of(shard);
    struct transaction_shared *shared = coordinator_shared(transaction_coordinator(node));
    int32_t topic_count = 0;
    for (int32_t i = 0; i < in->markers.count; i++)
        topic_count += in->markers.items[i].topics.count;
    replica_request_start(request, &type, topic_count,
                          (int32_t)broker_setting_kept(node, &shared->marker_timeout_ms));
}
