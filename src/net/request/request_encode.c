/* request_encode.c - see request_encode.h. */
#include "net/request/request_encode.h"

#include "net/connection/output.h"
#include "net/request/response_utf8.h"
#include "wire/repair.h"

#define RESPONSE_MAX_BYTES (INT32_MAX - 64) /* A body that a frame's length can express. */

bool encode_measure(struct request *request, const void *response, struct encoding *encoding)
{
    int16_t version = wire_response_header_version(request->api, request->version);
    encoding->header = wire_form(&wire_response_header, version);
    encoding->body = wire_form(request->api->response, request->version);
    assert(encoding->header != NULL && encoding->body != NULL);
    encoding->response = response_utf8_repair(request, response);
    if (encoding->response == NULL) return false;
    encoding->head =
        (struct response_header){.correlation_id = request->correlation_id, .tags = VIEW_EMPTY};
    encoding->header_bytes = (uint32_t)wire_size(encoding->header, &encoding->head);
    size_t body = wire_size_external(encoding->body, encoding->response, &encoding->external);
    if (UNLIKELY(body == WIRE_UNENCODABLE)) {
        encoding->response =
            wire_repair_lengths(encoding->body, encoding->response, &request->arena);
        if (encoding->response == NULL) return false;
        body = wire_size_external(encoding->body, encoding->response, &encoding->external);
    }
    encoding->own_bytes = (uint32_t)(4 + encoding->header_bytes + body - encoding->external.bytes);
    return body <= RESPONSE_MAX_BYTES;
}

/* Write the length, the header and the body without its ranges. */
static void write_frame(const struct encoding *encoding, uint8_t *out, struct wire_gap *gaps)
{
    uint32_t gap_count = 0;
    store_be32(out, (uint32_t)(encoding->own_bytes - 4 + encoding->external.bytes));
    size_t head = wire_encode(encoding->header, &encoding->head, out + 4, NULL, 0, NULL);
    assert(head == encoding->header_bytes);
    size_t body = wire_encode(encoding->body, encoding->response, out + 4 + head, gaps,
                              encoding->external.count, &gap_count);
    assert(4 + head + body == encoding->own_bytes);
    assert(gap_count == encoding->external.count);
}

void encode_into(const struct encoding *encoding, uint8_t *out)
{
    assert(encoding->external.count == 0);
    write_frame(encoding, out, NULL);
}

/* A piece in the request's arena. */
static struct output_piece *add_piece(struct request *request)
{
    struct output_piece *piece = arena_get(&request->arena, sizeof(*piece));
    if (piece == NULL) return NULL;
    list_append(&request->output, &piece->link);
    return piece;
}

static bool add_bytes(struct request *request, const uint8_t *bytes, uint32_t size_bytes)
{
    struct output_piece *piece = add_piece(request);
    if (piece == NULL) return false;
    piece->bytes = bytes;
    piece->size_bytes = size_bytes;
    return true;
}

static bool add_ranges(struct request *request, const struct wire_gap *gap)
{
    struct net_range *range;
    memcpy(&range, &gap->token, sizeof(range)); /* The token is our own, not const. */
    uint64_t size = 0;
    for (; range != NULL; range = range->next) {
        struct output_piece *piece = add_piece(request);
        if (piece == NULL) return false;
        piece->file = range->file;
        piece->offset = range->offset;
        piece->bytes = range->bytes;
        piece->size_bytes = range->size_bytes;
        piece->range = range;
        size += range->size_bytes;
    }
    assert(size == gap->size);
    return true;
}

bool encode_as_pieces(struct request *request, const struct encoding *encoding)
{
    uint32_t count = encoding->external.count;
    uint8_t *own = arena_take(&request->arena, encoding->own_bytes);
    struct wire_gap *gaps = arena_get(&request->arena, (count + 1) * sizeof(*gaps));
    if (own == NULL || gaps == NULL) return false;
    write_frame(encoding, own, gaps);
    uint32_t at = 0, base = 4 + encoding->header_bytes;
    bool fits = true;
    for (uint32_t i = 0; i < count && fits; i++) {
        uint32_t until = base + gaps[i].at;
        fits = add_bytes(request, own + at, until - at) && add_ranges(request, &gaps[i]);
        at = until;
    }
    fits = fits && add_bytes(request, own + at, encoding->own_bytes - at);
    if (!fits) return false;
    struct output_piece *last = container_of(request->output.previous, struct output_piece, link);
    last->request = request;
    return true;
}
