/* patterns.c - see patterns.h. */
#include "schemas/data/patterns.h"

#include "regex/regex.h"

enum { COMPILE_STEPS = 2000, COMPILE_STEPS_PER_INSTRUCTION = 40, MATCH_INSTRUCTIONS_PER_STEP = 8 };
/* All are compiled again when they exceed both this and the work's memory limit. */
#define KEPT_BYTES ((size_t)24 << 20)

/* ECMAScript's \s and \S, for a character class. RE2's \s has only ASCII. */
#define SPACES                                                                                     \
    "\\x{a0}\\x{1680}\\x{2000}-\\x{200a}\\x{2028}\\x{2029}\\x{202f}\\x{205f}\\x{3000}"             \
    "\\x{feff} \\t-\\r"
#define NOT_SPACES                                                                                 \
    "\\x00-\\x08\\x0e-\\x1f!-\\x9f\\xa1-\\x{167f}\\x{1681}-\\x{1fff}\\x{200b}-\\x{2027}"           \
    "\\x{202a}-\\x{202e}\\x{2030}-\\x{205e}\\x{2060}-\\x{2fff}\\x{3001}-\\x{fefe}"                 \
    "\\x{ff00}-\\x{10ffff}"

struct compiled {
    struct regex *regex; /* NULL: RE2 refuses it. */
};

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
    else if (at[1] == 'S')
        out_text(out, in_class ? NOT_SPACES : "[" NOT_SPACES "]");
    else
        out_bytes(out, at, 1 + (at[1] != '\0'));
    return 1 + (at[1] != '\0');
}

/* From ECMAScript's syntax to RE2's. */
static struct view translate(struct work *work, struct view original)
{
    struct view pattern = work_copy(work, original); /* With a NUL. */
    struct out out;
    bool in_class = false;
    out_init(&out, work->arena->mem);
    for (uint32_t i = 0; i < pattern.size;) {
        const char *at = (const char *)pattern.data + i;
        if (*at == '\\') {
            i += (uint32_t)translate_escape(&out, at, in_class);
        } else if (!in_class && strncmp(at, "[^]", 3) == 0) {
            out_text(&out, "(?s:.)");
            i += 3;
        } else {
            in_class = in_class ? *at != ']' : *at == '[';
            /* Before \s or \S, a dash is a character, and must not begin a range. */
            if (in_class && (strncmp(at, "-\\s", 3) == 0 || strncmp(at, "-\\S", 3) == 0))
                out_char(&out, '\\');
            out_char(&out, *at);
            i++;
        }
    }
    out_char(&out, '\0');
    struct view text = out.failed ? VIEW_NULL : arena_copy(work->arena, out_so_far(&out));
    out_free(&out);
    if (text.null) work_no_memory(work);
    return work_slice(text, 0, text.size - 1);
}

/* The work's arena is that of the patterns. */
static const struct compiled *compile(struct work *work,
                                      struct patterns *patterns,
                                      struct view pattern)
{
    struct view fault = VIEW_NULL;
    struct view search = work_join(work, VIEW("(?s:.*)(?:"), "", translate(work, pattern));
    search = work_join(work, search, "", VIEW(")(?s:.*)"));
    /* Compiling cannot be interrupted, so it is charged first, by an estimate. */
    work_charge(work, COMPILE_STEPS + regex_size(search) * COMPILE_STEPS_PER_INSTRUCTION);
    /* The places come first, so that a failure cannot lose the expression. */
    void **slot = work_slot(work, &patterns->by_text, work_copy(work, pattern));
    struct compiled *compiled = WORK_NEW(work, struct compiled);
    struct work_list regexes = patterns->regexes;
    work_push(work, &regexes, NULL);
    compiled->regex = regex_new_compact(work->arena, search, &fault);
    regexes.items[regexes.count - 1] = compiled->regex;
    patterns->regexes = regexes;
    if (compiled->regex == NULL && fault.null) work_no_memory(work);
    if (compiled->regex != NULL) patterns->regex_bytes += regex_memory_bytes(compiled->regex);
    *slot = compiled;
    return compiled;
}

enum jsonschema_match patterns_search(struct work *work,
                                      struct patterns *patterns,
                                      struct view pattern,
                                      struct view text)
{
    const struct compiled *compiled = work_find(work, patterns->by_text, pattern);
    if (compiled == NULL) {
        struct arena *arena = work->arena;
        size_t limit_bytes = work_memory_limit(work);
        if (patterns->regex_bytes > MAX(KEPT_BYTES, limit_bytes) ||
            patterns->arena.used_bytes > limit_bytes / 4)
            patterns_clear(patterns);
        work->arena = &patterns->arena;
        compiled = compile(work, patterns, pattern);
        work->arena = arena;
    }
    if (compiled->regex == NULL) return JSONSCHEMA_UNDECIDED;
    uint64_t instructions = regex_instructions(compiled->regex);
    work_charge(work, 4 + instructions * text.size / MATCH_INSTRUCTIONS_PER_STEP);
    return regex_matches(compiled->regex, text) ? JSONSCHEMA_MATCH : JSONSCHEMA_NO_MATCH;
}

void patterns_clear(struct patterns *patterns)
{
    work_foreach (struct regex, regex, patterns->regexes)
        regex_free(regex);
    arena_free(&patterns->arena);
    *patterns = (struct patterns){.arena = patterns->arena};
}
