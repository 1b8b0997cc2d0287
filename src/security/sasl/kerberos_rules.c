/* kerberos_rules.c - maps Kerberos principals to user names. The first rule that applies decides:
 *
 *   DEFAULT
 *   RULE:[PARTS:FORMAT](FILTER)s/FROM/TO/g/L    everything after ']' is optional; L or U */
#include <ctype.h>

#include "security/letter_case.h"
#include "security/rewrite.h"
#include "security/sasl/kerberos.h"

#define SETTING    "sasl.kerberos.principal.to.local.rules"
#define NAME_BYTES 1024

struct kerberos_rule {
    struct kerberos_rule *next;
    int64_t parts; /* 0: DEFAULT. */
    struct view format;
    struct rewrite *filter, *substitution; /* NULL: none. */
    bool global, lower, upper;
};

static struct rewrite *compile(struct sasl_settings *settings, struct view pattern, struct view to)
{
    char error[256];
    struct rewrite *rewrite = rewrite_new(pattern, to, false, error, sizeof(error));
    if (rewrite == NULL) (void)sasl_settings_fail(settings, SETTING ": %s", error);
    return rewrite;
}

static bool format_valid(const struct kerberos_rule *rule)
{
    for (struct view rest = rule->format; (void)view_until(&rest, '$'), !rest.null;)
        if (rest.size == 0 || rest.data[0] < '0' || rest.data[0] - '0' > rule->parts ||
            (rest.size > 1 && isdigit(rest.data[1])))
            return false;
    return true;
}

static bool parse_rule(struct sasl_settings *settings, struct view text, struct kerberos_rule *rule)
{
    if (view_is(text, "DEFAULT")) return true;
    if (!view_skip(&text, "RULE:[") || !config_parse_int64(view_until(&text, ':'), &rule->parts))
        return false;
    rule->format = view_until(&text, ']');
    if (view_skip(&text, "(")) rule->filter = compile(settings, view_until(&text, ')'), VIEW(""));
    if (view_skip(&text, "s/")) {
        struct view from = view_until(&text, '/'), to = view_until(&text, '/');
        if (text.null) return false;
        rule->substitution = compile(settings, from, to);
        rule->global = view_skip(&text, "g");
    }
    (void)view_skip(&text, "/");
    rule->lower = view_is(text, "L");
    rule->upper = view_is(text, "U");
    return (rule->lower || rule->upper || view_is(text, "")) && rule->parts > 0 &&
           format_valid(rule);
}

struct kerberos_rule *kerberos_rules_parse(struct sasl_settings *settings)
{
    struct kerberos_rule *first = NULL, **last = &first;
    struct view rest = config_list(sasl_setting(settings, SETTING)), text;
    for (int number = 1; config_list_next(&rest, &text); number++) {
        *last = arena_get(settings->arena, sizeof(**last));
        if (*last == NULL) break;
        if (!parse_rule(settings, text, *last))
            (void)sasl_settings_fail(
                settings,
                SETTING ": rule %d must be DEFAULT or RULE:[PARTS:FORMAT](FILTER)s/FROM/TO/g/L",
                number);
        last = &(*last)->next;
    }
    return first;
}

void kerberos_rules_free(struct kerberos_rule *rules)
{
    for (; rules != NULL; rules = rules->next) {
        rules->filter = rewrite_free(rules->filter);
        rules->substitution = rewrite_free(rules->substitution);
    }
}

static struct view expand(struct arena *arena, struct view format, const struct view *parts)
{
    struct view text = view_until(&format, '$');
    while (!format.null) {
        struct view piece = view_until(&format, '$'),
                    after = view_of(piece.data + 1, piece.size - 1);
        text = view_format(arena, "%.*s%.*s%.*s", VIEW_ARG(text),
                           VIEW_ARG(parts[piece.data[0] - '0']), VIEW_ARG(after));
    }
    return text;
}

static struct view transform(const struct kerberos_rule *rule,
                             struct arena *arena,
                             struct view text)
{
    char *out = arena_get(arena, NAME_BYTES);
    if (out == NULL || text.size >= NAME_BYTES) return VIEW_NULL;
    memcpy(out, text.data, text.size);
    if (rule->substitution != NULL &&
        !(rewrite_supports(rule->substitution, text) &&
          rewrite_apply(rule->substitution, text, rule->global, out, NAME_BYTES)))
        return VIEW_NULL;
    if (strpbrk(out, "/@") != NULL) return VIEW_NULL;
    if (!rule->lower && !rule->upper) return view_of_string(out);
    char *converted = arena_get(arena, NAME_BYTES);
    return converted != NULL && letter_case_convert(out, rule->upper, converted, NAME_BYTES)
               ? view_of_string(converted)
               : VIEW_NULL;
}

struct view kerberos_rules_apply(const struct kerberos_config *config,
                                 struct arena *arena,
                                 struct view principal)
{
    struct view parts[3] = {principal}; /* Realm, primary, instance. */
    parts[2] = view_until(&parts[0], '@');
    parts[1] = view_until(&parts[2], '/');
    /* A backslash quotes a separator inside a part. */
    if (parts[0].null || view_contains(principal, "\\") || view_contains(parts[2], "/"))
        return VIEW_NULL;
    for (const struct kerberos_rule *rule = config->rules; rule != NULL; rule = rule->next) {
        if (rule->parts == 0 && view_equal(parts[0], config->realm)) return parts[1];
        if (rule->parts != (parts[2].null ? 1 : 2)) continue;
        struct view text = expand(arena, rule->format, parts);
        if (rule->filter != NULL && !rewrite_supports(rule->filter, text)) break;
        if (rule->filter == NULL || rewrite_matches(rule->filter, text))
            return transform(rule, arena, text);
    }
    return VIEW_NULL;
}
