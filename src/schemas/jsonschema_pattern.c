/* jsonschema_pattern.c - the regular expressions of "pattern" and "patternProperties", for
 * parsing and comparing schemas. data/patterns.c applies them to payloads. */
#include "base/hex.h"
#include "regex/regex.h"
#include "schemas/jsonschema.h"

enum { STEPS_PER_INSTRUCTION = 20 };

/* `*at` is at the '[', and ends at the ']'. */
static const char *class_problem(struct view pattern, uint32_t *at)
{
    int previous = -1; /* The last character, if it can start a range. */
    for ((*at)++; *at < pattern.size; (*at)++) {
        int c = pattern.data[*at], next = *at + 1 < pattern.size ? pattern.data[*at + 1] : ']';
        if (c == ']') return NULL;
        if (c == '-' && previous >= 0 && next != ']' && next != '\\' && next != '[') {
            if (next < previous) return "a range of characters runs backwards";
            (*at)++;
            previous = -1;
        } else if (c == '\\') {
            /* What follows may be the digits of an escape. */
            (*at)++;
            while (*at + 1 < pattern.size && hex_digit(pattern.data[*at + 1]) >= 0)
                (*at)++;
            previous = -1;
        } else {
            previous = c < 0x80 && c != '^' ? c : -1;
        }
    }
    return "a '[' is not closed";
}

/* RE2 cannot decide this, since it refuses lookahead and backreferences. */
const char *jsonschema_pattern_problem(struct view pattern)
{
    uint32_t groups = 0;
    int previous = '|';
    for (uint32_t at = 0; at < pattern.size; at++) {
        int c = pattern.data[at];
        const char *problem = c == '[' ? class_problem(pattern, &at) : NULL;
        if (problem != NULL) return problem;
        if (c == '\\' && ++at == pattern.size) return "it ends in a backslash";
        if (c == ')' && groups-- == 0) return "a ')' has no '('";
        groups += c == '(';
        bool nothing_before = previous == '|' || (previous == '(' && c != '?');
        if ((c == '*' || c == '+' || c == '?') && nothing_before)
            return "a quantifier follows nothing";
        if (c == '*' && (previous == '*' || previous == '+' || previous == '?'))
            return "a quantifier follows another";
        previous = c;
    }
    return groups > 0 ? "a '(' is not closed" : NULL;
}

struct compiled {
    struct regex *regex; /* NULL: RE2 refuses it. */
    uint64_t size;
};

static const struct compiled *compile(struct work *work,
                                      struct schemas_patterns *patterns,
                                      struct view pattern)
{
    void **slot = work_slot(work, &patterns->by_text, pattern);
    if (*slot != NULL) return *slot;
    struct compiled *compiled = WORK_NEW(work, struct compiled);
    struct view fault = VIEW_NULL;
    struct view search =
        work_join(work, work_join(work, VIEW("(?s:.*)(?:"), "", pattern), "", VIEW(")(?s:.*)"));
    compiled->size = regex_size(search);
    work_spend(work, 1000 + MIN(compiled->size, SCHEMAS_STEPS_MAX) * STEPS_PER_INSTRUCTION);
    /* The place comes first, so that a failure cannot lose the expression. */
    work_push(work, &patterns->regexes, NULL);
    compiled->regex = regex_new(work->arena, search, &fault);
    patterns->regexes.items[patterns->regexes.count - 1] = compiled->regex;
    if (compiled->regex == NULL && fault.null) work_no_memory(work);
    *slot = compiled;
    return compiled;
}

enum jsonschema_match jsonschema_pattern_search(struct work *work,
                                                struct schemas_patterns *patterns,
                                                struct view pattern,
                                                struct view name)
{
    struct arena *arena = work->arena;
    work->arena = patterns->arena;
    const struct compiled *compiled = compile(work, patterns, pattern);
    work->arena = arena;
    if (compiled->regex == NULL) return JSONSCHEMA_UNDECIDED;
    work_spend(work, 4 + compiled->size * name.size / 8);
    return regex_matches(compiled->regex, name) ? JSONSCHEMA_MATCH : JSONSCHEMA_NO_MATCH;
}

void jsonschema_pattern_free_all(struct schemas_patterns *patterns)
{
    work_foreach (struct regex, regex, patterns->regexes)
        regex_free(regex);
    *patterns = (struct schemas_patterns){.arena = patterns->arena};
}
