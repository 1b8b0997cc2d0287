/* json_writer.c - see json_writer.h. */
#include "text/json_writer.h"

#include <math.h>

#include "text/out_integer.h"

static bool in_array(const struct json_writer *writer)
{
    return writer->depth > 0 && (writer->arrays >> (writer->depth - 1) & 1) != 0;
}

static void put_integers(struct out *out, const int32_t *integers, int32_t count)
{
    out_char(out, '[');
    for (int32_t i = 0; i < count; i++) {
        if (i > 0) out_char(out, ',');
        out_signed(out, integers[i]);
    }
    out_char(out, ']');
}

static void put_encoded(struct out *out, const struct json_item *item)
{
    out_char(out, '"');
    if (item->kind == JSON_ITEM_BASE64) out_base64(out, item->bytes);
    if (item->kind == JSON_ITEM_HEX) out_hex(out, item->bytes);
    if (item->kind == JSON_ITEM_UUID) out_uuid(out, item->uuid);
    out_char(out, '"');
}

static void put_fixed(struct out *out, double value, int32_t places)
{
    if (isfinite(value)) {
        out_format(out, "%.*f", places, value);
    } else {
        out_double(out, value);
    }
}

static void put_key(struct json_writer *writer, struct view key)
{
    assert(writer->depth > 0 && !in_array(writer) && writer->position != JSON_AFTER_KEY);
    if (writer->position == JSON_AFTER_VALUE) out_char(writer->out, ',');
    out_quoted(writer->out, key);
    out_char(writer->out, ':');
    writer->position = JSON_AFTER_KEY;
}

static void open_container(struct json_writer *writer, bool array)
{
    assert(writer->depth < JSON_WRITER_DEPTH_MAX);
    uint64_t bit = (uint64_t)1 << writer->depth++;
    writer->arrays = array ? writer->arrays | bit : writer->arrays & ~bit;
    writer->position = JSON_AT_START;
    out_char(writer->out, array ? '[' : '{');
}

static void close_container(struct json_writer *writer)
{
    assert(writer->depth > 0 && writer->position != JSON_AFTER_KEY);
    out_char(writer->out, in_array(writer) ? ']' : '}');
    writer->depth--;
    writer->position = JSON_AFTER_VALUE;
}

static bool is_null(const struct json_item *item)
{
    return item->kind == JSON_ITEM_NULL || (item->kind == JSON_ITEM_NULLABLE && item->bytes.null) ||
           (item->kind == JSON_ITEM_INT_OR_NULL && item->integer < 0);
}

/* The key or the comma before a value. */
static void begin_value(struct json_writer *writer, const char *key)
{
    if (key != NULL) put_key(writer, view_of_string(key));
    assert(writer->depth == 0 || in_array(writer) || writer->position == JSON_AFTER_KEY);
    if (writer->depth > 0 && writer->position == JSON_AFTER_VALUE) out_char(writer->out, ',');
    writer->position = JSON_AFTER_VALUE;
}

static void put_value(struct json_writer *writer, const struct json_item *item)
{
    struct out *out = writer->out;
    begin_value(writer, item->key);
    switch (is_null(item) ? JSON_ITEM_NULL : item->kind) {
    case JSON_ITEM_OBJECT: open_container(writer, false); break;
    case JSON_ITEM_ARRAY: open_container(writer, true); break;
    case JSON_ITEM_NULL: out_text(out, "null"); break;
    case JSON_ITEM_BOOL: out_text(out, item->flag ? "true" : "false"); break;
    case JSON_ITEM_INT:
    case JSON_ITEM_INT_OR_NULL: out_signed(out, item->integer); break;
    case JSON_ITEM_UINT: out_unsigned(out, item->natural); break;
    case JSON_ITEM_INTS: put_integers(out, item->integers, item->count); break;
    case JSON_ITEM_DOUBLE: out_double(out, item->real); break;
    case JSON_ITEM_FIXED: put_fixed(out, item->real, item->count); break;
    case JSON_ITEM_STRING:
    case JSON_ITEM_NULLABLE: out_quoted(out, item->bytes); break;
    case JSON_ITEM_BASE64:
    case JSON_ITEM_HEX:
    case JSON_ITEM_UUID: put_encoded(out, item); break;
    case JSON_ITEM_RAW: out_view(out, item->bytes); break;
    case JSON_ITEM_NOTHING:
    case JSON_ITEM_END:
    case JSON_ITEM_KEY: assert(false);
    }
}

void json_writer_put(struct json_writer *writer, const struct json_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (items[i].kind == JSON_ITEM_END) {
            close_container(writer);
        } else if (items[i].kind == JSON_ITEM_KEY) {
            put_key(writer, items[i].bytes);
        } else if (items[i].kind != JSON_ITEM_NOTHING) {
            put_value(writer, &items[i]);
        }
    }
}

void json_writer_line(struct out *out, const struct json_item *items, size_t count)
{
    struct json_writer writer = {.out = out};
    json_writer_put(&writer, items, count);
    json_writer_end_line(&writer);
}

void json_writer_bytes(struct json_writer *writer, const char *key, struct view bytes)
{
    char encoded_key[64];
    if (bytes.null || out_is_utf8(bytes)) {
        JSON_PUT(writer, JSON_NULLABLE(key, bytes));
        return;
    }
    size_t size = strlen(key);
    assert(size + sizeof("Base64") <= sizeof(encoded_key));
    memcpy(encoded_key, key, size);
    memcpy(encoded_key + size, "Base64", sizeof("Base64"));
    JSON_PUT(writer, JSON_BASE64(encoded_key, bytes));
}

void json_writer_quote(struct json_writer *writer, const char *key, size_t start)
{
    struct out *out = writer->out, text;
    assert(start <= out->size_bytes);
    out_init(&text, out->mem);
    if (start < out->size_bytes) out_bytes(&text, out->text + start, out->size_bytes - start);
    out->size_bytes = start;
    out->failed |= text.failed;
    JSON_PUT(writer, JSON_STRING(key, out_so_far(&text)));
    out_free(&text);
}

void json_writer_end(struct json_writer *writer)
{
    while (writer->depth > 0)
        close_container(writer);
}

void json_writer_end_line(struct json_writer *writer)
{
    json_writer_end(writer);
    out_char(writer->out, '\n');
}
