/* own_request.c - see own_request.h. */
#include "broker/node/own_request.h"

#include <stdio.h>

#include "broker/audit/audit_trail.h"
#include "broker/shard/shards.h"
#include "gen/api_versions_response.h"
#include "gen/request_header.h"
#include "wire/repair.h"

#define CONTROLLER_TIMEOUT_MS 10000

/* Null: out of memory, or too large. */
static struct view encode(struct own_request *request, const void *response)
{
    const struct wire_form *form = wire_form(request->api->response, request->version);
    bool has_tags = wire_response_header_version(request->api, request->version) >= 1;
    uint32_t header_bytes = has_tags ? 9 : 8;
    response = wire_repair_lengths(form, response, &request->arena);
    size_t body_bytes = response != NULL ? wire_size(form, response) : WIRE_UNENCODABLE;
    if (body_bytes == WIRE_UNENCODABLE) return VIEW_NULL;
    uint32_t size_bytes = header_bytes + (uint32_t)body_bytes;
    uint8_t *frame = arena_get(&request->arena, size_bytes);
    if (frame == NULL) return VIEW_NULL;
    store_be32(frame, size_bytes - 4);
    store_be32(frame + 4, (uint32_t)request->correlation_id);
    (void)wire_encode(form, response, frame + header_bytes, NULL, 0, NULL);
    return view_of(frame, size_bytes);
}

static void finish(struct own_request *request, const void *response)
{
    request->done(request, response != NULL ? encode(request, response) : VIEW_NULL);
    arena_free(&request->arena);
    buf_release(request->frame);
}

static bool is_offered(const struct api *api)
{
    return api->net.handle != NULL && (api->net.listeners & WIRE_BROKER) != 0 &&
           api->net.api_key != API_FETCH;
}

static void list_versions(struct own_request *request)
{
    struct api_versions_response_api_version items[API_KEY_END];
    struct api_versions_response response;
    wire_defaults(&wire_api_versions_response, &response);
    response.api_keys.items = items;
    for (uint32_t key = 0; key < API_KEY_END; key++) {
        const struct api *api = &request->node->process->apis[key];
        if (is_offered(api))
            items[response.api_keys.count++] =
                (struct api_versions_response_api_version){.api_key = api->net.api_key,
                                                           .min_version = api->net.version_min,
                                                           .max_version = api->net.version_max};
    }
    finish(request, &response);
}

/* ---- to the controller ----------------------------------------------------------------------- */

static void controller_responded(struct controller_call *call, int16_t error)
{
    struct own_request *request = container_of(call, struct own_request, to_controller);
    const void *response = error == KAFKA_NONE ? call->out : NULL;
    char id[16];
    (void)snprintf(id, sizeof(id), "%d", request->node->options.node_id);
    struct principal self = {.type = VIEW("Node"), .name = view_of_string(id), .host = "local"};
    if (node_api(request->node, call->api_key)->audit != NULL)
        audit_log(request->node, &(struct audit_event){&self, VIEW("dohle"), request->api, call->in,
                                                       .response = response});
    finish(request, response);
}

static bool send_to_controller(struct own_request *request, const void *message)
{
    void *response = arena_get(&request->arena, request->api->response->size_bytes);
    if (response == NULL) return false;
    wire_defaults(request->api->response, response);
    request->to_controller = (struct controller_call){.api_key = request->api->key,
                                                      .version = request->version,
                                                      .in = message,
                                                      .out = response,
                                                      .arena = &request->arena,
                                                      .arrived_ms = io_now_ms(request->node->io),
                                                      .timeout_ms = CONTROLLER_TIMEOUT_MS,
                                                      .done = controller_responded};
    controller_submit(request->node, &request->to_controller);
    return true;
}

/* ---- to a broker ----------------------------------------------------------------------------- */

static const uint8_t *only_item(const uint8_t *parent, const struct spread_array *field)
{
    struct wire_array array;
    memcpy(&array, parent + field->at, sizeof(array));
    assert(array.count == 1);
    return array.items;
}

static uint32_t shard_of(const struct own_request *request, const void *message)
{
    const struct spread_rule *rule = &node_api(request->node, request->api->key)->route;
    if (rule->by != ROUTE_PARTITIONS || request->broker_id != request->node->options.node_id)
        return 0;
    const uint8_t *topic = only_item(message, &rule->request);
    struct view name;
    int32_t partition = 0;
    memcpy(&name, topic + rule->request.key, sizeof(name));
    memcpy(&partition, only_item(topic, &rule->parts) + rule->parts.key, sizeof(partition));
    if (rule->by_id_since > 0 && request->version >= rule->by_id_since) {
        struct uuid id;
        memcpy(&id, topic + rule->topic_id, sizeof(id));
        const struct image_topic *found = image_topic_by_id(request->node->image, id);
        if (found == NULL) return 0;
        name = found->name;
    }
    return shards_owner(request->node, name, partition);
}

static void broker_responded(struct rpc_call *call, enum kafka_error error, const void *response)
{
    finish(container_of(call, struct own_request, to_broker), response);
}

static bool send_to_broker(struct own_request *request, const void *message)
{
    int16_t key = request->api->key;
    request->types[key] = (struct rpc_type){
        .api_key = key, .version_min = request->version, .version_max = request->version};
    request->to_broker = (struct rpc_call){.type = &request->types[key],
                                           .request = message,
                                           .records = key == API_PRODUCE ? request->frame : NULL,
                                           .done = broker_responded};
    struct rpc_target target = {request->broker_id, shard_of(request, message)};
    return rpc_send(request->node, target, &request->to_broker);
}

/* ---- the request ----------------------------------------------------------------------------- */

/* NULL: out of memory. */
static const void *decode(struct own_request *request, struct view frame)
{
    request->api = wire_api((int16_t)load_be16(frame.data + 4));
    request->version = (int16_t)load_be16(frame.data + 6);
    int16_t header_version = wire_request_header_version(request->api, request->version);
    struct request_header header;
    request->frame = buf_new(request->node->mem, frame.size);
    if (request->frame == NULL) return NULL;
    memcpy(request->frame->data, frame.data, frame.size);
    struct reader in = reader_of(view_of(request->frame->data + 4, frame.size - 4));
    struct arena *arena = &request->arena;
    void *message = arena_get(arena, request->api->request->size_bytes);
    if (message == NULL ||
        !wire_decode(&in, wire_form(&wire_request_header, header_version), arena, &header) ||
        !wire_decode(&in, wire_form(request->api->request, request->version), arena, message))
        return NULL;
    request->correlation_id = header.correlation_id;
    return message;
}

static bool dispatch(struct own_request *request, const void *message)
{
    if (request->api->key == wire_api_versions_response.api_key) {
        list_versions(request);
        return true;
    }
    const struct api *api = node_api(request->node, request->api->key);
    assert(is_offered(api));
    return api->forwardable ? send_to_controller(request, message)
                            : send_to_broker(request, message);
}

void own_request_send(struct node *first, struct own_request *request, struct view frame)
{
    request->node = first;
    arena_init(&request->arena, first->mem, 0);
    const void *message = decode(request, frame);
    if (message == NULL || process_closing(first->process) || !dispatch(request, message))
        finish(request, NULL);
}
