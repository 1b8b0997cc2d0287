/* fetch_request.c - which partitions a Fetch is about, its own list or its session's (KIP-227), and
 * which shards own them. */
#include "gen/fetch_request.h"
#include "broker/api_error.h"
#include "broker/fetch/fetch.h"
#include "broker/quota/quotas.h"
#include "broker/raft/raft.h"
#include "broker/security/auth.h"
#include "broker/shard/shards.h"
#include "gen/fetch_response.h"
#include "gen/tags/fetch_ahead.h"

#define FETCH_SESSIONS_SINCE  7
#define ROUTES_PER_SLICE_UNIT 8u

static void fetch_refuse(struct request *request, int16_t error)
{
    struct fetch_response *response = request_response(request);
    if (response == NULL) {
        request_close(request, "not enough memory for a Fetch response");
        return;
    }
    response->error_code = error;
    request_error(request, error);
    request_reply(request, response);
}

/* Before it can take a follower's session slot or quota exemption. */
static void refuse_follower(struct request *request)
{
    struct api_error error = {node_api(node_of(request->shard), API_FETCH), request->version,
                              KAFKA_TOPIC_AUTHORIZATION_FAILED, &request->arena, false};
    struct fetch_response *response = broker_response(request);
    if (response == NULL) return;
    bool made = api_error_build(&error, request->message, response);
    response->error_code = KAFKA_NONE; /* As in Kafka, only the partitions have it. */
    request_error(request, error.code);
    broker_answer(request, response, made);
}

static uint32_t wanted_count(const struct fetch_request *in)
{
    uint32_t count = 0;
    for (int32_t t = 0; t < in->topics.count; t++)
        count += (uint32_t)MAX(in->topics.items[t].partitions.count, 0);
    return count;
}

static void wanted_from(const struct fetch_request_fetch_topic *topic,
                        const struct fetch_request_fetch_partition *in,
                        struct fetch_wanted *out)
{
    *out = (struct fetch_wanted){
        .topic_id = topic->topic_id,
        .name = topic->topic,
        .partition = in->partition,
        .max_bytes = in->partition_max_bytes,
        .fetch_offset = in->fetch_offset,
        .log_start_offset = in->log_start_offset,
        .leader_epoch = in->current_leader_epoch,
        .last_fetched_epoch = in->last_fetched_epoch,
    };
    uint32_t ahead;
    if (!fetch_ahead_read(in->tags, &ahead) || in->fetch_offset < 0 ||
        ahead > INT64_MAX - in->fetch_offset)
        return;
    out->unstored = ahead;
    out->fetch_offset += out->unstored;
}

/* The shard of a partition. False: its topic id is unknown, and `*owner` is this shard. */
static bool find_owner(const struct fetch *fetch,
                       const struct fetch_wanted *wanted,
                       uint32_t *owner)
{
    const struct node *node = fetch->node;
    struct view name = wanted->name;
    *owner = node->index;
    if (node->count == 1) return true;
    if (fetch->reader.by_topic_id) {
        const struct image_topic *topic = image_topic_by_id(node->image, wanted->topic_id);
        if (topic == NULL) return false;
        name = topic->name;
    }
    *owner = shards_owner(node, name, wanted->partition);
    return true;
}

/* ---- without a session ----------------------------------------------------------------------- */

/* Call `visit` for each partition of the request, in order, until it returns false. */
static bool each_wanted(struct fetch *fetch,
                        bool (*visit)(struct fetch *, const struct fetch_wanted *, uint32_t index))
{
    const struct fetch_request *in = fetch->request->message;
    uint32_t index = 0;
    for (int32_t t = 0; t < in->topics.count; t++) {
        for (int32_t p = 0; p < in->topics.items[t].partitions.count; p++) {
            struct fetch_wanted wanted;
            wanted_from(&in->topics.items[t], &in->topics.items[t].partitions.items[p], &wanted);
            if (!visit(fetch, &wanted, index++)) return false;
        }
    }
    slice_spend(fetch->node->shard, index / ROUTES_PER_SLICE_UNIT);
    return true;
}

static bool count_item(struct fetch *fetch, const struct fetch_wanted *wanted, uint32_t index)
{
    uint32_t owner;
    (void)find_owner(fetch, wanted, &owner);
    struct fetch_part *part = fetch_part_get(fetch, owner);
    if (part != NULL) part->item_capacity++;
    return part != NULL;
}

static bool add_item(struct fetch *fetch, const struct fetch_wanted *wanted, uint32_t index)
{
    uint32_t owner;
    (void)find_owner(fetch, wanted, &owner);
    struct fetch_part *part = fetch->parts[owner];
    if (part->items == NULL)
        part->items = arena_get(part->arena, part->item_capacity * sizeof(*part->items));
    if (part->items == NULL) return false;
    fetch_part_add(part, wanted)->rank = index;
    return true;
}

/* False: no memory. */
static bool route_request(struct fetch *fetch)
{
    return each_wanted(fetch, count_item) && each_wanted(fetch, add_item);
}

/* ---- with a session -------------------------------------------------------------------------- */

/* The functions of this section return false or NULL without memory. A change is allocated before
 * the session's index is changed, so the shards learn of everything that is in the index. */

static struct fetch_change *change_new(struct fetch *fetch, uint32_t owner)
{
    struct fetch_part *part = fetch_part_get(fetch, owner);
    return part == NULL ? NULL : arena_get(part->arena, sizeof(struct fetch_change));
}

static void change_queue(struct fetch *fetch,
                         struct fetch_change *change,
                         struct fetch_partition *partition)
{
    struct fetch_part *part = fetch->parts[partition->slice->node->index];
    change->partition = partition;
    *part->changes_end = change;
    part->changes_end = &change->next;
}

static struct fetch_partition *put_partition(struct fetch *fetch, const struct fetch_wanted *wanted)
{
    struct fetch_session *session = fetch->session;
    struct fetch_partition *partition = fetch_session_find(session, wanted);
    uint32_t owner = partition != NULL ? partition->slice->node->index : 0;
    bool placed = partition != NULL || find_owner(fetch, wanted, &owner);
    struct fetch_change *change = change_new(fetch, owner);
    if (change == NULL) return NULL;
    if (partition == NULL) partition = fetch_session_add(session, wanted, owner);
    if (partition == NULL) return NULL;
    if (!placed) list_append(&session->unplaced, &partition->unplaced);
    change->wanted = *wanted;
    change_queue(fetch, change, partition);
    return partition;
}

static bool put_wanted(struct fetch *fetch, const struct fetch_wanted *wanted, uint32_t index)
{
    return put_partition(fetch, wanted) != NULL;
}

static bool forget_partition(struct fetch *fetch, struct fetch_partition *partition)
{
    struct fetch_change *change = change_new(fetch, partition->slice->node->index);
    if (change == NULL) return false;
    fetch_session_remove(fetch->session, partition);
    change->forget = true;
    change_queue(fetch, change, partition);
    return true;
}

static bool forget_partitions(struct fetch *fetch)
{
    const struct fetch_request *in = fetch->request->message;
    for (int32_t t = 0; t < in->forgotten_topics_data.count; t++) {
        const struct fetch_request_forgotten_topic *topic = &in->forgotten_topics_data.items[t];
        struct fetch_wanted wanted = {.topic_id = topic->topic_id, .name = topic->topic};
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            wanted.partition = topic->partitions.items[p];
            struct fetch_partition *partition = fetch_session_find(fetch->session, &wanted);
            if (partition != NULL && !forget_partition(fetch, partition)) return false;
        }
    }
    return true;
}

/* Move the partitions whose topic ids have become known to their shards. The guessed shard changes
 * `wanted` and `rank` of such a partition only during a request, so they can be read here. */
static bool place_partitions(struct fetch *fetch)
{
    list_foreach (link, &fetch->session->unplaced) {
        struct fetch_partition *guessed = container_of(link, struct fetch_partition, unplaced);
        uint32_t owner;
        if (!find_owner(fetch, &guessed->wanted, &owner)) continue;
        list_remove(link);
        if (owner == guessed->slice->node->index) continue;
        struct fetch_partition *placed =
            forget_partition(fetch, guessed) ? put_partition(fetch, &guessed->wanted) : NULL;
        if (placed == NULL) return false;
        placed->rank = guessed->rank;
    }
    return true;
}

static bool route_session(struct fetch *fetch, struct fetch_session *session)
{
    fetch->session = session;
    fetch->waker = fetch_waker_hold(session->waker);
    fetch_waker_attach(fetch->waker, fetch);
    return place_partitions(fetch) && each_wanted(fetch, put_wanted) && forget_partitions(fetch);
}

/* ---- the request ----------------------------------------------------------------------------- */

static struct fetch_session_claim claim_of(const struct fetch *fetch)
{
    const struct fetch_request *in = fetch->request->message;
    bool has_sessions = fetch->reader.version >= FETCH_SESSIONS_SINCE;
    return (struct fetch_session_claim){
        .id = in->session_id,
        .epoch = has_sessions ? in->session_epoch : -1,
        .principal = auth_enabled(fetch->node) ? fetch->request->principal.name : VIEW_EMPTY,
        .by_topic_id = fetch->reader.by_topic_id,
        .privileged = fetch->reader.replica_id >= 0,
    };
}

/* A full fetch closes the session that it names. It gets a new one if it asks and there is room. */
static bool route_full(struct fetch *fetch, const struct fetch_session_claim *claim)
{
    fetch->full = true;
    if (claim->id != 0) fetch_cache_close(fetch->node, claim);
    struct fetch_session *session =
        claim->epoch == 0
            ? fetch_cache_open(fetch->node, claim, wanted_count(fetch->request->message))
            : NULL;
    if (session == NULL) return route_request(fetch);
    if (route_session(fetch, session)) return true;
    session->closed = true;
    fetch_detach(fetch, false);
    return route_request(fetch);
}

static void read_fields(struct fetch *fetch)
{
    struct request *request = fetch->request;
    const struct fetch_request *in = request->message;
    int32_t replica_id = request->version >= 15 ? in->replica_state.replica_id : in->replica_id;
    fetch->reader = (struct fetch_reader){
        .replica_id = MAX(replica_id, -1), /* Kafka reads to the log's end for -3, its own. */
        .replica_epoch = request->version >= 15 ? in->replica_state.replica_epoch : -1,
        .version = request->version,
        .by_topic_id = request->version >= 13,
        .read_committed = in->isolation_level == 1,
        .heals = replica_id < 0 && heal_fetch_present(in->tags),
    };
    int64_t broker_max = broker_setting_kept(fetch->node, &fetch->node->fetches->max_bytes);
    int64_t max = request->version >= 3 ? MAX(in->max_bytes, 0) : INT32_MAX;
    fetch->max_bytes = (uint32_t)MIN(max, broker_max);
    if (!fetch_is_from_broker(&fetch->reader))
        fetch->max_bytes = quotas_fetch_max(fetch->node, request, fetch->max_bytes);
    fetch->wait.min_bytes = MIN((uint32_t)MAX(in->min_bytes, 0), fetch->max_bytes);
}

void handle_fetch(struct shard *shard, struct request *request)
{
    if (request->listener->kind == WIRE_CONTROLLER) {
        assert(shard->index == 0); /* Only the first shard has connections of that listener. */
        raft_handle_fetch(shard, request);
        return;
    }
    const struct fetch_request *in = request->message;
    struct fetch *fetch = arena_take(&request->arena, sizeof(*fetch));
    struct fetch_part **parts = broker_array(request, shard->count, sizeof(parts[0]));
    if (fetch == NULL || parts == NULL) {
        request_close(request, "not enough memory for a Fetch request");
        return;
    }
    fetch_init(fetch, request);
    fetch->parts = parts;
    read_fields(fetch);
    if (fetch_is_from_broker(&fetch->reader) && !auth_is_broker(request)) {
        refuse_follower(request);
        return;
    }
    if (fetch->reader.replica_id >= 0) {
        uint32_t slot = (uint32_t)fetch->reader.replica_id % FETCHES_FOLLOWER_SLOTS;
        fetch->node->fetches->follower_fetch_ms[slot] = io_now_ms(fetch->node->io);
    }
    struct fetch_session_claim claim = claim_of(fetch);
    struct fetch_session *session = NULL;
    int16_t error =
        claim.epoch > 0 ? fetch_cache_resume(fetch->node, &claim, &session) : KAFKA_NONE;
    if (error != KAFKA_NONE)
        fetch_refuse(request, error);
    else if (session != NULL ? route_session(fetch, session) : route_full(fetch, &claim))
        fetch_start(fetch, in->max_wait_ms);
    else
        fetch_fail(fetch);
}
