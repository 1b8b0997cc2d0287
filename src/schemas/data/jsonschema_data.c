/* jsonschema_data.c - validates a JSON text against a JSON Schema of drafts 4 to 2020-12.
 *
 * "format" is an annotation. A check that cannot be made never causes a refusal, even under "not":
 * a pattern that RE2 lacks or that is very large, a dynamic or dangling reference, or a divisor of
 * over 18 digits. */
#include "base/utf8.h"
#include "schemas/data.h"
#include "schemas/jsonschema.h"

enum { KEYWORD_STEPS = 4, BYTES_PER_STEP = 16, PARSED_BYTES_PER_STEP = 2, DIVISOR_DIGITS_MAX = 18 };
enum { PATTERN_BYTES_MAX = 16 << 20 };
enum verdict { INVALID, UNDECIDED, VALID };

struct validation {
    struct work *work;
    struct schemas_patterns *patterns;
    uint64_t skip_count; /* Checks that were not made. */
    /* The last failure. */
    const struct value *failed;
    const struct value *keyword; /* NULL: the schema is `false`. */
    struct view missing;         /* The name of a property, or null. */
};

struct instance {
    const struct value *json;
    bool *evaluated; /* For each item; NULL unless an "unevaluated" keyword needs it. */
};

/* One keyword of a schema, applied to an instance. */
struct use {
    struct validation *v;
    const struct value *keyword;
    struct instance instance;
};

static bool check(struct validation *v, const struct value *schema, struct instance instance);

static bool fail(struct validation *v, const struct value *json, const struct value *keyword)
{
    v->failed = json;
    v->keyword = keyword;
    v->missing = VIEW_NULL;
    return false;
}

static bool violated(const struct use *u)
{
    return fail(u->v, u->instance.json, u->keyword);
}

static bool skip(struct validation *v)
{
    v->skip_count++;
    return true;
}

static enum verdict judge(struct validation *v,
                          const struct value *schema,
                          struct instance instance)
{
    uint64_t skip_count = v->skip_count;
    if (check(v, schema, instance)) return v->skip_count == skip_count ? VALID : UNDECIDED;
    v->skip_count = skip_count;
    return INVALID;
}

/* NULL: it is absent, or means nothing in this draft. */
static const struct value *keyword_of(const struct value *schema, const char *name)
{
    const struct value *member = value_get(schema, name);
    return member != NULL && member->keyword ? member : NULL;
}

static const struct value *sibling(const struct use *u, const char *name)
{
    work_spend(u->v->work, 2);
    return keyword_of(u->keyword->parent, name);
}

static bool check_item(const struct use *u, const struct value *schema, uint32_t index)
{
    if (!check(u->v, schema, (struct instance){u->instance.json->items.items[index], NULL}))
        return false;
    if (u->instance.evaluated != NULL) u->instance.evaluated[index] = true;
    return true;
}

/* ---- any value ------------------------------------------------------------------------------- */

static bool is_integer(const struct number *number)
{
    int64_t exponent = number->exponent;
    uint32_t size = number->digits.size;
    for (; exponent < 0 && size > 0 && number->digits.data[size - 1] == '0'; size--)
        exponent++;
    return size == 0 || exponent >= 0;
}

static bool has_type(struct work *work, const struct value *json, const struct value *type)
{
    static const char *const names[] = {"null",   "boolean", "boolean", "number",
                                        "string", "array",   "object"};
    work_spend(work, 1 + (json->kind == VALUE_NUMBER ? json->source.size / BYTES_PER_STEP : 0));
    return view_is(type->text, names[json->kind]) ||
           (json->kind == VALUE_NUMBER && view_is(type->text, "integer") &&
            is_integer(&json->number));
}

static bool check_type(const struct use *u)
{
    if (u->keyword->kind == VALUE_STRING)
        return has_type(u->v->work, u->instance.json, u->keyword) || violated(u);
    work_foreach (struct value, type, u->keyword->items) {
        if (has_type(u->v->work, u->instance.json, type)) return true;
    }
    return violated(u);
}

static bool is_equal(struct work *work, const struct value *a, const struct value *b)
{
    uint32_t size = a->kind == VALUE_STRING ? MIN(a->source.size, b->source.size)
                                            : MAX(a->source.size, b->source.size);
    work_spend(work, 1 + (a->kind == b->kind ? size / BYTES_PER_STEP : 0));
    return value_order(a, b) == 0;
}

static bool check_enum(const struct use *u)
{
    work_foreach (struct value, choice, u->keyword->items) {
        if (is_equal(u->v->work, u->instance.json, choice)) return true;
    }
    return violated(u);
}

static bool check_const(const struct use *u)
{
    return is_equal(u->v->work, u->instance.json, u->keyword) || violated(u);
}

static bool check_all_of(const struct use *u)
{
    work_foreach (struct value, schema, u->keyword->items) {
        if (!check(u->v, schema, u->instance)) return false;
    }
    return true;
}

/* "anyOf" and "oneOf". */
static bool check_alternatives(const struct use *u)
{
    bool exactly_one = view_is(u->keyword->key, "oneOf");
    uint32_t counts[VALID + 1] = {0};
    work_foreach (struct value, schema, u->keyword->items) {
        counts[judge(u->v, schema, u->instance)]++;
        if (counts[VALID] > 0 && !exactly_one && u->instance.evaluated == NULL) return true;
    }
    bool several = exactly_one && counts[VALID] > 1;
    return (counts[VALID] + counts[UNDECIDED] > 0 && !several) || violated(u);
}

static bool check_not(const struct use *u)
{
    return judge(u->v, u->keyword, (struct instance){u->instance.json, NULL}) != VALID ||
           violated(u);
}

static bool check_if(const struct use *u)
{
    enum verdict verdict = judge(u->v, u->keyword, u->instance);
    return (verdict != INVALID && check(u->v, sibling(u, "then"), u->instance)) ||
           (verdict != VALID && check(u->v, sibling(u, "else"), u->instance));
}

/* The node of a "$ref" is the schema's own, or the first of its parts. */
static bool check_ref(const struct use *u)
{
    const struct jsonschema_node *node = u->keyword->parent->schema;
    if (node->kind == JSONSCHEMA_ALL_OF) node = node->parts.items[0];
    if (node->kind != JSONSCHEMA_REF || node->dynamic) return skip(u->v);
    return check(u->v, node->target->json, u->instance);
}

static bool check_dynamic_ref(const struct use *u)
{
    return skip(u->v);
}

/* ---- numbers, strings and sizes -------------------------------------------------------------- */

/* In draft 4, "exclusiveMinimum" is a boolean beside "minimum". */
static bool check_bound(const struct use *u)
{
    struct view name = u->keyword->key;
    if (u->keyword->kind != VALUE_NUMBER) return true;
    bool lower = view_is(name, "minimum") || view_is(name, "exclusiveMinimum");
    work_spend(u->v->work,
               (u->instance.json->source.size + u->keyword->source.size) / BYTES_PER_STEP);
    int order = number_order(&u->instance.json->number, &u->keyword->number);
    if (order != 0) return (order > 0) == lower || violated(u);
    bool exclusive =
        name.data[0] == 'e' ||
        value_is(sibling(u, lower ? "exclusiveMinimum" : "exclusiveMaximum"), VALUE_TRUE);
    return !exclusive || violated(u);
}

static bool check_multiple(const struct use *u)
{
    const struct number *number = &u->instance.json->number;
    const struct number *divisor = &u->keyword->number;
    work_spend(u->v->work, 16 + number->digits.size / 4);
    if (divisor->digits.size == 0 || divisor->digits.size > DIVISOR_DIGITS_MAX) return skip(u->v);
    return number->digits.size == 0 || number_is_multiple(number, divisor) || violated(u);
}

static int64_t count_of(const struct value *keyword, int64_t otherwise)
{
    int64_t count = 0;
    return keyword != NULL && number_to_integer(&keyword->number, &count) ? count : otherwise;
}

/* The least or greatest number of characters, items or properties. */
static bool check_size(const struct use *u)
{
    const struct value *json = u->instance.json;
    struct view text = json->kind == VALUE_STRING ? json->text : VIEW_EMPTY;
    int64_t size = json->kind == VALUE_STRING ? 0 : json->items.count;
    work_spend(u->v->work, (text.size + u->keyword->source.size) / BYTES_PER_STEP);
    for (uint32_t i = 0; i < text.size; i++)
        size += (text.data[i] & 0xc0) != 0x80;
    int64_t limit = count_of(u->keyword, size);
    return (work_starts(u->keyword->key, VIEW("min")) ? size >= limit : size <= limit) ||
           violated(u);
}

static enum verdict match(struct validation *v, struct view pattern, struct view text)
{
    if (v->patterns->weight_bytes > PATTERN_BYTES_MAX) {
        jsonschema_pattern_free_all(v->patterns);
        arena_reset(v->patterns->arena);
    }
    enum jsonschema_match result = jsonschema_pattern_search(v->work, v->patterns, pattern, text);
    if (result != JSONSCHEMA_UNDECIDED) return result == JSONSCHEMA_MATCH ? VALID : INVALID;
    skip(v);
    return UNDECIDED;
}

static bool check_pattern(const struct use *u)
{
    return match(u->v, u->keyword->text, u->instance.json->text) != INVALID || violated(u);
}

/* ---- arrays ---------------------------------------------------------------------------------- */

/* Applies a list of schemas to the first items, or one schema to the items from `first` on. */
static bool check_items_from(const struct use *u, uint32_t first)
{
    const struct value *schemas = u->keyword;
    bool listed = schemas->kind == VALUE_ARRAY;
    uint32_t end = u->instance.json->items.count;
    if (listed) end = MIN(end, schemas->items.count);
    for (uint32_t i = listed ? 0 : first; i < end; i++)
        if (!check_item(u, listed ? schemas->items.items[i] : schemas, i)) return false;
    return true;
}

/* "prefixItems" and "items". */
static bool check_items(const struct use *u)
{
    return check_items_from(u, jsonschema_items(sibling(u, "prefixItems")).count);
}

static bool check_additional_items(const struct use *u)
{
    const struct value *prefix = sibling(u, "items");
    return !value_is(prefix, VALUE_ARRAY) || check_items_from(u, prefix->items.count);
}

static bool check_contains(const struct use *u)
{
    const struct work_list *items = &u->instance.json->items;
    bool evaluates = u->instance.evaluated != NULL && u->keyword->scope->draft >= DRAFT_2020;
    int64_t counts[VALID + 1] = {0};
    for (uint32_t i = 0; i < items->count; i++) {
        enum verdict verdict = judge(u->v, u->keyword, (struct instance){items->items[i], NULL});
        if (verdict != INVALID && evaluates) u->instance.evaluated[i] = true;
        counts[verdict]++;
    }
    return (counts[VALID] + counts[UNDECIDED] >= count_of(sibling(u, "minContains"), 1) &&
            counts[VALID] <= count_of(sibling(u, "maxContains"), INT64_MAX)) ||
           violated(u);
}

static bool check_unique(const struct use *u)
{
    const struct value *json = u->instance.json;
    if (u->keyword->kind != VALUE_TRUE) return true;
    /* Each pass of the sort compares about as many bytes as the array has. */
    for (uint32_t left = json->items.count; left > 0; left /= 2)
        work_spend(u->v->work, json->source.size / BYTES_PER_STEP);
    struct work_list sorted = work_sorted(u->v->work, json->items, value_order);
    for (uint32_t i = 1; i < sorted.count; i++)
        if (value_order(sorted.items[i - 1], sorted.items[i]) == 0) return violated(u);
    return true;
}

/* ---- objects --------------------------------------------------------------------------------- */

static const struct value *find(struct validation *v, const struct value *object, struct view name)
{
    work_spend(v->work, 2 + name.size / 4);
    return value_find(object, name);
}

static bool has_all(const struct use *u, const struct value *names)
{
    work_foreach (struct value, name, names->items) {
        if (find(u->v, u->instance.json, name->text) != NULL) continue;
        violated(u);
        u->v->missing = name->text;
        return false;
    }
    return true;
}

static bool check_required(const struct use *u)
{
    return has_all(u, u->keyword);
}

/* "dependencies" and the two keywords that replaced it. */
static bool check_dependencies(const struct use *u)
{
    work_foreach (struct value, needed, u->keyword->items) {
        if (find(u->v, u->instance.json, needed->key) == NULL) continue;
        if (needed->kind == VALUE_ARRAY ? !has_all(u, needed) : !check(u->v, needed, u->instance))
            return false;
    }
    return true;
}

static bool check_names(const struct use *u)
{
    work_foreach (struct value, member, u->instance.json->items) {
        struct value name = {.kind = VALUE_STRING, .text = member->key, .source = member->key};
        if (!check(u->v, u->keyword, (struct instance){&name, NULL}))
            return fail(u->v, member, u->keyword);
    }
    return true;
}

/* "properties", "patternProperties" and "additionalProperties" together, at the first of them. */
static bool check_members(const struct use *u)
{
    const struct value *properties = sibling(u, "properties");
    const struct value *patterns = sibling(u, "patternProperties");
    const struct value *additional = sibling(u, "additionalProperties");
    const struct work_list *members = &u->instance.json->items;
    const struct value *first = patterns != NULL ? patterns : additional;
    if (u->keyword != (properties != NULL ? properties : first)) return true;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct value *member = members->items[i];
        const struct value *own = find(u->v, properties, member->key);
        bool described = own != NULL;
        if (own != NULL && !check_item(u, own, i)) return false;
        for (uint32_t j = 0; j < jsonschema_items(patterns).count; j++) {
            const struct value *pattern = patterns->items.items[j];
            enum verdict verdict = match(u->v, pattern->key, member->key);
            described = described || verdict != INVALID;
            if (verdict == VALID && !check_item(u, pattern, i)) return false;
        }
        if (!described && additional != NULL && !check_item(u, additional, i)) return false;
    }
    return true;
}

/* ---- schemas --------------------------------------------------------------------------------- */

#define ANY_KIND (-1)

static const struct keyword {
    const char *name;
    int kind; /* Of the values that it applies to. */
    bool (*check)(const struct use *u);
} keywords[] = {
    {"type",                 ANY_KIND,     check_type            },
    {"properties",           VALUE_OBJECT, check_members         },
    {"required",             VALUE_OBJECT, check_required        },
    {"additionalProperties", VALUE_OBJECT, check_members         },
    {"$ref",                 ANY_KIND,     check_ref             },
    {"items",                VALUE_ARRAY,  check_items           },
    {"enum",                 ANY_KIND,     check_enum            },
    {"const",                ANY_KIND,     check_const           },
    {"allOf",                ANY_KIND,     check_all_of          },
    {"anyOf",                ANY_KIND,     check_alternatives    },
    {"oneOf",                ANY_KIND,     check_alternatives    },
    {"not",                  ANY_KIND,     check_not             },
    {"if",                   ANY_KIND,     check_if              },
    {"$recursiveRef",        ANY_KIND,     check_dynamic_ref     },
    {"$dynamicRef",          ANY_KIND,     check_dynamic_ref     },
    {"minimum",              VALUE_NUMBER, check_bound           },
    {"maximum",              VALUE_NUMBER, check_bound           },
    {"exclusiveMinimum",     VALUE_NUMBER, check_bound           },
    {"exclusiveMaximum",     VALUE_NUMBER, check_bound           },
    {"multipleOf",           VALUE_NUMBER, check_multiple        },
    {"minLength",            VALUE_STRING, check_size            },
    {"maxLength",            VALUE_STRING, check_size            },
    {"pattern",              VALUE_STRING, check_pattern         },
    {"prefixItems",          VALUE_ARRAY,  check_items           },
    {"additionalItems",      VALUE_ARRAY,  check_additional_items},
    {"contains",             VALUE_ARRAY,  check_contains        },
    {"uniqueItems",          VALUE_ARRAY,  check_unique          },
    {"minItems",             VALUE_ARRAY,  check_size            },
    {"maxItems",             VALUE_ARRAY,  check_size            },
    {"patternProperties",    VALUE_OBJECT, check_members         },
    {"propertyNames",        VALUE_OBJECT, check_names           },
    {"dependencies",         VALUE_OBJECT, check_dependencies    },
    {"dependentRequired",    VALUE_OBJECT, check_dependencies    },
    {"dependentSchemas",     VALUE_OBJECT, check_dependencies    },
    {"minProperties",        VALUE_OBJECT, check_size            },
    {"maxProperties",        VALUE_OBJECT, check_size            },
};

/* The parser has marked the members that are well-formed keywords of the schema's draft. */
static bool check_keywords(struct validation *v,
                           const struct value *schema,
                           struct instance instance)
{
    work_foreach (struct value, member, schema->items) {
        work_spend(v->work, member->keyword ? KEYWORD_STEPS : 1);
        for (size_t i = 0; member->keyword && i < ARRAY_SIZE(keywords); i++) {
            const struct keyword *k = &keywords[i];
            bool applies = k->kind == ANY_KIND || k->kind == (int)instance.json->kind;
            if (!applies || !view_is(member->key, k->name)) continue;
            if (!k->check(&(struct use){v, member, instance})) return false;
            break;
        }
    }
    return true;
}

/* Only a schema that the instance fits counts as having evaluated its items. */
static bool check_object(struct validation *v, const struct value *schema, struct instance instance)
{
    const struct value *json = instance.json;
    const struct value *rest = NULL;
    if (json->kind >= VALUE_ARRAY && schema->scope->draft >= DRAFT_2019)
        rest = keyword_of(schema, json->kind == VALUE_OBJECT ? "unevaluatedProperties"
                                                             : "unevaluatedItems");
    if (rest == NULL && instance.evaluated == NULL) return check_keywords(v, schema, instance);
    uint32_t count = json->items.count;
    uint64_t skip_count = v->skip_count;
    work_spend(v->work, count / 4);
    struct use own = {
        v, rest, {json, work_get(v->work, count * sizeof(bool))}
    };
    if (!check_keywords(v, schema, own.instance)) return false;
    bool uncertain = v->skip_count != skip_count; /* A skipped check might evaluate any item. */
    for (uint32_t i = 0; rest != NULL && !uncertain && i < count; i++)
        if (!own.instance.evaluated[i] && !check_item(&own, rest, i)) return false;
    for (uint32_t i = 0; instance.evaluated != NULL && i < count; i++)
        instance.evaluated[i] = instance.evaluated[i] || own.instance.evaluated[i] || uncertain;
    return true;
}

/* A NULL schema allows everything. */
static bool check(struct validation *v, const struct value *schema, struct instance instance)
{
    work_enter(v->work);
    bool valid = value_is(schema, VALUE_OBJECT)
                     ? check_object(v, schema, instance)
                     : !value_is(schema, VALUE_FALSE) || fail(v, instance.json, NULL);
    work_leave(v->work);
    return valid;
}

void jsonschema_data_check(struct work *work,
                           const struct schemas_data *data,
                           struct schemas_patterns *patterns)
{
    const struct jsonschema_node *root = data->schema->parsed;
    struct validation v = {.work = work, .patterns = patterns};
    work_spend(work, data->payload.size / PARSED_BYTES_PER_STEP);
    if (!utf8_is_valid(data->payload)) work_invalid(work, "the JSON is not UTF-8");
    const struct value *json = value_parse(work, data->payload, VALUE_EXACT);
    if (check(&v, root->json, (struct instance){json, NULL})) return;
    if (v.keyword == NULL) VALUE_INVALID(work, v.failed, "the schema allows no value here");
    if (!v.missing.null)
        VALUE_INVALID(work, v.failed, "the property '%.*s' is required", SHOW(v.missing));
    VALUE_INVALID(work, v.failed, "the value violates \"%.*s\"", SHOW(v.keyword->key));
}
