/* fields.c - see fields.h. */
#include "declare/fields.h"

#include "core/config.h"
#include "text/json_tree/json_tree.h"
#include "text/nearest.h"

#define MISPLACED_BINARY "!!binary can only be a whole key, value or header"
#define PLACEHOLDER                                                                                \
    "has a placeholder; replace it first, such as with `envsubst` or `helm template`, or write !!str before a name that is meant as it is"

static const declare_members no_members;

static bool is_present(struct declaration *d, declare_field *field)
{
    if (field == NULL || field->value->type == DECLARE_NULL) return false;
    if (field->value->type == DECLARE_INVALID)
        declare_fail(d, field->value->place, "%s", view_string(field->value->text));
    return declare_is_valid(d);
}

static const char *label(struct declaration *d, declare_field *field)
{
    if (field->key.size == 0) return "this";
    return view_string(
        declare_format(&d->arena, "\"%s\"", declare_key_text(&d->arena, field->key)));
}

static const char *join(struct declaration *d, const char *const *words)
{
    struct out text;
    out_init(&text, d->arena.mem);
    for (size_t i = 0; words[i] != NULL; i++) {
        if (i > 0) out_text(&text, words[i + 1] == NULL ? " or " : ", ");
        out_text(&text, words[i]);
    }
    return view_string(declare_take(&d->arena, &text));
}

declare_field *fields_get(declare_field *mapping, const char *key)
{
    if (mapping == NULL) return NULL;
    declare_foreach (member, mapping->value->members)
        if (view_is(member->key, key) && member->value->type != DECLARE_NULL) return member;
    return NULL;
}

declare_field *fields_get_empty(declare_field *mapping, const char *key)
{
    if (mapping == NULL) return NULL;
    declare_foreach (member, mapping->value->members)
        if (view_is(member->key, key) && member->value->type == DECLARE_NULL) return member;
    return NULL;
}

void fields_refuse_empty(struct declaration *d, declare_field *mapping, const char *key)
{
    declare_field *field = fields_get_empty(mapping, key);
    if (field != NULL)
        declare_fail(
            d, field->place,
            "\"%s\" is empty, as after a variable that is not set; give it a value, or remove the key",
            key);
}

void fields_note_gap(struct declaration *d, declare_field *mapping, const char *key, uint32_t kinds)
{
    declare_field *field = fields_get_empty(mapping, key);
    if (field == NULL) return;
    struct view text = declare_format(&d->arena, "\"%s\" is empty", key);
    declare_note_gap(d, (struct declare_gap){field->place, view_string(text), kinds});
}

declare_field *fields_require(struct declaration *d, declare_field *mapping, const char *key)
{
    (void)fields_members(d, mapping);
    declare_field *field = fields_get(mapping, key);
    if (field == NULL && mapping != NULL)
        declare_fail(d, mapping->place, "%s needs \"%s\"", label(d, mapping), key);
    return field;
}

const declare_members *fields_members(struct declaration *d, declare_field *field)
{
    if (!is_present(d, field)) return &no_members;
    if (field->value->type == DECLARE_MAPPING) return &field->value->members;
    declare_fail(d, field->value->place, "%s must have entries of the form \"NAME: VALUE\", %s",
                 label(d, field),
                 field->value->type == DECLARE_SEQUENCE ? "without a dash or square brackets"
                                                        : "with a space after the colon");
    return &no_members;
}

const declare_members *fields_items(struct declaration *d, declare_field *field)
{
    if (!is_present(d, field)) return &no_members;
    if (field->value->type == DECLARE_SEQUENCE) {
        declare_foreach (item, field->value->members)
            if (item->value->type == DECLARE_NULL)
                declare_fail(d, item->place, "%s has an empty item", label(d, field));
        return &field->value->members;
    }
    declare_members *one = declare_get(&d->arena, sizeof(*one));
    *DECLARE_ADD(&d->arena, *one) = *field;
    return one;
}

/* The known key that `key` is, or most likely means; or NULL. */
static const char *likely_key(struct view key, const char *const *known)
{
    struct nearest nearest = nearest_to(key);
    for (; *known != NULL; known++) {
        if (view_is(key, *known) ||
            (strcmp(*known, "replicas") == 0 && view_contains(key, "eplication") &&
             declare_has_suffix(key, "factor")))
            return *known;
        nearest_offer(&nearest, *known);
    }
    return nearest.best;
}

/* False: the key is unknown, and resembles no known one. */
static bool check_key(struct declaration *d, declare_field *member, const char *const *known)
{
    const char *likely = likely_key(member->key, known);
    if (view_is(member->key, likely)) return true;
    if (config_find(CONFIG_TOPIC, member->key) != NULL)
        declare_fail(d, member->place, "%s is a topic config; indent it below \"config:\"",
                     label(d, member));
    else if (likely != NULL)
        declare_fail(d, member->place, "unknown key %s; did you mean \"%s\"?", label(d, member),
                     likely);
    return !declare_is_valid(d);
}

void fields_check(struct declaration *d, declare_field *mapping, const char *const *known)
{
    if (is_present(d, mapping) && mapping->value->type < DECLARE_SEQUENCE)
        declare_fail(d, mapping->value->place, "%s must have entries such as \"%s: ...\"%s",
                     label(d, mapping), known[0],
                     mapping->value->type == DECLARE_PLAIN &&
                             view_contains(mapping->value->text, ":")
                         ? ", with a space after the colon"
                         : "");
    const declare_members *members = fields_members(d, mapping);
    declare_foreach (member, *members) {
        struct view key = member->key;
        if (!view_skip(&key, "x-") && !check_key(d, member, known))
            declare_fail(d, member->place, "unknown key %s; at this indentation, expected %s",
                         label(d, member), join(d, known));
    }
}

void fields_check_leniently(struct declaration *d, declare_field *mapping, const char *const *known)
{
    const declare_members *members = fields_members(d, mapping);
    declare_foreach (member, *members) {
        if (check_key(d, member, known)) continue;
        declare_warn(d, member->place, "the unknown key %s has no effect", label(d, member));
        declare_note_skipped(d, member->place, "this unknown key is skipped");
    }
}

struct view fields_text(struct declaration *d, declare_field *field)
{
    if (!is_present(d, field)) return VIEW_NULL;
    if (field->value->type == DECLARE_BINARY) declare_fail(d, field->place, MISPLACED_BINARY);
    if (field->value->type < DECLARE_SEQUENCE) return field->value->text;
    declare_fail(d, field->place, "%s must be a single value", label(d, field));
    return VIEW_NULL;
}

void fields_check_name(struct declaration *d, struct declare_place place, struct view name)
{
    if (name.size > INT16_MAX || !view_in_range(name, 1, UINT8_MAX) || !out_is_utf8(name))
        declare_fail(d, place, "a name must be text of 1 to %d bytes", INT16_MAX);
}

void fields_refuse_placeholder(struct declaration *d, declare_field *field)
{
    if (is_present(d, field) && !field->value->is_literal &&
        declare_has_placeholder(field->value->text))
        declare_fail(d, field->place, "%s " PLACEHOLDER, label(d, field));
}

struct view fields_name(struct declaration *d, declare_field *field)
{
    struct view name = fields_text(d, field);
    if (!name.null) fields_check_name(d, field->place, name);
    fields_refuse_placeholder(d, field);
    return name;
}

struct view fields_key_name(struct declaration *d, declare_field *field)
{
    fields_check_name(d, field->place, field->key);
    if (!field->has_literal_key && declare_has_placeholder(field->key))
        declare_fail(d, field->place, "this name " PLACEHOLDER);
    return field->key;
}

int64_t fields_integer(struct declaration *d, declare_field *field, int64_t min, int64_t max)
{
    struct view text = fields_text(d, field);
    int64_t number = DECLARE_DEFAULT;
    if (text.null || (config_parse_int64(text, &number) && number >= min && number <= max))
        return number;
    declare_fail(d, field->place, "%s must be a whole number from %lld to %lld, not \"%.100s\"%s",
                 label(d, field), (long long)min, (long long)max, view_string(text),
                 view_contains(text, "$") ? "; replace variables first, such as with `envsubst`"
                                          : "");
    return DECLARE_DEFAULT;
}

int fields_choice(struct declaration *d, declare_field *field, const char *const *choices)
{
    struct view text = fields_text(d, field);
    if (text.null) return DECLARE_DEFAULT;
    for (int i = 0; choices[i] != NULL; i++)
        if (view_is_ignoring_case(text, choices[i])) return i;
    declare_fail(d, field->place, "%s must be %s, not \"%.100s\"", label(d, field),
                 join(d, choices), view_string(text));
    return DECLARE_DEFAULT;
}

void fields_check_values(struct declaration *d, declare_field *mapping)
{
    const declare_members *members = fields_members(d, mapping);
    declare_foreach (member, *members) {
        bool has_colon = view_contains(member->key, ":");
        if (member->value->type == DECLARE_NULL && member->value->text.size == 0 &&
            (has_colon || mapping->value->has_braces))
            declare_fail(d, member->place,
                         "this is read as a key without a value; %s, or add the value null",
                         has_colon ? "put a space after the colon"
                                   : "put text with a comma in quotes");
    }
}

static void put_plain(struct declaration *d, struct view text, struct out *out)
{
    struct json_tree_error error;
    if (view_is_ignoring_case(text, "true"))
        out_text(out, "true");
    else if (view_is_ignoring_case(text, "false"))
        out_text(out, "false");
    else if (json_tree_is(json_tree_parse(text, JSON_TREE_STRICT, 1, &d->arena, &error),
                          JSON_TREE_NUMBER))
        out_view(out, text);
    else
        out_quoted(out, text);
}

static void put_json(struct declaration *d, declare_field *field, struct out *out)
{
    const struct declare_node *node = field->value;
    if (!is_present(d, field)) {
        out_text(out, "null");
    } else if (node->type == DECLARE_PLAIN) {
        put_plain(d, node->text, out);
    } else if (node->type == DECLARE_STRING) {
        out_quoted(out, node->text);
    } else if (node->type == DECLARE_BINARY) {
        declare_fail(d, node->place, MISPLACED_BINARY);
    } else {
        if (node->type == DECLARE_MAPPING) fields_check_values(d, field);
        out_text(out, node->type == DECLARE_MAPPING ? "{" : "[");
        declare_foreach (member, node->members) {
            if (member != node->members.items) out_char(out, ',');
            if (node->type == DECLARE_MAPPING) {
                out_quoted(out, member->key);
                out_char(out, ':');
            }
            put_json(d, member, out);
        }
        out_text(out, node->type == DECLARE_MAPPING ? "}" : "]");
    }
}

struct view fields_json(struct declaration *d, declare_field *field)
{
    struct out text;
    out_init(&text, d->arena.mem);
    put_json(d, field, &text);
    return declare_take(&d->arena, &text);
}
