/* spread.c - see spread.h. Whole requests, and the wait for all answers;
 * splitting and joining is in spread_split.c. */
#include "broker/shard/spread.h"

#include "broker/shard/commit_origin.h"
#include "broker/shard/config_origin.h"
#include "broker/shard/shards.h"
#include "broker/shard/spread_inside.h"
#include "core/join.h"
#include "gen/describe_cluster_response.h"
#include "net/connection/connection.h"

static const struct api *api_of(const struct request *request)
{
    return node_api(node_of(request->shard), request->api->key);
}

/* ---- the wait -------------------------------------------------------------------------------- */

static void spread_end(struct spread *spread)
{
    for (uint32_t i = 0; i < spread->node->count; i++)
        if (spread->subrequests[i] != NULL) subrequest_end(spread->subrequests[i]);
}

/* Any thread. */
static void spread_join(struct request *request)
{
    struct spread *spread = request->parked;
    spread->response = spread->join(spread);
}

static void spread_reply(struct request *request)
{
    struct spread *spread = request->parked;
    if (spread->response != NULL)
        request_reply_owned(request, spread->response);
    else
        request_close(request, "not enough memory to merge a response");
}

/* All subrequests have returned. Their responses stay valid as long as the request. */
static void spread_finish(struct spread *spread)
{
    struct request *request = spread->request;
    const char *why = NULL;
    bool silent = spread->gone;
    size_t bytes = request->arena.used_bytes;
    for (uint32_t i = 0; i < spread->node->count; i++) {
        struct subrequest *subrequest = spread->subrequests[i];
        if (subrequest == NULL) continue;
        if (subrequest->close_reason != NULL) why = subrequest->close_reason;
        if (subrequest->response == NULL) silent = true;
        bytes += subrequest->request.arena.used_bytes;
        request->handled_ms = MAX(request->handled_ms, subrequest->request.handled_ms);
        request->local_ms = MAX(request->local_ms, subrequest->request.local_ms);
        subrequest_keep(subrequest);
    }
    request->gone = request_finish;
    if (why != NULL && !spread->gone)
        request_close(request, why);
    else if (silent)
        request_finish(request);
    else
        request_offload(request, bytes > SPREAD_INLINE_BYTES, spread_join, spread_reply);
}

static void spread_home(struct subrequest *subrequest)
{
    struct spread *spread = subrequest->context;
    assert(spread->out > 0);
    if (--spread->out == 0) spread_finish(spread);
}

static void spread_gone(struct request *request)
{
    struct spread *spread = request->parked;
    spread->gone = true;
    for (uint32_t i = 0; i < spread->node->count; i++)
        if (spread->subrequests[i] != NULL) subrequest_cancel(spread->subrequests[i]);
}

struct spread *spread_new(struct request *request, const struct spread_rule *rule)
{
    struct node *node = node_of(request->shard);
    struct spread *spread = broker_array(request, 1, sizeof(*spread));
    if (spread == NULL) return NULL;
    spread->request = request;
    spread->node = node;
    spread->rule = rule;
    spread->subrequests = broker_array(request, node->count, sizeof(spread->subrequests[0]));
    return spread->subrequests == NULL ? NULL : spread;
}

bool spread_add(struct spread *spread, uint32_t shard, const void *message)
{
    struct subrequest *subrequest =
        subrequest_new(spread->request, spread->node->process->peers[shard]->shard);
    if (subrequest == NULL) return false;
    assert(spread->subrequests[shard] == NULL);
    spread->subrequests[shard] = subrequest;
    subrequest->request.message = message;
    subrequest->handle = api_of(spread->request)->net.handle;
    subrequest->done = spread_home;
    subrequest->context = spread;
    spread->out++;
    return true;
}

/* All are there: off they go. */
void spread_send(struct spread *spread)
{
    uint32_t count = spread->node->count;
    spread->request->parked = spread;
    spread->request->gone = spread_gone;
    assert(spread->out > 0);
    for (uint32_t i = 0; i < count; i++)
        if (spread->subrequests[i] != NULL) subrequest_send(spread->subrequests[i]);
    request_applied(spread->request); /* Its own part. */
}

void spread_refuse(struct spread *spread, struct request *request)
{
    if (spread != NULL && spread->subrequests != NULL) spread_end(spread);
    request_close(request, "not enough memory for a cross-shard request");
}

/* ---- whole requests -------------------------------------------------------------------------- */

void spread_note_owner(const struct request *request, uint32_t owner)
{
    if (request->connection != NULL) connection_note_owner(request->connection, owner);
}

void spread_whole(struct request *request, uint32_t owner)
{
    struct shard *shard = request->shard;
    /* A pipelined request must not overtake the local part of an earlier one that was split. */
    bool must_queue =
        api_of(request)->net.flags & NET_API_PIPELINED && subrequest_local_pending(shard);
    if (owner == shard->index && !must_queue) {
        api_of(request)->net.handle(shard, request);
        return;
    }
    if (!subrequest_forward(request, shard->peers[owner], api_of(request)->net.handle))
        spread_refuse(NULL, request);
}

struct request *spread_request(const struct spread *spread)
{
    return spread->request;
}

const void *spread_response(const struct spread *spread, uint32_t shard)
{
    return spread->subrequests[shard]->response;
}

void spread_all(struct request *request, const struct spread_rule *rule)
{
    struct spread *spread = spread_new(request, rule);
    bool added = spread != NULL;
    for (uint32_t i = 0; added && i < request->shard->count; i++)
        added = spread_add(spread, i, request->message);
    if (!added) {
        spread_refuse(spread, request);
        return;
    }
    spread->join = rule->join;
    spread_send(spread);
}

static void spread_handle(struct shard *shard, struct request *request)
{
    const struct spread_rule *rule = &api_of(request)->route;
    struct node *node = node_of(shard);
    struct view group;
    config_origin_mark(request);
    commit_origin_mark(node->image, request);
    if (request->listener->kind == WIRE_CONTROLLER) {
        spread_whole(request, 0); /* The control part's listener is the first shard's. */
        return;
    }
    enum api_route place = rule->by;
    if (place == ROUTE_KEYS && request->version < rule->keys_since) place = ROUTE_KEY;
    switch (place) {
    case ROUTE_LOCAL: spread_whole(request, shard->index); break;
    case ROUTE_FIRST_SHARD: spread_whole(request, 0); break;
    case ROUTE_ALL: spread_all(request, rule); break;
    case ROUTE_PARTITIONS: spread_topics(request, rule); break;
    case ROUTE_KEYS: spread_keys(request, rule); break;
    case ROUTE_KEY:
        memcpy(&group, (const uint8_t *)request->message + rule->key, sizeof(group));
        spread_whole(request, shards_key_owner(node, rule->coordinator_topic, group));
        break;
    }
}

api_handler *spread_handler(const struct api *api, uint32_t shard_count)
{
    return shard_count > 1 && api->route.by != ROUTE_LOCAL ? spread_handle : api->net.handle;
}

uint32_t spread_handlers(const struct api *apis, uint32_t shard_count, struct net_handler *out)
{
    uint32_t count = 0;
    for (uint32_t key = 0; key < API_KEY_END; key++) {
        if (apis[key].net.handle == NULL) continue;
        out[count] = apis[key].net;
        out[count].handle = spread_handler(&apis[key], shard_count);
        count++;
    }
    return count;
}

void *spread_join_entries(struct spread *spread,
                          bool (*read)(struct view tags, struct view *out),
                          struct view (*encode)(struct arena *arena, struct view in))
{
    struct request *request = spread_request(spread);
    struct view parts[NET_SHARDS_MAX];
    uint32_t count = request->shard->count;
    struct describe_cluster_response *response = request_response(request);
    if (response == NULL) return NULL;
    for (uint32_t i = 0; i < count; i++) {
        *response = *(const struct describe_cluster_response *)spread_response(spread, i);
        if (!read(response->tags, &parts[i])) return response; /* An error. */
    }
    response->tags = encode(&request->arena, join_parts(&request->arena, parts, count));
    return request->arena.failed ? NULL : response;
}
