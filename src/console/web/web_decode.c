/* web_decode.c - pasted bytes as the nodes of an object tree. */
#include "console/web/web_call.h"
#include "text/frame.h"
#include "text/json_writer.h"
#include "text/wire_paste.h"

#define DECODE_BYTES (32u * 1024u)
#define NODES_MAX    20000u

static void put_nodes(struct out *out, const struct node_list *list, struct view bytes)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_BASE64("bytes", bytes), JSON_ARRAY("nodes"));
    for (uint32_t i = 0; i < list->count; i++) {
        const struct node *node = &list->nodes[i];
        JSON_ELEMENT(&w, JSON_UINT("offset", node->offset),
                     JSON_UINT("length", node->inflated ? 0 : node->length),
                     JSON_UINT("depth", node->depth), JSON_UINT("part", node->part),
                     JSON_STRING("name", view_of_string(node->name)),
                     JSON_STRING("type", view_of_string(node->type)),
                     JSON_STRING("value", view_of_string(node->value)),
                     JSON_STRING("about", view_of_string(node->about)));
    }
    JSON_PUT(&w, JSON_END, JSON_ARRAY("problems"));
    for (uint32_t i = 0; i < list->problem_count; i++)
        JSON_ELEMENT(&w, JSON_UINT("offset", list->problems[i].offset),
                     JSON_TEXT("path", list->problems[i].path),
                     JSON_TEXT("text", list->problems[i].text));
    json_writer_end(&w);
}

static bool decode(struct web_call *call, struct view bytes)
{
    struct view name = web_text(call->input, "message");
    int32_t version = web_number(call->input, "version");
    struct frame_kind kind;
    struct node_list list;
    if (bytes.size == 0 || bytes.size > DECODE_BYTES)
        return console_fail(call->http, 400,
                            "paste 1 byte to 32 KiB; `dohle wire decode` reads more");
    node_list_init(&list, &call->arena);
    list.value_limit = 256;
    if (name.size > 0) {
        const struct wire_message *message = wire_message_by_name(name);
        if (message == NULL || message->kind != WIRE_RESPONSE)
            return console_fail(call->http, 400,
                                "no such response; use a name such as MetadataResponse");
        if (version < message->version_min || version > message->version_max)
            return console_fail(call->http, 400, "%s needs a version from %d to %d", message->name,
                                message->version_min, message->version_max);
        kind = frame_kind_of(message, (int16_t)version);
    }
    if (name.size > 0 || frame_request_kind(bytes, &kind) == FRAME_KNOWN)
        frame_nodes(&list, &kind, bytes);
    else
        frame_unknown_nodes(&list, bytes);
    if (list.failed || list.count > NODES_MAX)
        return console_fail(call->http, 400,
                            "the frame has too many fields; use `dohle wire decode`");
    put_nodes(call->out, &list, bytes);
    return true;
}

bool web_decode(struct web_call *call)
{
    struct view text = web_text(call->input, "text");
    struct out bytes;
    out_init(&bytes, &call->http->mem);
    const char *error = wire_paste(text.null ? "" : (const char *)text.data, &bytes);
    bool decoded = error == NULL ? decode(call, out_so_far(&bytes))
                                 : console_fail(call->http, 400, "%s", error);
    out_free(&bytes);
    return decoded;
}
