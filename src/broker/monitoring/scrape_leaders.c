/* scrape_leaders.c - the ListOffsets requests that consumer lag needs.
 *
 * The first round gets the high watermarks that this node does not have. The second gets the log
 * start offsets and the timestamps of the next records, for the commits that are behind and that
 * scrape_times() has left. A leader that does not know RecordTimes, such as Kafka, returns only the
 * former. */
#include "broker/monitoring/scrape_inside.h"
#include "broker/shard/rpc.h"
#include "core/record_times.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "gen/tags/record_times.h"

/* Health checks share the HTTP thread, and their timeout is commonly one second. */
#define HIGH_WATERMARKS_TIMEOUT_MS 500
#define TIMES_TIMEOUT_MS           300

/* How long a leader waits for tiered storage, during the scrape and after it. */
#define REMOTE_TIMEOUT_MS       100
#define REMOTE_LATER_TIMEOUT_MS 5000

#define LATEST_OFFSET   (-1)
#define EARLIEST_OFFSET (-2)

struct lookup {
    struct scrape_partition *partition; /* NULL once it is in a request. */
    struct rpc_target leader;
};

struct leader_call {
    struct rpc_call rpc;
    struct scrape *scrape; /* One reference. */
    struct node *node;
    struct rpc_target leader;
    enum scrape_round round;
    struct list_offsets_request request;
};

void scrape_want(struct scrape *scrape, struct scrape_partition *partition)
{
    struct scrape_topic *topic = partition->topic;
    if (topic->wanted == NULL) {
        topic->next_wanted = scrape->wanted;
        scrape->wanted = topic;
    }
    partition->next_wanted = topic->wanted;
    topic->wanted = partition;
}

static struct view times_request(struct scrape *scrape, const struct scrape_partition *partition)
{
    struct record_offset offsets[RECORD_TIMES_MAX];
    uint32_t count = 0;
    int64_t last_offset = -1;
    for (const struct scrape_commit *at = partition->commits; at != NULL; at = at->next)
        if (count < RECORD_TIMES_MAX && scrape_is_behind(partition, at) &&
            scrape_has_own_time(at, &last_offset))
            offsets[count++].offset = last_offset;
    return record_times_request_encode(&scrape->arena,
                                       record_offset_list(&scrape->arena, offsets, count));
}

/* True: a record is still being downloaded. */
static bool read_times(struct scrape *scrape, struct scrape_partition *partition, struct view tags)
{
    struct view times;
    struct record_time time;
    if (!record_times_read(tags, &times)) return false;
    partition->times = arena_copy(&scrape->arena, times);
    for (struct reader list = reader_of(times); record_time_next(&list, &time);)
        if (time.timestamp_ms == RECORD_TIME_PENDING) return true;
    return false;
}

/* Returns as read_times(). */
static bool read_topic(const struct leader_call *call,
                       const struct list_offsets_response_list_offsets_topic_response *topic)
{
    struct scrape_topic *owner = scrape_topic(call->scrape, topic->name);
    bool pending = false;
    for (int32_t i = 0; owner != NULL && i < topic->partitions.count; i++) {
        const struct list_offsets_response_list_offsets_partition_response *item =
            &topic->partitions.items[i];
        if (item->error_code != KAFKA_NONE) continue;
        struct scrape_partition *partition =
            scrape_partition_in(call->scrape, owner, item->partition_index);
        if (partition == NULL) continue;
        if (call->round == SCRAPE_HIGH_WATERMARKS) {
            partition->high_watermark = item->offset;
        } else {
            partition->log_start = item->offset;
            pending |= read_times(call->scrape, partition, item->tags);
        }
    }
    return pending;
}

static void later_call_done(struct rpc_call *rpc, enum kafka_error error, const void *message)
{
    scrape_release(container_of(rpc, struct leader_call, rpc)->scrape);
}

/* The leader keeps what it finds, and so has it for the next scrape. The call has a type of its
 * own, so that no scrape queues behind it. */
static void repeat_for_later(const struct leader_call *first)
{
    static const struct rpc_type type = {
        .api_key = API_LIST_OFFSETS, .version_min = 10, .version_max = 10};
    struct leader_call *call = arena_get(&first->scrape->arena, sizeof(*call));
    if (call == NULL) return;
    *call = *first;
    call->request.timeout_ms = REMOTE_LATER_TIMEOUT_MS;
    call->rpc =
        (struct rpc_call){.type = &type, .request = &call->request, .done = later_call_done};
    if (rpc_send(call->node, call->leader, &call->rpc)) call->scrape->references++;
}

static void call_done(struct rpc_call *rpc, enum kafka_error error, const void *message)
{
    const struct leader_call *call = container_of(rpc, struct leader_call, rpc);
    struct scrape *scrape = call->scrape;
    const struct list_offsets_response *response = message;
    bool pending = false;
    assert(scrape->calls[call->round] > 0);
    scrape->calls[call->round]--;
    if (error == KAFKA_NONE && !scrape->done && call->round == scrape->round)
        for (int32_t i = 0; i < response->topics.count; i++)
            pending |= read_topic(call, &response->topics.items[i]);
    if (pending) repeat_for_later(call);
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
        .api_key = API_LIST_OFFSETS, .version_min = 1, .version_max = 10};
    size_t matching = 0;
    for (uint32_t i = 0; i < count; i++)
        matching += same_leader(&lookups[i], lookups);
    struct leader_call *call = arena_get(&scrape->arena, sizeof(*call));
    struct list_offsets_request_list_offsets_topic *topics =
        arena_get(&scrape->arena, matching * sizeof(*topics));
    struct list_offsets_request_list_offsets_partition *item =
        arena_get(&scrape->arena, matching * sizeof(*item));
    if (call == NULL || topics == NULL || item == NULL) return;
    struct list_offsets_request_list_offsets_partition blank;
    wire_struct_defaults(&wire_list_offsets_request_list_offsets_partition_shape, &blank);
    blank.timestamp = scrape->round == SCRAPE_TIMES ? EARLIEST_OFFSET : LATEST_OFFSET;
    int32_t used = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct scrape_partition *partition = lookups[i].partition;
        if (partition == NULL || !same_leader(&lookups[i], lookups)) continue;
        if (used == 0 || !view_equal(topics[used - 1].name, partition->topic->node.key)) {
            topics[used].name = partition->topic->node.key;
            topics[used++].partitions.items = item;
        }
        topics[used - 1].partitions.count++;
        *item = blank;
        item->partition_index = partition->index;
        if (scrape->round == SCRAPE_TIMES) item->tags = times_request(scrape, partition);
        item++;
        lookups[i].partition = NULL;
    }
    *call = (struct leader_call){
        .scrape = scrape, .node = scrape->node, .leader = lookups->leader, .round = scrape->round};
    call->request = (struct list_offsets_request){.replica_id = -1,
                                                  .topics.items = topics,
                                                  .topics.count = used,
                                                  .timeout_ms = REMOTE_TIMEOUT_MS};
    call->rpc = (struct rpc_call){.type = &type, .request = &call->request, .done = call_done};
    if (!rpc_send(scrape->node, lookups->leader, &call->rpc)) return;
    scrape->references++;
    scrape->calls[scrape->round]++;
}

/* Wants some of the partitions in which a group is behind. */
static void want_times(struct scrape *scrape)
{
    for (; scrape->unasked != NULL && scrape->items < 8 * SCRAPE_STEP_ITEMS; scrape->items++) {
        struct scrape_partition *partition = scrape->unasked;
        const struct scrape_commit *commit = partition->commits;
        while (commit != NULL && !scrape_is_behind(partition, commit))
            commit = commit->next;
        if (commit != NULL) scrape_want(scrape, partition);
        scrape->unasked = partition->next_lagging;
    }
}

enum scrape_status scrape_leaders(struct scrape *scrape)
{
    struct lookup lookups[SCRAPE_STEP_ITEMS];
    uint32_t count = 0;
    int64_t now_ms = io_now_ms(scrape->node->io);
    if (scrape->unasked != NULL) {
        want_times(scrape);
        return SCRAPE_MORE;
    }
    if (scrape->wanted == NULL) {
        if (scrape->calls[scrape->round] > 0 && now_ms < scrape->deadline_ms) return SCRAPE_WAITING;
        if (scrape->round == SCRAPE_TIMES || scrape->lagging == NULL) return SCRAPE_DONE;
        scrape->round = SCRAPE_TIMES;
        scrape->unasked = scrape->lagging;
        return SCRAPE_MORE;
    }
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
    scrape->deadline_ms =
        now_ms + (scrape->round == SCRAPE_TIMES ? TIMES_TIMEOUT_MS : HIGH_WATERMARKS_TIMEOUT_MS);
    return SCRAPE_MORE;
}
