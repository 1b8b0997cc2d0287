/* scrape_leaders.c - ListOffsets requests for the high watermarks that consumer lag needs and that
 * this node does not have. The leader may be Dohle or Kafka. */
#include "broker/monitoring/scrape_inside.h"
#include "broker/shard/rpc.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"

/* Health checks share the HTTP thread, and their timeout is commonly one second. */
#define LEADER_TIMEOUT_MS 500
#define LATEST_OFFSET     (-1)

struct lookup {
    struct scrape_partition *partition; /* NULL once it is in a request. */
    struct rpc_target leader;
};

struct leader_call {
    struct rpc_call rpc;
    struct scrape *scrape; /* One reference. */
    struct list_offsets_request request;
};

static void read_topic(struct scrape *scrape,
                       const struct list_offsets_response_list_offsets_topic_response *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct list_offsets_response_list_offsets_partition_response *item =
            &topic->partitions.items[i];
        if (item->error_code != KAFKA_NONE) continue;
        struct scrape_partition *partition =
            scrape_partition(scrape, topic->name, item->partition_index);
        if (partition != NULL) partition->high_watermark = item->offset;
    }
}

static void call_done(struct rpc_call *rpc, enum kafka_error error, const void *message)
{
    struct scrape *scrape = container_of(rpc, struct leader_call, rpc)->scrape;
    const struct list_offsets_response *response = message;
    assert(scrape->calls > 0);
    scrape->calls--;
    if (error == KAFKA_NONE && !scrape->done)
        for (int32_t i = 0; i < response->topics.count; i++)
            read_topic(scrape, &response->topics.items[i]);
    scrape_release(scrape);
}

static bool same_leader(const struct lookup *a, const struct lookup *b)
{
    return a->leader.broker_id == b->leader.broker_id && a->leader.shard == b->leader.shard;
}

/* Send the lookups that have the leader of the first. Those of one topic are adjacent. */
static void send_call(struct scrape *scrape, struct lookup *lookups, uint32_t count)
{
    static const struct rpc_type type = {
        .api_key = API_LIST_OFFSETS, .version_min = 1, .version_max = 7};
    size_t matching = 0;
    for (uint32_t i = 0; i < count; i++)
        matching += same_leader(&lookups[i], lookups);
    struct leader_call *call = arena_get(&scrape->arena, sizeof(*call));
    struct list_offsets_request_list_offsets_topic *topics =
        arena_get(&scrape->arena, matching * sizeof(*topics));
    struct list_offsets_request_list_offsets_partition *item =
        arena_get(&scrape->arena, matching * sizeof(*item));
    if (call == NULL || topics == NULL || item == NULL) return;
    int32_t used = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct scrape_partition *partition = lookups[i].partition;
        if (partition == NULL || !same_leader(&lookups[i], lookups)) continue;
        if (used == 0 || !view_equal(topics[used - 1].name, partition->topic->node.key)) {
            topics[used].name = partition->topic->node.key;
            topics[used++].partitions.items = item;
        }
        topics[used - 1].partitions.count++;
        wire_struct_defaults(&wire_list_offsets_request_list_offsets_partition_shape, item);
        item->partition_index = partition->index;
        item->timestamp = LATEST_OFFSET;
        item++;
        lookups[i].partition = NULL;
    }
    call->scrape = scrape;
    call->request = (struct list_offsets_request){
        .replica_id = -1, .topics.items = topics, .topics.count = used};
    call->rpc = (struct rpc_call){.type = &type, .request = &call->request, .done = call_done};
    if (!rpc_send(scrape->node, lookups->leader, &call->rpc)) return;
    scrape->references++;
    scrape->calls++;
}

enum scrape_status scrape_leaders(struct scrape *scrape)
{
    struct lookup lookups[SCRAPE_STEP_ITEMS];
    uint32_t count = 0;
    int64_t now_ms = io_now_ms(scrape->node->io);
    if (scrape->wanted == NULL)
        return scrape->calls > 0 && now_ms < scrape->deadline_ms ? SCRAPE_WAITING : SCRAPE_DONE;
    for (; scrape->wanted != NULL && scrape->items < SCRAPE_STEP_ITEMS; scrape->items++) {
        struct scrape_topic *topic = scrape->wanted;
        struct scrape_partition *partition = topic->wanted;
        topic->wanted = partition->next_wanted;
        if (topic->wanted == NULL) scrape->wanted = topic->next_wanted;
        if (rpc_find_leader(scrape->node, topic->node.key, partition->index,
                            &lookups[count].leader) == KAFKA_NONE)
            lookups[count++].partition = partition;
    }
    for (uint32_t i = 0; i < count; i++)
        if (lookups[i].partition != NULL) send_call(scrape, &lookups[i], count - i);
    scrape->deadline_ms = now_ms + LEADER_TIMEOUT_MS;
    return SCRAPE_MORE;
}
