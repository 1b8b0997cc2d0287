/* tls_rules.c - ssl.principal.mapping.rules: a list of DEFAULT and RULE:pattern/replacement/[LU].
 */
#include "security/tls/tls_private.h"

#include <stdio.h>

#include "security/letter_case.h"
#include "security/rewrite.h"

struct tls_rule {
    struct tls_rule *next;
    struct rewrite *rewrite; /* NULL: DEFAULT. */
    bool lower, upper;
};

static bool skip(struct view *rest, const char *word)
{
    uint32_t size = (uint32_t)strlen(word);
    if (rest->size < size || memcmp(rest->data, word, size) != 0) return false;
    *rest = view_of(rest->data + size, rest->size - size);
    return true;
}

static void skip_space(struct view *rest)
{
    while (rest->size > 0 && rest->data[0] <= ' ')
        *rest = view_of(rest->data + 1, rest->size - 1);
}

static bool take_until_slash(struct view *rest, struct view *out)
{
    uint32_t at = 0;
    while (at < rest->size && rest->data[at] != '/')
        at += rest->data[at] == '\\' ? 2 : 1;
    if (at >= rest->size) return false;
    *out = view_of(rest->data, at);
    *rest = view_of(rest->data + at + 1, rest->size - at - 1);
    return true;
}

static bool parse_rule(struct view *rest, struct tls_rule *rule, char *reason, size_t size)
{
    struct view pattern, replacement;
    (void)snprintf(reason, size, "expected DEFAULT or RULE:pattern/replacement/[LU]");
    if (!skip(rest, "DEFAULT")) {
        if (!skip(rest, "RULE:") || !take_until_slash(rest, &pattern) ||
            !take_until_slash(rest, &replacement))
            return false;
        rule->lower = skip(rest, "L");
        rule->upper = !rule->lower && skip(rest, "U");
        rule->rewrite = rewrite_new(pattern, replacement, true, reason, size);
        if (rule->rewrite == NULL) return false;
    }
    skip_space(rest);
    return rest->size == 0 || skip(rest, ",");
}

bool tls_rules_parse(struct view text, struct tls_rule **out, struct tls_error *error)
{
    uint32_t number = 0;
    if (text.null) text = VIEW("DEFAULT");
    *out = NULL;
    for (skip_space(&text); text.size > 0; skip_space(&text)) {
        char reason[200] = "not enough memory";
        if (skip(&text, ",")) continue;
        number++;
        *out = OPENSSL_zalloc(sizeof(**out));
        if (*out == NULL || !parse_rule(&text, *out, reason, sizeof(reason)))
            return tls_fail(error, "ssl.principal.mapping.rules: rule %u: %s", number, reason);
        out = &(*out)->next;
    }
    return true;
}

void tls_rules_free(struct tls_rule *rules)
{
    while (rules != NULL) {
        struct tls_rule *next = rules->next;
        rewrite_free(rules->rewrite);
        OPENSSL_free(rules);
        rules = next;
    }
}

bool tls_rules_apply(const struct tls_rule *rules, const char *name, char out[TLS_NAME_BYTES])
{
    char mapped[TLS_NAME_BYTES];
    struct view text = view_of_string(name);
    const struct tls_rule *rule = rules;
    for (; rule != NULL && rule->rewrite != NULL; rule = rule->next) {
        if (!rewrite_supports(rule->rewrite, text)) return false;
        if (rewrite_matches(rule->rewrite, text)) break;
    }
    if (rule == NULL) return false;
    if (rule->rewrite == NULL) return OPENSSL_strlcpy(out, name, TLS_NAME_BYTES) < TLS_NAME_BYTES;
    if (!rule->lower && !rule->upper)
        return rewrite_apply(rule->rewrite, text, true, out, TLS_NAME_BYTES);
    return rewrite_apply(rule->rewrite, text, true, mapped, sizeof(mapped)) &&
           letter_case_convert(mapped, rule->upper, out, TLS_NAME_BYTES);
}
