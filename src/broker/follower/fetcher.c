/* fetcher.c - the requests to one leader: an incremental fetch session (KIP-227), and ListOffsets
 * for partitions that are out of range or in tiered storage.
 *
 * The next fetch waits until the previous response is written, which bounds memory. A request costs
 * O(partitions that changed); only a new session lists them all.
 *
 * No request can end a long poll, but a new partition must not wait for that. So the fetcher goes
 * on with a new session on a spare connection, once that has responded. The first connection stays
 * open and becomes the spare, and its response is discarded. */
#include <stdio.h>

#include "broker/follower/follower_inside.h"
#include "broker/outbound.h"
#include "gen/api_versions_request.h"
#include "gen/fetch_request.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "gen/tags/fetch_ahead.h"
#include "gen/tags/fetch_unsent.h"
#include "log/directory/activity.h"
#include "log/log_stored_start.h"

#define FETCH_VERSION_MIN           13 /* Topic ids. */
#define FETCH_VERSION_MAX           17
#define FETCH_REPLICA_STATE_SINCE   15
#define LIST_OFFSETS_VERSION_MIN    4 /* Leader epochs. */
#define LIST_OFFSETS_VERSION_MAX    9 /* The highest remote offset. */
#define LIST_OFFSETS_LATEST         (-1)
#define LIST_OFFSETS_EARLIEST       (-2)
#define LIST_OFFSETS_EARLIEST_LOCAL (-4)
#define LIST_OFFSETS_LATEST_TIERED  (-5)

/* After this, partitions on a slow disk leave the session so that the others continue. */
#define SYNC_WAIT_MS       500
#define FAILURE_BACKOFF_MS 50

/* The longest wait of a fetch that adds a new partition, or while the spare connection is busy. */
#define SHORT_POLL_MS 25

/* The leader visits every partition that is behind, however small the response is. */
#define CATCH_UP_PARTITION_BYTES (INT64_C(16) * 1024)
#define CATCH_UP_FIRST_BYTES     (INT64_C(256) * 1024)

/* False: no memory. */
static bool open_client(struct node *node,
                        enum fetcher_kind kind,
                        uint32_t slot,
                        struct net_client **out)
{
    char client_id[sizeof("broker--2147483648-fetcher-4294967295-catch-up")];
    (void)snprintf(client_id, sizeof(client_id), "broker-%d-fetcher-%u%s", node->options.node_id,
                   slot * node->count + node->index, kind == FETCHER_CATCH_UP ? "-catch-up" : "");
    /* The first batch is sent whole, however large it is. */
    int64_t max_bytes = MAX(broker_setting_number(node, "replica.fetch.response.max.bytes"), 1) +
                        broker_setting_number(node, "socket.request.max.bytes");
    struct net_client_options options = {.client_id = client_id,
                                         .response_max_bytes = (uint32_t)MIN(max_bytes, INT32_MAX)};
    return outbound_open(node, options, out) == 0;
}

struct fetcher *fetcher_new(struct node *node,
                            struct followers *all,
                            int32_t leader,
                            enum fetcher_kind kind,
                            uint32_t slot)
{
    struct fetcher *fetcher = mem_get(node->mem, sizeof(*fetcher));
    if (fetcher == NULL) return NULL;
    if (!open_client(node, kind, slot, &fetcher->client))
        return mem_put(node->mem, fetcher, sizeof(*fetcher));
    fetcher->call = &fetcher->calls[0];
    fetcher->spare_call = &fetcher->calls[1];
    fetcher->node = node;
    fetcher->all = all;
    fetcher->leader = leader;
    fetcher->kind = kind;
    fetcher->slot = slot;
    fetcher->retry_ms = fetcher->interrupt_ms = INT64_MAX;
    list_init(&fetcher->feed.link);
    list_init(&fetcher->members);
    list_init(&fetcher->changed);
    list_init(&fetcher->syncing);
    list_init(&fetcher->delayed);
    list_init(&fetcher->out_of_range);
    list_init(&fetcher->listing);
    list_append(&all->fetchers, &fetcher->link);
    return fetcher;
}

static void end_task(struct fetcher *fetcher)
{
    if (fetcher->task != NULL) io_device_end(fetcher->task);
    fetcher->task = NULL;
}

void fetcher_free(struct fetcher *fetcher)
{
    end_task(fetcher);
    list_foreach (link, &fetcher->members) {
        struct follower *follower = container_of(link, struct follower, member);
        follower_stop(follower, follower->wait.replica);
    }
    net_client_close(fetcher->client);
    net_client_close(fetcher->spare);
    list_remove(&fetcher->feed.link);
    list_remove(&fetcher->link);
    mem_put(fetcher->node->mem, fetcher, sizeof(*fetcher));
}

static size_t length_of(const struct list *list)
{
    size_t count = 0;
    list_foreach (link, list)
        count++;
    return count;
}

/* NULL unless the partition is a member whose log is usable. */
static struct follower *member_of(struct fetcher *fetcher, struct uuid topic_id, int32_t partition)
{
    const struct replica *replica = replica_find(fetcher->node, topic_id, partition);
    if (replica == NULL || replica->follower == NULL || replica->follower->fetcher != fetcher)
        return NULL;
    if (log_is_ready(replica->log)) return replica->follower;
    fetcher->session_stale = true; /* Its part of the response is dropped. */
    return NULL;
}

static void fail(struct fetcher *fetcher, const char *problem)
{
    int64_t wait_ms = fetcher->all->backoff_ms;
    if (fetcher->problem == NULL) wait_ms = MIN(wait_ms, FAILURE_BACKOFF_MS);
    fetcher->problem = problem;
    fetcher->session_stale = true;
    fetcher->send_ms = io_now_ms(fetcher->node->io) + wait_ms;
}

static const char *call_problem(const struct net_response *response)
{
    if (response->status == NET_CALL_UNSUPPORTED_VERSION)
        return "the leader is older than Kafka 3.1";
    return response->status == NET_CALL_NO_MEMORY ? "out of memory (dohle.memory.max)"
                                                  : "the leader is unreachable";
}

/* ---- Fetch ----------------------------------------------------------------------------------- */

/* The old session id stays in the request, which closes that session. */
static void restart_session(struct fetcher *fetcher)
{
    fetcher->session_stale = false;
    fetcher->session_epoch = 0;
    list_foreach (link, &fetcher->members) {
        struct follower *follower = container_of(link, struct follower, member);
        follower->in_session = false;
        list_remove(&follower->changed);
        if (follower->state == FOLLOWER_READY) list_append(&fetcher->changed, &follower->changed);
    }
}

/* `part` directly follows the previous one, so neighbours of a topic share its entry. */
static void add_partition(struct fetch_request *request,
                          struct follower *follower,
                          struct fetch_request_fetch_partition *part,
                          struct arena *scratch)
{
    const struct replica *replica = follower->wait.replica;
    struct fetch_request_fetch_topic *topics = request->topics.items;
    int64_t end = log_end_assigned(replica->log);
    uint32_t unstored = (uint32_t)(end - replica_stored_end(replica));
    assert(unstored == 0 || follower_may_fetch_ahead(follower));
    end = MIN(end, follower->verified_end);
    follower->fetch_offset = MAX(end, follower->min_offset);
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, part);
    part->partition = replica->partition;
    part->current_leader_epoch = follower->leader_epoch;
    part->fetch_offset = follower->fetch_offset - unstored;
    if (unstored > 0) part->tags = fetch_ahead_encode(scratch, unstored);
    part->last_fetched_epoch = log_epoch_at(replica->log, end - 1);
    part->log_start_offset = log_stored_start(replica->log); /* DeleteRecords waits for it. */
    part->partition_max_bytes = follower_max_bytes(follower);
    if (request->topics.count == 0 ||
        !uuid_equal(topics[request->topics.count - 1].topic_id, replica->topic_id))
        topics[request->topics.count++] = (struct fetch_request_fetch_topic){
            .topic_id = replica->topic_id, .partitions.items = part};
    topics[request->topics.count - 1].partitions.count++;
}

static bool is_storing_start(const struct follower *follower)
{
    const struct log *log = follower->wait.replica->log;
    return follower->state == FOLLOWER_READY && log_stored_start(log) < log_start(log);
}

/* A Kafka leader that does not know a topic yet sends that error only when the poll ends. A log
 * start offset that is being stored must be reported soon. */
static bool needs_short_poll(const struct fetcher *fetcher)
{
    list_foreach (link, &fetcher->changed) {
        const struct follower *follower = container_of(link, struct follower, changed);
        if (!follower->in_session && follower->lag < 0) return true;
        if (is_storing_start(follower)) return true;
    }
    return false;
}

static int32_t max_wait_ms(const struct fetcher *fetcher)
{
    if (!list_empty(&fetcher->syncing)) return 0; /* The next request reports their sync. */
    int64_t wait_ms = MAX(fetcher->retry_ms - io_now_ms(fetcher->node->io), 0);
    if (net_call_pending(fetcher->spare_call) || needs_short_poll(fetcher))
        wait_ms = MIN(wait_ms, SHORT_POLL_MS);
    return (int32_t)MIN(wait_ms, fetcher->all->wait_ms);
}

/* A copy keeps to its share of the device, with two exceptions. The disk is idle during a round
 * trip, so a response may take as long to store. Responses also grow while the copy is less than
 * twice as fast as the producers, because it has to end. */
static int32_t next_response_bytes(struct fetcher *fetcher)
{
    if (fetcher->kind == FETCHER_IN_SYNC) return fetcher->all->response_bytes;
    struct fetcher_response *last = &fetcher->last;
    int64_t stored_ms = io_now_ms(fetcher->node->io) - last->received_ms;
    bool grows =
        last->produced > last->copied / 2 || stored_ms <= last->received_ms - fetcher->sent_ms;
    int64_t bytes = (int64_t)last->bytes;
    fetcher->needed_bytes = grows ? MAX(bytes, MIN(fetcher->needed_bytes, 2 * bytes)) * 5 / 4
                                  : fetcher->needed_bytes * 3 / 4;
    end_task(fetcher);
    bytes = last->device != NULL ? io_device_share_bytes(last->device) : CATCH_UP_FIRST_BYTES;
    *last = (struct fetcher_response){0};
    bytes = MAX(bytes, fetcher->member_count * CATCH_UP_PARTITION_BYTES);
    return (int32_t)MIN(MAX(bytes, fetcher->needed_bytes), fetcher->all->response_bytes);
}

static bool may_fetch_ahead(const struct fetcher *fetcher)
{
    if (!fetcher->has_unsent || fetcher->session_stale || fetcher->session_id == 0) return false;
    list_foreach (link, &fetcher->syncing)
        if (!follower_may_fetch_ahead(container_of(link, struct follower, queue))) return false;
    return !list_empty(&fetcher->syncing);
}

static const void *build_fetch(struct net_call *call, int16_t version, struct arena *scratch)
{
    struct fetcher *fetcher = call->context;
    const struct node *node = fetcher->node;
    if (!may_fetch_ahead(fetcher))
        list_foreach (link, &fetcher->syncing)
            list_remove(link);
    if (fetcher->session_stale || fetcher->session_id == 0) restart_session(fetcher);
    list_foreach (link, &fetcher->changed) { /* A move locks the log without an event. */
        struct follower *follower = container_of(link, struct follower, changed);
        if (follower->state == FOLLOWER_READY && !log_is_ready(follower->wait.replica->log))
            follower_resume(follower);
    }
    size_t room = length_of(&fetcher->changed) + 1;
    struct fetch_request *request = arena_take(scratch, sizeof(*request));
    struct fetch_request_fetch_topic *topics = arena_take(scratch, room * sizeof(*topics));
    struct fetch_request_fetch_partition *parts = arena_take(scratch, room * sizeof(*parts));
    struct fetch_request_forgotten_topic *forgotten =
        arena_take(scratch, room * sizeof(*forgotten));
    if (scratch->failed) return NULL;
    wire_defaults(&wire_fetch_request, request);
    if (version >= FETCH_REPLICA_STATE_SINCE) {
        request->replica_state.replica_id = node->options.node_id;
        request->replica_state.replica_epoch = node->broker_epoch;
    } else {
        request->replica_id = node->options.node_id;
    }
    request->max_wait_ms = max_wait_ms(fetcher);
    request->min_bytes = fetcher->all->min_bytes;
    request->max_bytes = next_response_bytes(fetcher);
    request->session_id = fetcher->session_id;
    request->session_epoch = fetcher->session_epoch;
    request->topics.items = topics;
    request->forgotten_topics_data.items = forgotten;
    list_foreach (link, &fetcher->changed) {
        struct follower *follower = container_of(link, struct follower, changed);
        struct replica *replica = follower->wait.replica;
        if (!is_storing_start(follower)) list_remove(link);
        follower->in_session =
            follower->state == FOLLOWER_READY ||
            (follower->state == FOLLOWER_SYNCING && !list_empty(&follower->queue));
        if (follower->in_session)
            add_partition(request, follower, parts++, scratch);
        else
            forgotten[request->forgotten_topics_data.count++] =
                (struct fetch_request_forgotten_topic){
                    .topic_id = replica->topic_id, .partitions = {&replica->partition, 1}
            };
    }
    list_foreach (link, &fetcher->syncing)
        list_append(&fetcher->changed, &container_of(link, struct follower, queue)->changed);
    fetcher->has_unsent = false;
    fetcher->poll = request->max_wait_ms > SHORT_POLL_MS ? FETCHER_POLL_LONG : FETCHER_POLL_NONE;
    fetcher->sent_ms = io_now_ms(node->io);
    fetcher->interrupt_ms = INT64_MAX;
    fetcher->received_bytes = net_client_status(fetcher->client).received_bytes;
    return scratch->failed ? NULL : request;
}

static void deliver(struct follower *follower,
                    const struct fetch_response_partition_data *data,
                    struct buf *buf)
{
    if (follower->fetcher->kind == FETCHER_IN_SYNC) {
        follower->fetcher->has_unsent |= data->records.size > 0 && fetch_unsent_present(data->tags);
        follower_fetched(follower, data, buf);
        return;
    }
    struct fetcher_response *last = &follower->fetcher->last;
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    while (scan.at < data->records.size && batch_next(&scan, &header, &batch))
        last->copied += (int64_t)header.last_offset_delta + 1;
    last->bytes += scan.at;
    if (scan.at > 0)
        last->device = logs_dir_device(follower->fetcher->node->logs,
                                       log_directory(follower->wait.replica->log));
    if (follower->lag >= 0 && data->high_watermark > follower->high_watermark)
        last->produced += MIN(data->high_watermark - follower->high_watermark, INT32_MAX);
    follower_fetched(follower, data, buf);
}

/* A SYNCING partition only appends. It gets any other result again once its records are stored. */
static bool accepts(const struct follower *follower,
                    const struct fetch_response_partition_data *data)
{
    if (follower->state != FOLLOWER_SYNCING) return follower->state == FOLLOWER_READY;
    return data->error_code == KAFKA_NONE && data->diverging_epoch.epoch < 0 &&
           follower->fetch_offset == log_end_assigned(follower->wait.replica->log);
}

static void fetched(struct net_call *call, struct net_response *response)
{
    struct fetcher *fetcher = call->context;
    const struct fetch_response *body = response->body;
    fetcher->poll = FETCHER_POLL_NONE;
    if (body == NULL || body->error_code != KAFKA_NONE) {
        fail(fetcher, body == NULL ? call_problem(response) : kafka_error_name(body->error_code));
        return;
    }
    fetcher->problem = NULL;
    fetcher->session_id = body->session_id;
    fetcher->session_epoch = fetcher->session_epoch % INT32_MAX + 1;
    fetcher->last.received_ms = io_now_ms(fetcher->node->io);
    fetcher->sync_until_ms = fetcher->last.received_ms + SYNC_WAIT_MS;
    for (int32_t t = 0; t < body->responses.count; t++) {
        const struct fetch_response_fetchable_topic_response *topic = &body->responses.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct fetch_response_partition_data *data = &topic->partitions.items[p];
            struct follower *follower = member_of(fetcher, topic->topic_id, data->partition_index);
            if (follower == NULL || !follower->in_session) continue;
            /* Without a session, the leader gives its bytes to the partitions that are listed
             * first. */
            if (body->session_id == 0 && data->records.size > 0) {
                list_remove(&follower->member);
                list_append(&fetcher->members, &follower->member);
            }
            if (accepts(follower, data))
                deliver(follower, data, response->buf);
            else /* The leader takes these offsets as delivered, and would not send them again. */
                fetcher->session_stale = true;
        }
    }
    if (!list_empty(&fetcher->syncing) && fetcher->kind == FETCHER_IN_SYNC)
        logs_feed_delivered(fetcher->node->logs, &fetcher->feed,
                            io_now_ms(fetcher->node->io) - fetcher->sent_ms);
    fetcher->task = fetcher->last.device;
    if (fetcher->task != NULL) io_device_begin(fetcher->task);
    if (!fetcher->copying) return;
    fetcher->copying = false;
    list_foreach (link, &fetcher->members)
        fetcher->copying |= follower_note_contact(container_of(link, struct follower, member));
}

/* ---- ListOffsets ----------------------------------------------------------------------------- */

static int64_t timestamp_of(const struct follower *follower)
{
    if (follower->state == FOLLOWER_FIND_REMOTE)
        return follower->rebuild.last_tiered ? LIST_OFFSETS_LATEST_TIERED
                                             : LIST_OFFSETS_EARLIEST_LOCAL;
    return follower->state == FOLLOWER_FIND_START ? LIST_OFFSETS_EARLIEST : LIST_OFFSETS_LATEST;
}

/* One topic at a time, as a request must not name a topic twice. */
static const void *build_list_offsets(struct net_call *call, int16_t version, struct arena *scratch)
{
    struct fetcher *fetcher = call->context;
    struct list_offsets_request *request = arena_get(scratch, sizeof(*request));
    struct list_offsets_request_list_offsets_topic *topic = arena_get(scratch, sizeof(*topic));
    struct list_offsets_request_list_offsets_partition *part =
        arena_take(scratch, (length_of(&fetcher->out_of_range) + 1) * sizeof(*part));
    (void)version;
    if (scratch->failed) return NULL;
    request->replica_id = fetcher->node->options.node_id;
    request->topics.items = topic;
    topic->partitions.items = part;
    list_foreach (link, &fetcher->out_of_range) {
        struct follower *follower = container_of(link, struct follower, queue);
        const struct replica *replica = follower->wait.replica;
        if (request->topics.count > 0 && !view_equal(topic->name, log_topic(replica->log)))
            continue;
        request->topics.count = 1;
        topic->name = log_topic(replica->log);
        part = &topic->partitions.items[topic->partitions.count++];
        wire_struct_defaults(&wire_list_offsets_request_list_offsets_partition_shape, part);
        part->partition_index = replica->partition;
        part->current_leader_epoch = follower->leader_epoch;
        part->timestamp = timestamp_of(follower);
        follower->listing = true;
        list_remove(link);
        list_append(&fetcher->listing, link);
    }
    return request;
}

static void topic_listed(struct fetcher *fetcher,
                         const struct list_offsets_response_list_offsets_topic_response *result)
{
    const struct image_topic *topic = image_topic(fetcher->node->image, result->name);
    for (int32_t p = 0; topic != NULL && p < result->partitions.count; p++) {
        const struct list_offsets_response_list_offsets_partition_response *part =
            &result->partitions.items[p];
        struct follower *follower = member_of(fetcher, topic->id, part->partition_index);
        if (follower == NULL || !follower->listing) continue;
        if (part->error_code == KAFKA_NONE)
            follower_listed(follower, part->offset, part->leader_epoch);
        else
            follower_fail(follower, kafka_error_name(part->error_code));
    }
}

static void listed(struct net_call *call, struct net_response *response)
{
    struct fetcher *fetcher = call->context;
    const struct list_offsets_response *body = response->body;
    if (body == NULL) fail(fetcher, call_problem(response));
    for (int32_t t = 0; body != NULL && t < body->topics.count; t++)
        topic_listed(fetcher, &body->topics.items[t]);
    list_foreach (link, &fetcher->listing)
        follower_fail(container_of(link, struct follower, queue), "ListOffsets got no response");
}

/* ---- scheduling ------------------------------------------------------------------------------ */

static bool target_leader(struct fetcher *fetcher)
{
    const struct node *node = fetcher->node;
    const struct image_node *broker = image_broker(node->image, fetcher->leader);
    for (uint32_t i = 0; broker != NULL && i < node->options.listener_count; i++) {
        const struct node_listener *listener = &node->options.listeners[i];
        const struct image_endpoint *found =
            listener->inter_broker ? image_endpoint(broker, view_of_string(listener->name)) : NULL;
        if (found == NULL) continue;
        net_client_retarget(fetcher->client, &(struct net_endpoint){.host = found->host,
                                                                    .port = found->port,
                                                                    .listener = found->name});
        return true;
    }
    return false;
}

static int64_t send_next(struct fetcher *fetcher, int64_t now_ms)
{
    static const struct net_call fetch = {
        .api_key = API_FETCH,
        .version_min = FETCH_VERSION_MIN,
        .version_max = FETCH_VERSION_MAX,
        .build = build_fetch,
        .done = fetched,
    };
    static const struct net_call list_offsets = {
        .api_key = API_LIST_OFFSETS,
        .version_min = LIST_OFFSETS_VERSION_MIN,
        .version_max = LIST_OFFSETS_VERSION_MAX,
        .build = build_list_offsets,
        .done = listed,
    };
    bool lists = !list_empty(&fetcher->out_of_range);
    bool ahead = may_fetch_ahead(fetcher);
    if (!lists && !ahead && fetcher->ready_count == 0) return INT64_MAX;
    if (now_ms < fetcher->send_ms) return fetcher->send_ms;
    if (!ahead && !list_empty(&fetcher->syncing) && now_ms < fetcher->sync_until_ms)
        return fetcher->sync_until_ms;
    if (!target_leader(fetcher)) {
        fail(fetcher, "the leader has no listener with this broker's inter.broker.listener.name");
        return fetcher->send_ms;
    }
    *fetcher->call = lists ? list_offsets : fetch;
    fetcher->call->context = fetcher;
    fetcher->call->timeout_ms = fetcher->all->timeout_ms;
    int result = net_client_send(fetcher->client, fetcher->call);
    assert(result == 0);
    return INT64_MAX;
}

static void resume_delayed(struct fetcher *fetcher, int64_t now_ms)
{
    fetcher->retry_ms = INT64_MAX;
    list_foreach (link, &fetcher->delayed) {
        struct follower *follower = container_of(link, struct follower, queue);
        if (follower->retry_ms <= now_ms)
            follower_resume(follower);
        else
            fetcher->retry_ms = MIN(fetcher->retry_ms, follower->retry_ms);
    }
}

static bool is_receiving(const struct fetcher *fetcher)
{
    return net_client_status(fetcher->client).received_bytes != fetcher->received_bytes;
}

static void discard(struct net_call *call, struct net_response *response)
{
}

static void spare_responded(struct net_call *call, struct net_response *response)
{
    struct fetcher *fetcher = call->context;
    if (fetcher->poll != FETCHER_POLL_SWITCHING) return;
    assert(call == fetcher->spare_call && net_call_pending(fetcher->call));
    fetcher->poll = FETCHER_POLL_NONE;
    if (response->status != NET_CALL_OK || is_receiving(fetcher)) return;
    struct net_client *idle = fetcher->spare;
    fetcher->spare = fetcher->client;
    fetcher->spare_call = fetcher->call;
    fetcher->spare_call->done = discard;
    fetcher->client = idle;
    fetcher->call = call;
    fetcher->session_stale = true;
}

/* If the spare connection does not work, the long poll ends as usual. */
static void interrupt(struct fetcher *fetcher)
{
    static const struct api_versions_request request = {0};
    assert(!net_call_pending(fetcher->spare_call));
    fetcher->poll = FETCHER_POLL_NONE;
    if (fetcher->limit == PEER_LIMIT_LOW || is_receiving(fetcher)) return;
    if (fetcher->spare == NULL &&
        !open_client(fetcher->node, fetcher->kind, fetcher->slot, &fetcher->spare))
        return;
    struct net_endpoint leader = net_client_status(fetcher->client).endpoint;
    net_client_retarget(fetcher->spare, &leader);
    *fetcher->spare_call = (struct net_call){.api_key = wire_api_versions_request.api_key,
                                             .timeout_ms = fetcher->all->timeout_ms,
                                             .request = &request,
                                             .done = spare_responded,
                                             .context = fetcher};
    int result = net_client_send(fetcher->spare, fetcher->spare_call);
    assert(result == 0);
    fetcher->poll = FETCHER_POLL_SWITCHING;
}

int64_t fetcher_turn(struct fetcher *fetcher)
{
    int64_t now_ms = io_now_ms(fetcher->node->io);
    if (list_empty(&fetcher->syncing)) end_task(fetcher);
    if (now_ms >= fetcher->retry_ms) resume_delayed(fetcher, now_ms);
    if (fetcher->limit == PEER_LIMIT_LOW) fetcher->spare = net_client_close(fetcher->spare);
    if (fetcher->poll == FETCHER_POLL_LONG && now_ms >= fetcher->interrupt_ms) interrupt(fetcher);
    int64_t next_ms = fetcher->poll == FETCHER_POLL_LONG ? fetcher->interrupt_ms : INT64_MAX;
    if (!net_call_pending(fetcher->call)) next_ms = send_next(fetcher, now_ms);
    return MIN(next_ms, fetcher->retry_ms);
}
