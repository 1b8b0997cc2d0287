/* rename.c - see rename.h. */
#include "copy/rename.h"

#include <stdio.h>

#include "base/sort.h"
#include "broker/broker.h"
#include "copy/selection.h"
#include "text/view_text.h"

#define NAME_BYTES 512 /* A name that does not fit is too long for a topic anyway. */

struct rule {
    struct view from, to; /* Without the asterisks. */
    bool is_prefix;
};

static bool ends_with_asterisk(struct view text)
{
    return text.size > 0 && text.data[text.size - 1] == '*';
}

static struct rule rule_of(const char *text)
{
    struct rule rule = {.to = view_of_string(text)};
    rule.from = view_until(&rule.to, '=');
    rule.is_prefix = ends_with_asterisk(rule.from) && ends_with_asterisk(rule.to);
    rule.from.size -= rule.is_prefix;
    rule.to.size -= rule.is_prefix;
    return rule;
}

/* False: the rule does not match. */
static bool apply_rule(struct rule rule, struct view name, char out[NAME_BYTES])
{
    uint32_t size = rule.is_prefix ? MIN(name.size, rule.from.size) : name.size;
    if (!view_equal(rule.from, view_of(name.data, size))) return false;
    (void)snprintf(out, NAME_BYTES, "%.*s%.*s", VIEW_ARG(rule.to), (int)(name.size - size),
                   (const char *)name.data + size);
    return true;
}

/* The option that renames the topic to `out`, or NULL. */
static const char *find_option(const struct copy_job *job, struct view name, char out[NAME_BYTES])
{
    backup_foreach (text, job->options.rename)
        if (apply_rule(rule_of(*text), name, out)) return *text;
    return NULL;
}

static bool is_valid_side(struct rule rule, struct view name)
{
    return rule.is_prefix ? name.size == 0 || topic_name_valid(name)
                          : name.size > 0 && topic_name_valid(name) && !selection_is_internal(name);
}

int rename_check(struct copy_job *job)
{
    backup_foreach (text, job->options.rename) {
        struct rule rule = rule_of(*text);
        if (!is_valid_side(rule, rule.from) || !is_valid_side(rule, rule.to))
            return copy_invalid(
                job, "invalid --rename %s: expected OLD=NEW or OLD*=NEW*, with valid topic names",
                *text);
    }
    return JOB_OK;
}

static int compare_names(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

int rename_apply(struct copy_job *job, struct arena *arena, struct backup_state *state)
{
    BACKUP_LIST(struct view) names = {0};
    char name[NAME_BYTES];
    backup_foreach (topic, state->topics) {
        bool renamed = find_option(job, topic->name, name) != NULL;
        topic->target = renamed ? backup_copy(arena, view_of_string(name)) : topic->name;
        if (renamed && (!topic_name_valid(topic->target) || selection_is_internal(topic->target)))
            return copy_invalid(
                job,
                "topic \"%.*s\" cannot be named \"%s\"; change --rename, or use --exclude-topic",
                VIEW_ARG(topic->name), name);
        *BACKUP_ADD(arena, names) = topic->target;
    }
    sort_items(names.items, names.count, sizeof(struct view), compare_names);
    for (uint32_t i = 1; i < names.count; i++)
        if (view_equal(names.items[i - 1], names.items[i]))
            return copy_invalid(
                job, "two topics would be named \"%.*s\"; change --rename, or use --exclude-topic",
                VIEW_ARG(names.items[i]));
    return JOB_OK;
}

const char *rename_unmatched(const struct copy_job *job, const struct backup_state *state)
{
    char name[NAME_BYTES];
    backup_foreach (text, job->options.rename) {
        bool found = false;
        backup_foreach (topic, state->topics)
            found = found || find_option(job, topic->name, name) == *text;
        if (!found) return *text;
    }
    return NULL;
}

struct view rename_source(const struct copy_job *job, struct view target, struct arena *arena)
{
    char source[NAME_BYTES];
    char name[NAME_BYTES];
    backup_foreach (text, job->options.rename) {
        struct rule rule = rule_of(*text);
        if (apply_rule((struct rule){rule.to, rule.from, rule.is_prefix}, target, source) &&
            find_option(job, view_of_string(source), name) == *text &&
            selection_has_topic(job, view_of_string(source)))
            return backup_copy(arena, view_of_string(source));
    }
    return find_option(job, target, name) == NULL && selection_has_topic(job, target) ? target
                                                                                      : VIEW_NULL;
}
