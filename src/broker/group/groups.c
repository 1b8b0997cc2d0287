/* groups.c - the requests of group members: FindCoordinator, JoinGroup, SyncGroup, Heartbeat,
 * LeaveGroup. Each asks a step of core/group_dispatch and holds the answer (coordinator.h).
 *
 * Order of checks before the group: authorization, is the coordinator serving, the group's id, the
 * partition's state. */
#include "broker/broker.h"
#include "broker/group/group_coordinator.h"
#include "broker/group/group_regex.h"
#include "broker/group/registry_group.h"
#include "broker/metadata/failover_hints.h"
#include "broker/metadata/metadata.h"
#include "broker/replica/isolation.h"
#include "broker/security/auth.h"
#include "broker/shard/rpc.h"
#include "broker/share/share.h"
#include "core/consumer_group/consumer_group.h"
#include "core/join.h"
#include "core/transaction/transaction.h"
#include "gen/consumer_group_heartbeat_request.h"
#include "gen/consumer_group_heartbeat_response.h"
#include "gen/find_coordinator_request.h"
#include "gen/find_coordinator_response.h"
#include "gen/heartbeat_request.h"
#include "gen/heartbeat_response.h"
#include "gen/join_group_request.h"
#include "gen/join_group_response.h"
#include "gen/leave_group_request.h"
#include "gen/leave_group_response.h"
#include "gen/sync_group_request.h"
#include "gen/sync_group_response.h"
#include "net/connection/connection.h"
#include "net/request_disconnect.h"

/* ---- before the group ------------------------------------------------------------------------ */

/* NONE and the partition, or what every request of members answers. */
static enum kafka_error member_gate(struct request *request,
                                    struct view group,
                                    struct coordinator_part **part)
{
    enum kafka_error error = group_coordinator_find(node_of(request->shard), group, part);
    /* The API table authorizes the others; SyncGroup validates its protocol first. */
    if (request->api->key == API_SYNC_GROUP && !auth_allows(request, AUTH_READ, AUTH_GROUP, group))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (error == KAFKA_COORDINATOR_NOT_AVAILABLE) return error;
    return group.null || group.size == 0 ? KAFKA_INVALID_GROUP_ID : error;
}

/* ---- JoinGroup, SyncGroup -------------------------------------------------------------------- */

static void join_refused(struct group_call *call, enum kafka_error error, struct view id)
{
    struct join_group_response *out = call->wait.join;
    wire_defaults(&wire_join_group_response, out);
    out->error_code = (int16_t)error;
    out->generation_id = -1;
    out->protocol_name = call->request->version >= 7 ? VIEW_NULL : VIEW_EMPTY;
    out->leader = VIEW_EMPTY;
    out->member_id = id;
}

static void join_done(struct coordinator_hold *hold, enum kafka_error error)
{
    struct group_call *call = container_of(hold, struct group_call, hold);
    struct request *request = call->request;
    const struct join_group_request *in = request->message;
    if (error != KAFKA_NONE) join_refused(call, error, in->member_id);
    if (call->wait.join->error_code != KAFKA_NONE)
        request_error(request, call->wait.join->error_code);
    request_reply(request, call->wait.join);
}

static void sync_refused(struct group_call *call, enum kafka_error error)
{
    /* Java's classic consumer throws on that error here (KAFKA-21468). */
    if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) error = KAFKA_REBALANCE_IN_PROGRESS;
    wire_defaults(&wire_sync_group_response, call->wait.sync);
    call->wait.sync->error_code = (int16_t)error;
    call->wait.sync->protocol_type = call->wait.sync->protocol_name = VIEW_NULL;
}

static void sync_done(struct coordinator_hold *hold, enum kafka_error error)
{
    struct group_call *call = container_of(hold, struct group_call, hold);
    struct request *request = call->request;
    if (error != KAFKA_NONE) sync_refused(call, error);
    if (call->wait.sync->error_code != KAFKA_NONE)
        request_error(request, call->wait.sync->error_code);
    request_reply(request, call->wait.sync);
}

static struct group_call *wait_new(struct request *request)
{
    struct group_call *call = broker_array(request, 1, sizeof(*call));
    void *response = request_response(request);
    if (call == NULL || response == NULL) {
        request_close(request, "out of memory for the response");
        return NULL;
    }
    bool joins = request->api->key == wire_join_group_request.api_key;
    call->request = request;
    call->hold.done = joins ? join_done : sync_done;
    call->wait.arena = &request->arena;
    call->wait.version = request->version;
    call->wait.join = joins ? response : NULL;
    call->wait.sync = joins ? NULL : response;
    return call;
}

/* The answer is there; nothing is before it. */
static void wait_end(struct group_call *call)
{
    call->hold.done(&call->hold, KAFKA_NONE);
}

struct view group_client_host(struct request *request)
{
    const char *host = request->peer.host != NULL ? request->peer.host : "";
    return JOIN(&request->arena, VIEW("/"), view_of_string(host));
}

void handle_join_group(struct shard *shard, struct request *request)
{
    const struct join_group_request *in = request->message;
    struct coordinator_part *part;
    struct group_call *call = wait_new(request);
    (void)shard;
    if (call == NULL) return;
    enum kafka_error error = member_gate(request, in->group_id, &part);
    if (error == KAFKA_NONE && !registry_group_may_join(request, in->group_id, in->protocol_type))
        error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (error == KAFKA_NONE && in->member_id.size == 0)
        error = group_admit_member(part, in->group_id);
    else if (error == KAFKA_NONE &&
             group_is_being_deleted(group_coordinator_groups(part), in->group_id))
        error = KAFKA_COORDINATOR_NOT_AVAILABLE; /* It may have got its member id just before. */
    if (error != KAFKA_NONE) {
        bool routed = error == KAFKA_NOT_COORDINATOR || error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        join_refused(call, error, routed ? VIEW_EMPTY : in->member_id); /* As in Kafka. */
        wait_end(call);
        return;
    }
    struct step step;
    struct group_join join = {
        .request = in,
        .client_id = request->client_id,
        .client_host = group_client_host(request),
    };
    request->patience_ms = MAX(in->rebalance_timeout_ms, in->session_timeout_ms);
    enum step_result result = STEP_MORE;
    while (result == STEP_MORE && error == KAFKA_NONE) {
        coordinator_step(part, &step, request);
        result = group_join(group_coordinator_groups(part), &step, &join, &call->wait);
        if (result == STEP_E_MEMORY) break;
        error = coordinator_commit(part, &step);
        if (result == STEP_DONE) return; /* A failure is in the answer. */
    }
    join_refused(call, error == KAFKA_NONE ? KAFKA_COORDINATOR_NOT_AVAILABLE : error,
                 in->member_id);
    wait_end(call);
}

void handle_sync_group(struct shard *shard, struct request *request)
{
    const struct sync_group_request *in = request->message;
    struct coordinator_part *part;
    struct group_call *call = wait_new(request);
    (void)shard;
    if (call == NULL) return;
    bool named = !in->protocol_type.null && !in->protocol_name.null;
    enum kafka_error error = request->version >= 5 && !named
                                 ? KAFKA_INCONSISTENT_GROUP_PROTOCOL
                                 : member_gate(request, in->group_id, &part);
    if (error != KAFKA_NONE) {
        sync_refused(call, error);
        wait_end(call);
        return;
    }
    struct step step;
    coordinator_step(part, &step, request);
    if (group_sync(group_coordinator_groups(part), &step, in, &call->wait) == STEP_DONE) {
        (void)coordinator_commit(part, &step);
        return;
    }
    sync_refused(call, KAFKA_COORDINATOR_NOT_AVAILABLE);
    wait_end(call);
}

/* ---- Heartbeat, LeaveGroup ------------------------------------------------------------------- */

struct simple_call {
    struct coordinator_hold hold;
    struct request *request;
    void *response;
    int16_t *error_code; /* In the response. */
};

static void simple_done(struct coordinator_hold *hold, enum kafka_error error)
{
    struct simple_call *call = container_of(hold, struct simple_call, hold);
    if (error != KAFKA_NONE) {
        wire_defaults(call->request->api->response, call->response);
        *call->error_code = (int16_t)error;
    }
    if (*call->error_code != KAFKA_NONE) request_error(call->request, *call->error_code);
    request_reply(call->request, call->response);
}

static struct simple_call *simple_new(struct request *request)
{
    struct simple_call *call = broker_array(request, 1, sizeof(*call));
    if (call != NULL) call->response = request_response(request);
    if (call == NULL || call->response == NULL) {
        request_close(request, "out of memory for the response");
        return NULL;
    }
    call->request = request;
    call->hold.done = simple_done;
    call->hold.applies = request;
    return call;
}

void handle_heartbeat(struct shard *shard, struct request *request)
{
    const struct heartbeat_request *in = request->message;
    struct coordinator_part *part;
    struct simple_call *call = simple_new(request);
    (void)shard;
    if (call == NULL) return;
    struct heartbeat_response *out = call->response;
    call->error_code = &out->error_code;
    enum kafka_error error = member_gate(request, in->group_id, &part);
    if (error != KAFKA_NONE) {
        /* Nothing is known of the group while it is loaded: the member is let live. */
        bool loading = error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        out->error_code = (int16_t)(loading ? KAFKA_NONE : error);
        simple_done(&call->hold, KAFKA_NONE);
        return;
    }
    struct group_heartbeat heartbeat = {
        .group_id = in->group_id,
        .member_id = in->member_id,
        .instance_id = request->version >= 3 ? in->group_instance_id : VIEW_NULL,
        .generation = in->generation_id,
        .connection_id = request->connection_id,
        .arrived_ms = request->arrived_ms,
    };
    out->error_code = (int16_t)group_heartbeat(group_coordinator_groups(part), &heartbeat);
    coordinator_deadline_changed(part);
    group_hold(part, &call->hold, *call->error_code);
}

static int16_t leave_error(const struct leave_group_response *out)
{
    for (int32_t i = 0; i < out->members.count; i++)
        if (out->members.items[i].error_code != KAFKA_NONE) return out->members.items[i].error_code;
    return out->error_code;
}

void handle_leave_group(struct shard *shard, struct request *request)
{
    const struct leave_group_request *in = request->message;
    struct coordinator_part *part;
    struct simple_call *call = simple_new(request);
    (void)shard;
    if (call == NULL) return;
    struct leave_group_response *out = call->response;
    call->error_code = &out->error_code;
    enum kafka_error error = member_gate(request, in->group_id, &part);
    struct step step;
    bool consumer = false;
    if (error == KAFKA_NONE) {
        consumer = consumer_group_exists(group_coordinator_groups(part), in->group_id);
        coordinator_step(part, &step, request);
        if (group_leave(group_coordinator_groups(part), &step, in, out) != STEP_DONE)
            error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    if (error != KAFKA_NONE) {
        simple_done(&call->hold, error);
        return;
    }
    bool writes_nothing = step.record_count == 0;
    /* That nobody is left in a classic group is logged as well as may be: its members are gone
     * either way. */
    error = coordinator_commit(part, &step);
    if (consumer && error != KAFKA_NONE)
        simple_done(&call->hold, error);
    else if (writes_nothing)
        coordinator_confirm(part, &call->hold, KAFKA_NONE);
    else
        group_hold(part, &call->hold, leave_error(out));
}

/* ---- ConsumerGroupHeartbeat ------------------------------------------------------------------ */

static enum kafka_error consumer_gate(struct request *request, struct coordinator_part **part)
{
    const struct consumer_group_heartbeat_request *in = request->message;
    struct node *node = node_of(request->shard);
    for (int32_t i = 0; i < in->subscribed_topic_names.count; i++)
        if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, in->subscribed_topic_names.items[i]))
            return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    enum kafka_error error = group_coordinator_find(node, in->group_id, part);
    return error == KAFKA_NONE && in->member_epoch == 0 ? group_admit_member(*part, in->group_id)
                                                        : error;
}

/* `fresh`: the request has an expression that is new to the group. */
static void consumer_step(struct simple_call *call,
                          struct coordinator_part *part,
                          bool fresh,
                          struct view regex_error)
{
    struct request *request = call->request;
    struct step step;
    struct consumer_group_heartbeat heartbeat = {
        .request = request->message,
        .client_id = request->client_id,
        .client_host = group_client_host(request),
        .arrived_ms = request->arrived_ms,
        .regex_fault = regex_error,
    };
    enum kafka_error error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (fresh)
        heartbeat.arrived_ms = io_now_ms(request->shard->io); /* Validation may have been slow. */
    coordinator_step(part, &step, request);
    if (consumer_group_heartbeat(group_coordinator_groups(part), &step, &heartbeat,
                                 call->response) == STEP_DONE)
        error = coordinator_commit(part, &step);
    if (error != KAFKA_NONE) {
        simple_done(&call->hold, error);
        return;
    }
    if (*call->error_code == KAFKA_NONE) group_regex_resolve(request, part, &step, fresh);
    group_hold(part, &call->hold, *call->error_code);
}

static void consumer_regex_validated(struct request *request, struct view regex_error)
{
    struct simple_call *call = request->parked;
    struct coordinator_part *part;
    enum kafka_error error = consumer_gate(request, &part);
    if (error != KAFKA_NONE)
        simple_done(&call->hold, error);
    else
        consumer_step(call, part, true, regex_error);
}

void handle_consumer_group_heartbeat(struct shard *shard, struct request *request)
{
    const struct consumer_group_heartbeat_request *in = request->message;
    struct view regex = in->subscribed_topic_regex;
    struct coordinator_part *part;
    struct simple_call *call = simple_new(request);
    (void)shard;
    if (call == NULL) return;
    struct consumer_group_heartbeat_response *out = call->response;
    call->error_code = &out->error_code;
    request->parked = call;
    enum kafka_error error = consumer_gate(request, &part);
    if (error != KAFKA_NONE)
        simple_done(&call->hold, error);
    else if (regex.null || regex.size == 0 ||
             consumer_group_regex_known(group_coordinator_groups(part), in->group_id, regex))
        consumer_step(call, part, false, VIEW_NULL);
    else
        group_regex_validate(request, consumer_regex_validated);
}

/* ---- FindCoordinator ------------------------------------------------------------------------- */

enum coordinator_key { KEY_GROUP = 0, KEY_TRANSACTION = 1, KEY_SHARE = 2 };

static enum kafka_error find_leader(struct request *request,
                                    struct view topic_name,
                                    struct view key,
                                    struct find_coordinator_response_coordinator *out)
{
    struct node *node = node_of(request->shard);
    const struct image_topic *topic = image_topic(node->image, topic_name);
    if (topic == NULL) {
        metadata_auto_create(node, topic_name, NULL);
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    struct rpc_target leader;
    struct metadata_place place;
    if (rpc_find_coordinator(node, topic_name, key, &leader) != KAFKA_NONE)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    const struct image_node *broker = image_broker(node->image, leader.broker_id);
    if (broker == NULL || broker->fenced || !metadata_place(request, broker, &place))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    out->node_id = leader.broker_id;
    out->host = place.host;
    out->port = place.port;
    return KAFKA_NONE;
}

static enum kafka_error find_one(struct request *request,
                                 struct view key,
                                 struct find_coordinator_response_coordinator *out)
{
    const struct find_coordinator_request *in = request->message;
    switch (in->key_type) {
    case KEY_GROUP:
        if (!auth_allows(request, AUTH_DESCRIBE, AUTH_GROUP, key))
            return KAFKA_GROUP_AUTHORIZATION_FAILED;
        return find_leader(request, VIEW(GROUP_OFFSETS_TOPIC), key, out);
    case KEY_TRANSACTION:
        if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TRANSACTIONAL_ID, key))
            return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        return find_leader(request, VIEW(TRANSACTION_TOPIC), key, out);
    case KEY_SHARE:
        if (request->version < 6) return KAFKA_INVALID_REQUEST;
        if (!auth_is_broker(request)) return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        if (!share_coordinator_key_valid(key)) return KAFKA_INVALID_REQUEST;
        return find_leader(request, VIEW(SHARE_STATE_TOPIC), key, out);
    default: return KAFKA_INVALID_REQUEST;
    }
}

static struct view error_text(int16_t code)
{
    assert(code >= -1);
    assert((uint32_t)(code + 1) < kafka_error_count);
    return code == KAFKA_NONE ? VIEW("NONE") : view_of_string(kafka_errors[code + 1].message);
}

static void find_fill(struct request *request,
                      struct view key,
                      struct find_coordinator_response_coordinator *out)
{
    wire_struct_defaults(&wire_find_coordinator_response_coordinator_shape, out);
    out->key = key;
    out->node_id = -1;
    out->host = VIEW_EMPTY;
    out->port = -1;
    out->error_code = (int16_t)find_one(request, key, out);
    if (out->error_code == KAFKA_NONE) return;
    if (out->error_message.size == 0) out->error_message = error_text(out->error_code);
    request_error(request, out->error_code);
}

/* Versions from 4 on have a list of keys. */
static void find_some(struct request *request)
{
    const struct find_coordinator_request *in = request->message;
    struct find_coordinator_response *out = request->parked;
    while (out->coordinators.count < in->coordinator_keys.count) {
        if (request_yield_if_due(request, find_some)) return;
        int32_t i = out->coordinators.count;
        struct find_coordinator_response_coordinator *item = &out->coordinators.items[i];
        find_fill(request, in->coordinator_keys.items[i], item);
        if (failover_hints_defer(request, item->node_id, find_some)) return;
        out->coordinators.count++;
        item->host = arena_copy(&request->arena, item->host);
        slice_spend(request->shard, 1);
    }
    request_reply_owned(request, out);
}

static bool coordinators_may_have_moved(const struct node *node, int8_t key_type)
{
    const struct image_topic *topic =
        image_topic(node->image, key_type == KEY_TRANSACTION ? VIEW(TRANSACTION_TOPIC)
                                                             : VIEW(GROUP_OFFSETS_TOPIC));
    return topic != NULL && isolation_hides(node, image_partition(topic, 0));
}

static void find_coordinators(struct request *request)
{
    const struct find_coordinator_request *in = request->message;
    struct find_coordinator_response *out = request_response(request);
    int32_t count = request->version >= 4 ? MAX(in->coordinator_keys.count, 0) : 1;
    struct find_coordinator_response_coordinator *items =
        broker_array(request, (size_t)count, sizeof(*items));
    if (coordinators_may_have_moved(node_of(request->shard), in->key_type)) {
        request_disconnect(request, ISOLATION_REASON);
        return;
    }
    if (out == NULL || (count > 0 && items == NULL)) {
        request_close(request, "out of memory for the response");
        return;
    }
    if (request->version >= 4) {
        out->coordinators.items = items;
        request->parked = out;
        find_some(request);
        return;
    }
    find_fill(request, in->key, items);
    if (failover_hints_defer(request, items[0].node_id, find_coordinators)) return;
    out->error_code = items[0].error_code;
    out->error_message =
        items[0].error_code == KAFKA_NONE ? error_text(KAFKA_NONE) : items[0].error_message;
    out->node_id = items[0].node_id;
    out->host = items[0].host;
    out->port = items[0].port;
    request_reply(request, out);
}

void handle_find_coordinator(struct shard *shard, struct request *request)
{
    (void)shard;
    find_coordinators(request);
}
