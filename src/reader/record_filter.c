/* record_filter.c - see record_filter.h. */
#include "reader/record_filter.h"

#include <ctype.h>
#include <stdio.h>

#include "reader/json_field.h"
#include "reader/needle.h"
#include "regex/regex.h"
#include "serde/internal_topics.h"
#include "text/json_tree/json_number.h"

#define SHORT_VALUE_BYTES 5

struct condition {
    struct condition *next;
    enum record_filter_kind kind;
    struct view text;    /* As it was given. */
    struct view name;    /* Of a header; or a field's path, with only dots between its steps. */
    struct view value;   /* Null: any. */
    struct regex *regex; /* Replaces the comparison of bytes with `value`, unless it is NULL. */
    bool is_number;      /* A field's `value` is `number`, and has no quotes. */
    struct json_number number;
    struct needle needle;
};

struct record_filter {
    struct arena arena;
    struct arena scratch; /* For one comparison. */
    struct record_filter_decoder decoder;
    struct condition *first;          /* The cheap kinds come first. */
    const struct condition *shortcut; /* The one with the longest needle. */
    char problem[200];
};

static struct view after(struct view text, uint32_t size)
{
    return view_of(text.data + size, text.size - size);
}

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static struct view trim(struct view text)
{
    while (text.size > 0 && is_space(text.data[0]))
        text = after(text, 1);
    while (text.size > 0 && is_space(text.data[text.size - 1]))
        text.size--;
    return text;
}

static bool begins_with(struct view text, struct view prefix)
{
    return prefix.size <= text.size && view_equal(view_of(text.data, prefix.size), prefix);
}

static bool is_quoted(struct view text)
{
    return text.size >= 2 && text.data[0] == '"' && text.data[text.size - 1] == '"';
}

static enum record_filter_result result_of(bool matches)
{
    return matches ? FILTER_MATCH : FILTER_MISMATCH;
}

static enum record_filter_result better(enum record_filter_result a, enum record_filter_result b)
{
    return a > b ? a : b;
}

/* ---- texts ----------------------------------------------------------------------------------- */

static bool compare(const struct condition *condition, struct view text)
{
    struct view value = condition->value;
    if (condition->kind != FILTER_TEXT)
        return condition->regex != NULL ? regex_matches(condition->regex, text)
                                        : view_equal(text, value);
    if (condition->regex != NULL) return regex_finds(condition->regex, text);
    return value.size == 0 ||
           (text.size > 0 && memmem(text.data, text.size, value.data, value.size) != NULL);
}

static bool has_backslash(struct view text)
{
    return text.size > 0 && memchr(text.data, '\\', text.size) != NULL;
}

/* Compares a text as it is. If it begins as JSON does, also without its escapes and its quotes. */
static enum record_filter_result test_text(struct record_filter *filter,
                                           const struct condition *condition,
                                           struct view text)
{
    if (text.null) return FILTER_MISMATCH;
    if (compare(condition, text)) return FILTER_MATCH;
    struct view json = trim(text);
    if (json.size == 0 || (json.data[0] != '{' && json.data[0] != '[' && json.data[0] != '"'))
        return FILTER_MISMATCH;
    if (has_backslash(text)) {
        arena_reset(&filter->scratch);
        text = json_field_unescape(&filter->scratch, text);
        if (text.null) return FILTER_UNDECIDED;
        if (compare(condition, text)) return FILTER_MATCH;
    }
    return result_of(is_quoted(text) && compare(condition, view_of(text.data + 1, text.size - 2)));
}

static bool accepts(const void *context, struct view value, bool is_string)
{
    const struct condition *condition = context;
    struct json_number number;
    if (!condition->is_number || is_string) return compare(condition, value);
    return json_number_parse((const char *)value.data, value.size, &number) &&
           json_number_compare(&number, &condition->number) == 0;
}

static enum record_filter_result test_json(struct record_filter *filter,
                                           const struct condition *condition,
                                           struct view json)
{
    struct json_field field = {condition->name, condition->value.null ? NULL : accepts, condition};
    if (needle_find(&condition->needle, json) == json.size) return FILTER_MISMATCH;
    enum json_field_result result = json_field_find(&field, json, &filter->scratch);
    return result == JSON_FIELD_UNKNOWN ? FILTER_UNDECIDED : result_of(result == JSON_FIELD_FOUND);
}

/* ---- records --------------------------------------------------------------------------------- */

/* The name of such a header has an underscore. */
static bool may_have_schema_header(const struct record *record)
{
    struct view bytes = record->header_bytes;
    return bytes.size > 0 && memchr(bytes.data, '_', bytes.size) != NULL;
}

struct view record_filter_schema_header(const struct record *record, bool is_key)
{
    struct view found = VIEW_EMPTY;
    struct record_header header;
    if (!may_have_schema_header(record)) return found;
    for (uint32_t at = 0; record_header_next(record, &at, &header);)
        if (serde_is_schema_header(&(struct serde_record){.is_key = is_key}, header.key))
            found = header.value;
    return found;
}

static bool may_have_schema(const struct record_filter *filter,
                            const struct record *record,
                            bool is_key)
{
    struct view bytes = is_key ? record->key : record->value;
    return (is_key ? filter->decoder.all_keys : filter->decoder.all_values) ||
           serde_has_id_prefix(bytes) || record_filter_schema_header(record, is_key).size > 0;
}

static enum record_filter_result test_form(struct record_filter *filter,
                                           const struct condition *condition,
                                           struct view text)
{
    return condition->kind == FILTER_FIELD ? test_json(filter, condition, text)
                                           : test_text(filter, condition, text);
}

static enum record_filter_result test_part(struct record_filter *filter,
                                           const struct condition *condition,
                                           struct view topic,
                                           const struct record *record,
                                           bool is_key)
{
    const struct record_filter_decoder *decoder = &filter->decoder;
    struct view bytes = is_key ? record->key : record->value, json;
    if (bytes.null) return FILTER_MISMATCH;
    if (decoder->decode == NULL ||
        !(may_have_schema(filter, record, is_key) || serde_is_internal_topic(topic)))
        return test_form(filter, condition, bytes);
    struct record_filter_field field = {
        .record = {topic, is_key, bytes, record_filter_schema_header(record, is_key)},
        .key = record->key,
        .path = condition->kind == FILTER_FIELD ? condition->name : VIEW_EMPTY
    };
    enum record_filter_decoding decoding = decoder->decode(decoder->context, &field, &json);
    if (decoding != FILTER_DECODED)
        return better(test_form(filter, condition, bytes),
                      decoding == FILTER_PLAIN ? FILTER_MISMATCH : FILTER_UNDECIDED);
    enum record_filter_result result = test_form(filter, condition, json);
    field.readable = true;
    if (result == FILTER_MATCH || !decoder->has_readable ||
        decoder->decode(decoder->context, &field, &json) != FILTER_DECODED)
        return result;
    return better(result, test_form(filter, condition, json));
}

static enum record_filter_result test_header(struct record_filter *filter,
                                             const struct condition *condition,
                                             const struct record_header *header)
{
    if (condition->kind == FILTER_TEXT)
        return better(test_text(filter, condition, header->key),
                      test_text(filter, condition, header->value));
    if (view_equal(header->key, condition->text)) return FILTER_MATCH; /* A name may have "=". */
    if (!view_equal(header->key, condition->name)) return FILTER_MISMATCH;
    return condition->value.null ? FILTER_MATCH : test_text(filter, condition, header->value);
}

static bool reads(const struct condition *condition, enum record_filter_kind part)
{
    return condition->kind == part || condition->kind == FILTER_TEXT;
}

static enum record_filter_result test_condition(struct record_filter *filter,
                                                const struct condition *condition,
                                                struct view topic,
                                                const struct record *record)
{
    enum record_filter_result result = FILTER_MISMATCH;
    struct record_header header;
    for (uint32_t at = 0; reads(condition, FILTER_HEADER) && result != FILTER_MATCH &&
                          record_header_next(record, &at, &header);)
        result = better(result, test_header(filter, condition, &header));
    if (result != FILTER_MATCH && reads(condition, FILTER_KEY))
        result = better(result, test_part(filter, condition, topic, record, true));
    if (result != FILTER_MATCH && reads(condition, FILTER_FIELD))
        result = better(result, test_part(filter, condition, topic, record, false));
    return result;
}

enum record_filter_result record_filter_test(struct record_filter *filter,
                                             struct view topic,
                                             const struct record *record)
{
    enum record_filter_result result = FILTER_MATCH;
    for (const struct condition *condition = filter->first;
         condition != NULL && result != FILTER_MISMATCH; condition = condition->next) {
        enum record_filter_result own = test_condition(filter, condition, topic, record);
        if (own < result) result = own;
    }
    return result;
}

uint32_t record_filter_skip(const struct record_filter *filter,
                            struct view topic,
                            struct view records)
{
    if (filter->shortcut == NULL || serde_is_internal_topic(topic)) return 0;
    return needle_find(&filter->shortcut->needle, records);
}

/* As the prefix with a schema id does. */
static bool begins_with_zero(struct view bytes)
{
    return bytes.size > 0 && bytes.data[0] == 0;
}

bool record_filter_must_decode(const struct record_filter *filter, const struct record *record)
{
    /* One look settles it for the key and the value of most records. */
    if (!filter->decoder.all_keys && !filter->decoder.all_values &&
        !begins_with_zero(record->key) && !begins_with_zero(record->value) &&
        !may_have_schema_header(record))
        return false;
    return (reads(filter->shortcut, FILTER_KEY) && may_have_schema(filter, record, true)) ||
           (reads(filter->shortcut, FILTER_FIELD) && may_have_schema(filter, record, false));
}

/* ---- conditions ------------------------------------------------------------------------------ */

/* "$.items[0].sku" becomes "items.0.sku", and "items[*].sku" becomes "items.sku". */
static struct view read_path(struct arena *arena, struct view text)
{
    uint8_t *path = arena_get(arena, (size_t)text.size + 1);
    uint32_t size = 0;
    if (begins_with(text, VIEW("$.")) || begins_with(text, VIEW("$["))) text = after(text, 1);
    for (uint32_t i = 0; path != NULL && i < text.size; i++) {
        if (begins_with(after(text, i), VIEW("[*]"))) i += 2;
        uint8_t byte = text.data[i] == '[' ? '.' : text.data[i];
        if (byte != ']' && (byte != '.' || (size > 0 && path[size - 1] != '.')))
            path[size++] = byte;
    }
    return view_of(path, size - (size > 0 && path[size - 1] == '.'));
}

/* Returns what is wrong with the brackets in the path of "PATH=VALUE", or NULL. */
static const char *check_brackets(struct view text)
{
    bool open = false;
    for (uint32_t i = 0; i < text.size && text.data[i] != '='; i++) {
        struct view rest = after(text, i);
        if (text.data[i] == '[' && open) break;
        if (text.data[i] == '[' || text.data[i] == ']') open = text.data[i] == '[';
        /* read_path() drops the [*], so the index would choose from the outer array. */
        if (begins_with(rest, VIEW("[*][")) && rest.size > 4 && isdigit(rest.data[4]))
            return "an index cannot follow [*]; give two indexes, as in rows[2][0], or none";
    }
    return open ? "a [ is not closed; write it as in items[0].sku" : NULL;
}

/* Sets `name` and `value`. */
static void split(struct arena *arena, struct view text, bool is_regex, struct condition *out)
{
    const uint8_t *sign = text.size == 0 ? NULL : memchr(text.data, '=', text.size);
    out->name = sign == NULL ? text : view_of(text.data, (uint32_t)(sign - text.data));
    out->value = sign == NULL ? VIEW_NULL : after(text, out->name.size + 1);
    if (out->kind != FILTER_FIELD) return;
    out->name = read_path(arena, trim(out->name));
    if (begins_with(out->value, VIEW("="))) out->value = after(out->value, 1);
    out->value = trim(out->value);
    out->is_number =
        !is_regex && out->value.size > 0 &&
        json_number_parse((const char *)out->value.data, out->value.size, &out->number);
    if (!is_regex && is_quoted(out->value))
        out->value = json_field_unescape(arena, view_of(out->value.data + 1, out->value.size - 2));
}

/* A short value, such as 7, is somewhere in most records, but seldom behind the field's name. The
 * spellings of a number, such as 100 and 1.0E2, may have no text in common. */
static struct needle choose_needle(const struct condition *condition,
                                   const struct record_filter_condition *given)
{
    struct needle needle = {0};
    if (condition->kind == FILTER_FIELD && condition->regex == NULL && !condition->value.null &&
        (condition->is_number || condition->value.size <= SHORT_VALUE_BYTES))
        needle = needle_of_member(json_field_last_name(condition->name), condition->value,
                                  condition->is_number ? &condition->number : NULL);
    if (needle.text.size == 0 && !given->is_regex && !condition->is_number)
        needle = needle_of(condition->value, given->ignores_case, "");
    return needle.text.size > 0 ? needle : needle_of(condition->name, false, ".0123456789");
}

static void insert(struct record_filter *filter, struct condition *condition)
{
    struct condition **at = &filter->first;
    while (*at != NULL && (*at)->kind <= condition->kind)
        at = &(*at)->next;
    condition->next = *at;
    *at = condition;
    if (filter->shortcut == NULL ||
        condition->needle.text.size > filter->shortcut->needle.text.size)
        filter->shortcut = condition;
}

const char *record_filter_add(struct record_filter *filter,
                              const struct record_filter_condition *condition)
{
    struct arena *arena = &filter->arena;
    struct condition *added = arena_get(arena, sizeof(*added));
    struct view text = condition->text.size == 0 ? VIEW("") : arena_copy(arena, condition->text);
    struct view fault = VIEW("out of memory");
    if (arena->failed) return "out of memory";
    *added = (struct condition){.kind = condition->kind, .text = text, .value = text};
    if (added->kind == FILTER_HEADER || added->kind == FILTER_FIELD)
        split(arena, text, condition->is_regex, added);
    if (arena->failed) return "out of memory";
    if (added->kind == FILTER_FIELD && added->name.size == 0)
        return "it has no path, as in customer.id=42";
    const char *problem = added->kind == FILTER_FIELD ? check_brackets(text) : NULL;
    if (problem != NULL) return problem;
    if (!added->value.null && (condition->is_regex || condition->ignores_case)) {
        struct regex_search how = {!condition->is_regex, condition->ignores_case};
        added->regex = regex_new_search(arena, added->value, how, &fault);
        if (added->regex == NULL) {
            (void)snprintf(filter->problem, sizeof(filter->problem), "%.*s", (int)fault.size,
                           (const char *)fault.data);
            return filter->problem;
        }
    }
    added->needle = choose_needle(added, condition);
    insert(filter, added);
    return NULL;
}

uint32_t record_filter_instructions(const struct record_filter *filter)
{
    uint32_t most = 0;
    for (const struct condition *condition = filter->first; condition != NULL;
         condition = condition->next)
        if (condition->regex != NULL) most = MAX(most, regex_instructions(condition->regex));
    return most;
}

struct record_filter *record_filter_new(struct mem *mem,
                                        const struct record_filter_decoder *decoder)
{
    struct record_filter *filter = mem_get(mem, sizeof(*filter));
    if (filter == NULL) return NULL;
    arena_init(&filter->arena, mem, 0);
    arena_init(&filter->scratch, mem, 0);
    filter->decoder = *decoder;
    return filter;
}

void record_filter_free(struct record_filter *filter)
{
    if (filter == NULL) return;
    for (struct condition *condition = filter->first; condition != NULL;
         condition = condition->next)
        (void)regex_free(condition->regex);
    arena_free(&filter->scratch);
    arena_free(&filter->arena);
    mem_put(filter->arena.mem, filter, sizeof(*filter));
}
