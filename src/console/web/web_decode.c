/* web_decode.c - pasted bytes as the nodes of an object tree. */
#include "broker/monitoring/explain.h"
#include "console/web/web_call.h"
#include "text/frame.h"
#include "text/wire_paste.h"

#define DECODE_BYTES (32u * 1024u)
#define NODES_MAX    20000u

static void put_text(struct out *out, const char *name, const char *text)
{
    explain_json_text(out, name, view_of_string(text == NULL ? "" : text));
}

static void put_nodes(struct out *out, const struct node_list *list, struct view bytes)
{
    out_text(out, "{\"bytes\":\"");
    out_base64(out, bytes);
    out_text(out, "\",\"nodes\":[");
    for (uint32_t i = 0; i < list->count; i++) {
        const struct node *node = &list->nodes[i];
        out_format(out, "%s{\"offset\":%u,\"length\":%u,\"depth\":%u,\"part\":%u", i > 0 ? "," : "",
                   node->offset, node->inflated ? 0 : node->length, node->depth, node->part);
        put_text(out, "name", node->name);
        put_text(out, "type", node->type);
        put_text(out, "value", node->value);
        put_text(out, "about", node->about);
        out_char(out, '}');
    }
    out_text(out, "],\"problems\":[");
    for (uint32_t i = 0; i < list->problem_count; i++) {
        out_format(out, "%s{\"offset\":%u", i > 0 ? "," : "", list->problems[i].offset);
        put_text(out, "path", list->problems[i].path);
        put_text(out, "text", list->problems[i].text);
        out_char(out, '}');
    }
    out_text(out, "]}");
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
