/* share_bulk.c - see share_bulk.h. */
#include "broker/share/share_bulk.h"

#include "broker/share/share_inside.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"

#define CALLS_MAX 32u

struct worker {
    struct share_bulk *bulk;
    struct share_bulk_item *item;
    struct share_call call;
    int64_t finished; /* The start offset plus the finished records after it. */
    struct rpc_call rpc;
    struct list_offsets_request request;
    struct list_offsets_request_list_offsets_topic topic;
    struct list_offsets_request_list_offsets_partition partition;
    char name[TOPIC_NAME_MAX];
};

void share_bulk_add(struct share_bulk *bulk,
                    struct share_key key,
                    int64_t start_offset,
                    void *context)
{
    size_t count = bulk->count;
    if ((count & (count - 1)) == 0) {
        void *grown = arena_take(bulk->arena, MAX(2 * count, 1) * sizeof(*bulk->items));
        if (grown == NULL) return;
        bulk->items = count > 0 ? memcpy(grown, bulk->items, count * sizeof(*bulk->items)) : grown;
    }
    bulk->items[bulk->count++] = (struct share_bulk_item){.key = key,
                                                          .start_offset = start_offset,
                                                          .lag = -1,
                                                          .error = KAFKA_COORDINATOR_NOT_AVAILABLE,
                                                          .context = context};
}

static void release(struct share_bulk *bulk)
{
    if (--bulk->pending > 0) return;
    for (uint32_t i = 0; i < bulk->count && bulk->error == KAFKA_NONE; i++)
        bulk->error = bulk->items[i].error;
    bulk->done(bulk);
}

static bool call_wanted(struct share_call *call)
{
    struct share_bulk *bulk = container_of(call, struct worker, call)->bulk;
    return bulk->wanted == NULL || bulk->wanted(bulk);
}

/* A worker whose call has timed out gives up, which bounds the time of the whole bulk. */
static void take_next(struct worker *w)
{
    struct share_bulk *bulk = w->bulk;
    bool timed_out = w->item != NULL && w->item->error == KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (bulk->next < bulk->count && !timed_out && call_wanted(&w->call)) {
        w->item = &bulk->items[bulk->next++];
        w->call.request.state = (struct share_state){.key = w->item->key,
                                                     .state_epoch = bulk->state_epoch,
                                                     .start_offset = w->item->start_offset};
        if (share_call_start(bulk->node, &w->call)) return;
    }
    release(bulk);
}

static void end_received(struct rpc_call *rpc, enum kafka_error error, const void *response)
{
    struct worker *w = container_of(rpc, struct worker, rpc);
    const struct list_offsets_response *out = response;
    w->item->error = (int16_t)(error != KAFKA_NONE ? error : KAFKA_UNKNOWN_SERVER_ERROR);
    if (out != NULL && out->topics.count == 1 && out->topics.items->partitions.count == 1) {
        int64_t end = out->topics.items->partitions.items->offset;
        w->item->error = out->topics.items->partitions.items->error_code;
        if (w->item->error == KAFKA_NONE) w->item->lag = end > w->finished ? end - w->finished : 0;
    }
    take_next(w);
}

static enum kafka_error request_end(struct worker *w)
{
    static const struct rpc_type type = {
        .api_key = API_LIST_OFFSETS, .version_min = 5, .version_max = 7};
    struct node *node = w->bulk->node;
    const struct image_topic *topic = image_topic_by_id(node->image, w->item->key.topic_id);
    struct rpc_target target;
    if (topic == NULL || topic->name.size > sizeof(w->name))
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    enum kafka_error error = rpc_find_leader(node, topic->name, w->item->key.partition, &target);
    if (error != KAFKA_NONE) return error;
    w->partition.partition_index = w->item->key.partition;
    w->partition.timestamp = w->partition.current_leader_epoch = -1;
    w->topic.name = view_of(memcpy(w->name, topic->name.data, topic->name.size), topic->name.size);
    w->topic.partitions.items = &w->partition;
    w->topic.partitions.count = 1;
    w->request = (struct list_offsets_request){
        .replica_id = -1, .topics.items = &w->topic, .topics.count = 1};
    w->rpc = (struct rpc_call){.type = &type, .request = &w->request, .done = end_received};
    return rpc_send(node, target, &w->rpc) ? KAFKA_NONE : KAFKA_LEADER_NOT_AVAILABLE;
}

static void call_done(struct share_call *call, const struct share_state *result)
{
    struct worker *w = container_of(call, struct worker, call);
    w->item->error = result->error_code;
    if (result->error_code == KAFKA_NONE && w->bulk->operation == SHARE_SUMMARY) {
        w->item->start_offset = result->start_offset;
        w->item->leader_epoch = result->leader_epoch;
        if (w->bulk->with_lag && result->start_offset >= 0 &&
            result->delivery_complete_count >= 0) {
            w->finished =
                MIN(result->start_offset, INT64_MAX - INT32_MAX) + result->delivery_complete_count;
            w->item->error = (int16_t)request_end(w);
            if (w->item->error == KAFKA_NONE) return;
        }
    }
    take_next(w);
}

void share_bulk_run(struct share_bulk *bulk)
{
    bulk->pending = 1;
    for (uint32_t i = 0; i < CALLS_MAX && bulk->next < bulk->count; i++) {
        struct worker *w = arena_get(bulk->arena, sizeof(*w));
        if (w == NULL) break;
        w->bulk = bulk;
        w->call = (struct share_call){.request.operation = bulk->operation,
                                      .request.group = bulk->group,
                                      .done = call_done,
                                      .wanted = call_wanted};
        bulk->pending++;
        take_next(w);
    }
    release(bulk);
}

bool share_bulk_lock(struct share_bulk *bulk)
{
    struct map *locks = &share_shard(bulk->node)->bulk_locks;
    bulk->lock.key = bulk->group;
    return map_find(locks, bulk->group) == NULL && map_insert(locks, &bulk->lock);
}

void share_bulk_unlock(struct share_bulk *bulk)
{
    struct map *locks = &share_shard(bulk->node)->bulk_locks;
    map_remove(locks, &bulk->lock);
    if (locks->count == 0) map_free(locks);
}
