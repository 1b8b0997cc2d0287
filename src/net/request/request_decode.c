/* request_decode.c - from a frame to its handler. */
#include "gen/api/keys.h"
#include "gen/request_header.h"
#include "gen/sasl_authenticate_request.h"
#include "net/request/requests.h"

#define FRAME_MIN_BYTES 8 /* Key, version, correlation id: the shortest header. */

static const struct net_handler *handler_of(struct connection *connection, int16_t key)
{
    if (key < 0 || key >= NET_API_KEYS_MAX) return NULL;
    const struct net_handler *handler = connection->shard->runtime->handlers[key];
    if (handler == NULL || !(handler->listeners & connection->listener->kind)) return NULL;
    return handler;
}

static bool version_served(const struct request *request, const struct net_handler *handler)
{
    const struct shard *shard = request->shard;
    const struct wire_api *api = request->api;
    int16_t max = handler->version_max;
    if (!shard->runtime->settings.unstable_versions) max = MIN(max, api->stable_max);
    int16_t min = handler->version_min;
    bool legacy =
        shard->runtime->settings.legacy_versions && request->listener->kind == WIRE_BROKER;
    if (!legacy) min = MAX(min, api->served_min);
    return request->version >= min && request->version <= max;
}

static void refuse(struct connection *connection, enum metric metric, const char *why)
{
    metric_add(&connection->shard->metrics, metric, 1);
    connection_drain(connection, why);
}

/* False: refused, the connection is closed. */
static bool decode_header(struct request *request,
                          struct reader *in,
                          const struct net_handler *handler)
{
    struct connection *connection = request->connection;
    struct metrics *metrics = &request->shard->metrics;
    struct request_header header;
    int16_t header_version = wire_request_header_version(request->api, request->version);
    bool is_served = version_served(request, handler);
    /* A later version may have another header, which is only known to begin like version 1. */
    if (!is_served) header_version = MIN(header_version, 1);
    if (!wire_decode(in, wire_form(&wire_request_header, header_version), &request->arena,
                     &header)) {
        refuse(connection, METRIC_MALFORMED_HEADER, "malformed request header");
        return false;
    }
    request->correlation_id = header.correlation_id;
    request->client_id = header.client_id;
    request->body = view_of(in->at, (uint32_t)reader_left(in));
    if (!is_served) {
        metric_add(metrics, METRIC_UNSUPPORTED_VERSION, 1);
        if (request->api->key == API_VERSIONS_KEY) return true; /* Answered as version 0. */
        connection_drain(connection, "unsupported API version");
        return false;
    }
    return true;
}

/* On any thread. `parked` is a reader; `message` is set if the body is valid. */
static void decode_body(struct request *request)
{
    struct reader *in = request->parked;
    void *message = arena_get(&request->arena, request->api->request->size_bytes);
    if (message != NULL && wire_decode(in, wire_form(request->api->request, request->version),
                                       &request->arena, message))
        request->message = message;
}

static void admit_produce(struct request *request)
{
    const struct net_runtime *runtime = request->shard->runtime;
    if (request->connection->request_count > NET_PIPELINE_MIN) pipeline_charge(request);
    if ((runtime->charging != SHARD_CHARGE_NOTHING ||
         request->frame_bytes > NET_KEPT_FRAME_BYTES) &&
        runtime->hooks.admit_produce != NULL)
        runtime->hooks.admit_produce(request->shard, request);
}

static void body_decoded(struct request *request)
{
    struct connection *connection = request->connection;
    struct shard *shard = request->shard;
    const struct reader *in = request->parked;
    request->parked = NULL;
    if (connection == NULL) {
        request_free(request);
        return;
    }
    if (request->message == NULL) {
        request_dequeue(request);
        refuse(connection, METRIC_MALFORMED_BODY,
               request->arena.failed || in->fault == READER_MEMORY
                   ? "not enough memory to decode the request body"
                   : "malformed request body");
        request_free(request);
        return;
    }
    metric_add(&shard->metrics, METRIC_ODDITIES, in->oddities);
    if (reader_left(in) > 0) metric_add(&shard->metrics, METRIC_TRAILING_BYTES, 1);
    request->handled_ms = io_now_ms(shard->io);
    request->local_ms = 0; /* Decoding on a worker counts as queue time. */
    if (request->api->key == API_PRODUCE) admit_produce(request);
    size_t decoded_bytes = request->arena.used_bytes;
    handler_of(connection, request->api->key)->handle(shard, request);
    slice_spend(shard, decoded_bytes / BYTES_PER_SLICE_UNIT);
}

/* The cost of decoding follows the number of items, which a frame's size does not tell: a megabyte
 * of records is one item. So it is tried here with limited memory first. `parked` is a reader. */
static void decode_and_handle(struct request *request)
{
    struct reader start = *(const struct reader *)request->parked;
    if (request->frame_bytes <= OFFLOAD_FRAME_BYTES) {
        request->arena.limit_bytes = OFFLOAD_ARENA_BYTES;
        decode_body(request);
        request->arena.limit_bytes = 0;
        if (!request->arena.failed) {
            body_decoded(request);
            return;
        }
        arena_reset(&request->arena);
    }
    struct reader *in = arena_take(&request->arena, sizeof(*in));
    if (in == NULL) {
        body_decoded(request);
        return;
    }
    *in = start;
    request->parked = in;
    request_offload(request, true, decode_body, body_decoded);
}

/* The handler of a frame. NULL: refused, the connection is closed. */
static const struct net_handler *admit(struct connection *connection, struct view frame, bool raw)
{
    if (frame.size < FRAME_MIN_BYTES && !raw) {
        refuse(connection, METRIC_MALFORMED_FRAME, "the request is too short for a header");
        return NULL;
    }
    const struct net_handler *handler =
        handler_of(connection, (int16_t)(raw ? SASL_AUTHENTICATE_KEY : load_be16(frame.data)));
    if (handler == NULL) {
        refuse(connection, METRIC_UNKNOWN_API, "unsupported API key on this listener");
        return NULL;
    }
    const char *why =
        connection->auth != NULL ? authentication_admit(connection->auth, handler) : NULL;
    if (why == NULL) return handler;
    refuse(connection, METRIC_VIOLATIONS, why);
    return NULL;
}

static void handle_raw_token(struct request *request,
                             struct view token,
                             const struct net_handler *handler)
{
    struct sasl_authenticate_request *message = arena_get(&request->arena, sizeof(*message));
    pipeline_append(request->connection, request);
    if (message == NULL) {
        request_close(request, "not enough memory for the request");
        return;
    }
    message->auth_bytes = token;
    request->message = message;
    handler->handle(request->shard, request);
}

void request_begin(struct connection *connection, struct buf *buf, struct view frame)
{
    struct shard *shard = connection->shard;
    metric_add(&shard->metrics, METRIC_FRAMES, 1);
    bool raw = connection->auth != NULL && connection->auth->state == AUTHENTICATION_RAW_TOKENS;
    const struct net_handler *handler = admit(connection, frame, raw);
    if (handler == NULL) return;
    struct request *request = request_new(connection, buf, frame.size);
    if (request == NULL) {
        connection_close(connection, "not enough memory for the request");
        return;
    }
    request->api = wire_api(handler->api_key);
    if (raw) {
        handle_raw_token(request, frame, handler);
        return;
    }
    request->version = (int16_t)load_be16(frame.data + 2);
    if (UNLIKELY(shard->runtime->observed)) request_sample(request);
    request_work(request);
    struct reader in = reader_of(frame);
    if (!decode_header(request, &in, handler)) {
        request_free(request);
        return;
    }
    connection->last_api = (uint8_t)handler->api_key;
    if (UNLIKELY(connection->peer == CONNECTION_PEER_UNKNOWN)) connection_identify(request);
    pipeline_append(request->connection, request);
    request->parked = &in;
    request_call(request, version_served(request, handler) ? decode_and_handle
                                                           : net_api_versions_unsupported);
}
