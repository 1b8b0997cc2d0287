/* json_schema.c - records of JSON Schema are JSON text. Encoding validates it.
 *
 * Debian has no validator for C, so drafts 4 to 2020-12 are checked here. "format" is an
 * annotation. What cannot be checked gives a warning and never causes a refusal, even under "not".
 */
#include "serde/json_schema.h"

#include <json-c/linkhash.h>
#include <stdlib.h>

#include "base/utf8.h"
#include "regex/regex.h"

#define QUOTED_BYTES 200

enum verdict { INVALID, UNDECIDED, VALID };

/* The resources that were entered, innermost first. */
struct scope {
    const struct scope *outer;
    const struct json_schema_resource *resource;
};

struct validation {
    const struct serde_job *job;
    struct json_schema *schema;
    struct serde_error *error;
    struct serde_error warning;
    const struct scope *scope;
    size_t steps;
    size_t skip_count; /* Checks that were not made. */
    int depth;
    bool exhausted;
};

struct value {
    const struct json_node *json;
    const struct json_path *path;
    bool *evaluated; /* For each element or member; NULL unless an "unevaluated" keyword asks. */
};

/* One keyword of a rule, applied to a value. */
struct use {
    struct validation *v;
    const struct json_node *rule, *argument;
    const char *keyword;
    struct value value;
};

static bool check(struct validation *v, const struct json_node *rule, struct value value);

static bool skip(struct validation *v, const char *keyword, const char *detail)
{
    v->skip_count++;
    serde_fail(&v->warning, "the schema's \"%s\" %.200s is not checked", keyword, detail);
    return true;
}

static enum verdict judge(struct validation *v, const struct json_node *rule, struct value value)
{
    size_t skip_count = v->skip_count;
    if (check(v, rule, value)) return v->skip_count == skip_count ? VALID : UNDECIDED;
    v->skip_count = skip_count;
    return INVALID;
}

/* The beginning of a part of the schema, for an error. */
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

static bool violated(const struct use *u)
{
    struct out text;
    if (u->v->exhausted) return false;
    out_init(&text, u->v->job->output->mem);
    quote(&text, u->argument);
    u->v->steps += text.size_bytes / 16;
    json_text_fail(u->v->error, u->value.path, "the value violates \"%s\": %.*s", u->keyword,
                   (int)MIN(text.size_bytes, QUOTED_BYTES), text.failed ? "" : text.text);
    out_free(&text);
    return false;
}

static const struct json_node *sibling(const struct use *u, const char *keyword)
{
    return json_tree_get(u->rule, keyword);
}

static enum json_schema_draft draft_of(const struct validation *v)
{
    return v->scope->resource->draft;
}

static bool number_of(const struct json_node *node, struct json_number *out)
{
    return json_tree_is(node, JSON_TREE_NUMBER) && json_number_of(node, out);
}

/* ---- any value ------------------------------------------------------------------------------- */

static bool has_type(const struct json_node *json, const struct json_node *type)
{
    static const char *const names[] = {"null", "boolean", "number", "string", "array", "object"};
    struct json_number number;
    return json_tree_spells(type, names[json->kind]) || json_tree_spells(type, "any") ||
           (json_tree_spells(type, "integer") && number_of(json, &number) && number.exponent >= 0);
}

static bool check_type(const struct use *u)
{
    JSON_TREE_ELEMENTS (type, u->argument)
        if (has_type(u->value.json, type)) return true;
    return has_type(u->value.json, u->argument) || violated(u);
}

static bool check_enum(const struct use *u)
{
    JSON_TREE_ELEMENTS (choice, u->argument)
        if (json_schema_equal(u->value.json, choice, &u->v->steps)) return true;
    return violated(u);
}

static bool check_const(const struct use *u)
{
    return json_schema_equal(u->value.json, u->argument, &u->v->steps) || violated(u);
}

static bool check_all_of(const struct use *u)
{
    JSON_TREE_ELEMENTS (rule, u->argument)
        if (!check(u->v, rule, u->value)) return false;
    return true;
}

/* "anyOf" and "oneOf". */
static bool check_alternatives(const struct use *u)
{
    size_t counts[VALID + 1] = {0};
    JSON_TREE_ELEMENTS (rule, u->argument)
        counts[judge(u->v, rule, u->value)]++;
    bool several = counts[VALID] > 1 && strcmp(u->keyword, "oneOf") == 0;
    return (counts[VALID] + counts[UNDECIDED] > 0 && !several) || violated(u);
}

static bool check_not(const struct use *u)
{
    struct value value = {u->value.json, u->value.path, NULL};
    return judge(u->v, u->argument, value) != VALID || violated(u);
}

static bool check_if(const struct use *u)
{
    enum verdict verdict = judge(u->v, u->argument, u->value);
    return (verdict != INVALID && check(u->v, sibling(u, "then"), u->value)) ||
           (verdict != VALID && check(u->v, sibling(u, "else"), u->value));
}

/* A dynamic reference goes to the outermost resource in scope that has its anchor. */
static void retarget(const struct use *u, struct json_schema_target *target)
{
    bool recursive = strcmp(u->keyword, "$recursiveRef") == 0 &&
                     json_tree_is_true(json_tree_get(target->rule, "$recursiveAnchor"));
    bool dynamic = strcmp(u->keyword, "$dynamicRef") == 0 && target->dynamic_anchor != NULL;
    for (const struct scope *s = u->v->scope; s != NULL && (recursive || dynamic); s = s->outer) {
        const struct json_node *rule = s->resource->root;
        if (dynamic)
            rule = json_schema_dynamic_anchor(s->resource, target->dynamic_anchor, &u->v->steps);
        else if (!json_tree_is_true(json_tree_get(rule, "$recursiveAnchor")))
            rule = NULL;
        if (rule == NULL) continue;
        target->rule = rule;
        target->resource = s->resource;
    }
}

static bool check_reference(const struct use *u)
{
    struct validation *v = u->v;
    if (u->argument->kind != JSON_TREE_STRING) return true;
    struct json_schema_target target =
        json_schema_resolve(v->schema, v->scope->resource, u->argument, &v->steps);
    if (target.rule == NULL) return skip(v, u->keyword, u->argument->text);
    retarget(u, &target);
    struct scope scope = {v->scope, target.resource};
    v->scope = &scope;
    bool valid = check(v, target.rule, u->value);
    v->scope = scope.outer;
    return valid;
}

/* ---- numbers, strings and sizes -------------------------------------------------------------- */

/* In draft 4, "exclusiveMinimum" is a boolean beside "minimum". */
static bool check_bound(const struct use *u)
{
    struct json_number number, bound;
    if (u->argument->kind == JSON_TREE_BOOLEAN || !number_of(u->value.json, &number)) return true;
    if (!number_of(u->argument, &bound)) return skip(u->v, u->keyword, "that is not a number");
    bool lower = strstr(u->keyword, "inimum") != NULL;
    bool exclusive = u->keyword[0] == 'e' ||
                     json_tree_is_true(sibling(u, lower ? "exclusiveMinimum" : "exclusiveMaximum"));
    int order = json_number_compare(&number, &bound);
    return (order == 0 ? !exclusive : (order > 0) == lower) || violated(u);
}

static bool check_multiple(const struct use *u)
{
    struct json_number number, factor;
    if (!number_of(u->argument, &factor) || !number_of(u->value.json, &number) ||
        factor.count == 0 || factor.negative)
        return true;
    int result = json_schema_is_multiple(&number, &factor);
    return result < 0 ? skip(u->v, u->keyword, "with over 18 digits") : result > 0 || violated(u);
}

static size_t count_at(const struct use *u, const char *keyword, size_t otherwise)
{
    if (!json_tree_is(sibling(u, keyword), JSON_TREE_NUMBER)) return otherwise;
    return (size_t)MAX(json_tree_int(u->rule, keyword), 0);
}

/* The least or greatest number of characters, elements or members. */
static bool check_size(const struct use *u)
{
    const struct json_node *json = u->value.json;
    size_t size = json->size;
    for (uint32_t i = 0; json->kind == JSON_TREE_STRING && i < json->size; i++)
        size -= (json->text[i] & 0xc0) == 0x80;
    u->v->steps += json->size / 16;
    size_t limit = count_at(u, u->keyword, size);
    return (strncmp(u->keyword, "min", 3) == 0 ? size >= limit : size <= limit) || violated(u);
}

static enum verdict match(struct validation *v,
                          const struct json_node *pattern,
                          const struct json_node *text)
{
    const struct regex *regex = json_schema_pattern(v->schema, pattern, &v->steps);
    v->steps += 1 + text->size / 4;
    if (regex != NULL && utf8_is_valid(json_tree_view(text)))
        return regex_matches(regex, json_tree_view(text)) ? VALID : INVALID;
    skip(v, "pattern", pattern->text);
    return UNDECIDED;
}

static bool check_pattern(const struct use *u)
{
    return u->argument->kind != JSON_TREE_STRING ||
           match(u->v, u->argument, u->value.json) != INVALID || violated(u);
}

/* ---- arrays ---------------------------------------------------------------------------------- */

static void mark(const struct use *u, size_t index)
{
    if (u->value.evaluated != NULL) u->value.evaluated[index] = true;
}

/* Applies a list of rules to the first elements, or one rule to those from `first` on. */
static bool check_elements(const struct use *u, size_t first)
{
    bool listed = u->argument->kind == JSON_TREE_ARRAY;
    const struct json_node *rule = u->argument + listed;
    struct json_path path = {.parent = u->value.path};
    JSON_TREE_ELEMENTS (element, u->value.json) {
        if (listed && path.index == u->argument->size) break;
        if (listed || path.index >= first) {
            if (!check(u->v, rule, (struct value){element, &path, NULL})) return false;
            mark(u, path.index);
        }
        if (listed) rule = json_tree_after(rule);
        path.index++;
    }
    return true;
}

/* "prefixItems" and "items". */
static bool check_items(const struct use *u)
{
    const struct json_node *prefix =
        draft_of(u->v) >= DRAFT_2020 ? sibling(u, "prefixItems") : NULL;
    return check_elements(u, json_tree_is(prefix, JSON_TREE_ARRAY) ? prefix->size : 0);
}

static bool check_additional_items(const struct use *u)
{
    const struct json_node *prefix = sibling(u, "items");
    return !json_tree_is(prefix, JSON_TREE_ARRAY) || check_elements(u, prefix->size);
}

static bool check_contains(const struct use *u)
{
    size_t counts[VALID + 1] = {0};
    struct json_path path = {.parent = u->value.path};
    bool counted = draft_of(u->v) >= DRAFT_2019;
    JSON_TREE_ELEMENTS (element, u->value.json) {
        enum verdict verdict = judge(u->v, u->argument, (struct value){element, &path, NULL});
        if (verdict != INVALID && draft_of(u->v) >= DRAFT_2020) mark(u, path.index);
        counts[verdict]++;
        path.index++;
    }
    return (counts[VALID] + counts[UNDECIDED] >= (counted ? count_at(u, "minContains", 1) : 1) &&
            counts[VALID] <= (counted ? count_at(u, "maxContains", SIZE_MAX) : SIZE_MAX)) ||
           violated(u);
}

static bool check_unique(const struct use *u)
{
    if (!json_tree_is_true(u->argument)) return true;
    int result = json_schema_has_duplicate(u->value.json, &u->v->steps);
    return result < 0 ? skip(u->v, u->keyword, "of a long array") : result == 0 || violated(u);
}

/* ---- objects --------------------------------------------------------------------------------- */

static const struct json_node *find(struct validation *v,
                                    const struct json_node *object,
                                    const struct json_node *name)
{
    if (object == NULL || name->kind != JSON_TREE_STRING) return NULL;
    v->steps += 1 + object->size / 64;
    return json_tree_find(object, name->text, name->size);
}

static bool has_all(const struct use *u, const struct json_node *names)
{
    JSON_TREE_ELEMENTS (name, names)
        if (name->kind == JSON_TREE_STRING && find(u->v, u->value.json, name) == NULL)
            return json_text_fail(u->v->error, &(struct json_path){u->value.path, name->text, 0},
                                  "the property is required");
    return true;
}

static bool check_required(const struct use *u)
{
    return has_all(u, u->argument);
}

/* "dependencies" and the two keywords that replaced it. */
static bool check_dependencies(const struct use *u)
{
    JSON_TREE_NAMES (name, u->argument)
        if (find(u->v, u->value.json, name) != NULL &&
            !(has_all(u, name + 1) && check(u->v, name + 1, u->value)))
            return false;
    return true;
}

static bool check_names(const struct use *u)
{
    JSON_TREE_NAMES (name, u->value.json) {
        struct json_path path = {u->value.path, name->text, 0};
        if (!check(u->v, u->argument, (struct value){name, &path, NULL})) return false;
    }
    return true;
}

static bool check_member(const struct use *u, const struct json_node *name, size_t index)
{
    struct json_path path = {u->value.path, name->text, 0};
    struct value member = {name + 1, &path, NULL};
    const struct json_node *own = find(u->v, sibling(u, "properties"), name);
    const struct json_node *patterns = sibling(u, "patternProperties");
    const struct json_node *additional = sibling(u, "additionalProperties");
    bool described = own != NULL;
    if (!check(u->v, own, member)) return false;
    JSON_TREE_NAMES (pattern, patterns) {
        enum verdict verdict = match(u->v, pattern, name);
        described = described || verdict != INVALID;
        if (!check(u->v, verdict == VALID ? pattern + 1 : NULL, member)) return false;
    }
    if (described || additional != NULL) mark(u, index);
    return described || check(u->v, additional, member);
}

/* "properties", "patternProperties" and "additionalProperties" together, at the first of them. */
static bool check_members(const struct use *u)
{
    static const char *const together[] = {"properties", "patternProperties",
                                           "additionalProperties"};
    size_t index = 0;
    for (size_t i = 0; i < ARRAY_SIZE(together) && strcmp(together[i], u->keyword) != 0; i++)
        if (sibling(u, together[i]) != NULL && sibling(u, together[i])->kind != JSON_TREE_NULL)
            return true;
    JSON_TREE_NAMES (name, u->value.json)
        if (!check_member(u, name, index++)) return false;
    return true;
}

/* ---- rules ----------------------------------------------------------------------------------- */

#define ANY_KIND (-1)

static const struct keyword {
    const char *name;
    enum json_schema_draft since;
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
static const struct keyword *keyword_for(const struct validation *v,
                                         const struct json_node *name,
                                         const struct json_node *json)
{
    for (const struct keyword *k = keywords; k < keywords + ARRAY_SIZE(keywords); k++)
        if ((k->kind == ANY_KIND || k->kind == json->kind) && k->name[0] == name->text[0] &&
            json_tree_spells(name, k->name))
            return k->since <= draft_of(v) && !(v->schema->without_validation && is_validation(k))
                       ? k
                       : NULL;
    return NULL;
}

/* Up to draft 7, which is also a registry's default, "$ref" hides the keywords beside it. */
static bool check_keywords(struct validation *v, const struct json_node *rule, struct value value)
{
    const struct json_node *reference = json_tree_get(rule, "$ref");
    bool refers = json_tree_is(reference, JSON_TREE_STRING);
    v->steps += rule->size / 16;
    JSON_TREE_NAMES (name, rule) {
        const struct keyword *keyword = keyword_for(v, name, value.json);
        bool beside = refers && name + 1 != reference;
        if (keyword == NULL || (beside && draft_of(v) <= DRAFT_7)) continue;
        if (name[1].kind == JSON_TREE_NULL && keyword->check != check_const) continue;
        if (keyword->check(&(struct use){v, rule, name + 1, keyword->name, value})) continue;
        if (!beside || draft_of(v) != DRAFT_UNKNOWN || v->exhausted) return false;
        v->skip_count++;
        serde_fail(&v->warning,
                   "%.300s; this is accepted because draft 7 ignores the keywords beside \"$ref\", "
                   "and the schema has no \"$schema\" that names a later draft",
                   v->error->text);
    }
    return true;
}

static bool check_unevaluated(struct validation *v,
                              const struct json_node *rule,
                              struct value value)
{
    bool object = value.json->kind == JSON_TREE_OBJECT;
    const struct json_node *inner = value.json + 1;
    for (uint32_t i = 0; i < value.json->size; i++, inner = json_tree_after(inner + object)) {
        struct json_path path = {value.path, object ? inner->text : NULL, i};
        if (!value.evaluated[i] && !check(v, rule, (struct value){inner + object, &path, NULL}))
            return false;
        value.evaluated[i] = true;
    }
    return true;
}

/* Only a rule that the value fits counts as having evaluated its elements or members. */
static bool check_rule(struct validation *v, const struct json_node *rule, struct value value)
{
    const char *keyword =
        value.json->kind == JSON_TREE_OBJECT ? "unevaluatedProperties" : "unevaluatedItems";
    bool applies = value.json->kind >= JSON_TREE_ARRAY && draft_of(v) >= DRAFT_2019;
    const struct json_node *rest = applies ? json_tree_get(rule, keyword) : NULL;
    if (rest == NULL && value.evaluated == NULL) return check_keywords(v, rule, value);
    struct value own = {value.json, value.path, calloc(value.json->size + 1u, sizeof(bool))};
    size_t skip_count = v->skip_count;
    v->steps += value.json->size / 16;
    if (own.evaluated == NULL) v->exhausted = true;
    bool valid = own.evaluated != NULL && check_keywords(v, rule, own);
    /* A check that was not made might have evaluated any of them. */
    if (valid && v->skip_count != skip_count) memset(own.evaluated, true, value.json->size);
    valid = valid && (rest == NULL || check_unevaluated(v, rest, own));
    for (uint32_t i = 0; valid && value.evaluated != NULL && i < value.json->size; i++)
        value.evaluated[i] = value.evaluated[i] || own.evaluated[i];
    free(own.evaluated);
    return valid;
}

/* A NULL rule allows everything. */
static bool check(struct validation *v, const struct json_node *rule, struct value value)
{
    if (v->depth == SERDE_VALUE_DEPTH_MAX || ++v->steps > v->job->output_max_bytes)
        v->exhausted = true;
    if (v->exhausted) return false;
    if (json_tree_is(rule, JSON_TREE_BOOLEAN) && !json_tree_is_true(rule))
        return json_text_fail(v->error, value.path, "the schema allows no value here");
    if (!json_tree_is(rule, JSON_TREE_OBJECT)) return true;
    struct scope scope = {v->scope, json_schema_resource_at(v->schema, rule)};
    if (scope.resource != NULL) v->scope = &scope;
    v->depth++;
    bool valid = check_rule(v, rule, value);
    v->depth--;
    v->scope = scope.outer;
    if (!valid) v->steps += (size_t)v->depth; /* The cost of the error's path. */
    return valid;
}

/* ---- the format ------------------------------------------------------------------------------ */

static bool parse(struct serde *serde, struct serde_schema *schema, struct serde_error *error)
{
    if (!serde_schema_parse_json(schema, error)) return false;
    struct json_schema *parsed = schema->parsed = arena_get(&schema->arena, sizeof(*parsed));
    if (parsed == NULL) return serde_fail(error, "out of memory");
    *parsed = (struct json_schema){.schema = schema,
                                   .arena = &schema->arena,
                                   .known = lh_kptr_table_new(16, NULL),
                                   .patterns = lh_kptr_table_new(16, NULL)};
    JSON_TREE_ELEMENTS (root, schema->document)
        parsed->root = root;
    if (!json_tree_is(parsed->root, JSON_TREE_OBJECT) &&
        !json_tree_is(parsed->root, JSON_TREE_BOOLEAN))
        return serde_fail(error, "a JSON Schema is an object");
    if (json_tree_spells(json_tree_get(parsed->root, "type"), "record"))
        return serde_fail(error, "this is an Avro schema; its file name must end in .avsc");
    if (json_tree_text(parsed->root, "schema") != NULL &&
        json_tree_get(parsed->root, "type") == NULL &&
        json_tree_get(parsed->root, "$schema") == NULL)
        return serde_fail(error, "this is a registry's response; save only its member \"schema\"");
    return (parsed->known != NULL && parsed->patterns != NULL && json_schema_index(parsed)) ||
           serde_fail(error, "out of memory");
}

static void free_schema(struct serde_schema *schema)
{
    struct json_schema *parsed = schema->parsed;
    if (parsed->known != NULL) lh_table_free(parsed->known);
    if (parsed->patterns == NULL) return;
    for (struct lh_entry *entry = lh_table_head(parsed->patterns); entry != NULL;
         entry = lh_entry_next(entry))
        regex_free(lh_entry_v(entry));
    lh_table_free(parsed->patterns);
}

static bool decode(const struct serde_job *job)
{
    const struct json_schema *parsed = job->schema->parsed;
    const char *title = json_tree_text(parsed->root, "title");
    (void)snprintf(job->name, SERDE_TEXT_BYTES, "%s", title != NULL ? title : "");
    return json_text_compact(job->input, job->output, job->error);
}

static bool encode(const struct serde_job *job)
{
    struct validation v = {.job = job, .schema = job->schema->parsed, .error = job->error};
    if (!json_text_compact(job->input, job->output, job->error)) return false;
    bool valid = check(&v, v.schema->root, (struct value){job->tree, NULL, NULL});
    if (v.exhausted)
        return serde_fail(job->error, "validation takes more than %d levels or %zu steps",
                          SERDE_VALUE_DEPTH_MAX, job->output_max_bytes);
    if (valid) job->error->text[0] = '\0';
    if (valid && v.skip_count > 0) *job->error = v.warning;
    return valid;
}

const struct serde_format serde_json_schema = {
    .name = "json",
    .registry_name = "JSON",
    .extension = ".json",
    .parse = parse,
    .decode = decode,
    .encode = encode,
    .free = free_schema,
};
