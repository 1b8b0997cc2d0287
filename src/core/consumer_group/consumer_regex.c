/* consumer_regex.c - subscriptions by regular expression: when a group's expressions are due to be
 * matched with the topics, and the records of the result. */
#include "core/consumer_group/consumer_internal.h"
#include "gen/consumer_group_regular_expression_value.h"

#define REGEX_PAUSE_MS 10000 /* Between two resolutions of a group, as in Kafka. */

typedef struct consumer_group_regular_expression_value regex_value;

static const struct engine_leaving nobody = {0};

static struct view regex_at(struct list *link)
{
    return consumer_metadata_of(engine_member_at(link))->subscribed_topic_regex;
}

struct consumer_names consumer_regex_topics(const struct consumer_group *group, struct view regex)
{
    const struct consumer_entry *entry =
        regex.size == 0 ? NULL : consumer_entry(&group->regexes, regex);
    if (entry == NULL) return (struct consumer_names){0};
    const regex_value *value = entry->regex.value;
    return (struct consumer_names){value->topics.items, (uint32_t)value->topics.count};
}

bool consumer_regex_is_used(const struct consumer_group *group,
                            struct view regex,
                            const struct engine_leaving *leaving)
{
    list_foreach (link, &group->engine.base.member_list)
        if (view_equal(regex_at(link), regex) &&
            !engine_member_is_leaving(engine_member_at(link), leaving))
            return true;
    return false;
}

bool consumer_group_regex_known(const struct groups *groups, struct view id, struct view regex)
{
    const struct consumer_group *group = consumer_group_find(groups, id);
    return group != NULL && consumer_regex_is_used(group, regex, &nobody);
}

const struct view *consumer_group_regex_due(struct groups *groups,
                                            struct step *step,
                                            struct view id,
                                            bool fresh,
                                            uint32_t *count)
{
    struct consumer_group *group = consumer_group_find(groups, id);
    if (group == NULL || group->regex_users == 0) return NULL;
    if (group->regex_ms != INT64_MIN && step->now_ms <= group->regex_ms + REGEX_PAUSE_MS)
        return NULL;
    bool old = group->regex_ms == INT64_MIN ||
               step->now_ms > group->regex_ms + groups->consumer_options.regex_refresh_ms;
    bool due = fresh || old || group->regex_open || group->regex_seen != groups->topics_version;
    if (!due) return NULL;
    group->regex_ms = step->now_ms;
    group->regex_begun = groups->topics_version;
    struct view *all = group_array(step->arena, group->regex_users, sizeof(*all));
    int32_t found = 0;
    if (all == NULL) return NULL;
    list_foreach (link, &group->engine.base.member_list)
        if (regex_at(link).size > 0) all[found++] = regex_at(link);
    assert((uint32_t)found == group->regex_users);
    all = engine_topics_sort_names(step->arena, all, &found);
    *count = (uint32_t)found;
    return all;
}

void consumer_group_regex_postpone(struct groups *groups, struct view id)
{
    struct consumer_group *group = consumer_group_find(groups, id);
    assert(group != NULL);
    group->regex_ms = INT64_MIN;
}

void consumer_regex_end_pause(struct consumer_group *group)
{
    if (group->regexes.map.count == 0) group->regex_ms = INT64_MIN;
}

struct resolved_followup {
    struct group_followup base;
    struct consumer_group *group;
};

static enum groups_result resolved_applied(struct group_followup *followup,
                                           const struct step *step,
                                           enum groups_result result)
{
    struct consumer_group *group = container_of(followup, struct resolved_followup, base)->group;
    (void)step;
    group->regex_seen = group->regex_begun;
    group->regex_open = false; /* Unless one was added while the others were being matched. */
    list_foreach (link, &group->engine.base.member_list)
        if (regex_at(link).size > 0 && consumer_entry(&group->regexes, regex_at(link)) == NULL)
            group->regex_open = true;
    consumer_regex_end_pause(group);
    return result;
}

static bool same_topics(struct consumer_names stored, const struct consumer_group_matched *matched)
{
    bool same = stored.count == matched->topic_count;
    for (uint32_t i = 0; same && i < stored.count; i++)
        same = view_equal(stored.items[i], matched->topics[i]);
    return same;
}

enum step_result consumer_group_resolved(struct groups *groups,
                                         struct step *step,
                                         struct view id,
                                         const struct consumer_group_matched *matched,
                                         uint32_t count)
{
    struct consumer_group *group = consumer_group_find(groups, id);
    struct consumer_edit edit = {.matched = matched, .matched_count = count};
    bool changed = false;
    groups_begin(groups, step);
    if (group == NULL) return STEP_DONE;
    for (uint32_t i = 0; i < count; i++) {
        if (!consumer_regex_is_used(group, matched[i].regex, &nobody)) continue;
        changed |= !same_topics(consumer_regex_topics(group, matched[i].regex), &matched[i]);
        regex_value value = {
            .topics = {(struct view *)(uintptr_t)matched[i].topics,
                       (int32_t)matched[i].topic_count},
            .version = matched[i].version,
            .timestamp = step->wall_ms,
        };
        engine_record_put(&group->engine, step, ENGINE_REGEX, matched[i].regex, &value);
    }
    int64_t hash = consumer_topics_hash(group, step->arena, &edit);
    if (changed || hash != group->engine.metadata_hash)
        engine_record_put_epoch(&group->engine, step, hash);
    struct resolved_followup *followup = step_get(step, sizeof(*followup));
    if (!engine_records_complete(step)) return STEP_E_MEMORY;
    *followup = (struct resolved_followup){.base.applied = resolved_applied, .group = group};
    if (step->record_count > 0) groups->followup = &followup->base;
    return STEP_DONE;
}
