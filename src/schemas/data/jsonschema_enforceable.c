/* jsonschema_enforceable.c - finds the keywords of a JSON Schema that jsonschema_data.c skips. */
#include "schemas/data/patterns.h"

static void check_pattern(struct work *work,
                          struct patterns *patterns,
                          const struct value *keyword,
                          struct view pattern)
{
    if (patterns_search(work, patterns, pattern, VIEW("")) == JSONSCHEMA_UNDECIDED)
        VALUE_INVALID(work, keyword, "RE2 does not support the pattern %.*s", SHOW(pattern));
}

static void check_keyword(struct work *work, struct patterns *patterns, const struct value *keyword)
{
    if (view_is(keyword->key, "pattern")) {
        check_pattern(work, patterns, keyword, keyword->text);
    } else if (view_is(keyword->key, "patternProperties")) {
        work_foreach (struct value, member, keyword->items)
            check_pattern(work, patterns, keyword, member->key);
    } else if (view_is(keyword->key, "multipleOf")) {
        struct json_number factor = value_number(keyword);
        if (factor.count > 0 && !factor.negative && json_number_is_multiple(&factor, &factor) < 0)
            VALUE_INVALID(work, keyword, "it has more than 18 digits");
    } else if (work_is_among(keyword->key, "$ref $recursiveRef $dynamicRef") &&
               keyword->parent->schema->kind != JSONSCHEMA_REF &&
               jsonschema_follow(work, keyword) == NULL) {
        VALUE_INVALID(work, keyword, "%.*s is not among the schema's references",
                      SHOW(keyword->text));
    }
}

/* The parser has marked the keywords that are in use. SCHEMAS_DEPTH_MAX bounds the recursion. */
static void walk(struct work *work, struct patterns *patterns, const struct value *value)
{
    work_charge(work, 1);
    if (value->keyword) check_keyword(work, patterns, value);
    if (value->kind != VALUE_ARRAY && value->kind != VALUE_OBJECT) return;
    work_foreach (struct value, item, value->items)
        walk(work, patterns, item);
}

void jsonschema_enforceable_check(struct work *work, const void *parsed, struct patterns *patterns)
{
    const struct value *root = ((const struct jsonschema_node *)parsed)->json;
    walk(work, patterns, root);
    work_foreach (struct value, reference, root->scope->documents->references) {
        work->reference = reference->scope->reference;
        walk(work, patterns, reference);
    }
}
