/* selection.c - see selection.h. */
#include "cli/backup/selection.h"

#include "broker/broker.h"
#include "core/tier/remote_record.h"

static bool matches(const char *pattern, struct view name)
{
    struct view prefix = view_of_string(pattern);
    if (prefix.size == 0 || pattern[prefix.size - 1] != '*') return view_equal(prefix, name);
    prefix.size--;
    return view_equal(prefix, view_of(name.data, MIN(name.size, prefix.size)));
}

bool selection_matches(const struct cli *cli, const char *option, struct view name)
{
    const char *pattern = NULL;
    for (int at = 0; (pattern = cli_next(cli, option, &at)) != NULL;)
        if (matches(pattern, name)) return true;
    return false;
}

bool selection_has_topic(const struct cli *cli, struct view name)
{
    return (!cli_has(cli, "topic") || selection_matches(cli, "topic", name)) &&
           !selection_matches(cli, "exclude-topic", name) && !selection_is_internal(name);
}

bool selection_has_group(const struct cli *cli, struct view id)
{
    return (!cli_has(cli, "group") || selection_matches(cli, "group", id)) &&
           !selection_matches(cli, "exclude-group", id) && !selection_skips(cli, "groups");
}

bool selection_skips(const struct cli *cli, const char *what)
{
    return selection_matches(cli, "skip", view_of_string(what));
}

void selection_apply(const struct cli *cli, struct backup_state *state)
{
    uint32_t kept = 0;
    backup_foreach (topic, state->topics)
        if (selection_has_topic(cli, topic->name)) state->topics.items[kept++] = *topic;
    state->topics.count = kept;
}

const char *selection_unmatched_topic(const struct cli *cli, const struct backup_state *state)
{
    const char *pattern = NULL;
    for (int at = 0; (pattern = cli_next(cli, "topic", &at)) != NULL;) {
        bool found = false;
        backup_foreach (topic, state->topics)
            found = found || matches(pattern, topic->name);
        if (!found) break;
    }
    return pattern;
}

const char *selection_unmatched_group(const struct cli *cli, const struct backup_state *state)
{
    const char *pattern = NULL;
    for (int at = 0; (pattern = cli_next(cli, "group", &at)) != NULL;) {
        bool found = false;
        backup_foreach (group, state->groups)
            found = found || matches(pattern, group->id);
        if (!found) break;
    }
    return pattern;
}

bool selection_is_internal(struct view topic)
{
    return topic_is_internal(topic) || view_is(topic, REMOTE_METADATA_TOPIC) ||
           view_is(topic, "__cluster_metadata");
}
