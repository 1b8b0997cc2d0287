/* comparison.c - see comparison.h. */
#include "schemas/comparison.h"

#include <stdarg.h>
#include <stdio.h>

enum { PATH_BYTES = 120 };

enum pair_state {
    PAIR_UNKNOWN,
    PAIR_RUNNING,
    PAIR_ASSUMED, /* Running, and an inner pair has relied on its success. */
    PAIR_COMPATIBLE,
    PAIR_FAILED, /* In a trial. */
    PAIR_REPORTED,
};

struct pair {
    const void *key[2];
    enum pair_state state;
};

static struct pair *find_pair(struct comparison *c, const void *reader, const void *writer)
{
    const void *key[2] = {reader, writer};
    struct pair *pair = work_find(c->work, c->pairs, view_of(key, sizeof(key)));
    if (pair != NULL) return pair;
    pair = WORK_NEW(c->work, struct pair);
    memcpy(pair->key, key, sizeof(key));
    *work_slot(c->work, &c->pairs, view_of(pair->key, sizeof(key))) = pair;
    work_spend(c->work, 6);
    return pair;
}

bool comparison_pair(struct comparison *c,
                     comparison_rule *rule,
                     const void *reader,
                     const void *writer)
{
    struct pair *pair = find_pair(c, reader, writer);
    enum pair_state before = pair->state;
    if (before == PAIR_RUNNING) pair->state = PAIR_ASSUMED;
    if (before == PAIR_RUNNING || before == PAIR_ASSUMED || before == PAIR_COMPATIBLE) return true;
    if (before == PAIR_REPORTED || (before == PAIR_FAILED && !comparison_wants_more(c)))
        return false;

    uint32_t proven = c->proven.count;
    /* A pair that failed in a trial runs again only for its reasons. */
    pair->state = PAIR_RUNNING;
    work_enter(c->work);
    bool compatible = rule(c, reader, writer) && before != PAIR_FAILED;
    work_leave(c->work);
    if (compatible) {
        pair->state = PAIR_COMPATIBLE;
        work_push(c->work, &c->proven, pair);
        return true;
    }
    /* What was proven under a false assumption is open again. */
    while (pair->state == PAIR_ASSUMED && c->proven.count > proven)
        ((struct pair *)c->proven.items[--c->proven.count])->state = PAIR_UNKNOWN;
    pair->state = c->trials > 0 ? PAIR_FAILED : PAIR_REPORTED;
    return false;
}

bool comparison_at(struct comparison *c,
                   struct view name,
                   comparison_rule *rule,
                   const void *reader,
                   const void *writer)
{
    struct comparison_path path = {c->path, name};
    c->path = &path;
    bool compatible = rule(c, reader, writer);
    c->path = path.parent;
    return compatible;
}

bool comparison_try(struct comparison *c,
                    comparison_rule *rule,
                    const void *reader,
                    const void *writer)
{
    c->trials++;
    bool compatible = rule(c, reader, writer);
    c->trials--;
    return compatible;
}

/* The innermost names, if not all fit. */
static struct view format_path(struct comparison *c)
{
    struct view text = VIEW("");
    for (const struct comparison_path *path = c->path; path != NULL; path = path->parent) {
        struct view name = work_slice(path->name, 0, MIN(path->name.size, PATH_BYTES));
        if (text.size + name.size > PATH_BYTES) return work_join(c->work, VIEW("..."), "", text);
        text = work_join(c->work, name, text.size > 0 ? c->separator : "", text);
    }
    return text;
}

bool comparison_refuse(struct comparison *c, const char *code, const char *format, ...)
{
    if (!comparison_wants_more(c)) return false;
    struct view path = format_path(c);
    struct schemas_reason *reason = &c->reasons->items[c->reasons->count++];
    int size = 0;
    if (path.size > 0)
        size = snprintf(reason->message, sizeof(reason->message), "%s: ", (const char *)path.data);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason->message + size, sizeof(reason->message) - (size_t)size, format,
                    arguments);
    va_end(arguments);
    work_sanitize(reason->message);
    reason->code = code;
    return false;
}
