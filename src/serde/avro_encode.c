/* avro_encode.c - JSON to Avro's binary encoding. Reads what avro_decode.c writes; a union may
 * always name its branch, as in Avro's JSON encoding, and need not. */
#include <math.h>
#include <openssl/bn.h>
#include <stdlib.h>

#include "base/utf8.h"
#include "serde/avro_type.h"

struct encoder {
    const struct serde_job *job;
    struct out *out;
    struct serde_error *error;
    size_t steps; /* Unions try their branches, and defaults can contain defaults. */
    int depth;
    bool in_default;
    bool exhausted; /* A limit was reached, and `error` says which. */
};

struct value {
    struct json_object *json;
    const struct json_path *path;
};

static bool encode(struct encoder *e, const struct avro_node *node, struct value value);

static bool is(struct value value, json_type type)
{
    return json_object_is_type(value.json, type);
}

static bool mismatch(struct encoder *e, const struct avro_node *node, struct value value)
{
    const char *found = is(value, json_type_object)  ? "an object"
                        : is(value, json_type_array) ? "an array"
                                                     : json_object_to_json_string(value.json);
    return json_text_fail(e->error, value.path, "expected %s%s, not %.80s",
                          node->type == AVRO_ENUM ? "a symbol of " : "",
                          node->precision > 0 ? "a decimal" : node->name, found);
}

static void write_long(struct out *out, int64_t value)
{
    uint64_t bits = (uint64_t)value << 1 ^ (value < 0 ? UINT64_MAX : 0);
    for (; bits >= 0x80; bits >>= 7)
        out_char(out, (char)(bits | 0x80));
    out_char(out, (char)bits);
}

static void write_sized(struct out *out, struct view bytes)
{
    write_long(out, bytes.size);
    out_view(out, bytes);
}

static struct view string_of(struct value value)
{
    return view_of(json_object_get_string(value.json),
                   (uint32_t)json_object_get_string_len(value.json));
}

/* json-c clamps an integer to 64 bits, and does not say so. */
static bool is_clamped(const struct encoder *e, struct value value)
{
    if (!is(value, json_type_int) || e->in_default) return false;
    if (json_object_get_int64(value.json) != INT64_MIN &&
        json_object_get_uint64(value.json) != UINT64_MAX)
        return false;
    const char *text = json_object_get_string(value.json);
    return memmem(e->job->input.data, e->job->input.size, text, strlen(text)) == NULL;
}

static bool encode_integer(struct encoder *e, const struct avro_node *node, struct value value)
{
    if (!is(value, json_type_int)) return mismatch(e, node, value);
    int64_t number = json_object_get_int64(value.json);
    if (json_object_get_uint64(value.json) > INT64_MAX ||
        (node->type == AVRO_INT32 && number != (int32_t)number))
        return json_text_fail(e->error, value.path, "out of range for %s", node->name);
    write_long(e->out, number);
    return true;
}

static bool encode_real(struct encoder *e, const struct avro_node *node, struct value value)
{
    bool single = node->type == AVRO_FLOAT;
    bool special = is(value, json_type_string) &&
                   (view_is(string_of(value), "NaN") || view_is(string_of(value), "Infinity") ||
                    view_is(string_of(value), "-Infinity"));
    if (!special && !is(value, json_type_int) && !is(value, json_type_double))
        return mismatch(e, node, value);
    float narrow = strtof(json_object_get_string(value.json), NULL);
    double wide = strtod(json_object_get_string(value.json), NULL);
    if (!special && !e->in_default && !isfinite(single ? narrow : wide))
        return json_text_fail(e->error, value.path, "out of range for %s", node->name);
    _Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "Avro's byte order");
    if (single)
        out_bytes(e->out, &narrow, sizeof(narrow));
    else
        out_bytes(e->out, &wide, sizeof(wide));
    return true;
}

/* The digits of the unscaled value, without leading zeros. Returns NULL or what is wrong. */
static const char *unscale(const char *text, const struct avro_node *node, char *digits)
{
    size_t whole = strspn(text, "0123456789");
    const char *fraction = text + whole + (text[whole] == '.');
    size_t fraction_size = strspn(fraction, "0123456789"), count = 0;
    if (whole == 0 || fraction[fraction_size] != '\0') return "is not a plain decimal number";
    if (fraction_size > (size_t)node->scale &&
        fraction[(size_t)node->scale + strspn(fraction + node->scale, "0")] != '\0')
        return "has more decimal places than the scale";
    for (size_t i = 0; i < whole + (size_t)node->scale; i++) {
        char digit = (char)(i < whole                   ? text[i]
                            : i - whole < fraction_size ? fraction[i - whole]
                                                        : '0');
        if (count == 0 && digit == '0') continue;
        if (count == (size_t)node->precision) return "has more digits than the precision";
        digits[count++] = digit;
    }
    if (count == 0) digits[count++] = '0';
    digits[count] = '\0';
    return NULL;
}

static bool encode_decimal(struct encoder *e, const struct avro_node *node, struct value value)
{
    char digits[AVRO_DECIMAL_DIGITS + 1];
    uint8_t bytes[AVRO_DECIMAL_BYTES];
    BIGNUM *number = NULL;
    if (!is(value, json_type_int) && !is(value, json_type_double) && !is(value, json_type_string))
        return mismatch(e, node, value);
    const char *text = json_object_get_string(value.json);
    const char *problem = unscale(text + (*text == '-'), node, digits);
    if (problem != NULL) return json_text_fail(e->error, value.path, "%.80s %s", text, problem);
    bool negative = *text == '-' && digits[0] != '0';
    bool converted = BN_dec2bn(&number, digits) > 0 && BN_sub_word(number, negative);
    int size = !converted                 ? 0
               : node->type == AVRO_FIXED ? (int)node->count
                                          : BN_num_bits(number) / 8 + 1;
    converted =
        converted && BN_num_bits(number) < 8 * size && BN_bn2binpad(number, bytes, size) > 0;
    BN_free(number);
    if (!converted) return json_text_fail(e->error, value.path, "out of range for %s", node->name);
    for (int i = 0; negative && i < size; i++)
        bytes[i] = (uint8_t)~bytes[i];
    if (avro_has_length(e->job, node)) write_long(e->out, size);
    out_bytes(e->out, bytes, (size_t)size);
    return true;
}

static bool encode_bytes(struct encoder *e, const struct avro_node *node, struct value value)
{
    if (node->precision > 0 && !(e->in_default && is(value, json_type_string)))
        return encode_decimal(e, node, value);
    if (!is(value, json_type_string)) return mismatch(e, node, value);
    struct view text = string_of(value);
    size_t count = out_width(text);
    if (avro_has_length(e->job, node)) write_long(e->out, (int64_t)count);
    if (node->type == AVRO_FIXED && count != node->count)
        return json_text_fail(e->error, value.path, "%s takes %zu bytes, not %zu", node->name,
                              node->count, count);
    for (uint32_t at = 0; at < text.size;) {
        uint32_t code = utf8_next(text, &at);
        if (code > UINT8_MAX)
            return json_text_fail(e->error, value.path, "bytes are characters up to \\u00ff");
        out_char(e->out, (char)code);
    }
    return true;
}

static bool encode_enum(struct encoder *e, const struct avro_node *node, struct value value)
{
    for (size_t i = 0; is(value, json_type_string) && i < node->count; i++) {
        if (!view_is(string_of(value), node->members[i].name)) continue;
        write_long(e->out, (int64_t)i);
        return true;
    }
    return mismatch(e, node, value);
}

static bool check_field_names(struct encoder *e, const struct avro_node *node, struct value value)
{
    int known = 0;
    for (size_t i = 0; i < node->count; i++)
        known += json_object_object_get_ex(value.json, node->members[i].name, NULL);
    e->steps += node->count;
    if (known >= json_object_object_length(value.json)) return true;
    for (struct lh_entry *entry = lh_table_head(json_object_get_object(value.json)); entry != NULL;
         entry = lh_entry_next(entry)) {
        const char *name = lh_entry_k(entry);
        size_t i = 0;
        while (i < node->count && strcmp(node->members[i].name, name) != 0)
            i++;
        e->steps += i;
        if (i == node->count)
            return json_text_fail(e->error, value.path, "%s has no field \"%s\"", node->name, name);
    }
    return true;
}

static bool encode_record(struct encoder *e, const struct avro_node *node, struct value value)
{
    if (!is(value, json_type_object)) return mismatch(e, node, value);
    bool in_default = e->in_default, encoded = check_field_names(e, node, value);
    for (size_t i = 0; encoded && i < node->count; i++) {
        const struct avro_member *field = &node->members[i];
        struct json_path path = {value.path, field->name, 0};
        struct value member = {.path = &path};
        if (!json_object_object_get_ex(value.json, field->name, &member.json)) {
            if (!field->has_default)
                return json_text_fail(e->error, &path, "the field is missing and has no default");
            member.json = field->default_value;
            e->in_default = true;
        }
        encoded = encode(e, field->type, member);
        e->in_default = in_default;
    }
    return encoded;
}

static bool encode_array(struct encoder *e, const struct avro_node *node, struct value value)
{
    if (!is(value, json_type_array)) return mismatch(e, node, value);
    size_t count = json_object_array_length(value.json);
    if (count > 0) write_long(e->out, (int64_t)count);
    for (struct json_path path = {.parent = value.path}; path.index < count; path.index++)
        if (!encode(e, node->members[0].type,
                    (struct value){json_object_array_get_idx(value.json, path.index), &path}))
            return false;
    write_long(e->out, 0);
    return true;
}

static bool encode_map(struct encoder *e, const struct avro_node *node, struct value value)
{
    if (!is(value, json_type_object)) return mismatch(e, node, value);
    int count = json_object_object_length(value.json);
    if (count > 0) write_long(e->out, count);
    for (struct lh_entry *entry = lh_table_head(json_object_get_object(value.json)); entry != NULL;
         entry = lh_entry_next(entry)) {
        struct json_path path = {value.path, lh_entry_k(entry), 0};
        write_sized(e->out, view_of_string(path.name));
        if (!encode(e, node->members[0].type, (struct value){lh_entry_v(entry), &path}))
            return false;
    }
    write_long(e->out, 0);
    return true;
}

static bool try_branch(struct encoder *e,
                       const struct avro_node *node,
                       size_t index,
                       struct value value)
{
    size_t size_bytes = e->out->size_bytes;
    write_long(e->out, (int64_t)index);
    if (encode(e, node->members[index].type, value)) return true;
    e->out->size_bytes = size_bytes;
    e->steps += 4 * (size_t)e->depth; /* The cost of the error's path. */
    return false;
}

/* The branch that an object of one member names, with that member; else the number of branches. */
static size_t named_branch(const struct avro_node *node, struct value value, struct value *member)
{
    if (!is(value, json_type_object) || json_object_object_length(value.json) != 1)
        return node->count;
    size_t i = 0;
    while (i < node->count &&
           !json_object_object_get_ex(value.json, node->members[i].type->name, &member->json))
        i++;
    return i;
}

static bool encode_union(struct encoder *e, const struct avro_node *node, struct value value)
{
    struct value member = {.path = value.path};
    size_t named = named_branch(node, value, &member);
    bool optional = avro_is_optional(node);
    e->steps += node->count;
    if (named < node->count && !optional) return try_branch(e, node, named, member);
    for (size_t i = 0; i < node->count; i++) {
        /* This keeps the error of an optional value's own type. */
        if (node->members[i].type->type == AVRO_NULL && value.json != NULL && node->count > 1)
            continue;
        if (try_branch(e, node, i, value)) return true;
    }
    if (named < node->count) return try_branch(e, node, named, member);
    return !optional && !e->exhausted &&
           json_text_fail(e->error, value.path,
                          "the value fits no branch of the union; name one as {\"%s\": ...}",
                          node->members[node->count - 1].type->name);
}

static bool encode_value(struct encoder *e, const struct avro_node *node, struct value value)
{
    switch (node->type) {
    case AVRO_BOOLEAN:
        out_char(e->out, (char)json_object_get_boolean(value.json));
        return is(value, json_type_boolean) || mismatch(e, node, value);
    case AVRO_STRING:
        if (!is(value, json_type_string)) return mismatch(e, node, value);
        write_sized(e->out, string_of(value));
        return true;
    case AVRO_INT32:
    case AVRO_INT64: return encode_integer(e, node, value);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return encode_real(e, node, value);
    case AVRO_BYTES:
    case AVRO_FIXED: return encode_bytes(e, node, value);
    case AVRO_ENUM: return encode_enum(e, node, value);
    case AVRO_RECORD: return encode_record(e, node, value);
    case AVRO_ARRAY: return encode_array(e, node, value);
    case AVRO_MAP: return encode_map(e, node, value);
    case AVRO_UNION: return encode_union(e, node, value);
    default: return value.json == NULL || mismatch(e, node, value);
    }
}

static bool encode(struct encoder *e, const struct avro_node *node, struct value value)
{
    if (e->exhausted) return false;
    size_t limit = e->job->output_max_bytes;
    e->exhausted = true;
    if (e->depth == SERDE_VALUE_DEPTH_MAX)
        return serde_fail(e->error, "the value is nested more than %d levels deep", e->depth);
    if (++e->steps > limit || e->out->size_bytes > limit)
        return serde_fail(e->error, "the schema's defaults or unions take more than %zu steps",
                          limit);
    if (is_clamped(e, value))
        return json_text_fail(e->error, value.path,
                              "an integer exceeds 64 bits; for a decimal or double, append .0");
    e->exhausted = false;
    e->depth++;
    bool encoded = encode_value(e, node, value);
    e->depth--;
    return encoded;
}

bool serde_avro_encode(const struct serde_job *job)
{
    const struct avro_member *root = job->schema->parsed;
    struct encoder e = {.job = job, .out = job->output, .error = job->error};
    struct value value = {0};
    bool encoded = json_text_parse(job->input, SERDE_VALUE_DEPTH_MAX, &value.json, job->error) &&
                   encode(&e, root->type, value);
    json_object_put(value.json);
    if (encoded) job->error->text[0] = '\0'; /* Of a branch that did not fit. */
    return encoded;
}
