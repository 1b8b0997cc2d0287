/* share_response.c - the responses of ShareFetch and ShareAcknowledge. */
#include "broker/quota/quotas.h"
#include "broker/replica/replica_request.h"
#include "broker/share/share_inside.h"
#include "gen/share_acknowledge_response.h"
#include "net/subrequest.h"

_Static_assert(sizeof(struct share_acknowledge_response_node_endpoint) ==
                   sizeof(struct share_fetch_response_node_endpoint),
               "one layout");

static void convert_topic(struct request *request,
                          const struct share_fetch_response_share_fetchable_topic_response *in,
                          struct share_acknowledge_response_share_acknowledge_topic_response *out)
{
    out->topic_id = in->topic_id;
    out->partitions.items =
        broker_array(request, (size_t)in->partitions.count, sizeof(*out->partitions.items));
    for (int32_t p = 0; out->partitions.items != NULL && p < in->partitions.count; p++) {
        const struct share_fetch_response_partition_data *from = &in->partitions.items[p];
        out->partitions.items[out->partitions.count++] =
            (struct share_acknowledge_response_partition_data){
                .partition_index = from->partition_index,
                .error_code = from->acknowledge_error_code,
                .error_message = from->acknowledge_error_message,
                .current_leader.leader_id = from->current_leader.leader_id,
                .current_leader.leader_epoch = from->current_leader.leader_epoch,
        };
    }
}

/* A ShareAcknowledge response is a ShareFetch response without records. */
static void reply(struct request *request, struct share_fetch_response *response)
{
    if (request->api->key == API_SHARE_FETCH) {
        if (request->connection != NULL)
            quotas_share_fetch(node_of(request->shard), request, response);
        request_reply(request, response);
        return;
    }
    struct share_acknowledge_response out = {
        .error_code = response->error_code,
        .error_message = response->error_message,
        .acquisition_lock_timeout_ms = response->acquisition_lock_timeout_ms,
        .node_endpoints.items = (void *)response->node_endpoints.items,
        .node_endpoints.count = response->node_endpoints.count,
    };
    out.responses.items =
        broker_array(request, (size_t)response->responses.count, sizeof(*out.responses.items));
    for (int32_t t = 0; out.responses.items != NULL && t < response->responses.count; t++)
        convert_topic(request, &response->responses.items[t],
                      &out.responses.items[out.responses.count++]);
    request_reply(request, &out);
}

void share_refuse(struct request *request, enum kafka_error error, const char *message)
{
    struct share_fetch_response response = {.error_code = (int16_t)error,
                                            .error_message = view_of_string(message)};
    request_error(request, response.error_code);
    reply(request, &response);
}

static void name_leader(struct request *request,
                        struct share_item *item,
                        struct share_fetch_response *response)
{
    const struct image_topic *topic =
        image_topic_by_id(node_of(request->shard)->image, item->key.topic_id);
    struct replica_hint hint = replica_hint(request, topic, item->key.partition);
    struct share_fetch_response_node_endpoint *nodes = response->node_endpoints.items;
    item->out.current_leader.leader_id = hint.leader;
    item->out.current_leader.leader_epoch = hint.leader_epoch;
    if (hint.endpoint == NULL) return;
    for (int32_t i = 0; i < response->node_endpoints.count; i++)
        if (nodes[i].node_id == hint.leader) return;
    nodes = replica_request_grow(request, nodes, response->node_endpoints.count, sizeof(*nodes));
    if (nodes == NULL) return;
    response->node_endpoints.items = nodes;
    nodes[response->node_endpoints.count++] =
        (struct share_fetch_response_node_endpoint){.node_id = hint.leader,
                                                    .host = hint.endpoint->host,
                                                    .port = hint.endpoint->port,
                                                    .rack = hint.rack};
}

static void complete_item(struct request *request,
                          struct share_item *item,
                          struct share_fetch_response *response)
{
    struct share_fetch_response_partition_data *out = &item->out;
    out->partition_index = item->key.partition;
    out->error_message = out->acknowledge_error_message = VIEW_NULL;
    if (out->records.size > 0 && item->visit->request->subrequest != NULL)
        out->records = subrequest_value(item->visit->request->subrequest, out->records);
    if (out->error_code != KAFKA_NONE) request_error(request, out->error_code);
    if (out->acknowledge_error_code != KAFKA_NONE) {
        request_error(request, out->acknowledge_error_code);
        out->acknowledge_error_message =
            view_of_string(kafka_errors[out->acknowledge_error_code + 1].message);
    }
    if (out->error_code == KAFKA_NOT_LEADER_OR_FOLLOWER ||
        out->acknowledge_error_code == KAFKA_NOT_LEADER_OR_FOLLOWER)
        name_leader(request, item, response);
}

void share_respond(struct share_work *work)
{
    struct request *request = work->request;
    struct share_fetch_response response = {.error_message = VIEW_NULL};
    struct share_fetch_response_share_fetchable_topic_response *topic = NULL;
    struct share_fetch_response_partition_data *next =
        broker_array(request, work->item_count, sizeof(*next));
    response.responses.items = broker_array(request, work->item_count, sizeof(*topic));
    if (work->failed || request->arena.failed) {
        request_close(request, "not enough memory for the response to a share consumer");
        return;
    }
    response.acquisition_lock_timeout_ms =
        share_config_limits(node_of(request->shard), work->in->group_id).lock_ms;
    for (uint32_t i = 0; i < work->item_count; i++) {
        struct share_item *item = &work->items[i];
        if (!item->named && item->out.records.size == 0 && item->out.error_code == KAFKA_NONE)
            continue;
        if (topic == NULL || !uuid_equal(topic->topic_id, item->key.topic_id)) {
            topic = &response.responses.items[response.responses.count++];
            topic->topic_id = item->key.topic_id;
            topic->partitions.items = next;
        }
        complete_item(request, item, &response);
        *next++ = item->out;
        topic->partitions.count++;
    }
    reply(request, &response);
}
