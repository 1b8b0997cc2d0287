/* fetch_request.c - which partitions a Fetch is about: its own list, or its session's (KIP-227). */
#include "gen/fetch_request.h"
#include "broker/api_error.h"
#include "broker/fetch/fetch.h"
#include "broker/fetch/fetch_session.h"
#include "broker/raft/raft.h"
#include "broker/security/auth.h"
#include "gen/fetch_response.h"

#include <stdlib.h>

#define FETCH_SESSIONS_SINCE 7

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

static uint64_t principal_hash(const struct fetch *fetch)
{
    return auth_enabled(fetch->node)
               ? map_hash(fetch->node->fetches->sessions.seed, fetch->request->principal.name)
               : 0;
}

/* Another principal must not see a session's topics, or close it, by guessing its id. */
static struct fetch_session *own_session(const struct fetch *fetch, int32_t id)
{
    struct fetch_session *session = fetch_session_find(&fetch->node->fetches->sessions, id);
    return session != NULL && session->principal == principal_hash(fetch) ? session : NULL;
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
}

/* The request's own partitions as items. */
static bool items_of_request(struct fetch *fetch, const struct fetch_request *in)
{
    uint32_t count = wanted_count(in);
    fetch->items = broker_array(fetch->request, count, sizeof(*fetch->items));
    if (count > 0 && fetch->items == NULL) return false;
    for (int32_t t = 0; t < in->topics.count; t++) {
        for (int32_t p = 0; p < in->topics.items[t].partitions.count; p++) {
            struct fetch_wanted wanted;
            wanted_from(&in->topics.items[t], &in->topics.items[t].partitions.items[p], &wanted);
            fetch_item_init(fetch, &fetch->items[fetch->item_count++], &wanted);
        }
    }
    return true;
}

static int by_rank(const void *a, const void *b)
{
    uint64_t x = ((const struct fetch_item *)a)->cached->rank,
             y = ((const struct fetch_item *)b)->cached->rank;
    return (x > y) - (x < y);
}

/* Puts partitions that were idle back in their place, which decides who gets the response's bytes.
 * No item may be waiting. */
static void restore_order(struct fetch *fetch)
{
    uint32_t sorted = 1;
    while (sorted < fetch->item_count &&
           by_rank(&fetch->items[sorted - 1], &fetch->items[sorted]) < 0)
        sorted++;
    if (sorted >= fetch->item_count) return;
    qsort(fetch->items, fetch->item_count, sizeof(*fetch->items), by_rank);
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        struct fetch_item *item = &fetch->items[i];
        list_init(&item->wait.link);
        list_remove(&item->cached->link);
        list_append(&fetch->session->partitions, &item->cached->link);
    }
}

bool fetch_load_items(struct fetch *fetch)
{
    uint32_t count = fetch->session->by_key.count - fetch->session->idle_count;
    uint32_t old_count = fetch->item_count;
    const struct fetch_item *old = fetch->items;
    if (count == old_count) return true;
    for (; fetch->item_count > 0; fetch->item_count--)
        replica_wait_end(&fetch->items[fetch->item_count - 1].wait);
    if (count > fetch->item_capacity) {
        fetch->item_capacity = MAX(count, 2 * fetch->item_capacity);
        fetch->items = broker_array(fetch->request, fetch->item_capacity, sizeof(*fetch->items));
        if (fetch->items == NULL) return false;
    }
    list_foreach (link, &fetch->session->partitions) {
        struct fetch_partition *p = container_of(link, struct fetch_partition, link);
        struct fetch_wanted wanted = {p->topic_id,     p->name,
                                      p->partition,    p->max_bytes,
                                      p->fetch_offset, p->log_start_offset,
                                      p->leader_epoch, p->last_fetched_epoch};
        /* Partitions are activated at the end of the list. One that was idle when the request
         * arrived had no unsynced records then. */
        int64_t sync_offset = fetch->session->fetch == fetch ? 0 : -1;
        if (fetch->item_count < old_count) {
            assert(old[fetch->item_count].cached == p);
            sync_offset = old[fetch->item_count].sync_offset;
            wanted.name = old[fetch->item_count].wanted.name;
        } else {
            wanted.name = arena_copy(&fetch->request->arena, p->name);
        }
        struct fetch_item *item = &fetch->items[fetch->item_count++];
        fetch_item_init(fetch, item, &wanted);
        item->sync_offset = sync_offset;
        item->cached = p;
    }
    restore_order(fetch);
    return true;
}

/* A fetch that waits on other shards would not notice this shard's idle partitions. */
static bool items_of_session(struct fetch *fetch)
{
    if (!fetch_load_items(fetch)) return false;
    if (fetch->session->idle_count == 0 || !fetch_is_spread(fetch)) return true;
    fetch_session_activate_all(fetch->session);
    return fetch_load_items(fetch);
}

static void session_close(struct fetch_sessions *sessions, int32_t id)
{
    struct fetch_session *session = fetch_session_find(sessions, id);
    if (session == NULL) return;
    session->closed = true;
    if (!session->busy) fetch_session_drop(sessions, session);
}

static bool session_take(struct node *node,
                         struct fetch_session *session,
                         const struct fetch_request *in)
{
    for (int32_t t = 0; t < in->topics.count; t++) {
        for (int32_t p = 0; p < in->topics.items[t].partitions.count; p++) {
            struct fetch_wanted wanted;
            wanted_from(&in->topics.items[t], &in->topics.items[t].partitions.items[p], &wanted);
            if (!fetch_session_put(&node->fetches->sessions, session, &wanted)) return false;
        }
    }
    for (int32_t t = 0; t < in->forgotten_topics_data.count; t++) {
        const struct fetch_request_forgotten_topic *topic = &in->forgotten_topics_data.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++)
            fetch_session_forget(&node->fetches->sessions, session, topic->topic_id, topic->topic,
                                 topic->partitions.items[p]);
    }
    return true;
}

/* A full fetch that asks for a session: it gets one if there is room. */
static void session_begin(struct fetch *fetch, const struct fetch_request *in)
{
    struct node *node = fetch->node;
    struct fetch_session *session =
        fetch_session_new(&node->fetches->sessions, io_random(node->io, IO_RANDOM_SESSION),
                          io_now_ms(node->io), wanted_count(in), fetch->replica_id >= 0);
    if (session == NULL) return;
    session->by_topic_id = fetch->by_topic_id;
    session->principal = principal_hash(fetch);
    if (!session_take(node, session, in)) {
        fetch_session_drop(&node->fetches->sessions, session);
        return;
    }
    fetch->session = session;
}

/* NONE, or why the session of an incremental fetch cannot serve it. */
static int16_t session_check(const struct fetch *fetch,
                             const struct fetch_session *session,
                             const struct fetch_request *in)
{
    if (session == NULL) return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (session->epoch != in->session_epoch || session->busy)
        return KAFKA_INVALID_FETCH_SESSION_EPOCH;
    return session->by_topic_id != fetch->by_topic_id ? KAFKA_FETCH_SESSION_TOPIC_ID_ERROR
                                                      : KAFKA_NONE;
}

/* An incremental fetch. False: refused, the request is ended. */
static bool session_go_on(struct fetch *fetch, const struct fetch_request *in, bool *memory)
{
    struct node *node = fetch->node;
    struct fetch_session *session = own_session(fetch, in->session_id);
    int16_t error = session_check(fetch, session, in);
    if (error != KAFKA_NONE) {
        fetch_refuse(fetch->request, error);
        return false;
    }
    if (session->acl_changes != node->fetches->acl_changes) fetch_session_activate_all(session);
    session->acl_changes = node->fetches->acl_changes;
    *memory = session_take(node, session, in);
    session->epoch = fetch_session_epoch_next(session->epoch);
    fetch_session_touch(&node->fetches->sessions, session, io_now_ms(node->io));
    if (session->by_key.count == 0) {
        fetch_session_drop(&node->fetches->sessions, session);
        return true;
    }
    fetch->session = session;
    return true;
}

static void begin_full(struct fetch *fetch, const struct fetch_request *in)
{
    if (own_session(fetch, in->session_id) != NULL)
        session_close(&fetch->node->fetches->sessions, in->session_id);
    fetch->full = true;
    if (fetch->request->version >= FETCH_SESSIONS_SINCE && in->session_epoch == 0)
        session_begin(fetch, in);
}

void handle_fetch(struct shard *shard, struct request *request)
{
    if (request->listener->kind == WIRE_CONTROLLER) {
        raft_handle_fetch(shard, request);
        return;
    }
    const struct fetch_request *in = request->message;
    struct fetch *fetch = broker_array(request, 1, sizeof(*fetch));
    if (fetch == NULL) {
        request_close(request, "not enough memory for a Fetch request");
        return;
    }
    fetch_init(fetch, request);
    if (fetch->replica_id >= 0 && !auth_is_broker(request)) {
        refuse_follower(request);
        return;
    }
    (void)shard;
    bool memory = true;
    bool incremental = request->version >= FETCH_SESSIONS_SINCE && in->session_epoch > 0;
    if (incremental) {
        if (!session_go_on(fetch, in, &memory)) return;
    } else {
        begin_full(fetch, in);
    }
    if (memory)
        memory = fetch->session != NULL ? items_of_session(fetch) : items_of_request(fetch, in);
    if (!memory) {
        request_close(request, "not enough memory for a Fetch request");
        return;
    }
    fetch_start(fetch, in->max_wait_ms);
}
