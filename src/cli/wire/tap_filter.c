/* tap_filter.c - leaves the frames that can carry credentials out of a capture. */
#include "cli/wire/tap_filter.h"

#include <string.h>

#include "gen/api/keys.h"
#include "gen/envelope_request.h"
#include "gen/fetch_request.h"
#include "gen/request_header.h"
#include "text/frame.h"
#include "text/view_text.h"

#define HEAD_BYTES      12u /* Size, API key, version and correlation id. */
#define INSPECTED_BYTES (1024u * 1024u)
#define FOREIGN_SIZE    0x14000000u /* A TLS record or text, read as a size, is larger. */

void tap_filter_init(struct tap_filter *filter, struct mem *mem)
{
    out_init(&filter->requests.head, mem);
    out_init(&filter->responses.head, mem);
}

void tap_filter_free(struct tap_filter *filter)
{
    out_free(&filter->requests.head);
    out_free(&filter->responses.head);
}

static bool always_secret(uint16_t key)
{
    return key == API_SASL_AUTHENTICATE || key == API_ALTER_USER_SCRAM_CREDENTIALS ||
           key == API_FETCH_SNAPSHOT ||
           (key >= API_CREATE_DELEGATION_TOKEN && key <= API_DESCRIBE_DELEGATION_TOKEN);
}

static bool depends_on_body(uint16_t key)
{
    return key == API_FETCH || key == API_ENVELOPE || key == API_ALTER_CONFIGS ||
           key == API_INCREMENTAL_ALTER_CONFIGS;
}

static bool decode(struct view frame, struct arena *arena, void *out)
{
    struct frame_kind kind;
    struct request_header header;
    struct reader in = reader_of(view_of(frame.data + 4, frame.size - 4));
    return frame_request_kind(frame, &kind) == FRAME_KNOWN &&
           wire_decode(&in, wire_form(&wire_request_header, kind.header_version), arena, &header) &&
           wire_decode(&in, wire_form(kind.api->request, kind.version), arena, out);
}

static bool fetches_metadata(struct view frame, struct arena *arena)
{
    struct fetch_request fetch;
    if (!decode(frame, arena, &fetch)) return arena->failed;
    return fetch.topics.count > 0 &&
           (view_is(fetch.topics.items[0].topic, "__cluster_metadata") ||
            uuid_equal(fetch.topics.items[0].topic_id, (struct uuid){.bytes[15] = 1}));
}

static bool body_is_secret(uint16_t key, struct view frame, struct arena *arena)
{
    static const char *const names[] = {"password", "passphrase", "secret", "jaas", "keystore.key"};
    struct envelope_request envelope;
    if (frame.size - 4 < load_be32(frame.data)) return true;
    if (key == API_FETCH) return fetches_metadata(frame, arena);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (view_contains(frame, names[i])) return true;
    return key == API_ENVELOPE &&
           (!decode(frame, arena, &envelope) || envelope.request_data.size < 2 ||
            always_secret(load_be16(envelope.request_data.data)));
}

static bool omit_request(struct tap_filter *filter, struct view head)
{
    struct frame_kind kind;
    if (head.size < HEAD_BYTES ||
        (filter->raw_tokens && frame_request_kind(head, &kind) != FRAME_KNOWN))
        return filter->raw_tokens;
    uint16_t key = load_be16(head.data + 4);
    filter->raw_tokens = key == API_SASL_HANDSHAKE && load_be16(head.data + 6) == 0;
    if (filter->raw_tokens) filter->handshake_id = load_be32(head.data + 8);
    struct arena arena;
    arena_init(&arena, filter->requests.head.mem, 0);
    bool secret = always_secret(key) || (depends_on_body(key) && body_is_secret(key, head, &arena));
    arena_free(&arena);
    if (secret && filter->pending_count == TAP_FILTER_PENDING_MAX)
        filter->stopped = true;
    else if (secret)
        filter->pending[filter->pending_count++] = load_be32(head.data + 8);
    return secret;
}

static bool omit_response(struct tap_filter *filter, struct view head)
{
    if (head.size < 8) return true;
    uint32_t id = load_be32(head.data + 4);
    if (filter->pending_count == 0 || id != filter->pending[0])
        return filter->raw_tokens && id != filter->handshake_id;
    memmove(filter->pending, filter->pending + 1, --filter->pending_count * sizeof(id));
    return true;
}

/* How much of the frame the decision needs, as far as `head` tells. */
static uint32_t needed_bytes(struct view head, bool request)
{
    if (head.size < 4) return 4;
    bool whole = request && head.size >= HEAD_BYTES && depends_on_body(load_be16(head.data + 4));
    uint32_t most = whole ? INSPECTED_BYTES : HEAD_BYTES;
    return 4 + MIN(load_be32(head.data), most - 4);
}

/* Appends what passes to `passed`. Returns how many bytes it has taken. */
static uint32_t take_some(struct tap_filter *filter,
                          bool request,
                          struct view bytes,
                          struct out *passed)
{
    struct tap_direction *d = request ? &filter->requests : &filter->responses;
    uint32_t size = (uint32_t)MIN(d->rest, bytes.size);
    if (size > 0) {
        if (!d->omit) out_bytes(passed, bytes.data, size);
        d->rest -= size;
        return size;
    }
    struct view head = out_so_far(&d->head);
    size = MIN(needed_bytes(head, request) - head.size, bytes.size);
    out_bytes(&d->head, bytes.data, size);
    if (d->head.failed) filter->stopped = true;
    head = out_so_far(&d->head);
    if (head.size < needed_bytes(head, request)) return size;
    d->omit = request ? omit_request(filter, head) : omit_response(filter, head);
    d->rest = 4 + (uint64_t)load_be32(head.data) - head.size;
    if (!d->omit) out_view(passed, head);
    out_reset(&d->head);
    return size;
}

void tap_filter_take(struct tap_filter *filter, bool received, struct view bytes)
{
    if (!filter->started && bytes.size > 0) {
        filter->started = true;
        filter->inbound = received;
        filter->foreign = bytes.data[0] >= FOREIGN_SIZE >> 24;
    }
    if (filter->foreign) {
        filter->emit(filter, received, bytes);
        return;
    }
    struct out passed;
    out_init(&passed, filter->requests.head.mem);
    for (uint32_t at = 0; at < bytes.size && !filter->stopped;)
        at += take_some(filter, received == filter->inbound,
                        view_of(bytes.data + at, bytes.size - at), &passed);
    if (passed.failed) filter->stopped = true;
    if (passed.size_bytes > 0) filter->emit(filter, received, out_so_far(&passed));
    out_free(&passed);
}
