/* jsonschema_data.c - validates JSON against a JSON Schema of drafts 4 to 2020-12.
 *
 * Debian has no validator for C. "format" is an annotation. What cannot be checked gives a warning
 * and never causes a refusal, even under "not". A stored schema may have malformed keywords, so
 * each check looks at the kind of its argument. */
#include "base/sort.h"
#include "base/utf8.h"
#include "schemas/data.h"
#include "schemas/data/patterns.h"

enum { KEYWORD_STEPS = 2, BYTES_PER_STEP = 16, PARSED_BYTES_PER_STEP = 4, NAMES_PER_STEP = 8 };
enum { QUOTED_BYTES = 200, PATH_BYTES = 200 };
enum { CHOICES_PER_STEP = 16 }; /* Short strings of an enum. */
enum { MEMO_ENTRIES = 2048, MEMO_AFTER_REFERENCES = 500 };
enum verdict { INVALID, UNDECIDED, VALID };

/* The scopes that were entered, innermost first. */
struct entered {
    const struct entered *outer;
    const struct jsonschema_scope *scope;
};

struct failure {
    const struct json_node *json;
    const struct value *keyword; /* NULL: the schema is `false`. */
    const struct value *missing; /* The name of a property, or NULL. */
};

/* The result of applying a reference's target to a value. */
struct memo {
    const struct value *target;
    const struct json_node *json;
    enum verdict verdict;
    struct failure failure;
};

struct validation {
    struct work *work;
    struct patterns *patterns;
    const struct entered *entered;
    struct work_table *targets; /* By the node of a reference. A dangling one is its own target. */
    const struct json_node *root;
    struct memo *memos; /* MEMO_ENTRIES, or NULL while few references were followed. */
    uint64_t reference_count;
    uint64_t dynamic_count; /* References whose target depends on the entered scopes. */
    uint64_t skip_count;    /* Checks that were not made. */
    struct view skipped;    /* The keyword of the last, and why. */
    struct view detail;
    struct failure failure; /* The last one. */
    struct failure ignored; /* The last one beside a "$ref", if it follows the last skip. */
};

struct instance {
    const struct json_node *json;
    bool *evaluated; /* For each element or member; NULL unless an "unevaluated" keyword asks. */
};

/* One keyword of a schema, applied to an instance. */
struct use {
    struct validation *v;
    const struct value *keyword;
    struct instance instance;
};

static bool check(struct validation *v, const struct value *schema, struct instance instance);

static bool violated(const struct use *u)
{
    u->v->failure = (struct failure){u->instance.json, u->keyword, NULL};
    return false;
}

static bool skip(struct validation *v, struct view keyword, struct view detail)
{
    v->skip_count++;
    v->skipped = keyword;
    v->detail = detail;
    v->ignored.json = NULL;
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

static const struct value *sibling(const struct use *u, const char *name)
{
    work_spend(u->v->work, 2);
    return value_get(u->keyword->parent, name);
}

/* Empty unless it is of that kind. */
static struct work_list items_of(const struct value *value, enum value_kind kind)
{
    return value_is(value, kind) ? value->items : (struct work_list){0};
}

/* ---- any value ------------------------------------------------------------------------------- */

static bool number_of(struct work *work, const struct json_node *node, struct json_number *out)
{
    if (node->kind != JSON_TREE_NUMBER) return false;
    work_spend(work, node->size / BYTES_PER_STEP);
    return json_number_of(node, out);
}

static bool has_type(struct work *work, const struct json_node *json, const struct value *type)
{
    static const char *const names[] = {"null", "boolean", "number", "string", "array", "object"};
    struct json_number number;
    work_spend(work, 1);
    return json_tree_spells(type->node, names[json->kind]) || json_tree_spells(type->node, "any") ||
           (json_tree_spells(type->node, "integer") && number_of(work, json, &number) &&
            number.exponent >= 0);
}

static bool check_type(const struct use *u)
{
    struct work_list types = items_of(u->keyword, VALUE_ARRAY);
    work_foreach (struct value, type, types) {
        if (has_type(u->v->work, u->instance.json, type)) return true;
    }
    return has_type(u->v->work, u->instance.json, u->keyword) || violated(u);
}

static const struct json_node *find(struct work *work,
                                    const struct json_node *object,
                                    const struct json_node *name)
{
    work_spend(work, 1 + (uint64_t)object->size * (1 + name->size / 64) / NAMES_PER_STEP);
    return json_tree_find(object, name->text, name->size);
}

/* Numbers are equal by value, and members may have any order. */
static bool is_equal(struct work *work, const struct json_node *a, const struct json_node *b)
{
    struct json_number left, right;
    work_spend(work, 1);
    if (a->kind != b->kind) return false;
    if (number_of(work, a, &left) && number_of(work, b, &right))
        return json_number_compare(&left, &right) == 0;
    if (a->size != b->size) return false;
    work_spend(work, a->size / (4 * BYTES_PER_STEP));
    if (a->kind < JSON_TREE_ARRAY) return memcmp(a->text, b->text, a->size) == 0;
    const struct json_node *peer = b + 1;
    JSON_TREE_ELEMENTS (element, a) {
        if (!is_equal(work, element, peer)) return false;
        peer = json_tree_after(peer);
    }
    JSON_TREE_NAMES (name, a) {
        const struct json_node *value = is_equal(work, name, peer) ? peer + 1 : find(work, b, name);
        if (value == NULL || !is_equal(work, name + 1, value)) return false;
        peer = json_tree_after(peer + 1);
    }
    return true;
}

static bool check_enum(const struct use *u)
{
    const struct json_node *json = u->instance.json;
    uint32_t passed = 0;
    JSON_TREE_ELEMENTS (choice, u->keyword->node) {
        bool short_strings = json->kind == JSON_TREE_STRING && choice->kind == JSON_TREE_STRING &&
                             json->size <= 4 * BYTES_PER_STEP;
        if (short_strings &&
            (choice->size != json->size || memcmp(choice->text, json->text, json->size) != 0)) {
            if (++passed % CHOICES_PER_STEP == 0) work_spend(u->v->work, 1);
        } else if (is_equal(u->v->work, json, choice)) {
            return true;
        }
    }
    return violated(u);
}

static bool check_const(const struct use *u)
{
    return is_equal(u->v->work, u->instance.json, u->keyword->node) || violated(u);
}

static bool check_all_of(const struct use *u)
{
    struct work_list schemas = items_of(u->keyword, VALUE_ARRAY);
    work_foreach (struct value, schema, schemas) {
        if (!check(u->v, schema, u->instance)) return false;
    }
    return true;
}

/* "anyOf" and "oneOf". */
static bool check_alternatives(const struct use *u)
{
    struct work_list schemas = items_of(u->keyword, VALUE_ARRAY);
    bool exactly_one = view_is(u->keyword->key, "oneOf");
    uint32_t counts[VALID + 1] = {0};
    work_foreach (struct value, schema, schemas) {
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

static bool is_recursive_anchor(const struct value *schema)
{
    return value_is(value_get(schema, "$recursiveAnchor"), VALUE_TRUE);
}

/* A dynamic reference goes to the outermost entered scope that has its anchor. */
static const struct value *retarget(const struct use *u, const struct value *target)
{
    struct view ref = u->keyword->text;
    struct view anchor = work_slice(ref, work_first(ref, '#') + 1, ref.size);
    bool recursive = view_is(u->keyword->key, "$recursiveRef") && is_recursive_anchor(target);
    bool dynamic = view_is(u->keyword->key, "$dynamicRef") && anchor.size > 0 &&
                   view_equal(value_get_text(target, "$dynamicAnchor"), anchor);
    u->v->dynamic_count += recursive || dynamic;
    for (const struct entered *e = u->v->entered; e != NULL && (recursive || dynamic);
         e = e->outer) {
        const struct value *found = work_find(u->v->work, e->scope->dynamic_anchors, anchor);
        if (recursive) found = is_recursive_anchor(e->scope->root) ? e->scope->root : NULL;
        if (found != NULL) target = found;
    }
    return target;
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * 0x9e3779b97f4a7c15u;
    return hash ^ hash >> 29;
}

/* The choices of a recursive "oneOf" apply the same target to the same value. Without the memos,
 * that takes exponential time. An entry's place depends on no address, so runs repeat exactly. */
static bool check_target(struct validation *v, const struct value *target, struct instance instance)
{
    size_t memo_bytes = MEMO_ENTRIES * sizeof(*v->memos);
    if (++v->reference_count == MEMO_AFTER_REFERENCES) {
        v->work->memory_max_bytes = work_memory_limit(v->work) + memo_bytes;
        v->memos = work_get(v->work, memo_bytes);
    }
    if (v->memos == NULL || instance.evaluated != NULL) return check(v, target, instance);
    uint64_t hash =
        mix(mix(mix(0, target->index), target->size_bytes), (uint64_t)(instance.json - v->root));
    struct memo *memo = &v->memos[hash % MEMO_ENTRIES];
    if (memo->target == target && memo->json == instance.json) {
        v->failure = memo->failure;
        v->skip_count += memo->verdict == UNDECIDED;
        return memo->verdict != INVALID;
    }
    uint64_t dynamic_count = v->dynamic_count;
    enum verdict verdict = judge(v, target, instance);
    if (v->dynamic_count == dynamic_count)
        *memo = (struct memo){target, instance.json, verdict, v->failure};
    return verdict != INVALID;
}

static bool check_reference(const struct use *u)
{
    const struct value *ref = u->keyword;
    if (ref->kind != VALUE_STRING) return true;
    void **slot = work_slot(u->v->work, &u->v->targets, view_of(&ref->node, sizeof(void *)));
    if (*slot == NULL) *slot = jsonschema_follow(u->v->work, ref);
    if (*slot == NULL) *slot = value_find(ref->parent, ref->key);
    if (*slot == ref) return skip(u->v, ref->key, ref->text);
    return check_target(u->v, retarget(u, *slot), u->instance);
}

/* ---- numbers, strings and sizes -------------------------------------------------------------- */

/* In draft 4, "exclusiveMinimum" is a boolean beside "minimum". */
static bool check_bound(const struct use *u)
{
    struct view name = u->keyword->key;
    struct json_number number, bound;
    if (value_is_boolean(u->keyword) || !number_of(u->v->work, u->instance.json, &number))
        return true;
    if (!number_of(u->v->work, u->keyword->node, &bound))
        return skip(u->v, name, VIEW("that is not a number"));
    bool lower = view_is(name, "minimum") || view_is(name, "exclusiveMinimum");
    int order = json_number_compare(&number, &bound);
    if (order != 0) return (order > 0) == lower || violated(u);
    bool exclusive =
        name.data[0] == 'e' ||
        value_is(sibling(u, lower ? "exclusiveMinimum" : "exclusiveMaximum"), VALUE_TRUE);
    return !exclusive || violated(u);
}

static bool check_multiple(const struct use *u)
{
    struct json_number number, factor;
    if (!number_of(u->v->work, u->keyword->node, &factor) ||
        !number_of(u->v->work, u->instance.json, &number) || factor.count == 0 || factor.negative)
        return true;
    work_spend(u->v->work, 16 + (uint64_t)number.count / 4);
    int result = json_number_is_multiple(&number, &factor);
    if (result < 0) return skip(u->v, u->keyword->key, VIEW("with over 18 digits"));
    return result > 0 || violated(u);
}

static uint32_t count_of(struct work *work, const struct value *keyword, uint32_t otherwise)
{
    if (!value_is(keyword, VALUE_NUMBER)) return otherwise;
    work_spend(work, keyword->size_bytes / BYTES_PER_STEP);
    return (uint32_t)MAX(json_tree_as_int(keyword->node), 0);
}

/* The least or greatest number of characters, elements or members. */
static bool check_size(const struct use *u)
{
    const struct json_node *json = u->instance.json;
    uint32_t size = json->size, text_bytes = json->kind == JSON_TREE_STRING ? size : 0;
    work_spend(u->v->work, text_bytes / BYTES_PER_STEP);
    for (uint32_t i = 0; i < text_bytes; i++)
        size -= (json->text[i] & 0xc0) == 0x80;
    uint32_t limit = count_of(u->v->work, u->keyword, size);
    return (work_starts(u->keyword->key, VIEW("min")) ? size >= limit : size <= limit) ||
           violated(u);
}

static enum verdict match(struct validation *v, struct view pattern, const struct json_node *text)
{
    enum jsonschema_match result =
        patterns_search(v->work, v->patterns, pattern, json_tree_view(text));
    if (result != JSONSCHEMA_UNDECIDED && utf8_is_valid(json_tree_view(text)))
        return result == JSONSCHEMA_MATCH ? VALID : INVALID;
    skip(v, VIEW("pattern"), pattern);
    return UNDECIDED;
}

static bool check_pattern(const struct use *u)
{
    return u->keyword->kind != VALUE_STRING ||
           match(u->v, u->keyword->text, u->instance.json) != INVALID || violated(u);
}

/* ---- arrays ---------------------------------------------------------------------------------- */

static void mark(const struct use *u, uint32_t index)
{
    if (u->instance.evaluated != NULL) u->instance.evaluated[index] = true;
}

/* Applies a list of schemas to the first elements, or one schema to those from `first` on. */
static bool check_elements(const struct use *u, uint32_t first)
{
    bool listed = u->keyword->kind == VALUE_ARRAY;
    uint32_t index = 0;
    JSON_TREE_ELEMENTS (element, u->instance.json) {
        if (listed && index == u->keyword->items.count) break;
        const struct value *schema = listed ? u->keyword->items.items[index] : u->keyword;
        bool applies = listed || index >= first;
        if (!check(u->v, applies ? schema : NULL, (struct instance){element, NULL})) return false;
        if (applies) mark(u, index);
        index++;
    }
    return true;
}

/* "prefixItems" and "items". */
static bool check_items(const struct use *u)
{
    bool has_prefix = u->keyword->parent->scope->draft >= DRAFT_2020;
    return check_elements(u,
                          has_prefix ? items_of(sibling(u, "prefixItems"), VALUE_ARRAY).count : 0);
}

static bool check_additional_items(const struct use *u)
{
    const struct value *prefix = sibling(u, "items");
    return !value_is(prefix, VALUE_ARRAY) || check_elements(u, prefix->items.count);
}

static bool check_contains(const struct use *u)
{
    enum jsonschema_draft draft = u->keyword->parent->scope->draft;
    uint32_t counts[VALID + 1] = {0}, index = 0, least = 1, most = UINT32_MAX;
    JSON_TREE_ELEMENTS (element, u->instance.json) {
        enum verdict verdict = judge(u->v, u->keyword, (struct instance){element, NULL});
        if (verdict != INVALID && draft >= DRAFT_2020) mark(u, index);
        counts[verdict]++;
        index++;
    }
    if (draft >= DRAFT_2019) {
        least = count_of(u->v->work, sibling(u, "minContains"), least);
        most = count_of(u->v->work, sibling(u, "maxContains"), most);
    }
    return (counts[VALID] + counts[UNDECIDED] >= least && counts[VALID] <= most) || violated(u);
}

/* Equal values have equal hashes. */
static uint64_t hash_of(struct work *work, const struct json_node *node)
{
    struct json_number number;
    uint64_t hash = node->kind + 1u;
    work_spend(work, 1 + node->size / BYTES_PER_STEP);
    if (number_of(work, node, &number)) {
        for (int64_t i = 0; i < number.count; i++)
            hash = mix(hash, (uint64_t)json_number_digit(&number, i));
        return mix(hash, (uint64_t)number.exponent);
    }
    for (uint32_t i = 0; node->kind < JSON_TREE_ARRAY && i < node->size; i++)
        hash = mix(hash, (uint8_t)node->text[i]);
    JSON_TREE_ELEMENTS (element, node)
        hash = mix(mix(hash, 1), hash_of(work, element));
    JSON_TREE_NAMES (name, node)
        hash += mix(mix(hash_of(work, name), 1), hash_of(work, name + 1));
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

static bool check_unique(const struct use *u)
{
    struct work *work = u->v->work;
    uint32_t count = 0;
    if (u->keyword->kind != VALUE_TRUE || u->instance.json->size < 2) return true;
    struct hashed *items = work_get(work, u->instance.json->size * sizeof(*items));
    JSON_TREE_ELEMENTS (element, u->instance.json)
        items[count++] = (struct hashed){hash_of(work, element), element};
    work_spend(work, 4 * (uint64_t)count);
    sort_items(items, count, sizeof(*items), compare_hashes);
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = i + 1; k < count && items[k].hash == items[i].hash; k++)
            if (is_equal(work, items[i].node, items[k].node)) return violated(u);
    return true;
}

/* ---- objects --------------------------------------------------------------------------------- */

static bool has_all(const struct use *u, const struct value *list)
{
    struct work_list names = items_of(list, VALUE_ARRAY);
    work_foreach (struct value, name, names) {
        work_spend(u->v->work, 1);
        if (name->kind != VALUE_STRING || find(u->v->work, u->instance.json, name->node) != NULL)
            continue;
        u->v->failure = (struct failure){u->instance.json, u->keyword, name};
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
    struct work_list entries = items_of(u->keyword, VALUE_OBJECT);
    work_foreach (struct value, needed, entries) {
        if (find(u->v->work, u->instance.json, needed->node - 1) != NULL &&
            !(has_all(u, needed) && check(u->v, needed, u->instance)))
            return false;
    }
    return true;
}

static bool check_names(const struct use *u)
{
    JSON_TREE_NAMES (name, u->instance.json)
        if (!check(u->v, u->keyword, (struct instance){name, NULL})) return false;
    return true;
}

/* "properties", "patternProperties" and "additionalProperties" together, at the first of them. */
static bool check_members(const struct use *u)
{
    const struct value *properties = sibling(u, "properties");
    const struct value *by_pattern = sibling(u, "patternProperties");
    const struct value *additional = sibling(u, "additionalProperties");
    struct work_list patterns = items_of(by_pattern, VALUE_OBJECT);
    const struct value *first = value_is(by_pattern, VALUE_OBJECT) ? by_pattern : additional;
    uint32_t index = 0;
    if (u->keyword != (value_is(properties, VALUE_OBJECT) ? properties : first)) return true;
    JSON_TREE_NAMES (name, u->instance.json) {
        struct instance member = {name + 1, NULL};
        work_spend(u->v->work, 2 + name->size / 4);
        const struct value *own = value_find(properties, json_tree_view(name));
        bool described = own != NULL;
        if (!check(u->v, own, member)) return false;
        work_foreach (struct value, pattern, patterns) {
            enum verdict verdict = match(u->v, pattern->key, name);
            described = described || verdict != INVALID;
            if (verdict == VALID && !check(u->v, pattern, member)) return false;
        }
        if (!described && !check(u->v, additional, member)) return false;
        if (described || additional != NULL) mark(u, index);
        index++;
    }
    return true;
}

/* ---- schemas --------------------------------------------------------------------------------- */

#define ANY_KIND (-1)

static const struct keyword {
    const char *name;
    enum jsonschema_draft since;
    int kind; /* Of the values that it applies to. */
    bool (*check)(const struct use *u);
} keywords[] = {
    {"type",                 DRAFT_4,    ANY_KIND,         check_type            },
    {"properties",           DRAFT_4,    JSON_TREE_OBJECT, check_members         },
    {"required",             DRAFT_4,    JSON_TREE_OBJECT, check_required        },
    {"enum",                 DRAFT_4,    ANY_KIND,         check_enum            },
    {"const",                DRAFT_6,    ANY_KIND,         check_const           },
    {"$ref",                 DRAFT_4,    ANY_KIND,         check_reference       },
    {"$recursiveRef",        DRAFT_2019, ANY_KIND,         check_reference       },
    {"$dynamicRef",          DRAFT_2020, ANY_KIND,         check_reference       },
    {"allOf",                DRAFT_4,    ANY_KIND,         check_all_of          },
    {"anyOf",                DRAFT_4,    ANY_KIND,         check_alternatives    },
    {"oneOf",                DRAFT_4,    ANY_KIND,         check_alternatives    },
    {"not",                  DRAFT_4,    ANY_KIND,         check_not             },
    {"if",                   DRAFT_7,    ANY_KIND,         check_if              },
    {"minimum",              DRAFT_4,    JSON_TREE_NUMBER, check_bound           },
    {"maximum",              DRAFT_4,    JSON_TREE_NUMBER, check_bound           },
    {"exclusiveMinimum",     DRAFT_4,    JSON_TREE_NUMBER, check_bound           },
    {"exclusiveMaximum",     DRAFT_4,    JSON_TREE_NUMBER, check_bound           },
    {"multipleOf",           DRAFT_4,    JSON_TREE_NUMBER, check_multiple        },
    {"minLength",            DRAFT_4,    JSON_TREE_STRING, check_size            },
    {"maxLength",            DRAFT_4,    JSON_TREE_STRING, check_size            },
    {"pattern",              DRAFT_4,    JSON_TREE_STRING, check_pattern         },
    {"items",                DRAFT_4,    JSON_TREE_ARRAY,  check_items           },
    {"prefixItems",          DRAFT_2020, JSON_TREE_ARRAY,  check_items           },
    {"additionalItems",      DRAFT_4,    JSON_TREE_ARRAY,  check_additional_items},
    {"contains",             DRAFT_6,    JSON_TREE_ARRAY,  check_contains        },
    {"uniqueItems",          DRAFT_4,    JSON_TREE_ARRAY,  check_unique          },
    {"minItems",             DRAFT_4,    JSON_TREE_ARRAY,  check_size            },
    {"maxItems",             DRAFT_4,    JSON_TREE_ARRAY,  check_size            },
    {"patternProperties",    DRAFT_4,    JSON_TREE_OBJECT, check_members         },
    {"additionalProperties", DRAFT_4,    JSON_TREE_OBJECT, check_members         },
    {"propertyNames",        DRAFT_6,    JSON_TREE_OBJECT, check_names           },
    {"dependencies",         DRAFT_4,    JSON_TREE_OBJECT, check_dependencies    },
    {"dependentRequired",    DRAFT_2019, JSON_TREE_OBJECT, check_dependencies    },
    {"dependentSchemas",     DRAFT_2019, JSON_TREE_OBJECT, check_dependencies    },
    {"minProperties",        DRAFT_4,    JSON_TREE_OBJECT, check_size            },
    {"maxProperties",        DRAFT_4,    JSON_TREE_OBJECT, check_size            },
};

/* Whether it is of the vocabulary "validation", as opposed to one that applies subschemas. */
static bool is_validation(const struct keyword *k)
{
    return k->check == check_type || k->check == check_enum || k->check == check_const ||
           k->check == check_bound || k->check == check_multiple || k->check == check_size ||
           k->check == check_pattern || k->check == check_unique || k->check == check_required ||
           strcmp(k->name, "dependentRequired") == 0;
}

/* NULL: it is unknown, or does not apply. */
static const struct keyword *keyword_for(const struct value *member, const struct json_node *json)
{
    const struct jsonschema_scope *scope = member->scope;
    for (const struct keyword *k = keywords; k < keywords + ARRAY_SIZE(keywords); k++) {
        if ((k->kind != ANY_KIND && k->kind != json->kind) || member->key.size == 0 ||
            (uint8_t)k->name[0] != member->key.data[0] || !view_is(member->key, k->name))
            continue;
        bool off = (scope->documents->without_validation && is_validation(k)) ||
                   (member->kind == VALUE_NULL && k->check != check_const);
        return k->since <= member->parent->scope->draft && !off ? k : NULL;
    }
    return NULL;
}

/* Up to draft 7, which is also a registry's default, "$ref" hides the keywords beside it. */
static bool check_keywords(struct validation *v,
                           const struct value *schema,
                           struct instance instance)
{
    const struct value *ref = value_get(schema, "$ref");
    enum jsonschema_draft draft = schema->scope->draft;
    work_foreach (struct value, member, schema->items) {
        work_spend(v->work, KEYWORD_STEPS);
        const struct keyword *keyword = keyword_for(member, instance.json);
        bool beside = value_is(ref, VALUE_STRING) && member != ref;
        if (keyword == NULL || (beside && draft <= DRAFT_7)) continue;
        if (keyword->check(&(struct use){v, member, instance})) continue;
        if (!beside || draft != DRAFT_ANY) return false;
        v->skip_count++;
        v->ignored = v->failure;
    }
    return true;
}

/* Only a schema that the instance fits counts as having evaluated its elements or members. */
static bool check_object(struct validation *v, const struct value *schema, struct instance instance)
{
    const struct json_node *json = instance.json, *inner = json + 1;
    bool object = json->kind == JSON_TREE_OBJECT;
    const struct value *rest = NULL;
    if (json->kind >= JSON_TREE_ARRAY && schema->scope->draft >= DRAFT_2019)
        rest = value_get(schema, object ? "unevaluatedProperties" : "unevaluatedItems");
    if (rest == NULL && instance.evaluated == NULL) return check_keywords(v, schema, instance);
    uint64_t skip_count = v->skip_count;
    work_spend(v->work, json->size / 4);
    bool *own = work_get(v->work, json->size * sizeof(bool));
    if (!check_keywords(v, schema, (struct instance){json, own})) return false;
    bool uncertain = v->skip_count != skip_count; /* A skipped check might evaluate any of them. */
    for (uint32_t i = 0; rest != NULL && !uncertain && i < json->size; i++) {
        if (!own[i] && !check(v, rest, (struct instance){inner + object, NULL})) return false;
        inner = json_tree_after(inner + object);
    }
    for (uint32_t i = 0; instance.evaluated != NULL && i < json->size; i++)
        instance.evaluated[i] = instance.evaluated[i] || own[i] || uncertain || rest != NULL;
    return true;
}

/* A NULL schema allows everything. */
static bool check(struct validation *v, const struct value *schema, struct instance instance)
{
    work_spend(v->work, 1);
    if (value_is(schema, VALUE_FALSE)) return violated(&(struct use){v, NULL, instance});
    if (!value_is(schema, VALUE_OBJECT)) return true;
    struct entered entered = {v->entered, schema->scope};
    if (entered.outer == NULL || entered.outer->scope != entered.scope) v->entered = &entered;
    work_enter(v->work);
    bool valid = check_object(v, schema, instance);
    work_leave(v->work);
    v->entered = entered.outer;
    return valid;
}

/* ---- messages -------------------------------------------------------------------------------- */

/* The beginning of a part of the schema. */
static void quote(struct out *out, const struct json_node *node)
{
    bool object = node->kind == JSON_TREE_OBJECT;
    if (node->kind < JSON_TREE_ARRAY) {
        struct view text = view_of(node->text, MIN(node->size, QUOTED_BYTES));
        (node->kind == JSON_TREE_STRING ? out_quoted : out_view)(out, text);
        return;
    }
    const struct json_node *inner = node + 1;
    out_char(out, object ? '{' : '[');
    for (size_t i = 0; inner < json_tree_after(node) && out->size_bytes < QUOTED_BYTES; i++) {
        if (i > 0) out_text(out, object && i % 2 == 1 ? ": " : ", ");
        quote(out, inner);
        inner = json_tree_after(inner);
    }
    out_char(out, object ? '}' : ']');
}

/* Such as ".items[2].name". A member's name has the path of its value. */
static void put_path(struct out *out, const struct json_node *node, const struct json_node *target)
{
    while (node < target) {
        bool object = node->kind == JSON_TREE_OBJECT;
        const struct json_node *inner = node + 1;
        uint32_t index = 0;
        for (; json_tree_after(inner + object) <= target; index++)
            inner = json_tree_after(inner + object);
        if (object)
            out_format(out, ".%.100s", inner->text);
        else
            out_format(out, "[%u]", index);
        node = inner + object;
    }
}

/* The path and the problem. `message` has SCHEMAS_MESSAGE_BYTES. */
static void describe(struct work *work,
                     const struct json_node *root,
                     const struct failure *failure,
                     char *message)
{
    struct out path, argument;
    out_init(&path, work->arena->mem);
    out_init(&argument, work->arena->mem);
    put_path(&path, root, failure->json);
    if (failure->missing != NULL) out_format(&path, ".%.*s", SHOW(failure->missing->text));
    if (failure->keyword != NULL) quote(&argument, failure->keyword->node);
    struct view where = out_so_far(&path), quoted = out_so_far(&argument);
    bool cut = where.size > PATH_BYTES, failed = path.failed || argument.failed;
    where = work_slice(where, cut ? where.size - PATH_BYTES : work_starts(where, VIEW(".")),
                       where.size);
    int size = snprintf(message, SCHEMAS_MESSAGE_BYTES, "%s%.*s%s", cut ? "..." : "",
                        (int)where.size, (const char *)where.data, where.size > 0 ? ": " : "");
    size_t room = SCHEMAS_MESSAGE_BYTES - (size_t)size;
    if (failure->keyword == NULL || failure->missing != NULL)
        (void)snprintf(message + size, room, "%s",
                       failure->keyword == NULL ? "the schema allows no value here"
                                                : "the property is required");
    else if (!failed)
        (void)snprintf(message + size, room, "the value violates \"%.*s\": %.*s",
                       SHOW(failure->keyword->key), (int)MIN(quoted.size, QUOTED_BYTES),
                       (const char *)quoted.data);
    out_free(&path);
    out_free(&argument);
    if (failed) work_no_memory(work);
}

void jsonschema_data_check(struct work *work,
                           const struct schemas_data *data,
                           struct patterns *patterns)
{
    const struct jsonschema_node *root = data->schema->parsed;
    const struct json_node *json = data->json;
    struct validation v = {.work = work, .patterns = patterns};
    char problem[SCHEMAS_MESSAGE_BYTES], *warning = work->error->message;
    if (json == NULL) {
        work_spend(work, data->payload.size / PARSED_BYTES_PER_STEP);
        if (!utf8_is_valid(data->payload)) work_invalid(work, "the JSON is not UTF-8");
        json = value_parse_tree(work, data->payload, VALUE_EXACT);
    }
    v.root = json;
    if (!check(&v, root->json, (struct instance){json, NULL})) {
        describe(work, json, &v.failure, problem);
        work_invalid(work, "%s", problem);
    }
    if (v.skip_count == 0) return;
    if (v.ignored.json != NULL) {
        describe(work, json, &v.ignored, problem);
        (void)snprintf(warning, SCHEMAS_MESSAGE_BYTES,
                       "%.300s; this is accepted because draft 7 ignores the keywords beside "
                       "\"$ref\", and the schema has no \"$schema\" that names a later draft",
                       problem);
    } else {
        (void)snprintf(warning, SCHEMAS_MESSAGE_BYTES, "the schema's \"%.*s\" %.*s is not checked",
                       SHOW(v.skipped), SHOW(v.detail));
    }
    work_sanitize(warning);
}
