/* channel_codec.c - the wire form of a call to a controller on another node. */
#include "broker/controller/channel_inside.h"

#include <arpa/inet.h>
#include <string.h>

#include "broker/security/authorizer.h"
#include "gen/api/keys.h"
#include "gen/default_principal_data.h"
#include "gen/envelope_request.h"
#include "gen/envelope_response.h"
#include "gen/errors.h"
#include "gen/request_header.h"
#include "gen/response_header.h"
#include "gen/tags/login_groups.h"
#include "wire/walk.h"

/* `prefix`, then the message. Null without memory, or if it cannot be encoded; the arena has then
 * failed. */
static struct view encode_after(struct arena *arena,
                                struct view prefix,
                                const struct wire_form *form,
                                const void *message)
{
    size_t size = prefix.size + wire_size(form, message);
    uint8_t *bytes = size < WIRE_UNENCODABLE ? arena_take(arena, size) : NULL;
    if (bytes == NULL) {
        arena->failed = true;
        return VIEW_NULL;
    }
    if (prefix.size > 0) memcpy(bytes, prefix.data, prefix.size);
    (void)wire_encode(form, message, bytes + prefix.size, NULL, 0, NULL);
    return view_of(bytes, (uint32_t)size);
}

/* Empty, which the controller rejects, if the host is no IP address. */
static struct view encode_address(struct arena *arena, struct principal principal)
{
    uint8_t bytes[16];
    principal.host[strcspn(principal.host, "%")] = '\0'; /* An IPv6 zone. */
    if (inet_pton(AF_INET, principal.host, bytes) == 1) return arena_copy(arena, view_of(bytes, 4));
    if (inet_pton(AF_INET6, principal.host, bytes) == 1)
        return arena_copy(arena, view_of(bytes, 16));
    return VIEW_EMPTY;
}

static int32_t correlation_id(const struct controller_call *call)
{
    return call->client != NULL ? call->client->correlation_id : 0;
}

static struct view encode_principal(const struct node *node,
                                    const struct controller_call *call,
                                    const struct principal *who,
                                    struct arena *arena)
{
    uint8_t version[2] = {0, 0};
    struct default_principal_data principal = {
        .type = who->type,
        .name = who->name,
        .token_authenticated = who->token_authenticated,
        .tags = VIEW_EMPTY,
    };
    if (authorizer_uses_groups(node))
        principal.tags = login_groups_encode(arena, authorizer_groups(node, who->groups));
    /* A call without a client was authorized by this broker. */
    if (call->client != NULL && authorizer_needs_groups(call->client))
        store_be16(version, PRINCIPAL_VERSION_WITH_GROUPS);
    return encode_after(arena, view_of(version, 2), wire_form(&wire_default_principal_data, 0),
                        &principal);
}

const void *channel_envelope(const struct node *node,
                             const struct controller_call *call,
                             int16_t version,
                             struct arena *arena)
{
    const struct wire_api *api = wire_api(call->api_key);
    const struct principal *who =
        call->client != NULL ? &call->client->principal : call->on_behalf_of;
    struct envelope_request *out = arena_get(arena, sizeof(*out));
    if (out == NULL) return NULL;
    struct request_header header = {
        .request_api_key = call->api_key,
        .request_api_version = version,
        .correlation_id = correlation_id(call),
        .client_id = call->client != NULL ? call->client->client_id : call->client_id,
        .tags = VIEW_EMPTY,
    };
    const struct wire_form *header_form =
        wire_form(&wire_request_header, wire_request_header_version(api, version));
    wire_defaults(&wire_envelope_request, out);
    out->request_data = encode_after(arena, encode_after(arena, VIEW_EMPTY, header_form, &header),
                                     wire_form(api->request, version), call->in);
    out->request_principal = encode_principal(node, call, who, arena);
    out->client_host_address = encode_address(arena, *who);
    return arena->failed ? NULL : out;
}

static void find_not_controller(void *context, const struct wire_event *event)
{
    if (event->kind == WIRE_EVENT_VALUE && event->field != NULL &&
        event->integer == KAFKA_NOT_CONTROLLER &&
        strcmp(wire_text(event->field->name), "ErrorCode") == 0)
        *(bool *)context = true;
}

static int16_t take_body(struct controller_call *call,
                         const struct wire_form *form,
                         struct view body)
{
    bool not_controller = false;
    struct reader in = reader_of(body);
    if (!wire_walk(&in, form, &(struct wire_visitor){find_not_controller, &not_controller}))
        return KAFKA_CORRUPT_MESSAGE;
    if (not_controller) return KAFKA_NOT_CONTROLLER;
    body = arena_copy(call->arena, body);
    if (body.null) return KAFKA_UNKNOWN_SERVER_ERROR;
    in = reader_of(body);
    return wire_decode(&in, form, call->arena, call->out) ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

int16_t channel_take_response(struct controller_call *call,
                              int16_t version,
                              const struct net_response *response)
{
    const struct wire_api *api = wire_api(call->api_key);
    if (!channel_enveloped(call)) {
        const struct wire_form *form = wire_form(api->response, response->version);
        struct view body = encode_after(response->arena, VIEW_EMPTY, form, response->body);
        if (body.null) return KAFKA_UNKNOWN_SERVER_ERROR;
        return take_body(call, form, body);
    }
    const struct envelope_response *envelope = response->body;
    if (envelope->error_code != KAFKA_NONE) return envelope->error_code;
    if (envelope->response_data.size == 0) return KAFKA_CORRUPT_MESSAGE;
    struct reader in = reader_of(envelope->response_data);
    struct response_header header;
    const struct wire_form *header_form =
        wire_form(&wire_response_header, wire_response_header_version(api, version));
    if (!wire_decode(&in, header_form, response->arena, &header) ||
        header.correlation_id != correlation_id(call))
        return KAFKA_CORRUPT_MESSAGE;
    return take_body(call, wire_form(api->response, version),
                     view_of(in.at, (uint32_t)reader_left(&in)));
}
