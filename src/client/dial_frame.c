/* dial_frame.c - requests and responses on a connection. See dial.h and dial_step.h. */
#include "client/dial_step.h"

#include "base/bytes.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/errors.h"

#define API_VERSIONS_VERSION 4

int16_t dial_version(const struct dial *dial, const struct dial_question *question)
{
    const struct wire_api *api = question->api;
    assert(api->key >= 0 && api->key < DIAL_APIS_MAX);
    struct dial_range theirs = dial->apis[api->key];
    int version = MIN(MIN(question->version_max, api->stable_max), theirs.max);
    return (int16_t)(version < theirs.min || version < api->served_min ? -1 : version);
}

bool dial_encode(struct dial *dial,
                 const struct dial_question *question,
                 struct arena *arena,
                 struct dial_outgoing *out)
{
    struct frame_kind kind = frame_kind_of(question->api->request, question->version_max);
    dial->correlation_id = dial->correlation_id % INT32_MAX + 1;
    struct frame_header header = {
        dial->correlation_id, view_of_string(dial->client_id != NULL ? dial->client_id : "dohle")};
    *out = (struct dial_outgoing){0};
    out->frame = frame_encode_external(&kind, &header, question->request, arena, &out->gaps);
    return !out->frame.null;
}

static struct view current_piece(const struct dial_outgoing *outgoing)
{
    const struct wire_gap *gaps = outgoing->gaps.items;
    uint32_t index = outgoing->piece / 2;
    if (outgoing->piece % 2 == 1) return view_of(gaps[index].token, gaps[index].size);
    uint32_t from = index == 0 ? 0 : gaps[index - 1].at;
    uint32_t end = index < outgoing->gaps.count ? gaps[index].at : outgoing->frame.size;
    return view_of(outgoing->frame.data + from, end - from);
}

enum dial_result dial_write_step(struct dial *dial, struct dial_outgoing *outgoing)
{
    for (; outgoing->piece <= 2 * outgoing->gaps.count; outgoing->piece++, outgoing->at = 0) {
        enum dial_result result = dial_send_step(dial, current_piece(outgoing), &outgoing->at);
        if (result != DIAL_OK) return result;
    }
    return DIAL_OK;
}

static bool has_partial_head(const struct dial_incoming *incoming)
{
    return incoming->head_at > 0 && incoming->head_at < sizeof(incoming->head);
}

enum dial_result dial_read_step(struct dial *dial,
                                struct dial_incoming *incoming,
                                int32_t correlation_id,
                                struct arena *arena)
{
    enum dial_result result =
        dial_receive_step(dial, incoming->head, sizeof(incoming->head), &incoming->head_at);
    memcpy(dial->first, incoming->head, incoming->head_at);
    dial->first_size = (uint32_t)incoming->head_at;
    if (result != DIAL_OK) return result;
    uint32_t size = load_be32(incoming->head);
    if (size < 4 || size > (dial->frame_max > 0 ? dial->frame_max : DIAL_FRAME_MAX) ||
        (int32_t)load_be32(incoming->head + 4) != correlation_id)
        return DIAL_FOREIGN;
    if (incoming->body == NULL) incoming->body = arena_take(arena, size);
    if (incoming->body == NULL) return DIAL_DAMAGED;
    return dial_receive_step(dial, incoming->body, size - 4, &incoming->body_at);
}

enum dial_result dial_decode(const struct dial_incoming *incoming,
                             const struct dial_question *question,
                             struct arena *arena,
                             void *response)
{
    const struct wire_api *api = question->api;
    struct reader in = reader_of(view_of(incoming->body, (uint32_t)incoming->body_at));
    /* No tagged field of the header is known. */
    if (wire_response_header_version(api, question->version_max) >= 1 && reader_u8(&in) != 0)
        return DIAL_DAMAGED;
    return wire_decode(&in, wire_form(api->response, question->version_max), arena, response)
               ? DIAL_OK
               : DIAL_DAMAGED;
}

/* ---- one request at a time ------------------------------------------------------------------- */

static enum dial_result begin_in_version(struct dial *dial,
                                         struct dial_question question,
                                         struct arena *arena,
                                         struct dial_exchange *out)
{
    *out = (struct dial_exchange){.question = question, .arena = arena};
    out->question.request = NULL;
    return dial_encode(dial, &question, arena, &out->outgoing) ? DIAL_OK : DIAL_DAMAGED;
}

enum dial_result dial_exchange_begin(struct dial *dial,
                                     const struct dial_question *question,
                                     struct arena *arena,
                                     struct dial_exchange *out)
{
    struct dial_question agreed = {question->api, question->request, dial_version(dial, question)};
    return agreed.version_max < 0 ? DIAL_LACKING : begin_in_version(dial, agreed, arena, out);
}

static enum dial_result transfer(struct dial *dial, struct dial_exchange *exchange)
{
    if (exchange->phase == DIAL_WRITING) {
        enum dial_result result = dial_write_step(dial, &exchange->outgoing);
        /* A server that closes the connection because of the request may still have responded. */
        if (result != DIAL_OK && result != DIAL_CLOSED) return result;
        exchange->phase = DIAL_READING;
    }
    return dial_read_step(dial, &exchange->incoming, dial->correlation_id, exchange->arena);
}

enum dial_result dial_exchange_step(struct dial *dial,
                                    struct dial_exchange *exchange,
                                    void *response)
{
    enum dial_result result = transfer(dial, exchange);
    if (result != DIAL_OK) return result;
    return dial_decode(&exchange->incoming, &exchange->question, exchange->arena, response);
}

enum dial_result dial_ask(struct dial *dial,
                          const struct dial_question *question,
                          struct arena *arena,
                          void *response)
{
    struct dial_exchange exchange;
    if (dial_version(dial, question) < 0) return DIAL_LACKING;
    enum dial_result result = dial_authenticate(dial);
    if (result == DIAL_OK) result = dial_exchange_begin(dial, question, arena, &exchange);
    if (result != DIAL_OK) return result;
    int64_t limit_ms = dial_limit_ms(dial);
    do
        result = dial_exchange_step(dial, &exchange, response);
    while (dial_await(dial, &result, limit_ms));
    return result;
}

/* ---- ApiVersions ----------------------------------------------------------------------------- */

static enum dial_result begin_versions(struct dial *dial,
                                       int16_t version,
                                       struct arena *arena,
                                       struct dial_exchange *out)
{
    struct api_versions_request request;
    wire_defaults(&wire_api_versions_request, &request);
    request.client_software_name = VIEW("dohle");
    request.client_software_version = VIEW("1");
    struct dial_question question = {wire_api(wire_api_versions_request.api_key), &request,
                                     version};
    return begin_in_version(dial, question, arena, out);
}

enum dial_result dial_versions_step(struct dial *dial,
                                    struct dial_exchange *exchange,
                                    struct arena *arena,
                                    struct api_versions_response *out)
{
    const struct dial_incoming *incoming = &exchange->incoming;
    enum dial_result result = DIAL_OK;
    if (exchange->arena == NULL)
        result = begin_versions(dial, API_VERSIONS_VERSION, arena, exchange);
    if (result == DIAL_OK) result = transfer(dial, exchange);
    /* An older server responds in version 0, which also begins with the error code. */
    if (result == DIAL_OK && exchange->question.version_max > 0 && incoming->body_at >= 2 &&
        load_be16(incoming->body) == KAFKA_UNSUPPORTED_VERSION) {
        result = begin_versions(dial, 0, arena, exchange);
        if (result == DIAL_OK) result = transfer(dial, exchange);
    }
    /* A TLS alert has seven bytes. The size of this response begins with a zero. */
    if (has_partial_head(incoming) && incoming->head[0] != 0 && result == DIAL_CLOSED)
        return DIAL_FOREIGN;
    if (result == DIAL_OK) result = dial_decode(incoming, &exchange->question, arena, out);
    for (int32_t i = 0; result == DIAL_OK && i < out->api_keys.count; i++) {
        const struct api_versions_response_api_version *api = &out->api_keys.items[i];
        if (api->api_key < 0 || api->api_key >= DIAL_APIS_MAX) continue;
        dial->apis[api->api_key] = (struct dial_range){api->min_version, api->max_version};
    }
    return result;
}

enum dial_result dial_versions(struct dial *dial,
                               struct arena *arena,
                               struct api_versions_response *out)
{
    struct dial_exchange exchange = {0};
    int64_t limit_ms = dial_limit_ms(dial);
    enum dial_result result;
    do
        result = dial_versions_step(dial, &exchange, arena, out);
    while (dial_await(dial, &result, limit_ms));
    return result != DIAL_FAILED && has_partial_head(&exchange.incoming) ? DIAL_FOREIGN : result;
}
