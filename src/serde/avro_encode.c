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
    struct serde_error warning; /* The first. */
    size_t steps;               /* Unions try their branches, and defaults can contain defaults. */
    size_t probe_steps;         /* Of looking for a second branch that fits; a separate budget. */
    int depth;
    bool in_default;
    bool probing;
    bool literal;   /* Neither 1.0 for an integer nor text for a time; a union tries this first. */
    bool first_fit; /* SERDE_UNION_FIRST applies to the current value. */
    size_t branch;  /* That was last written. */
    /* The types that the two rules for a union chose where they first differed; or NULL. */
    const char *exact_choice, *first_choice;
    bool exhausted; /* A limit was reached, and `error` says which. */
};

struct input {
    const struct json_node *json;
    const struct json_path *path;
};

static bool encode(struct encoder *e, const struct avro_node *node, struct input value);

static bool is(struct input value, enum json_tree_kind kind)
{
    return json_tree_is(value.json, kind);
}

static bool may_warn(const struct encoder *e)
{
    return e->warning.text[0] == '\0' && !e->in_default && !e->probing;
}

static bool mismatch(struct encoder *e, const struct avro_node *node, struct input value)
{
    const char *quote = is(value, JSON_TREE_STRING) ? "\"" : "";
    struct view found = is(value, JSON_TREE_OBJECT)  ? view_of_string("an object")
                        : is(value, JSON_TREE_ARRAY) ? view_of_string("an array")
                                                     : json_tree_view(value.json);
    return json_text_fail(e->error, value.path, "expected %s%s, not %s%.*s%s",
                          node->kind == AVRO_ENUM ? "a symbol of " : "",
                          serde_avro_decimal(node).precision > 0 ? "a decimal" : avro_name(node),
                          quote, (int)MIN(found.size, 80u), (const char *)found.data, quote);
}

static void write_long(struct out *out, int64_t value)
{
    uint64_t bits = (uint64_t)value << 1 ^ (value < 0 ? UINT64_MAX : 0);
    for (; bits >= 0x80; bits >>= 7)
        out_char(out, (char)(bits | 0x80));
    out_char(out, (char)bits);
}

/* ---- scalars --------------------------------------------------------------------------------- */

static bool encode_string(struct encoder *e, struct input value)
{
    write_long(e->out, value.json->size);
    out_view(e->out, json_tree_view(value.json));
    return utf8_is_valid(json_tree_view(value.json)) ||
           json_text_fail(e->error, value.path, "a string has half a surrogate pair");
}

static bool encode_time(struct encoder *e, const struct avro_node *node, struct input value)
{
    char example[LOGICAL_TEXT_BYTES];
    const struct logical_time *time = serde_avro_time(node);
    int64_t number;
    if (strlen(value.json->text) == value.json->size &&
        logical_parse_time(time, value.json->text, &number) &&
        (node->kind == AVRO_LONG || number == (int32_t)number)) {
        write_long(e->out, number);
        return true;
    }
    return logical_format_time(time, 0, example) &&
           json_text_fail(e->error, value.path, "expected %s or text like \"%s\", not \"%.80s\"",
                          avro_name(node), example, value.json->text);
}

static bool encode_integer(struct encoder *e, const struct avro_node *node, struct input value)
{
    struct json_number number;
    uint64_t magnitude, max = node->kind == AVRO_INT ? INT32_MAX : INT64_MAX;
    if (is(value, JSON_TREE_STRING) && !e->literal && serde_avro_time(node) != NULL)
        return encode_time(e, node, value);
    if (!is(value, JSON_TREE_NUMBER) || !json_number_of(value.json, &number) ||
        number.exponent < 0 || (e->literal && !number.plain))
        return mismatch(e, node, value);
    if (!json_number_magnitude(&number, &magnitude) || magnitude > max + number.negative)
        return json_text_fail(e->error, value.path, "out of range for %s, which has %d bits",
                              avro_name(node), node->kind == AVRO_INT ? 32 : 64);
    if (json_number_is_doubtful(&number, magnitude))
        return json_text_fail(e->error, value.path,
                              "write a large integer without a fraction or exponent");
    write_long(e->out, (int64_t)(number.negative ? 0 - magnitude : magnitude));
    return true;
}

static bool encode_real(struct encoder *e, const struct avro_node *node, struct input value)
{
    struct json_number number;
    bool single = node->kind == AVRO_FLOAT, special = json_tree_is_special(value.json);
    if (!special && !is(value, JSON_TREE_NUMBER)) return mismatch(e, node, value);
    float narrow = strtof(value.json->text, NULL);
    double wide = single ? narrow : strtod(value.json->text, NULL);
    if (!special && !e->in_default && !isfinite(wide))
        return json_text_fail(e->error, value.path, "out of range for %s", avro_name(node));
    if (may_warn(e) && json_number_of(value.json, &number) && !json_number_is_kept(&number, wide))
        json_text_fail(&e->warning, value.path, "the number is rounded to the %s %.*g",
                       avro_name(node), single ? 9 : 17, wide);
    _Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "Avro's byte order");
    if (single)
        out_bytes(e->out, &narrow, sizeof(narrow));
    else
        out_bytes(e->out, &wide, sizeof(wide));
    return true;
}

/* The digits of the unscaled value. Returns NULL or what is wrong. */
static const char *unscale(const struct json_number *number,
                           struct avro_decimal decimal,
                           char *digits)
{
    int64_t count = number->count == 0 ? 1 : number->count + number->exponent + decimal.scale;
    if (count < number->count) return "has more decimal places than the scale";
    if (count > decimal.precision) return "has more digits than the precision";
    for (int64_t i = 0; i < count; i++)
        digits[i] = (char)('0' + json_number_digit(number, i));
    digits[count] = '\0';
    return NULL;
}

static bool encode_decimal(struct encoder *e, const struct avro_node *node, struct input value)
{
    char digits[LOGICAL_DECIMAL_DIGITS + 1];
    uint8_t bytes[LOGICAL_DECIMAL_BYTES];
    struct json_number given;
    BIGNUM *number = NULL;
    if (!json_number_of(value.json, &given) ||
        (e->first_fit && strpbrk(value.json->text, "eE") != NULL))
        return mismatch(e, node, value);
    const char *problem = unscale(&given, serde_avro_decimal(node), digits);
    if (problem != NULL)
        return json_text_fail(e->error, value.path, "%.*s %s", (int)MIN(value.json->size, 80u),
                              value.json->text, problem);
    bool negative = given.negative && given.count > 0;
    bool converted = BN_dec2bn(&number, digits) > 0 && BN_sub_word(number, negative);
    int size = !converted                 ? 0
               : node->kind == AVRO_FIXED ? (int)node->size_bytes
                                          : BN_num_bits(number) / 8 + 1;
    converted =
        converted && BN_num_bits(number) < 8 * size && BN_bn2binpad(number, bytes, size) > 0;
    BN_free(number);
    if (!converted)
        return json_text_fail(e->error, value.path, "out of range for %s", avro_name(node));
    for (int i = 0; negative && i < size; i++)
        bytes[i] = (uint8_t)~bytes[i];
    if (avro_has_length(e->job, node)) write_long(e->out, size);
    out_bytes(e->out, bytes, (size_t)size);
    return true;
}

static bool encode_bytes(struct encoder *e, const struct avro_node *node, struct input value)
{
    if (serde_avro_decimal(node).precision > 0 && !(e->in_default && is(value, JSON_TREE_STRING)))
        return encode_decimal(e, node, value);
    if (!is(value, JSON_TREE_STRING)) return mismatch(e, node, value);
    struct view text = json_tree_view(value.json);
    size_t count = out_width(text);
    if (avro_has_length(e->job, node)) write_long(e->out, (int64_t)count);
    if (node->kind == AVRO_FIXED && count != (size_t)node->size_bytes)
        return json_text_fail(e->error, value.path, "%s takes %zu bytes, not %zu", avro_name(node),
                              (size_t)node->size_bytes, count);
    for (uint32_t at = 0; at < text.size;) {
        bool valid = utf8_size(text.data + at, text.size - at) > 0;
        uint32_t code = utf8_next(text, &at);
        if (!valid || code > UINT8_MAX)
            return json_text_fail(e->error, value.path, "bytes are characters up to \\u00ff");
        out_char(e->out, (char)code);
    }
    return true;
}

static bool encode_enum(struct encoder *e, const struct avro_node *node, struct input value)
{
    for (size_t i = 0; is(value, JSON_TREE_STRING) && i < node->members.count; i++) {
        const struct value *symbol = node->members.items[i];
        if (!view_equal(json_tree_view(value.json), symbol->text)) continue;
        write_long(e->out, (int64_t)i);
        return true;
    }
    return mismatch(e, node, value);
}

/* ---- records, arrays and maps ---------------------------------------------------------------- */

static const struct avro_field *field_at(const struct avro_node *node, size_t index)
{
    return node->members.items[index % node->members.count];
}

/* Sets each field's value. A search begins after the last match, as the order is usually right. */
static bool match_fields(struct encoder *e,
                         const struct avro_node *node,
                         struct input value,
                         const struct json_node **out)
{
    size_t i = 0;
    JSON_TREE_NAMES (name, value.json) {
        size_t tried = 0;
        while (tried < node->members.count &&
               !view_equal(json_tree_view(name), field_at(node, i)->name))
            tried++, i++;
        e->steps += tried / 16;
        if (tried == node->members.count)
            return json_text_fail(e->error, value.path, "%s has no field \"%s\"", avro_name(node),
                                  name->text);
        if (out[i % node->members.count] != NULL && !e->in_default)
            return json_text_fail(e->error, value.path, "\"%s\" is given twice", name->text);
        out[i++ % node->members.count] = name + 1;
    }
    return true;
}

static bool encode_default(struct encoder *e,
                           const struct avro_field *field,
                           const struct json_path *path)
{
    if (field->fallback == NULL)
        return json_text_fail(e->error, path, "the field is missing and has no default");
    bool in_default = e->in_default;
    e->steps += field->fallback->size_bytes / 8;
    e->in_default = true;
    bool encoded = encode(e, field->type, (struct input){field->fallback->node, path});
    e->in_default = in_default;
    return encoded;
}

static bool encode_record(struct encoder *e, const struct avro_node *node, struct input value)
{
    if (!is(value, JSON_TREE_OBJECT)) return mismatch(e, node, value);
    const struct json_node **given = calloc(node->members.count + 1, sizeof(void *));
    if (given == NULL) {
        e->exhausted = true;
        return serde_fail(e->error, "out of memory");
    }
    e->steps += node->members.count;
    bool encoded = match_fields(e, node, value, given);
    for (size_t i = 0; encoded && i < node->members.count; i++) {
        const struct avro_field *field = field_at(node, i);
        struct json_path path = {value.path, (const char *)field->name.data, 0};
        encoded = given[i] != NULL ? encode(e, field->type, (struct input){given[i], &path})
                                   : encode_default(e, field, &path);
    }
    free((void *)given);
    return encoded;
}

static bool encode_array(struct encoder *e, const struct avro_node *node, struct input value)
{
    struct json_path path = {.parent = value.path};
    if (!is(value, JSON_TREE_ARRAY)) return mismatch(e, node, value);
    if (value.json->size > 0) write_long(e->out, value.json->size);
    JSON_TREE_ELEMENTS (element, value.json) {
        if (!encode(e, node->element, (struct input){element, &path})) return false;
        path.index++;
    }
    write_long(e->out, 0);
    return true;
}

static bool has_distinct_keys(struct encoder *e, struct input value)
{
    struct arena arena;
    arena_init(&arena, e->out->mem, 0);
    const char *repeated = json_tree_repeated_name(value.json, &arena);
    e->exhausted = arena.failed;
    e->steps += value.json->size;
    arena_free(&arena);
    if (e->exhausted) return serde_fail(e->error, "out of memory");
    return repeated == NULL ||
           json_text_fail(e->error, value.path, "\"%s\" is given twice", repeated);
}

static bool encode_map(struct encoder *e, const struct avro_node *node, struct input value)
{
    if (!is(value, JSON_TREE_OBJECT)) return mismatch(e, node, value);
    if (!e->in_default && !has_distinct_keys(e, value)) return false;
    if (value.json->size > 0) write_long(e->out, value.json->size);
    JSON_TREE_NAMES (name, value.json) {
        struct json_path path = {value.path, name->text, 0};
        if (!encode_string(e, (struct input){name, value.path}) ||
            !encode(e, node->element, (struct input){name + 1, &path}))
            return false;
    }
    write_long(e->out, 0);
    return true;
}

/* ---- unions ---------------------------------------------------------------------------------- */

static bool try_branch(struct encoder *e,
                       const struct avro_node *node,
                       size_t index,
                       struct input value)
{
    size_t size_bytes = e->out->size_bytes;
    char warned = e->warning.text[0];
    const char *first_choice = e->first_choice;
    write_long(e->out, (int64_t)index);
    if (encode(e, avro_branch(node, index), value)) {
        e->branch = index;
        return true;
    }
    e->out->size_bytes = size_bytes;
    e->first_choice = first_choice;
    e->warning.text[0] = warned;
    e->steps += 4 * (size_t)e->depth; /* The cost of the error's path. */
    return false;
}

/* The branch that an object of one member names; else the number of branches. */
static size_t named_branch(const struct avro_node *node, struct input value)
{
    if (!is(value, JSON_TREE_OBJECT) || value.json->size != 1) return node->members.count;
    size_t i = 0;
    while (i < node->members.count &&
           !view_equal(json_tree_view(value.json + 1), avro_branch(node, i)->name.full))
        i++;
    return i;
}

/* False if a reader would get other digits from this type, or bytes in place of text. */
static bool preserves(const struct avro_node *type, struct input value)
{
    struct json_number number;
    if (type->kind == AVRO_BYTES || type->kind == AVRO_FIXED) return !is(value, JSON_TREE_STRING);
    if (type->kind != AVRO_FLOAT && type->kind != AVRO_DOUBLE) return true;
    if (!is(value, JSON_TREE_NUMBER)) return false;
    if (!json_number_of(value.json, &number)) return true;
    double wide = strtod(value.json->text, NULL);
    return json_number_is_kept(&number, wide) &&
           (type->kind == AVRO_DOUBLE || strtof(value.json->text, NULL) == wide);
}

/* Warns if an object also fits a later record or map. */
static void check_ambiguity(struct encoder *e,
                            const struct avro_node *node,
                            size_t chosen,
                            struct input value)
{
    size_t size_bytes = e->out->size_bytes, steps = e->steps, i = chosen + 1;
    e->steps = e->probe_steps;
    e->probing = true;
    for (; i < node->members.count; i++) {
        enum avro_kind type = avro_branch(node, i)->kind;
        if ((type == AVRO_RECORD || type == AVRO_MAP) && try_branch(e, node, i, value)) break;
    }
    e->probe_steps = e->steps;
    e->steps = steps;
    e->probing = e->exhausted = false;
    e->out->size_bytes = size_bytes;
    const char *name = avro_name(avro_branch(node, chosen));
    if (i < node->members.count)
        json_text_fail(&e->warning, value.path,
                       "the value fits %s and %s, and is stored as the first; write {\"%s\": ...} "
                       "to name the branch",
                       name, avro_name(avro_branch(node, i)), name);
}

/* The first branch that fits, among those that preserve the value if `exact`. */
static bool try_branches(struct encoder *e,
                         const struct avro_node *node,
                         struct input value,
                         bool exact)
{
    for (size_t i = 0; i < node->members.count; i++) {
        const struct avro_node *type = avro_branch(node, i);
        /* This keeps the error of an optional value's own type. */
        if (type->kind == AVRO_NULL && !is(value, JSON_TREE_NULL) && node->members.count > 1)
            continue;
        if ((exact && !preserves(type, value)) || !try_branch(e, node, i, value)) continue;
        if (is(value, JSON_TREE_OBJECT) && may_warn(e)) check_ambiguity(e, node, i, value);
        return true;
    }
    return false;
}

/* A branch that needs no conversion wins, then one that loses no digits. Of two that round, double
 * is closer. */
static bool choose_branch(struct encoder *e, const struct avro_node *node, struct input value)
{
    bool literal = e->literal;
    e->literal = true;
    bool encoded = try_branches(e, node, value, true);
    e->literal = literal;
    if (encoded || (!literal && try_branches(e, node, value, true))) return true;
    if (value.json->kind >= JSON_TREE_ARRAY) return false;
    for (size_t i = 0; i < node->members.count; i++)
        if (avro_branch(node, i)->kind == AVRO_DOUBLE && try_branch(e, node, i, value)) return true;
    return try_branches(e, node, value, false);
}

/* The first branch that takes a scalar as it is written, even if that rounds it or makes bytes of
 * text. */
static bool try_first_fit(struct encoder *e, const struct avro_node *node, struct input value)
{
    bool literal = e->literal;
    e->literal = e->first_fit = true;
    bool encoded = try_branches(e, node, value, false);
    e->literal = literal;
    e->first_fit = false;
    return encoded;
}

/* Notes if try_first_fit() would not have taken the branch that was just written. */
static void compare_with_first_fit(struct encoder *e,
                                   const struct avro_node *node,
                                   struct input value)
{
    size_t size_bytes = e->out->size_bytes;
    size_t steps = e->steps;
    size_t chosen = e->branch;
    e->probing = true;
    if (try_first_fit(e, node, value) && e->branch != chosen) {
        e->exact_choice = avro_name(avro_branch(node, chosen));
        e->first_choice = avro_name(avro_branch(node, e->branch));
    }
    e->probing = e->exhausted = false;
    e->steps = steps;
    e->out->size_bytes = size_bytes;
}

/* The two rules differ only for scalars. */
static bool encode_plain(struct encoder *e, const struct avro_node *node, struct input value)
{
    bool scalar = value.json->kind < JSON_TREE_ARRAY;
    enum serde_union_rule rule = e->job->union_rule;
    if (scalar && rule == SERDE_UNION_FIRST && try_first_fit(e, node, value)) return true;
    if (!choose_branch(e, node, value)) return false;
    if (scalar && rule == SERDE_UNION_DEFAULT && !e->probing && e->first_choice == NULL)
        compare_with_first_fit(e, node, value);
    return true;
}

static bool encode_union(struct encoder *e, const struct avro_node *node, struct input value)
{
    size_t named = named_branch(node, value);
    bool optional = avro_is_optional(node), in_order = optional || e->in_default;
    e->steps += node->members.count;
    if (in_order && try_branches(e, node, value, false)) return true;
    if (named < node->members.count)
        return try_branch(e, node, named, (struct input){value.json + 2, value.path});
    if (!in_order && encode_plain(e, node, value)) return true;
    return !optional && !e->exhausted &&
           json_text_fail(e->error, value.path,
                          "the value fits no branch of the union; name one as {\"%s\": ...}",
                          node->members.count > 0
                              ? avro_name(avro_branch(node, node->members.count - 1))
                              : "TYPE");
}

static bool encode_value(struct encoder *e, const struct avro_node *node, struct input value)
{
    switch (node->kind) {
    case AVRO_BOOLEAN:
        out_char(e->out, (char)json_tree_is_true(value.json));
        return is(value, JSON_TREE_BOOLEAN) || mismatch(e, node, value);
    case AVRO_STRING:
        return is(value, JSON_TREE_STRING) ? encode_string(e, value) : mismatch(e, node, value);
    case AVRO_INT:
    case AVRO_LONG: return encode_integer(e, node, value);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return encode_real(e, node, value);
    case AVRO_BYTES:
    case AVRO_FIXED: return encode_bytes(e, node, value);
    case AVRO_ENUM: return encode_enum(e, node, value);
    case AVRO_RECORD: return encode_record(e, node, value);
    case AVRO_ARRAY: return encode_array(e, node, value);
    case AVRO_MAP: return encode_map(e, node, value);
    case AVRO_UNION: return encode_union(e, node, value);
    default: return is(value, JSON_TREE_NULL) || mismatch(e, node, value);
    }
}

static bool encode(struct encoder *e, const struct avro_node *node, struct input value)
{
    if (e->exhausted) return false;
    size_t limit = e->job->output_max_bytes;
    e->exhausted = true;
    if (e->depth == SERDE_VALUE_DEPTH_MAX)
        return serde_fail(e->error, "the value is nested more than %d levels deep", e->depth);
    if (++e->steps > limit || e->out->size_bytes > limit)
        return serde_fail(e->error, "the schema's defaults or unions take more than %zu steps",
                          limit);
    e->exhausted = false;
    e->depth++;
    bool encoded = encode_value(e, node, value);
    e->depth--;
    return encoded;
}

bool serde_avro_encode(const struct serde_job *job)
{
    struct encoder e = {.job = job, .out = job->output, .error = job->error};
    if (!encode(&e, job->schema->avro, (struct input){job->tree, NULL})) return false;
    *job->error = e.warning;
    /* Without a path, so that it is printed once. */
    if (e.first_choice != NULL)
        serde_warn(job->error,
                   "a plain value is stored in the union branch %.80s, although %.80s comes first; "
                   "name the branch, or give `dohle produce` "
                   "--union-branch exact or first",
                   e.exact_choice, e.first_choice);
    return true;
}
