/* private_value.c - see private_value.h. */
#include "text/private_value.h"

#include <ctype.h>

const struct wire_private *private_value_layout(const struct wire_struct *shape,
                                                uint32_t tag,
                                                struct view bytes)
{
    for (uint32_t i = 0; i < wire_private_place_count; i++) {
        const struct wire_private *layout = wire_private_layouts[wire_private_places[i].layout];
        struct reader in = reader_of(bytes);
        struct wire_private_decoded unused;
        if (layout->tag == tag && wire_shapes[wire_private_places[i].shape] == shape &&
            wire_private_decode(layout, &in, &unused))
            return layout;
    }
    return NULL;
}

const struct wire_private *private_value_named(const struct wire_struct *shape, const char *name)
{
    for (uint32_t i = 0; i < wire_private_place_count; i++) {
        const struct wire_private *layout = wire_private_layouts[wire_private_places[i].layout];
        if (wire_shapes[wire_private_places[i].shape] == shape &&
            strcmp(&wire_private_texts[layout->name], name) == 0)
            return layout;
    }
    return NULL;
}

static struct view view_at(const struct wire_private_field *field, const uint8_t *value)
{
    struct view view;
    memcpy(&view, value + field->offset, sizeof(view));
    return view;
}

static struct uuid uuid_at(const struct wire_private_field *field, const uint8_t *value)
{
    struct uuid id;
    memcpy(&id, value + field->offset, sizeof(id));
    return id;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static bool put_struct(struct json_writer *w, const struct wire_private *layout, struct reader *in);

static void put_nested(struct json_writer *w,
                       const struct wire_private_field *field,
                       struct reader in)
{
    const struct wire_private *layout = wire_private_layouts[field->argument];
    if (field->encoding == WIRE_PRIVATE_STRUCT) {
        if (!put_struct(w, layout, &in)) JSON_PUT(w, JSON_NULL(NULL));
        return;
    }
    JSON_PUT(w, JSON_ARRAY(NULL));
    while (reader_left(&in) > 0)
        (void)put_struct(w, layout, &in);
    JSON_PUT(w, JSON_END);
}

static void put_field(struct json_writer *w,
                      const struct wire_private_field *field,
                      const uint8_t *value)
{
    struct json_item last = JSON_END;
    switch (field->encoding) {
    case WIRE_PRIVATE_FIXED:
    case WIRE_PRIVATE_VARINT: {
        uint64_t number = wire_private_number(field, value);
        last = field->flags & WIRE_PRIVATE_SIGNED ? JSON_INT(NULL, (int64_t)number)
                                                  : JSON_UINT(NULL, number);
        break;
    }
    case WIRE_PRIVATE_BOOL:
    case WIRE_PRIVATE_BIT: last = JSON_BOOL(NULL, value[field->offset] != 0); break;
    case WIRE_PRIVATE_UUID: last = JSON_UUID(NULL, uuid_at(field, value)); break;
    case WIRE_PRIVATE_TEXT: last = JSON_STRING(NULL, view_at(field, value)); break;
    case WIRE_PRIVATE_BYTES: last = JSON_BASE64(NULL, view_at(field, value)); break;
    case WIRE_PRIVATE_COUNTERS:
        JSON_PUT(w, JSON_ARRAY(NULL));
        for (size_t i = 0; i < (size_t)field->argument; i++) {
            uint64_t counter;
            memcpy(&counter, value + field->offset + i * sizeof(counter), sizeof(counter));
            JSON_PUT(w, JSON_UINT(NULL, counter));
        }
        break;
    default: put_nested(w, field, reader_of(view_at(field, value))); return;
    }
    JSON_PUT(w, last);
}

/* False: it is invalid, and nothing was written. */
static bool put_struct(struct json_writer *w, const struct wire_private *layout, struct reader *in)
{
    struct wire_private_decoded decoded;
    if (!wire_private_decode(layout, in, &decoded)) return false;
    JSON_PUT(w, JSON_OBJECT(NULL));
    for (uint32_t i = 0; i < decoded.field_count; i++) {
        const struct wire_private_field *field = &wire_private_fields[layout->fields + i];
        if (field->encoding == WIRE_PRIVATE_PRESENT) continue;
        struct view name = view_of_string(&wire_private_texts[field->name]);
        char key[64];
        assert(name.size > 0 && name.size <= sizeof(key));
        memcpy(key, name.data, name.size);
        key[0] = (char)tolower(name.data[0]);
        JSON_PUT(w, JSON_KEY(view_of(key, name.size)));
        put_field(w, field, decoded.value);
    }
    JSON_PUT(w, JSON_END);
    return true;
}

void private_value_json(struct json_writer *w, const struct wire_private *layout, struct view bytes)
{
    struct reader in = reader_of(bytes);
    JSON_PUT(w, JSON_TEXT("name", &wire_private_texts[layout->name]), JSON_KEY(VIEW("value")));
    if (!put_struct(w, layout, &in)) JSON_PUT(w, JSON_NULL(NULL));
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static const char *text_of(struct node_list *list,
                           const struct wire_private_field *field,
                           const uint8_t *value)
{
    if (field->encoding >= WIRE_PRIVATE_STRUCT) return NULL;
    if (field->encoding >= WIRE_PRIVATE_TEXT) return node_bytes(list, view_at(field, value));
    struct out out = {.mem = list->arena->mem};
    if (field->encoding == WIRE_PRIVATE_UUID)
        out_uuid(&out, uuid_at(field, value));
    else
        put_field(&(struct json_writer){.out = &out}, field, value);
    const char *text = out.failed ? "" : node_format(list, "%.*s", (int)out.size_bytes, out.text);
    list->failed |= out.failed;
    out_free(&out);
    return text;
}

static void add_elements(struct node_list *list,
                         const struct node *parent,
                         const struct wire_private *layout,
                         struct view bytes)
{
    struct reader in = reader_of(bytes);
    for (uint32_t i = 0, at = 0; !list->failed && wire_private_next(layout, &in, NULL); i++) {
        struct node node = {.name = node_format(list, "[%u]", i),
                            .type = &wire_private_texts[layout->name],
                            .offset = parent->offset + at,
                            .length = (uint32_t)(in.at - in.start) - at,
                            .depth = (uint16_t)(parent->depth + 1),
                            .part = NODE_TAGS};
        node_add(list, &node);
        private_value_nodes(list, &node, layout, view_of(bytes.data + at, node.length));
        at += node.length;
    }
}

void private_value_nodes(struct node_list *list,
                         const struct node *parent,
                         const struct wire_private *layout,
                         struct view bytes)
{
    struct wire_private_decoded decoded;
    struct reader in = reader_of(bytes);
    uint32_t base = parent->offset + parent->length - bytes.size; /* After a length prefix. */
    if (!wire_private_decode(layout, &in, &decoded)) return;
    for (uint32_t i = 0; i < decoded.field_count; i++) {
        const struct wire_private_field *field = &wire_private_fields[layout->fields + i];
        if (field->encoding == WIRE_PRIVATE_PRESENT) continue;
        uint32_t start = i == 0 ? 0 : decoded.ends[i - 1];
        if (field->encoding == WIRE_PRIVATE_BIT) start = decoded.ends[i] - 1;
        struct node node = {.name = &wire_private_texts[field->name],
                            .type = &wire_private_texts[field->type],
                            .value = text_of(list, field, decoded.value),
                            .about = &wire_private_texts[field->about],
                            .offset = base + start,
                            .length = decoded.ends[i] - start,
                            .depth = (uint16_t)(parent->depth + 1),
                            .part = NODE_TAGS};
        node_add(list, &node);
        if (field->encoding < WIRE_PRIVATE_STRUCT) continue;
        const struct wire_private *nested = wire_private_layouts[field->argument];
        if (field->encoding == WIRE_PRIVATE_LIST)
            add_elements(list, &node, nested, view_at(field, decoded.value));
        else
            private_value_nodes(list, &node, nested, view_at(field, decoded.value));
    }
}
