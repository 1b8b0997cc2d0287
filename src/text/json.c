/* json.c - writing JSON: a visitor of wire/walk.h. See json.h. */
#include "text/json.h"

#include "gen/request_header.h"
#include "gen/response_header.h"
#include "text/json_writer.h"
#include "text/private_value.h"

enum { PRETTY_COLUMNS = 80 };

/* An unknown tagged field, kept until its section ends. */
struct unknown {
    struct unknown *next;
    uint32_t tag;
    struct view bytes;
};

struct writer {
    struct json_writer json;
    struct arena arena; /* Of the unknown tagged fields. */
    /* By depth of the open struct: the last one; a ring. */
    struct unknown *unknown[JSON_WRITER_DEPTH_MAX + 1];
    bool damaged;
};

/* The key of a field. An element of an array has none. */
static void put_name(struct writer *w, const struct wire_event *event)
{
    char key[128];
    if (event->field == NULL || event->index >= 0) return;
    struct view name = view_of_string(wire_text(event->field->name));
    assert(name.size > 0 && name.size <= sizeof(key));
    memcpy(key, name.data, name.size);
    if (key[0] >= 'A' && key[0] <= 'Z') key[0] = (char)(key[0] - 'A' + 'a');
    JSON_PUT(&w->json, JSON_KEY(view_of(key, name.size)));
}

static struct json_item value_of(const struct wire_event *event)
{
    if (event->null) return JSON_NULL(NULL);
    switch ((enum wire_type)event->type) {
    case WIRE_BOOL: return JSON_BOOL(NULL, event->integer != 0);
    case WIRE_FLOAT64: return JSON_DOUBLE(NULL, event->real);
    case WIRE_UUID: return JSON_UUID(NULL, event->uuid);
    case WIRE_STRING: return JSON_STRING(NULL, event->bytes);
    case WIRE_BYTES:
    case WIRE_RECORDS: return JSON_BASE64(NULL, event->bytes);
    default: return JSON_INT(NULL, event->integer);
    }
}

static void enter(struct writer *w, const struct wire_event *event)
{
    if (event->depth > 0) put_name(w, event);
    JSON_PUT(&w->json, event->null       ? JSON_NULL(NULL)
                       : event->is_array ? JSON_ARRAY(NULL)
                                         : JSON_OBJECT(NULL));
    if (!event->null) w->unknown[w->json.depth] = NULL;
}

/* "_unknownTaggedFields" of the open struct, in the order of the wire. */
static void put_unknown(struct writer *w, const struct wire_struct *shape)
{
    struct unknown *last = w->unknown[w->json.depth], *one = last;
    if (last == NULL) return;
    JSON_PUT(&w->json, JSON_ARRAY("_unknownTaggedFields"));
    do {
        one = one->next;
        const struct wire_private *layout = private_value_layout(shape, one->tag, one->bytes);
        JSON_PUT(&w->json, JSON_OBJECT(NULL), JSON_UINT("tag", one->tag),
                 JSON_BASE64("data", one->bytes));
        if (layout != NULL) private_value_json(&w->json, layout, one->bytes);
        JSON_PUT(&w->json, JSON_END);
    } while (one != last);
    JSON_PUT(&w->json, JSON_END);
}

static void leave(struct writer *w, const struct wire_event *event)
{
    if (event->null) return;
    if (!event->is_array) put_unknown(w, event->shape);
    JSON_PUT(&w->json, JSON_END);
}

static void keep_unknown(struct writer *w, const struct wire_event *event)
{
    struct unknown *one = arena_get(&w->arena, sizeof(*one));
    if (one == NULL) {
        w->json.out->failed = true;
        return;
    }
    struct unknown *last = w->unknown[w->json.depth];
    *one = (struct unknown){last == NULL ? one : last->next, event->tag, event->bytes};
    if (last != NULL) last->next = one;
    w->unknown[w->json.depth] = one;
}

static void visit(void *context, const struct wire_event *event)
{
    struct writer *w = context;
    switch (event->kind) {
    case WIRE_EVENT_VALUE:
        put_name(w, event);
        JSON_PUT(&w->json, value_of(event));
        break;
    case WIRE_EVENT_ENTER: enter(w, event); break;
    case WIRE_EVENT_LEAVE:
        /* The tagged section and a tagged field are left too; their events have no type. */
        if (event->is_array || event->type == WIRE_STRUCT) leave(w, event);
        break;
    case WIRE_EVENT_TAG:
        if (event->field == NULL) keep_unknown(w, event);
        break;
    case WIRE_EVENT_FAULT: w->damaged = true; break;
    case WIRE_EVENT_TAGS:
    case WIRE_EVENT_ODDITY: break;
    }
}

struct json_written json_write(struct out *out, const struct wire_form *form, struct view bytes)
{
    struct writer w = {.json.out = out};
    struct reader in = reader_of(bytes);

    arena_init(&w.arena, out->mem, 0);
    (void)wire_walk(&in, form, &(struct wire_visitor){visit, &w});
    arena_free(&w.arena);
    return (struct json_written){(uint32_t)(in.at - in.start), w.damaged};
}

bool json_frame_members(struct json_writer *w, const struct frame_kind *kind, struct view frame)
{
    bool request = kind->message->kind == WIRE_REQUEST;
    const struct wire_message *header = request ? &wire_request_header : &wire_response_header;
    uint32_t at = MIN(frame.size, 4u);
    struct out *out = w->out;

    assert(kind->header_version >= 0);
    JSON_PUT(w, JSON_TEXT("api", kind->api->name), JSON_INT("apiKey", kind->api->key),
             JSON_TEXT("type", request ? "request" : "response"),
             JSON_INT("version", kind->version), JSON_RAW("header", VIEW_EMPTY));
    struct view rest = view_of(frame.data + at, frame.size - at);
    struct json_written head = json_write(out, wire_form(header, kind->header_version), rest);
    bool whole = !head.damaged && frame.size >= 4 && load_be32(frame.data) == frame.size - 4;
    if (!head.damaged) {
        at += head.size_bytes;
        JSON_PUT(w, JSON_RAW("body", VIEW_EMPTY));
        rest = view_of(frame.data + at, frame.size - at);
        struct json_written body = json_write(out, wire_form(kind->message, kind->version), rest);
        whole = whole && !body.damaged && body.size_bytes == rest.size;
    }
    return whole;
}

bool json_frame(struct out *out, const struct frame_kind *kind, struct view frame)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL));
    bool whole = json_frame_members(&w, kind, frame);
    json_writer_end(&w);
    return whole;
}

/* ---- layout ---------------------------------------------------------------------------------- */

/* Where the string that begins at `at` ends, its closing quote included. */
static uint32_t string_end(struct view json, uint32_t at)
{
    for (at++; at < json.size && json.data[at] != '"'; at++)
        if (json.data[at] == '\\') at++;
    return MIN(at + 1, json.size);
}

/* Bytes up to the end of the object or array that begins at `at`, but no more than the limit + 1.
 */
static uint32_t group_size(struct view json, uint32_t at, uint32_t limit)
{
    uint32_t depth = 0, i = at;
    while (i < json.size && i - at <= limit) {
        uint8_t c = json.data[i];
        if (c == '"') {
            i = string_end(json, i);
            continue;
        }
        if (c == '{' || c == '[') depth++;
        if ((c == '}' || c == ']') && --depth == 0) return i + 1 - at;
        i++;
    }
    return limit + 1;
}

static void new_line(struct out *out, uint32_t level)
{
    out_char(out, '\n');
    out_repeat(out, ' ', 2 * (size_t)level);
}

void json_pretty(struct out *out, struct view json)
{
    uint32_t level = 0;
    uint32_t flat_end = 0; /* Up to here everything stays on the line. */

    for (uint32_t i = 0; i < json.size;) {
        uint8_t c = json.data[i];
        bool flat = i < flat_end;
        if (c == '"') {
            uint32_t end = string_end(json, i);
            out_bytes(out, json.data + i, end - i);
            i = end;
            continue;
        }
        if (!flat && (c == '{' || c == '[')) {
            uint32_t size = group_size(json, i, PRETTY_COLUMNS);
            if (size == 2 || (level > 0 && size + 2 * level <= PRETTY_COLUMNS)) {
                flat_end = i + size;
                out_char(out, (char)c);
            } else {
                out_char(out, (char)c);
                new_line(out, ++level);
            }
        } else if (!flat && (c == '}' || c == ']')) {
            new_line(out, --level);
            out_char(out, (char)c);
        } else {
            out_char(out, (char)c);
            if (c == ',' && !flat) new_line(out, level);
            if ((c == ',' && flat) || c == ':') out_char(out, ' ');
        }
        i++;
    }
    out_char(out, '\n');
}
