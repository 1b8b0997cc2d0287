/* share_streams_heartbeat.c - ShareGroupHeartbeat and the requests of streams group members. */
#include "broker/broker.h"
#include "broker/group/group_coordinator.h"
#include "broker/group/group_share.h"
#include "broker/group/streams_topics.h"
#include "broker/security/auth.h"
#include "core/share_group/share_group.h"
#include "gen/share_group_heartbeat_request.h"
#include "gen/share_group_heartbeat_response.h"
#include "gen/streams_group_heartbeat_request.h"
#include "gen/streams_group_heartbeat_response.h"
#include "gen/streams_group_topology_description_update_response.h"

#define SHARE_MEMBER_ID_MAX 36

struct heartbeat_call {
    struct coordinator_hold hold;
    struct request *request;
    struct engine_heartbeat heartbeat;
    int16_t *error_code; /* Both are in the response. */
    struct view *error_message;
};

static void respond(struct coordinator_hold *hold, enum kafka_error error)
{
    struct heartbeat_call *call = container_of(hold, struct heartbeat_call, hold);
    const struct engine_heartbeat *h = &call->heartbeat;
    if (error != KAFKA_NONE || h->error != KAFKA_NONE) {
        wire_defaults(call->request->api->response, h->response);
        *call->error_code = (int16_t)(error != KAFKA_NONE ? error : h->error);
        /* A message that quotes the request can exceed the limit of a string. */
        if (error == KAFKA_NONE && h->error_message.size <= INT16_MAX)
            *call->error_message = h->error_message;
        request_error(call->request, *call->error_code);
    }
    request_reply(call->request, h->response);
}

/* NULL: the request was closed. */
static struct heartbeat_call *call_new(struct request *request, const struct engine_type *type)
{
    struct heartbeat_call *call = broker_array(request, 1, sizeof(*call));
    void *response = request_response(request);
    if (call == NULL || response == NULL) {
        request_close(request, "out of memory for the response");
        return NULL;
    }
    call->request = request;
    call->hold.done = respond;
    call->hold.applies = request;
    call->heartbeat = (struct engine_heartbeat){
        .type = type,
        .request = request->message,
        .response = response,
        .client_id = request->client_id,
        .client_host = group_client_host(request),
        .arrived_ms = request->arrived_ms,
        .error_message = VIEW_NULL,
    };
    return call;
}

/* Run the heartbeat unless it has an error already. Returns the partition that is to hold the
 * response, or NULL if the response was sent. */
static struct coordinator_part *run(struct heartbeat_call *call,
                                    struct view group_id,
                                    int32_t member_epoch)
{
    struct coordinator_part *part = NULL;
    enum kafka_error error = KAFKA_NONE;
    if (call->heartbeat.error == KAFKA_NONE)
        error = group_coordinator_find(node_of(call->request->shard), group_id, &part);
    if (error == KAFKA_NONE && part != NULL && member_epoch == 0)
        error = group_admit_member(part, group_id);
    while (error == KAFKA_NONE && part != NULL) {
        struct step step;
        coordinator_step(part, &step, call->request);
        enum step_result result =
            engine_heartbeat(group_coordinator_groups(part), &step, &call->heartbeat);
        error = result == STEP_E_MEMORY ? KAFKA_COORDINATOR_NOT_AVAILABLE
                                        : coordinator_commit(part, &step);
        if (error == KAFKA_NONE && result == STEP_DONE) return part;
    }
    respond(&call->hold, error);
    return NULL;
}

void handle_share_group_heartbeat(struct shard *shard, struct request *request)
{
    const struct share_group_heartbeat_request *in = request->message;
    struct heartbeat_call *call = call_new(request, &share_group_type);
    if (call == NULL) return;
    struct engine_heartbeat *h = &call->heartbeat;
    struct share_group_heartbeat_response *out = h->response;
    call->error_code = &out->error_code;
    call->error_message = &out->error_message;
    if (in->member_id.size == 0 || in->member_id.size > SHARE_MEMBER_ID_MAX) {
        h->error = KAFKA_INVALID_REQUEST;
        h->error_message = VIEW("MemberId must have 1 to 36 characters.");
    }
    for (int32_t i = 0; h->error == KAFKA_NONE && i < in->subscribed_topic_names.count; i++)
        if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, in->subscribed_topic_names.items[i]))
            h->error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    struct coordinator_part *part = run(call, in->group_id, in->member_epoch);
    if (part == NULL) return;
    if (h->error == KAFKA_NONE && in->member_epoch >= 0)
        group_share_initialize(part, in->group_id, &request->arena);
    group_hold(part, &call->hold, call->heartbeat.error);
}

void handle_streams_group_heartbeat(struct shard *shard, struct request *request)
{
    const struct streams_group_heartbeat_request *in = request->message;
    struct heartbeat_call *call = call_new(request, &streams_group_type);
    if (call == NULL) return;
    struct streams_group_heartbeat_response *out = call->heartbeat.response;
    call->error_code = &out->error_code;
    call->error_message = &out->error_message;
    streams_topics_check(request, &call->heartbeat);
    struct coordinator_part *part = run(call, in->group_id, in->member_epoch);
    if (part == NULL) return;
    if (call->heartbeat.error == KAFKA_NONE) streams_topics_create(request, &call->heartbeat);
    group_hold(part, &call->hold, call->heartbeat.error);
}

/* Kafka passes the description to a Java plugin, and responds like this if it has none. */
void handle_streams_group_topology_description_update(struct shard *shard, struct request *request)
{
    struct streams_group_topology_description_update_response *out = request_response(request);
    if (out == NULL) {
        request_close(request, "out of memory for the response");
        return;
    }
    out->error_code = KAFKA_UNSUPPORTED_VERSION;
    out->error_message = VIEW("This broker has no plugin to store topology descriptions.");
    request_error(request, out->error_code);
    request_reply(request, out);
}
