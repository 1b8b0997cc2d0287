/* envelope.c - Envelope: a request that a broker took from its client and passes on.
 *
 * What lies inside is a whole request without its length. It is decoded here, decided as any call
 * of the controller, and its answer, header and body, goes back in the envelope's. */
#include "broker/controller/controller_steps.h"

#include <arpa/inet.h>

#include "broker/audit/audit_trail.h"
#include "broker/broker.h"
#include "broker/controller/channel_inside.h"
#include "core/acl/acl_groups.h"
#include "gen/default_principal_data.h"
#include "gen/envelope_request.h"
#include "gen/envelope_response.h"
#include "gen/request_header.h"
#include "gen/response_header.h"
#include "gen/tags/login_groups.h"
#include "wire/repair.h"

/* What authorization, quotas and the audit log read of a request. */
struct origin {
    const struct wire_api *api;
    int16_t version;
    const void *message;
    struct view client_id;
    struct principal principal;
};

struct envelope {
    struct controller_call call;
    struct request *request;
    struct envelope_response *response;
    struct origin broker, client; /* During the call, `request` has the client's. */
    int32_t correlation_id;
};

static void set_origin(struct request *request, const struct origin *origin)
{
    request->api = origin->api;
    request->version = origin->version;
    request->message = origin->message;
    request->client_id = origin->client_id;
    request->principal = origin->principal;
}

static bool envelope_principal(struct request *request, struct view bytes, struct principal *out)
{
    struct default_principal_data principal;
    if (bytes.null || bytes.size < 2) return false;
    int16_t version = (int16_t)load_be16(bytes.data);
    if (version == PRINCIPAL_VERSION_WITH_GROUPS) version = 0;
    const struct wire_form *form = wire_form(&wire_default_principal_data, version);
    struct reader in = reader_of(view_of(bytes.data + 2, bytes.size - 2));
    if (form == NULL || !wire_decode(&in, form, &request->arena, &principal)) return false;
    out->type = principal.type;
    out->name = principal.name;
    out->token_authenticated = principal.token_authenticated;
    struct view groups;
    out->groups =
        login_groups_read(principal.tags, &groups) ? acl_groups_checked(groups) : ACL_GROUPS_UNREAD;
    return true;
}

static bool envelope_address(struct view bytes, struct principal *out)
{
    struct in6_addr aligned;
    if (bytes.size != 4 && bytes.size != 16) return false;
    memcpy(&aligned, bytes.data, bytes.size);
    return inet_ntop(bytes.size == 4 ? AF_INET : AF_INET6, &aligned, out->host,
                     sizeof(out->host)) != NULL;
}

/* Header and body of the request inside. NONE, or what the envelope is answered with. */
static int16_t envelope_open(struct envelope *envelope, struct view data, void **message)
{
    struct request *request = envelope->request;
    struct reader in = reader_of(data);
    struct request_header header;
    if (data.size < 4) return KAFKA_UNSUPPORTED_VERSION;
    int16_t key = (int16_t)load_be16(data.data);
    envelope->client.version = (int16_t)load_be16(data.data + 2);
    envelope->client.api = wire_api(key);
    const struct api *api = node_api(node_of(request->shard), key);
    if (api == NULL || !(api->net.listeners & WIRE_CONTROLLER)) return KAFKA_INVALID_REQUEST;
    if (envelope->client.version < api->net.version_min ||
        envelope->client.version > api->net.version_max)
        return api->forwardable ? KAFKA_UNSUPPORTED_VERSION : KAFKA_INVALID_REQUEST;
    int16_t header_version =
        wire_request_header_version(envelope->client.api, envelope->client.version);
    *message = broker_array(request, 1, envelope->client.api->request->size_bytes);
    if (*message == NULL) return KAFKA_UNKNOWN_SERVER_ERROR;
    if (!wire_decode(&in, wire_form(&wire_request_header, header_version), &request->arena,
                     &header) ||
        !wire_decode(&in, wire_form(envelope->client.api->request, envelope->client.version),
                     &request->arena, *message))
        return KAFKA_UNSUPPORTED_VERSION;
    envelope->correlation_id = header.correlation_id;
    envelope->client.client_id = header.client_id;
    envelope->client.message = *message;
    return KAFKA_NONE;
}

static void envelope_end(struct envelope *envelope, int16_t error)
{
    envelope->response->error_code = error;
    if (error != KAFKA_NONE) request_error(envelope->request, error);
    request_reply(envelope->request, envelope->response);
}

static void envelope_done(struct controller_call *call, int16_t error)
{
    struct envelope *envelope = container_of(call, struct envelope, call);
    struct request *request = envelope->request;
    /* The client is throttled, not the broker's connection. */
    int32_t throttle_ms = (int32_t)MIN(request->throttle_ms, (int64_t)INT32_MAX);
    if (envelope->client.api->throttle_at != WIRE_NO_THROTTLE)
        memcpy((uint8_t *)call->out + envelope->client.api->throttle_at, &throttle_ms,
               sizeof(throttle_ms));
    request->throttle_ms = 0;
    request->errors_counted = false;
    set_origin(request, &envelope->broker);
    if (error != KAFKA_NONE) {
        envelope_end(envelope, error); /* NOT_CONTROLLER: the broker looks for another one. */
        return;
    }
    /* The broker may be a Kafka broker, or fail before it has logged the change. */
    const struct origin *client = &envelope->client;
    if (node_api(node_of(request->shard), client->api->key)->audit != NULL)
        audit_log(node_of(request->shard),
                  &(struct audit_event){&client->principal, client->client_id, client->api,
                                        client->message, request->arena.failed ? NULL : call->out,
                                        .via = &envelope->broker.principal});
    const struct wire_form *head =
        wire_form(&wire_response_header,
                  wire_response_header_version(envelope->client.api, envelope->client.version));
    const struct wire_form *body =
        wire_form(envelope->client.api->response, envelope->client.version);
    struct response_header header = {.correlation_id = envelope->correlation_id,
                                     .tags = VIEW_EMPTY};
    const void *out = wire_repair_lengths(body, call->out, &request->arena);
    size_t head_bytes = wire_size(head, &header);
    size_t body_bytes = out != NULL ? wire_size(body, out) : WIRE_UNENCODABLE;
    uint8_t *bytes =
        body_bytes < WIRE_UNENCODABLE ? broker_array(request, head_bytes + body_bytes, 1) : NULL;
    if (bytes == NULL) {
        envelope_end(envelope, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    (void)wire_encode(head, &header, bytes, NULL, 0, NULL);
    (void)wire_encode(body, out, bytes + head_bytes, NULL, 0, NULL);
    envelope->response->response_data = view_of(bytes, (uint32_t)(head_bytes + body_bytes));
    envelope_end(envelope, KAFKA_NONE);
}

void handle_envelope(struct shard *shard, struct request *request)
{
    const struct envelope_request *in = request->message;
    struct envelope *envelope = broker_array(request, 1, sizeof(*envelope));
    struct envelope_response *response = request_response(request);
    if (envelope == NULL || response == NULL) {
        request_close(request, "not enough memory for an Envelope request");
        return;
    }
    *envelope = (struct envelope){.request = request, .response = response};
    void *message = NULL;
    int16_t error = KAFKA_NONE;
    if (!envelope_address(in->client_host_address, &envelope->client.principal))
        error = KAFKA_INVALID_REQUEST;
    if (error == KAFKA_NONE) error = envelope_open(envelope, in->request_data, &message);
    if (error == KAFKA_NONE &&
        !envelope_principal(request, in->request_principal, &envelope->client.principal))
        error = KAFKA_PRINCIPAL_DESERIALIZATION_FAILURE;
    if (error == KAFKA_NONE && !node_api(node_of(shard), envelope->client.api->key)->forwardable)
        error = KAFKA_INVALID_REQUEST;
    void *out = error == KAFKA_NONE
                    ? broker_array(request, 1, envelope->client.api->response->size_bytes)
                    : NULL;
    if (error == KAFKA_NONE && out == NULL) error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (error != KAFKA_NONE) {
        envelope_end(envelope, error);
        return;
    }
    wire_defaults(envelope->client.api->response, out);
    envelope->call = (struct controller_call){
        .api_key = envelope->client.api->key,
        .version = envelope->client.version,
        .in = message,
        .out = out,
        .arena = &request->arena,
        .arrived_ms = request->arrived_ms,
        .client = request,
        .forwarded = true,
        .done = envelope_done,
    };
    envelope->broker =
        (struct origin){request->api, request->version, in, request->client_id, request->principal};
    set_origin(request, &envelope->client);
    controller_submit(node_of(shard), &envelope->call);
}
