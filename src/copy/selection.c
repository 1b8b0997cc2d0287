/* selection.c - see selection.h. */
#include "copy/selection.h"

#include "broker/broker.h"
#include "core/tier/remote_record.h"

static bool matches(const char *pattern, struct view name)
{
    struct view prefix = view_of_string(pattern);
    if (prefix.size == 0 || pattern[prefix.size - 1] != '*') return view_equal(prefix, name);
    prefix.size--;
    return view_equal(prefix, view_of(name.data, MIN(name.size, prefix.size)));
}

bool selection_matches(const copy_strings *patterns, struct view name)
{
    backup_foreach (pattern, *patterns)
        if (matches(*pattern, name)) return true;
    return false;
}

bool selection_has_topic(const struct copy_job *job, struct view name)
{
    return (job->options.topic.count == 0 || selection_matches(&job->options.topic, name)) &&
           !selection_matches(&job->options.exclude_topic, name) && !selection_is_internal(name);
}

bool selection_has_group(const struct copy_job *job, struct view id)
{
    return (job->options.group.count == 0 || selection_matches(&job->options.group, id)) &&
           !selection_matches(&job->options.exclude_group, id) && !selection_skips(job, "groups");
}

bool selection_skips(const struct copy_job *job, const char *what)
{
    return selection_matches(&job->options.skip, view_of_string(what));
}

backup_pairs selection_describe(const struct copy_job *job, struct arena *arena)
{
    static const char *const names[] = {"topic", "exclude-topic", "group", "exclude-group", "skip"};
    const struct copy_options *options = &job->options;
    const copy_strings *values[] = {&options->topic, &options->exclude_topic, &options->group,
                                    &options->exclude_group, &options->skip};
    backup_pairs pairs = {0};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        backup_foreach (value, *values[i])
            *BACKUP_ADD(arena, pairs) =
                (struct backup_pair){view_of_string(names[i]), view_of_string(*value)};
    return pairs;
}

bool selection_covers(const backup_pairs *selection, struct view topic)
{
    bool is_included = backup_value(selection, VIEW("topic")).null;
    backup_foreach (pair, *selection) {
        if (pair->value.null || !matches((const char *)pair->value.data, topic)) continue;
        if (view_is(pair->name, "exclude-topic")) return false;
        is_included |= view_is(pair->name, "topic");
    }
    return is_included;
}

void selection_apply(const struct copy_job *job, struct backup_state *state)
{
    uint32_t kept = 0;
    backup_foreach (topic, state->topics)
        if (selection_has_topic(job, topic->name)) state->topics.items[kept++] = *topic;
    state->topics.count = kept;
}

const char *selection_unmatched_topic(const struct copy_job *job, const struct backup_state *state)
{
    backup_foreach (pattern, job->options.topic) {
        bool found = false;
        backup_foreach (topic, state->topics)
            found = found || matches(*pattern, topic->name);
        if (!found) return *pattern;
    }
    return NULL;
}

const char *selection_unmatched_group(const struct copy_job *job, const struct backup_state *state)
{
    backup_foreach (pattern, job->options.group) {
        bool found = false;
        backup_foreach (group, state->groups)
            found = found || matches(*pattern, group->id);
        if (!found) return *pattern;
    }
    return NULL;
}

bool selection_is_internal(struct view topic)
{
    return topic_is_internal(topic) || view_is(topic, REMOTE_METADATA_TOPIC) ||
           view_is(topic, "__cluster_metadata");
}
