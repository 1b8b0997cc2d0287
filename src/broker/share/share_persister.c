/* share_persister.c - see share_persister.h. */
#include "broker/metadata/metadata.h"
#include "broker/share/share_inside.h"
#include "gen/write_share_group_state_response.h"

#define RETRY_FOR_MS   15000
#define BACKOFF_MIN_MS 10
#define BACKOFF_MAX_MS 1000

static const struct rpc_type types[] = {
    [SHARE_INITIALIZE] = {.api_key = API_INITIALIZE_SHARE_GROUP_STATE,   .version_max = 0},
    [SHARE_READ] = {.api_key = API_READ_SHARE_GROUP_STATE,         .version_max = 0},
    [SHARE_WRITE] = {.api_key = API_WRITE_SHARE_GROUP_STATE,        .version_max = 1},
    [SHARE_DELETE] = {.api_key = API_DELETE_SHARE_GROUP_STATE,       .version_max = 0},
    [SHARE_SUMMARY] = {.api_key = API_READ_SHARE_GROUP_STATE_SUMMARY, .version_max = 1},
};

static const struct share_state unavailable = {.error_code = KAFKA_COORDINATOR_NOT_AVAILABLE};

static void back_off(struct share_call *call)
{
    list_append(&share_shard(call->node)->retries, &call->link);
    shard_timer_set(call->node->shard, &call->retry, io_now_ms(call->node->io) + call->backoff_ms);
    call->backoff_ms = MIN(2 * call->backoff_ms, BACKOFF_MAX_MS);
}

static bool is_retriable(const struct share_call *call, int16_t error)
{
    if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) { /* The coordinator's metadata may lag. */
        const struct share_key *key = &call->request.state.key;
        const struct image_topic *topic = image_topic_by_id(call->node->image, key->topic_id);
        return topic != NULL && image_partition(topic, key->partition) != NULL;
    }
    return error == KAFKA_COORDINATOR_NOT_AVAILABLE || error == KAFKA_NOT_COORDINATOR ||
           error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS || error == KAFKA_REQUEST_TIMED_OUT ||
           error == KAFKA_NETWORK_EXCEPTION;
}

static void parse(const struct share_call *call,
                  const struct write_share_group_state_response *response,
                  struct share_state *out)
{
    if (response->results.count == 1 && response->results.items->partitions.count == 1) {
        out->key.topic_id = response->results.items->topic_id;
        share_codec_load(call->request.operation, SHARE_IN_RESPONSE,
                         response->results.items->partitions.items, out);
        if (share_key_compare(&out->key, &call->request.state.key) == 0 &&
            share_batches_valid(out->state_batches))
            return;
    }
    out->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
    out->error_message = VIEW("The share coordinator's response does not match the request.");
}

static void received(struct rpc_call *rpc, enum kafka_error error, const void *response)
{
    struct share_call *call = container_of(rpc, struct share_call, rpc);
    struct share_state result = {.error_code = (int16_t)error};
    if (error == KAFKA_NONE) parse(call, response, &result);
    if (!is_retriable(call, result.error_code))
        call->done(call, &result);
    else if (share_shard(call->node)->stopped)
        call->done(call, &unavailable);
    else
        back_off(call);
}

static void attempt(struct share_call *call)
{
    struct node *node = call->node;
    struct arena *scratch = &share_shard(node)->scratch;
    arena_reset(scratch);
    struct view key = share_coordinator_key(scratch, &call->request);
    if (!key.null && rpc_send_to_coordinator(node, VIEW(SHARE_STATE_TOPIC), key, &call->rpc))
        return;
    if (image_topic(node->image, VIEW(SHARE_STATE_TOPIC)) == NULL)
        metadata_auto_create(node, VIEW(SHARE_STATE_TOPIC), NULL);
    back_off(call);
}

static void retry_due(struct shard *shard, struct shard_timer *timer)
{
    struct share_call *call = container_of(timer, struct share_call, retry);
    list_remove(&call->link);
    if (io_now_ms(shard->io) >= call->until_ms || (call->wanted != NULL && !call->wanted(call)))
        call->done(call, &unavailable);
    else
        attempt(call);
}

bool share_call_start(struct node *node, struct share_call *call)
{
    if (share_shard(node)->stopped) return false;
    call->node = node;
    call->until_ms = io_now_ms(node->io) + RETRY_FOR_MS;
    call->backoff_ms = BACKOFF_MIN_MS;
    share_codec_store(call->request.operation, SHARE_IN_REQUEST, &call->request.state,
                      &call->partition);
    call->topic = (struct write_share_group_state_request_write_state_data){
        .topic_id = call->request.state.key.topic_id,
        .partitions.items = &call->partition,
        .partitions.count = 1};
    call->message = (struct write_share_group_state_request){
        .group_id = call->request.group, .topics.items = &call->topic, .topics.count = 1};
    call->message.tags = share_codec_store_tags(&call->request, call->tags);
    call->rpc = (struct rpc_call){
        .type = &types[call->request.operation], .request = &call->message, .done = received};
    shard_timer_init(&call->retry, retry_due);
    attempt(call);
    return true;
}

void share_calls_stop(struct share_shard *share)
{
    for (struct list *link; (link = list_pop(&share->retries)) != NULL;) {
        struct share_call *call = container_of(link, struct share_call, link);
        shard_timer_cancel(&call->retry);
        call->done(call, &unavailable);
    }
}
