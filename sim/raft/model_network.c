/* model_network.c - calls between the nodes: delayed, reordered, lost, refused or timed out.
 * A port selects the node with that number modulo MODEL_NODES. */
#include "gen/add_raft_voter_request.h"
#include "gen/add_raft_voter_response.h"
#include "gen/api/keys.h"
#include "gen/api_versions_response.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "gen/fetch_snapshot_response.h"
#include "gen/remove_raft_voter_request.h"
#include "gen/remove_raft_voter_response.h"
#include "gen/vote_request.h"
#include "gen/vote_response.h"
#include "sim/raft/model.h"

static const struct wire_message *type_of(const struct model_message *message, bool response)
{
    const struct wire_api *api = wire_api(message->api_key);
    return response ? api->response : api->request;
}

static void encode(struct model_message *message, const void *body)
{
    const struct wire_form *form = wire_form(type_of(message, message->response), message->version);
    message->size_bytes = (uint32_t)wire_size(form, body);
    assert(message->size_bytes <= MODEL_MESSAGE_BYTES);
    (void)wire_encode(form, body, message->bytes, NULL, 0, NULL);
}

static void *decode(struct model *model, const struct model_message *message)
{
    const struct wire_message *type = type_of(message, message->response);
    struct reader in =
        reader_of(arena_copy(&model->scratch, view_of(message->bytes, message->size_bytes)));
    void *body = arena_get(&model->scratch, type->size_bytes);
    bool decoded = wire_decode(&in, wire_form(type, message->version), &model->scratch, body);
    assert(decoded);
    return body;
}

static void move_to(struct list *list, struct model_message *message)
{
    list_remove(&message->link);
    list_append(list, &message->link);
}

static void transmit(struct model *model, struct model_message *message)
{
    int32_t from = message->response ? message->server : message->client;
    int32_t to = message->response ? message->client : message->server;
    move_to(&model->spare, message);
    if (model->cut[from] >> to & 1) return;
    message->at_ms = model_later(model);
    struct list *place = model->in_flight.next;
    while (place != &model->in_flight &&
           container_of(place, struct model_message, link)->at_ms <= message->at_ms)
        place = place->next;
    move_to(place, message);
}

static void refuse(struct model *model, struct model_message *message)
{
    message->response = true;
    message->size_bytes = 0;
    transmit(model, message);
}

void model_disconnect(struct model_node *node)
{
    memset(node->calls, 0, sizeof(node->calls));
    list_foreach (link, &node->held)
        refuse(node->model, container_of(link, struct model_message, link));
    list_foreach (link, &node->waiting)
        refuse(node->model, container_of(link, struct model_message, link));
}

/* ---- the server ------------------------------------------------------------------------------ */

/* False: the request waits. */
static bool serve_fetch(struct model_node *node,
                        struct model_message *message,
                        const struct fetch_request *in,
                        struct fetch_response *out)
{
    struct quorum_read read;
    if (quorum_fetch(node->quorum, &node->event, in, out, &read) != QUORUM_READ) return true;
    if (!node->event.repeated) message->at_ms = node->model->now_ms + in->max_wait_ms;
    size_t size = MIN((size_t)(read.offset_end - read.offset) * sizeof(void *), read.max_bytes);
    out->responses.items[0].partitions.items[0].records =
        view_of((const void *)&node->disk.log[read.offset], (uint32_t)size);
    return size > 0 || !read.wait || message->at_ms <= node->model->now_ms;
}

static void serve_snapshot(struct model_node *node,
                           const void *in,
                           struct fetch_snapshot_response *out)
{
    struct quorum_read read;
    if (quorum_fetch_snapshot(node->quorum, &node->event, in, out, &read) != QUORUM_READ) return;
    struct fetch_snapshot_response_partition_snapshot *partition =
        out->topics.items[0].partitions.items;
    /* A hung disk cannot be read. */
    if (read.snapshot.end != model_log_start(&node->disk) || node->condition == DISK_HUNG)
        partition->error_code = KAFKA_SNAPSHOT_NOT_FOUND;
    partition->size = sizeof(void *);
    partition->unaligned_records =
        view_of((const uint8_t *)&node->disk.snapshot + read.position,
                (uint32_t)MIN(partition->size - read.position, read.max_bytes));
}

static void serve_versions(struct api_versions_response *out)
{
    static struct api_versions_response_supported_feature_key kraft = {
        .name = VIEW("kraft.version"), .max_version = 1};
    static struct api_versions_response_api_version vote = {.api_key = API_VOTE, .max_version = 2};
    out->api_keys.items = &vote;
    out->api_keys.count = 1;
    out->supported_features.items = &kraft;
    out->supported_features.count = 1;
}

/* True if the response waits for quorum-state. */
static bool serve_other(struct model_node *node, int16_t api_key, const void *in, void *out)
{
    struct quorum *quorum = node->quorum;
    switch (api_key) {
    case API_VOTE: return quorum_vote(quorum, &node->event, in, out) == QUORUM_ANSWERED;
    case API_BEGIN_QUORUM_EPOCH:
        return quorum_begin_epoch(quorum, &node->event, in, out) == QUORUM_ANSWERED;
    case API_END_QUORUM_EPOCH:
        return quorum_end_epoch(quorum, &node->event, in, out) == QUORUM_ANSWERED;
    case API_FETCH_SNAPSHOT: serve_snapshot(node, in, out); break;
    case API_ADD_RAFT_VOTER: quorum_add_voter(quorum, in, out); break;
    case API_REMOVE_RAFT_VOTER: quorum_remove_voter(quorum, in, out); break;
    case API_UPDATE_RAFT_VOTER: quorum_update_voter(quorum, &node->event, in, out); break;
    default: serve_versions(out); break;
    }
    return false;
}

static void serve(struct model_node *node, struct model_message *message, bool repeated)
{
    struct model *model = node->model;
    const void *in = decode(model, message);
    void *out = arena_get(&model->scratch, type_of(message, true)->size_bytes);
    wire_defaults(type_of(message, true), out);
    model_event(node)->version = message->version;
    node->event.repeated = repeated;
    if (message->api_key == API_FETCH && !serve_fetch(node, message, in, out)) {
        if (!repeated) move_to(&node->waiting, message);
        return;
    }
    bool held = message->api_key != API_FETCH && serve_other(node, message->api_key, in, out);
    message->response = true;
    encode(message, out);
    if (held)
        move_to(&node->held, message);
    else
        transmit(model, message);
}

static void release(struct model_node *node, struct model_message *message)
{
    struct model *model = node->model;
    const struct vote_response *vote = message->binding_vote ? decode(model, message) : NULL;
    if (vote != NULL && vote->error_code == KAFKA_NONE &&
        vote->topics.items[0].partitions.items[0].vote_granted) {
        model_check_vote(node, vote->topics.items[0].partitions.items[0].leader_epoch,
                         message->client);
        if (chance_percent(&model->chance, model->ambush_percent)) node->restart_ms = model->now_ms;
    }
    transmit(model, message);
}

static int64_t retry_waiting(struct model_node *node)
{
    int64_t next_ms = INT64_MAX, high_watermark = quorum_high_watermark(node->quorum);
    bool changed =
        node->waiting_end != node->disk.end || node->waiting_high_watermark != high_watermark;
    node->waiting_end = node->disk.end;
    node->waiting_high_watermark = high_watermark;
    list_foreach (link, &node->waiting) {
        struct model_message *message = container_of(link, struct model_message, link);
        if (changed || message->at_ms <= node->model->now_ms) serve(node, message, true);
        if (!message->response) next_ms = sooner_ms(next_ms, message->at_ms);
    }
    return next_ms;
}

/* ---- the client ------------------------------------------------------------------------------ */

static void complete(struct model_node *node, uint32_t channel, const void *body, bool unsupported)
{
    node->calls[channel] = 0;
    struct quorum_update update =
        quorum_response(node->quorum, model_event(node), channel, body, unsupported);
    model_require(
        node, update.error != KAFKA_INVALID_REQUEST && update.error != KAFKA_INCONSISTENT_VOTER_SET,
        "an exchange that would stop an Apache Kafka node");
    model_update(node, &update);
}

static void send_request(struct model_node *node, const struct quorum_request *request)
{
    struct model *model = node->model;
    struct list *link = list_pop(&model->spare);
    struct model_message *message = link != NULL ? container_of(link, struct model_message, link)
                                                 : arena_get(&model->batches, sizeof(*message));
    assert(message != NULL);
    list_init(&message->link);
    message->client = node->id;
    message->server = request->to.port % MODEL_NODES;
    message->channel = request->channel;
    message->call = node->calls[request->channel] = ++model->last_call;
    message->api_key = request->message->api_key;
    message->version = request->message->version_max;
    message->response = false;
    message->binding_vote = quorum_role(node->quorum) == QUORUM_CANDIDATE;
    node->call_deadlines_ms[request->channel] = model->now_ms + MODEL_TIMEOUT_MS;
    if (message->binding_vote) model_check_vote(node, quorum_epoch(node->quorum), node->id);
    if (model->nodes[message->server].old &&
        (message->api_key == API_VOTE || message->api_key == API_FETCH))
        message->version--;
    if (message->version < request->version_min) {
        message->version = -1;
        refuse(model, message);
        return;
    }
    encode(message, quorum_request_body(node->quorum, &node->event, request->channel));
    transmit(model, message);
}

void model_deliver(struct model *model, struct model_message *message)
{
    struct model_node *node = &model->nodes[message->response ? message->client : message->server];
    if (node->paused_ms > model->now_ms) {
        transmit(model, message);
    } else if (message->response) {
        move_to(&model->spare, message);
        if (node->calls[message->channel] != message->call) return;
        complete(node, message->channel, message->size_bytes == 0 ? NULL : decode(model, message),
                 message->version < 0);
    } else if (node->quorum == NULL) {
        refuse(model, message);
    } else {
        serve(node, message, false);
    }
}

int64_t model_network_turn(struct model_node *node)
{
    struct quorum_request request;
    int64_t next_ms = retry_waiting(node);
    while (quorum_is_persisted(node->quorum) && !list_empty(&node->held))
        release(node, container_of(node->held.next, struct model_message, link));
    const struct quorum_event *event = model_event(node);
    while (quorum_next_request(node->quorum, event, &request))
        send_request(node, &request);
    for (uint32_t i = 0; i < MODEL_CHANNELS; i++) {
        if (node->calls[i] == 0) continue;
        next_ms = sooner_ms(next_ms, node->call_deadlines_ms[i]);
        if (node->call_deadlines_ms[i] <= node->model->now_ms) complete(node, i, NULL, false);
    }
    return next_ms;
}

int16_t model_toggle_voter(struct model_node *leader, const struct model_node *node)
{
    uint32_t count;
    const struct quorum_voter *voters = quorum_voters(leader->quorum, &count);
    (void)model_event(leader);
    for (uint32_t i = 0; i < count; i++) {
        if (voters[i].id != node->id) continue;
        struct remove_raft_voter_request in = {.cluster_id = VIEW_NULL,
                                               .voter_id = node->id,
                                               .voter_directory_id = voters[i].directory};
        struct remove_raft_voter_response out;
        quorum_remove_voter(leader->quorum, &in, &out);
        return out.error_code;
    }
    struct add_raft_voter_request_listener listener = {
        .name = VIEW("C"), .host = VIEW("h"), .port = node->port};
    struct add_raft_voter_request in = {
        .cluster_id = VIEW_NULL,
        .voter_id = node->id,
        .voter_directory_id = node->disk.directory,
        .listeners = {&listener, 1},
        .ack_when_committed = true
    };
    struct add_raft_voter_response out;
    quorum_add_voter(leader->quorum, &in, &out);
    return out.error_code;
}
