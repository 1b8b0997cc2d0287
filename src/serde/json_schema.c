/* json_schema.c - records of JSON Schema are JSON text. Encoding validates it.
 *
 * Debian has no validator for C, so the keywords that drafts 4 to 2020-12 share are checked here.
 * Any other assertion gives a warning. "format" is an annotation. */
#include <json-c/json_pointer.h>
#include <stdlib.h>

#include "broker/regex/regex.h"
#include "serde/schema.h"

#define PATTERN_SIZE_MAX 100000

struct validation {
    const struct serde_job *job;
    struct serde_error *error;
    struct serde_error warning;
    struct json_object *document; /* That the current rule is part of. */
    size_t steps;
    int depth;
    bool exhausted;
};

struct value {
    struct json_object *json;
    const struct json_path *path;
};

static bool check(struct validation *v, struct json_object *rule, struct value value);

static bool is(const struct json_object *json, json_type type)
{
    return json_object_is_type(json, type);
}

static bool is_number(const struct json_object *json)
{
    return is(json, json_type_int) || is(json, json_type_double);
}

/* A long double holds every 64-bit integer. */
static long double number_of(struct json_object *json)
{
    return strtold(json_object_get_string(json), NULL);
}

static bool is_near_integer(long double number, long double tolerance)
{
    long double size = number < 0 ? -number : number;
    if (size >= 0x1p63L) return true;
    long double error = size - (long double)(uint64_t)(size + 0.5L);
    return (error < 0 ? -error : error) <= size * tolerance;
}

static struct json_object *get(struct json_object *rule, const char *keyword)
{
    return json_object_object_get(rule, keyword);
}

static size_t length_of(const struct json_object *json)
{
    return is(json, json_type_array) ? json_object_array_length(json) : 0;
}

static struct lh_entry *first_member(struct json_object *json)
{
    return is(json, json_type_object) ? lh_table_head(json_object_get_object(json)) : NULL;
}

static bool equal(struct validation *v, struct json_object *a, struct json_object *b)
{
    v->steps++;
    return is_number(a) && is_number(b) ? number_of(a) == number_of(b) : json_object_equal(a, b);
}

static bool skip(struct validation *v, const char *keyword, const char *text)
{
    serde_fail(&v->warning, "the schema's \"%s\"%s%.100s is not checked", keyword,
               *text != '\0' ? " " : "", text);
    return true;
}

static bool violated(struct validation *v,
                     struct json_object *rule,
                     const char *keyword,
                     struct value value)
{
    if (v->exhausted) return false;
    const char *text = json_object_to_json_string(get(rule, keyword));
    v->steps += strlen(text) / 16;
    return json_text_fail(v->error, value.path, "the value violates \"%s\": %.200s", keyword, text);
}

static bool has_type(struct json_object *json, struct json_object *type)
{
    const char *name = is(type, json_type_string) ? json_object_get_string(type) : "";
    if (!is_number(json)) return strcmp(name, json_type_to_name(json_object_get_type(json))) == 0;
    return strcmp(name, "number") == 0 ||
           (strcmp(name, "integer") == 0 && is_near_integer(number_of(json), 0));
}

static bool check_kind(struct validation *v, struct json_object *rule, struct value value)
{
    struct json_object *type = get(rule, "type"), *choices = get(rule, "enum"), *constant;
    bool fits = type == NULL || has_type(value.json, type);
    for (size_t i = 0; !fits && i < length_of(type); i++)
        fits = has_type(value.json, json_object_array_get_idx(type, i));
    if (!fits) return violated(v, rule, "type", value);
    fits = choices == NULL;
    for (size_t i = 0; !fits && i < length_of(choices); i++)
        fits = equal(v, value.json, json_object_array_get_idx(choices, i));
    if (!fits) return violated(v, rule, "enum", value);
    return !json_object_object_get_ex(rule, "const", &constant) || equal(v, value.json, constant) ||
           violated(v, rule, "const", value);
}

static bool check_range(struct validation *v,
                        struct json_object *rule,
                        struct value value,
                        long double number,
                        const char *low,
                        const char *high)
{
    if (is_number(get(rule, low)) && number < number_of(get(rule, low)))
        return violated(v, rule, low, value);
    return !is_number(get(rule, high)) || number <= number_of(get(rule, high)) ||
           violated(v, rule, high, value);
}

static bool check_number(struct validation *v, struct json_object *rule, struct value value)
{
    static const char *const bounds[][2] = {
        {"exclusiveMinimum", "minimum"},
        {"exclusiveMaximum", "maximum"}
    };
    long double number = number_of(value.json);
    for (size_t i = 0; i < ARRAY_SIZE(bounds); i++) {
        struct json_object *bound = get(rule, bounds[i][0]);
        if (is(bound, json_type_boolean) && json_object_get_boolean(bound)) /* Draft 4. */
            bound = get(rule, bounds[i][1]);
        if (is_number(bound) && (i == 0 ? number <= number_of(bound) : number >= number_of(bound)))
            return violated(v, rule, bounds[i][0], value);
    }
    struct json_object *factor = get(rule, "multipleOf");
    if (is_number(factor) && number_of(factor) > 0 &&
        !is_near_integer(number / number_of(factor), 1e-18L))
        return violated(v, rule, "multipleOf", value);
    return check_range(v, rule, value, number, "minimum", "maximum");
}

static void free_pattern(struct json_object *owner, void *regex)
{
    regex_free(regex);
}

/* The compiled pattern is kept with `owner`. NULL: RE2 cannot run it. */
static const struct regex *pattern_of(struct validation *v,
                                      struct json_object *owner,
                                      const char *text)
{
    if (owner == NULL || is_number(owner)) return NULL; /* json-c uses the user data of a number. */
    if (json_object_get_userdata(owner) != NULL) return json_object_get_userdata(owner);
    struct arena arena;
    struct out search;
    struct view fault;
    arena_init(&arena, v->job->output->mem, 0);
    out_init(&search, arena.mem);
    out_format(&search, "(?s:.*)(?:%s)(?s:.*)", text);
    uint64_t size = regex_size(out_so_far(&search));
    v->steps += MIN(size, PATTERN_SIZE_MAX);
    struct regex *regex = !search.failed && size <= PATTERN_SIZE_MAX
                              ? regex_new(&arena, out_so_far(&search), &fault)
                              : NULL;
    out_free(&search);
    arena_free(&arena);
    if (regex != NULL) json_object_set_userdata(owner, regex, free_pattern);
    if (regex == NULL) skip(v, "pattern", text);
    return regex;
}

static bool check_string(struct validation *v, struct json_object *rule, struct value value)
{
    struct view text = view_of(json_object_get_string(value.json),
                               (uint32_t)json_object_get_string_len(value.json));
    const char *pattern = json_text_member(rule, "pattern");
    const struct regex *regex =
        pattern != NULL ? pattern_of(v, get(rule, "pattern"), pattern) : NULL;
    v->steps += text.size;
    if (regex != NULL && !regex_matches(regex, text)) return violated(v, rule, "pattern", value);
    return check_range(v, rule, value, out_width(text), "minLength", "maxLength");
}

static bool has_duplicate(struct validation *v, struct json_object *array)
{
    size_t count = length_of(array);
    if (count * count / 2 > v->job->output_max_bytes / 2)
        return !skip(v, "uniqueItems", "of a long array");
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < i; k++)
            if (equal(v, json_object_array_get_idx(array, i), json_object_array_get_idx(array, k)))
                return true;
    return false;
}

static bool check_array(struct validation *v, struct json_object *rule, struct value value)
{
    struct json_object *prefix = get(rule, "prefixItems"), *rest = get(rule, "items");
    if (is(rest, json_type_array)) {
        prefix = rest;
        rest = get(rule, "additionalItems");
    }
    size_t count = length_of(value.json);
    for (struct json_path path = {.parent = value.path}; path.index < count; path.index++) {
        struct value item = {json_object_array_get_idx(value.json, path.index), &path};
        bool listed = path.index < length_of(prefix);
        if (!check(v, listed ? json_object_array_get_idx(prefix, path.index) : rest, item))
            return false;
    }
    if (json_object_get_boolean(get(rule, "uniqueItems")) && has_duplicate(v, value.json))
        return violated(v, rule, "uniqueItems", value);
    return check_range(v, rule, value, count, "minItems", "maxItems");
}

static bool check_member(struct validation *v, struct json_object *rule, struct value member)
{
    const char *name = member.path->name;
    struct json_object *own = get(get(rule, "properties"), name);
    bool described = own != NULL;
    if (!check(v, own, member)) return false;
    for (struct lh_entry *entry = first_member(get(rule, "patternProperties")); entry != NULL;
         entry = lh_entry_next(entry)) {
        const struct regex *regex = pattern_of(v, lh_entry_v(entry), lh_entry_k(entry));
        bool matches = regex != NULL && regex_matches(regex, view_of_string(name));
        v->steps++;
        described = described || matches || regex == NULL;
        if (!check(v, matches ? lh_entry_v(entry) : NULL, member)) return false;
    }
    return described || check(v, get(rule, "additionalProperties"), member);
}

static bool check_object(struct validation *v, struct json_object *rule, struct value value)
{
    struct json_object *required = get(rule, "required");
    for (size_t i = 0; i < length_of(required); i++, v->steps++) {
        const char *name = json_object_get_string(json_object_array_get_idx(required, i));
        if (name != NULL && !json_object_object_get_ex(value.json, name, NULL))
            return json_text_fail(v->error, &(struct json_path){value.path, name, 0},
                                  "the property is required");
    }
    for (struct lh_entry *entry = first_member(value.json); entry != NULL;
         entry = lh_entry_next(entry)) {
        struct json_path path = {value.path, lh_entry_k(entry), 0};
        if (!check_member(v, rule, (struct value){lh_entry_v(entry), &path})) return false;
    }
    return check_range(v, rule, value, json_object_object_length(value.json), "minProperties",
                       "maxProperties");
}

static size_t count_fitting(struct validation *v, struct json_object *rules, struct value value)
{
    size_t count = 0;
    for (size_t i = 0; i < length_of(rules); i++)
        count += check(v, json_object_array_get_idx(rules, i), value);
    return count;
}

static bool check_combinations(struct validation *v, struct json_object *rule, struct value value)
{
    struct json_object *all = get(rule, "allOf");
    for (size_t i = 0; i < length_of(all); i++)
        if (!check(v, json_object_array_get_idx(all, i), value)) return false;
    if (get(rule, "anyOf") != NULL && count_fitting(v, get(rule, "anyOf"), value) == 0)
        return violated(v, rule, "anyOf", value);
    if (get(rule, "oneOf") != NULL && count_fitting(v, get(rule, "oneOf"), value) != 1)
        return violated(v, rule, "oneOf", value);
    if (get(rule, "not") != NULL && check(v, get(rule, "not"), value))
        return violated(v, rule, "not", value);
    return get(rule, "if") == NULL ||
           check(v, get(rule, check(v, get(rule, "if"), value) ? "then" : "else"), value);
}

/* By the name of a reference, which may be the end of an absolute URL or the other way round. */
static struct json_object *find_document(const struct serde_schema *schema, struct view name)
{
    for (uint32_t i = 0; i < schema->reference_count; i++) {
        struct view other = view_of_string(schema->references[i].name);
        struct view longer = other.size > name.size ? other : name;
        uint32_t size = MIN(other.size, name.size), start = longer.size - size;
        if (memcmp(other.data + other.size - size, name.data + name.size - size, size) == 0 &&
            (start == 0 || longer.data[start - 1] == '/'))
            return json_object_array_get_idx(schema->document, i);
    }
    return NULL;
}

static bool check_reference(struct validation *v, const char *reference, struct value value)
{
    struct json_object *outer = v->document, *target = NULL;
    size_t size = strcspn(reference, "#");
    struct json_object *document =
        size == 0 ? outer : find_document(v->job->schema, view_of(reference, (uint32_t)size));
    if (document == NULL ||
        json_pointer_get(document, reference + size + (reference[size] == '#'), &target) != 0)
        return skip(v, "$ref", reference);
    v->document = document;
    bool valid = check(v, target, value);
    v->document = outer;
    return valid;
}

static bool check_keywords(struct validation *v, struct json_object *rule, struct value value)
{
    static const char *const unchecked[] = {
        "contains",          "propertyNames",    "dependencies",
        "dependentRequired", "dependentSchemas", "unevaluatedProperties",
        "$dynamicRef",       "unevaluatedItems", "$recursiveRef"};
    for (size_t i = 0; i < ARRAY_SIZE(unchecked); i++)
        if (get(rule, unchecked[i]) != NULL) skip(v, unchecked[i], "");
    const char *reference = json_text_member(rule, "$ref");
    if (reference != NULL && !check_reference(v, reference, value)) return false;
    if (!check_kind(v, rule, value) || !check_combinations(v, rule, value)) return false;
    if (is_number(value.json)) return check_number(v, rule, value);
    if (is(value.json, json_type_string)) return check_string(v, rule, value);
    if (is(value.json, json_type_array)) return check_array(v, rule, value);
    return !is(value.json, json_type_object) || check_object(v, rule, value);
}

/* A NULL rule allows everything. */
static bool check(struct validation *v, struct json_object *rule, struct value value)
{
    if (v->depth == SERDE_VALUE_DEPTH_MAX || ++v->steps > v->job->output_max_bytes)
        v->exhausted = true;
    if (v->exhausted) return false;
    if (is(rule, json_type_boolean) && !json_object_get_boolean(rule))
        return json_text_fail(v->error, value.path, "the schema allows no value here");
    if (!is(rule, json_type_object)) return true;
    v->depth++;
    bool valid = check_keywords(v, rule, value);
    v->depth--;
    if (!valid) v->steps += (size_t)v->depth; /* The cost of the error's path. */
    return valid;
}

static struct json_object *root_of(const struct serde_schema *schema)
{
    return json_object_array_get_idx(schema->document, schema->reference_count);
}

static bool parse(struct serde *serde, struct serde_schema *schema, struct serde_error *error)
{
    if (!serde_schema_parse_json(schema, error)) return false;
    struct json_object *root = root_of(schema);
    if (!is(root, json_type_object) && !is(root, json_type_boolean))
        return serde_fail(error, "a JSON Schema is an object");
    const char *type = json_text_member(root, "type");
    return type == NULL || strcmp(type, "record") != 0 ||
           serde_fail(error, "this is an Avro schema; its file name must end in .avsc");
}

static bool decode(const struct serde_job *job)
{
    const char *title = json_text_member(root_of(job->schema), "title");
    (void)snprintf(job->name, SERDE_TEXT_BYTES, "%s", title != NULL ? title : "");
    return json_text_compact(job->input, job->output, job->error);
}

static bool encode(const struct serde_job *job)
{
    struct validation v = {.job = job, .error = job->error, .document = root_of(job->schema)};
    struct value value = {0};
    bool valid = json_text_parse(job->input, SERDE_VALUE_DEPTH_MAX, &value.json, job->error) &&
                 check(&v, v.document, value);
    json_object_put(value.json);
    if (v.exhausted)
        return serde_fail(job->error, "validation takes more than %d levels or %zu steps",
                          SERDE_VALUE_DEPTH_MAX, job->output_max_bytes);
    if (valid) *job->error = v.warning;
    out_view(job->output, job->input);
    return valid;
}

const struct serde_format serde_json_schema = {
    .name = "json",
    .registry_name = "JSON",
    .extension = ".json",
    .parse = parse,
    .decode = decode,
    .encode = encode,
};
