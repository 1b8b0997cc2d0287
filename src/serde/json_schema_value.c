/* json_schema_value.c - equality, multiples and patterns as JSON Schema defines them. */
#include <errno.h>
#include <json-c/linkhash.h>
#include <stdlib.h>

#include "base/sort.h"
#include "regex/regex.h"
#include "serde/json_schema.h"

#define PATTERN_SIZE_MAX 100000
#define FACTOR_DIGITS    18
/* ECMAScript's \s, for a character class. RE2's has only ASCII. */
#define SPACES "\\t-\\r\\p{Zs}\\x{2028}\\x{2029}\\x{feff}"

static bool equal_members(const struct json_node *a, const struct json_node *b, size_t *steps)
{
    const struct json_node *peer = b + 1;
    JSON_TREE_NAMES (name, a) {
        const struct json_node *value = peer + 1;
        if (!json_schema_equal(name, peer, steps)) {
            value = json_tree_find(b, name->text, name->size);
            *steps += b->size / 16;
        }
        if (value == NULL || !json_schema_equal(name + 1, value, steps)) return false;
        peer = json_tree_after(peer + 1);
    }
    return true;
}

bool json_schema_equal(const struct json_node *a, const struct json_node *b, size_t *steps)
{
    struct json_number left, right;
    ++*steps;
    if (a->kind != b->kind) return false;
    if (a->kind == JSON_TREE_NUMBER && json_number_of(a, &left) && json_number_of(b, &right))
        return json_number_compare(&left, &right) == 0;
    if (a->size != b->size) return false;
    if (a->kind == JSON_TREE_OBJECT) return equal_members(a, b, steps);
    if (a->kind != JSON_TREE_ARRAY) return memcmp(a->text, b->text, a->size) == 0;
    b++;
    JSON_TREE_ELEMENTS (element, a) {
        if (!json_schema_equal(element, b, steps)) return false;
        b = json_tree_after(b);
    }
    return true;
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * 0x9e3779b97f4a7c15u;
    return hash ^ hash >> 29;
}

/* Equal values have equal hashes. */
static uint64_t hash_of(const struct json_node *node)
{
    struct json_number number;
    uint64_t hash = node->kind + 1u;
    if (node->kind == JSON_TREE_NUMBER && json_number_of(node, &number)) {
        for (int64_t i = 0; i < number.count; i++)
            hash = mix(hash, (uint64_t)json_number_digit(&number, i));
        return mix(hash, (uint64_t)number.exponent);
    }
    for (uint32_t i = 0; node->kind < JSON_TREE_ARRAY && i < node->size; i++)
        hash = mix(hash, (uint8_t)node->text[i]);
    JSON_TREE_ELEMENTS (element, node)
        hash = mix(mix(hash, 1), hash_of(element));
    JSON_TREE_NAMES (name, node)
        hash += mix(mix(hash_of(name), 1), hash_of(name + 1));
    return hash;
}

struct hashed {
    uint64_t hash;
    const struct json_node *node;
};

static int compare_hashes(const void *left, const void *right)
{
    const struct hashed *a = left, *b = right;
    return (a->hash > b->hash) - (a->hash < b->hash);
}

int json_schema_has_duplicate(const struct json_node *array, size_t *steps)
{
    struct hashed *items = calloc(array->size + 1u, sizeof(*items));
    size_t count = 0;
    bool found = false;
    if (items == NULL) return -ENOMEM;
    JSON_TREE_ELEMENTS (element, array)
        items[count++] = (struct hashed){hash_of(element), element};
    *steps += array->span;
    sort_items(items, count, sizeof(*items), compare_hashes);
    for (size_t i = 0; !found && i < count; i++)
        for (size_t k = i + 1; !found && k < count && items[k].hash == items[i].hash; k++)
            found = json_schema_equal(items[i].node, items[k].node, steps);
    free(items);
    return found;
}

int json_schema_is_multiple(const struct json_number *number, const struct json_number *factor)
{
    uint64_t divisor = 0, rest = 0;
    if (number->count == 0) return 1;
    if (number->exponent < factor->exponent) return 0;
    if (factor->count > FACTOR_DIGITS) return -ERANGE;
    for (int64_t i = 0; i < factor->count; i++)
        divisor = divisor * 10 + (uint64_t)json_number_digit(factor, i);
    /* The divisor has fewer than 64 factors of 2 or 5, so further zeros change nothing. */
    int64_t count = number->count + MIN(number->exponent - factor->exponent, 64);
    for (int64_t i = 0; divisor > 0 && i < count; i++)
        rest = (rest * 10 + (uint64_t)json_number_digit(number, i)) % divisor;
    return rest == 0;
}

/* Writes the escape sequence at `at` in RE2's syntax, and returns its size. What RE2 would read
 * differently becomes \Z, which it refuses. */
static size_t translate_escape(struct out *out, const char *at, bool in_class)
{
    if (at[1] == 'u' && strspn(at + 2, "0123456789abcdefABCDEF") >= 4) {
        bool surrogate = strchr("dD", at[2]) != NULL && at[3] >= '8';
        out_format(out, surrogate ? "\\Z%.4s" : "\\x{%.4s}", at + 2);
        return strlen("\\uXXXX");
    }
    if (at[1] == 's')
        out_text(out, in_class ? SPACES : "[" SPACES "]");
    else if (at[1] == 'S' && !in_class)
        out_text(out, "[^" SPACES "]");
    else
        out_bytes(out, at, 1 + (at[1] != '\0'));
    return 1 + (at[1] != '\0');
}

static void translate(struct out *out, struct view pattern)
{
    bool in_class = false;
    for (uint32_t i = 0; i < pattern.size;) {
        const char *at = (const char *)pattern.data + i;
        if (*at == '\\') {
            i += (uint32_t)translate_escape(out, at, in_class);
        } else if (!in_class && strncmp(at, "[^]", 3) == 0) {
            out_text(out, "(?s:.)");
            i += 3;
        } else {
            in_class = in_class ? *at != ']' : *at == '[';
            out_char(out, *at);
            i++;
        }
    }
}

const struct regex *json_schema_pattern(struct json_schema *schema,
                                        const struct json_node *text,
                                        size_t *steps)
{
    void *known;
    if (lh_table_lookup_ex(schema->patterns, text, &known)) return known;
    struct arena arena;
    struct out search;
    struct view fault;
    arena_init(&arena, schema->arena->mem, 0);
    out_init(&search, arena.mem);
    out_text(&search, "(?s:.*)(?:");
    translate(&search, json_tree_view(text));
    out_text(&search, ")(?s:.*)");
    uint64_t size = regex_size(out_so_far(&search));
    *steps += MIN(size, PATTERN_SIZE_MAX);
    struct regex *regex = !search.failed && size <= PATTERN_SIZE_MAX
                              ? regex_new(&arena, out_so_far(&search), &fault)
                              : NULL;
    out_free(&search);
    arena_free(&arena);
    return lh_table_insert(schema->patterns, text, regex) == 0 ? regex : regex_free(regex);
}
