/* describe_producers.c - DescribeProducers. Producer state changes with the append, so this does
 * not wait for a sync. */
#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "gen/describe_producers_request.h"
#include "gen/describe_producers_response.h"
#include "net/subrequest.h"

struct described {
    struct replica_item base;
    uint32_t cursor; /* Of log_producers_step(). */
    struct describe_producers_response_partition_response *out;
};

/* The topic whose partitions are being started. */
struct current_topic {
    const struct describe_producers_request_topic_request *in;
    struct describe_producers_response_topic_response *out;
};

static int32_t start_topic(struct request *request, void *response, void *state, int32_t t)
{
    const struct describe_producers_request *in = request->message;
    struct describe_producers_response *out = response;
    struct current_topic *topic = state;
    out->topics.items = replica_request_grow(request, out->topics.items, t, sizeof(*topic->out));
    if (out->topics.items == NULL) return 0;
    topic->in = &in->topics.items[t];
    topic->out = &out->topics.items[out->topics.count++];
    int32_t count = MAX(topic->in->partition_indexes.count, 0);
    wire_struct_defaults(&wire_describe_producers_response_topic_response_shape, topic->out);
    topic->out->name = topic->in->name;
    topic->out->partitions.items =
        broker_array(request, (size_t)count, sizeof(*topic->out->partitions.items));
    return count;
}

static int16_t described_locate(struct replica_item *base,
                                void *state,
                                int32_t p,
                                struct replica **out)
{
    struct described *item = container_of(base, struct described, base);
    struct current_topic *topic = state;
    struct node *node = node_of(base->request->shard);
    struct view name = topic->in->name;
    item->out = &topic->out->partitions.items[topic->out->partitions.count++];
    wire_struct_defaults(&wire_describe_producers_response_partition_response_shape, item->out);
    item->out->partition_index = topic->in->partition_indexes.items[p];
    if (topic_name_valid(name) && !auth_allows(base->request, AUTH_READ, AUTH_TOPIC, name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (!topic_name_valid(name)) {
        item->out->error_message = VIEW("the topic name is invalid");
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    const struct image_topic *known = image_topic(node->image, name);
    if (known == NULL) {
        item->out->error_message = VIEW("the topic does not exist");
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    int16_t error = replica_leader(node, known, item->out->partition_index, -1, out);
    if (error == KAFKA_NOT_LEADER_OR_FOLLOWER && *out != NULL &&
        partition_role((*out)->state) == PARTITION_FOLLOWER)
        return KAFKA_NONE;
    return error;
}

static bool producer_add(void *context, const struct log_producer *producer)
{
    struct described *item = context;
    struct describe_producers_response_producer_state *items =
        replica_request_grow(item->base.request, item->out->active_producers.items,
                             item->out->active_producers.count, sizeof(*items));
    if (items == NULL) return false;
    item->out->active_producers.items = items;
    struct describe_producers_response_producer_state *out =
        &items[item->out->active_producers.count++];
    wire_struct_defaults(&wire_describe_producers_response_producer_state_shape, out);
    out->producer_id = producer->producer_id;
    out->producer_epoch = producer->epoch;
    out->last_sequence = producer->last_sequence;
    out->last_timestamp = producer->last_timestamp_ms;
    out->coordinator_epoch = producer->coordinator_epoch;
    out->current_txn_start_offset = producer->txn_offset_first;
    slice_spend(item->base.request->shard, 1);
    return true;
}

static enum replica_step described_step(struct replica_item *base)
{
    struct described *item = container_of(base, struct described, base);
    int result = log_producers_step(base->wait.replica->log, &item->cursor, producer_add, item);
    if (!subrequest_limit_memory(base->request)) result = LOG_E_MEMORY;
    if (result != LOG_OK) return replica_item_fail(base, replica_error(result));
    return item->cursor == 0 ? REPLICA_STEP_DONE : REPLICA_STEP_MORE;
}

static void described_fail(struct replica_item *base, int16_t error)
{
    struct described *item = container_of(base, struct described, base);
    item->out->error_code = error;
    item->out->active_producers.count = 0;
}

void handle_describe_producers(struct shard *shard, struct request *request)
{
    static const struct replica_request_type type = {
        .item_bytes = sizeof(struct described),
        .state_bytes = sizeof(struct current_topic),
        .timeout_error = KAFKA_NOT_LEADER_OR_FOLLOWER,
        .followers_serve = true,
        .topic = start_topic,
        .locate = described_locate,
        .step = described_step,
        .fail = described_fail,
    };
    const struct describe_producers_request *in = request->message;
    replica_request_start(request, &type, in->topics.count, REPLICA_WAIT_MS);
}
