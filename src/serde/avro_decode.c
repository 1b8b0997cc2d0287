/* avro_decode.c - Avro's binary encoding to JSON.
 *
 * Every value adds to the output, or to the count of those that are only checked. So the limit on
 * the output also bounds the work. */
#include <math.h>

#include "serde/avro_type.h"
#include "serde/real_text.h"
#include "text/out_integer.h"

struct decoder {
    const struct serde_job *job;
    struct reader in;
    struct out *out;
    int depth;
    bool skips; /* The current value is checked, but not written. */
    size_t skipped_count;
};

static bool decode(struct decoder *d, const struct avro_node *node, const struct json_path *path);

static bool fail(struct decoder *d, const struct json_path *path, const char *problem)
{
    return json_text_fail(d->job->error, path, "%s",
                          d->in.fault == READER_OK ? problem : "the data is truncated or corrupt");
}

static struct view take(struct decoder *d, int64_t size)
{
    const uint8_t *data = reader_take(&d->in, size < 0 ? SIZE_MAX : (size_t)size);
    return d->in.fault == READER_OK ? view_of(data, (uint32_t)size) : VIEW_EMPTY;
}

static void put_char(struct decoder *d, char c)
{
    if (!d->skips) out_char(d->out, c);
}

static void put_text(struct decoder *d, const char *text)
{
    if (!d->skips) out_text(d->out, text);
}

static void put_quoted(struct decoder *d, struct view text)
{
    if (!d->skips) out_quoted(d->out, text);
}

static void write_real(struct out *out, double value, bool single)
{
    char text[REAL_TEXT_BYTES];
    if (!isfinite(value)) {
        out_double(out, value);
        return;
    }
    size_t size = real_text(text, value, single, REAL_FEWEST_DIGITS);
    out_bytes(out, text, size);
    if (memchr(text, '.', size) == NULL && memchr(text, 'e', size) == NULL) out_text(out, ".0");
}

static void decode_real(struct decoder *d, bool single)
{
    float narrow;
    double wide;
    if (single) {
        uint32_t bits = __builtin_bswap32(reader_be32(&d->in));
        memcpy(&narrow, &bits, sizeof(narrow));
        wide = narrow;
    } else {
        uint64_t bits = __builtin_bswap64(reader_be64(&d->in));
        memcpy(&wide, &bits, sizeof(wide));
    }
    if (!d->skips) write_real(d->out, wide, single);
}

static bool decode_integer(struct decoder *d,
                           const struct avro_node *node,
                           const struct json_path *path)
{
    char text[LOGICAL_TEXT_BYTES];
    int64_t number = reader_varlong(&d->in);
    const struct logical_time *time = d->job->readable && !d->skips ? serde_avro_time(node) : NULL;
    if (time != NULL && logical_format_time(time, number, text))
        put_quoted(d, view_of_string(text));
    else if (!d->skips)
        out_signed(d->out, number);
    return node->kind == AVRO_LONG || number == (int32_t)number ||
           fail(d, path, "an int is out of range");
}

/* As in Avro's JSON encoding, each byte is the character of that number. */
static void write_bytes(struct out *out, struct view bytes)
{
    out_char(out, '"');
    for (uint32_t i = 0; i < bytes.size; i++) {
        uint8_t c = bytes.data[i];
        if (c >= ' ' && c <= '~' && c != '"' && c != '\\') {
            out_char(out, (char)c);
        } else {
            out_text(out, "\\u00");
            out_hex(out, view_of(&c, 1));
        }
    }
    out_char(out, '"');
}

static bool decode_bytes(struct decoder *d, const struct avro_node *node)
{
    struct view bytes = take(d, node->kind == AVRO_FIXED        ? node->size_bytes
                                : avro_has_length(d->job, node) ? reader_varlong(&d->in)
                                                                : (int64_t)reader_left(&d->in));
    if (d->skips) return true;
    char text[LOGICAL_TEXT_BYTES];
    struct avro_decimal decimal = serde_avro_decimal(node);
    if (decimal.precision == 0 || bytes.size > LOGICAL_DECIMAL_BYTES)
        write_bytes(d->out, bytes);
    else if (logical_format_decimal(bytes, decimal.scale, text))
        put_text(d, text);
    else
        return fail(d, NULL, "out of memory");
    return true;
}

static bool decode_string(struct decoder *d, const struct json_path *path)
{
    struct view text = take(d, reader_varlong(&d->in));
    put_quoted(d, text);
    return out_is_utf8(text) || fail(d, path, "a string is not UTF-8");
}

static bool decode_record(struct decoder *d,
                          const struct avro_node *node,
                          const struct json_path *path)
{
    bool skips = d->skips;
    put_char(d, '{');
    for (size_t i = 0, written = 0; i < node->members.count; i++) {
        const struct avro_field *field = node->members.items[i];
        d->skips = skips || (d->depth == 1 && !serde_needs_field(d->job, field->name));
        if (!d->skips && written++ > 0) put_char(d, ',');
        put_quoted(d, field->name);
        put_char(d, ':');
        if (!decode(d, field->type, &(struct json_path){path, (const char *)field->name.data, 0}))
            return false;
    }
    d->skips = skips;
    put_char(d, '}');
    return true;
}

/* An array or a map. A negative count is followed by the size of its block. */
static bool decode_blocks(struct decoder *d,
                          const struct avro_node *node,
                          const struct json_path *path)
{
    bool map = node->kind == AVRO_MAP;
    struct json_path item = {.parent = path};
    put_char(d, map ? '{' : '[');
    for (int64_t count = reader_varlong(&d->in); count != 0; count = reader_varlong(&d->in)) {
        uint64_t left = count < 0 ? 0 - (uint64_t)count : (uint64_t)count;
        if (count < 0) (void)reader_varlong(&d->in);
        if (left > d->job->output_max_bytes) return fail(d, path, "the item count is too large");
        for (; left > 0; left--, item.index++) {
            if (item.index > 0) put_char(d, ',');
            if (map && !decode_string(d, &item)) return false;
            if (map) put_char(d, ':');
            if (!decode(d, node->element, &item)) return false;
        }
    }
    put_char(d, map ? '}' : ']');
    return true;
}

/* An enum or a union. */
static bool decode_choice(struct decoder *d,
                          const struct avro_node *node,
                          const struct json_path *path)
{
    uint64_t index = (uint64_t)reader_varlong(&d->in);
    if (index >= node->members.count)
        return fail(d, path, node->kind == AVRO_ENUM ? "no such symbol" : "no such union branch");
    if (node->kind == AVRO_ENUM) {
        put_quoted(d, ((const struct value *)node->members.items[index])->text);
        return true;
    }
    const struct avro_node *chosen = avro_branch(node, index);
    if (avro_is_optional(node) || chosen->kind == AVRO_NULL) return decode(d, chosen, path);
    put_char(d, '{');
    put_quoted(d, chosen->name.full);
    put_char(d, ':');
    if (!decode(d, chosen, path)) return false;
    put_char(d, '}');
    return true;
}

static bool decode_value(struct decoder *d,
                         const struct avro_node *node,
                         const struct json_path *path)
{
    int64_t number;
    switch (node->kind) {
    case AVRO_BOOLEAN:
        number = reader_u8(&d->in);
        put_text(d, number == 1 ? "true" : "false");
        return number <= 1 || fail(d, path, "a boolean is neither 0 nor 1");
    case AVRO_INT:
    case AVRO_LONG: return decode_integer(d, node, path);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: decode_real(d, node->kind == AVRO_FLOAT); return true;
    case AVRO_STRING: return decode_string(d, path);
    case AVRO_BYTES:
    case AVRO_FIXED: return decode_bytes(d, node);
    case AVRO_RECORD: return decode_record(d, node, path);
    case AVRO_ARRAY:
    case AVRO_MAP: return decode_blocks(d, node, path);
    case AVRO_ENUM:
    case AVRO_UNION: return decode_choice(d, node, path);
    default: put_text(d, "null"); return true;
    }
}

static bool decode(struct decoder *d, const struct avro_node *node, const struct json_path *path)
{
    if (d->out->failed) return fail(d, NULL, "out of memory");
    d->skipped_count += d->skips;
    if (d->out->size_bytes + d->skipped_count > d->job->output_max_bytes)
        return serde_fail(d->job->error, "its JSON is larger than %zu bytes",
                          d->job->output_max_bytes);
    if (d->depth == SERDE_VALUE_DEPTH_MAX)
        return serde_fail(d->job->error, "it is nested more than %d levels deep", d->depth);
    d->depth++;
    bool decoded = decode_value(d, node, path);
    d->depth--;
    return decoded && (d->in.fault == READER_OK || fail(d, path, ""));
}

bool serde_avro_decode(const struct serde_job *job)
{
    struct decoder d = {.job = job, .in = reader_of(job->input), .out = job->output};
    serde_set_text(job->name, avro_name(job->schema->avro));
    return decode(&d, job->schema->avro, NULL) &&
           (reader_left(&d.in) == 0 ||
            serde_fail(job->error, "%zu bytes follow the value", reader_left(&d.in)));
}
