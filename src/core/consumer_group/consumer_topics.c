/* consumer_topics.c - the subscriptions of a consumer group as they will be after a step, and the
 * existing topics among them. */
#include "base/view_sort.h"
#include "core/consumer_group/consumer_internal.h"
#include "core/metadata/image.h"

#define NEIGHBOURS_MAX 4u  /* Members that consumer_topics_unchanged() compares with. */
#define LOOKBACK_MAX   16u /* Earlier members that are searched for an equal subscription. */

/* Is the stored member removed, or replaced by the edited one? */
static bool is_edited(const struct consumer_edit *edit, const struct engine_member *member)
{
    return (edit->metadata != NULL && view_equal(edit->id, member->base.id)) ||
           engine_member_is_leaving(member, &edit->leaving);
}

bool consumer_topics_roster(const struct consumer_group *group,
                            struct arena *arena,
                            const struct consumer_edit *edit,
                            struct consumer_roster *out)
{
    const struct group *base = &group->engine.base;
    size_t room = (size_t)base->members.count + 1;
    base->groups->work += room / 8;
    *out = (struct consumer_roster){arena_take(arena, room * sizeof(*out->members)), 0};
    if (out->members == NULL) return false;
    list_foreach (link, &base->member_list) {
        const struct engine_member *member = engine_member_at(link);
        if (is_edited(edit, member)) continue;
        out->members[out->count++] = (struct consumer_subscriber){member->base.id, member->base.id,
                                                                  consumer_metadata_of(member)};
    }
    if (edit->metadata == NULL) return true;
    struct view target_of = edit->leaving.count > 0 ? edit->leaving.members[0]->base.id : edit->id;
    out->members[out->count++] = (struct consumer_subscriber){edit->id, target_of, edit->metadata};
    return true;
}

/* ---- comparing subscriptions ----------------------------------------------------------------- */

static struct consumer_names named_topics(const consumer_metadata *metadata)
{
    return (struct consumer_names){metadata->subscribed_topic_names.items,
                                   (uint32_t)metadata->subscribed_topic_names.count};
}

bool consumer_topics_include(const struct consumer_group *group,
                             const consumer_metadata *metadata,
                             struct view topic)
{
    struct consumer_names names = named_topics(metadata);
    if (view_sort_contains(names.items, names.count, topic)) return true;
    names = consumer_regex_topics(group, metadata->subscribed_topic_regex);
    return view_sort_contains(names.items, names.count, topic);
}

bool consumer_topics_same_names(const consumer_metadata *a, const consumer_metadata *b)
{
    struct consumer_names x = named_topics(a), y = named_topics(b);
    if (x.count != y.count) return false;
    for (uint32_t i = 0; x.items != y.items && i < x.count; i++)
        if (!view_equal(x.items[i], y.items[i])) return false;
    return true;
}

static bool same_subscription(const consumer_metadata *a, const consumer_metadata *b)
{
    return view_equal(a->subscribed_topic_regex, b->subscribed_topic_regex) &&
           consumer_topics_same_names(a, b);
}

uint32_t consumer_topics_same_subscriber(const struct consumer_roster *roster, uint32_t at)
{
    for (uint32_t back = 1; back <= MIN(at, LOOKBACK_MAX); back++)
        if (same_subscription(roster->members[at - back].metadata, roster->members[at].metadata))
            return at - back;
    return at;
}

/* Does one of the first members, which the edit leaves alone, have the same subscription? */
static bool is_shared(const struct consumer_group *group,
                      const struct consumer_edit *edit,
                      const consumer_metadata *metadata)
{
    uint32_t left = NEIGHBOURS_MAX;
    list_foreach (link, &group->engine.base.member_list) {
        const struct engine_member *member = engine_member_at(link);
        if (left-- == 0) return false;
        if (!is_edited(edit, member) && same_subscription(consumer_metadata_of(member), metadata))
            return true;
    }
    return false;
}

bool consumer_topics_unchanged(const struct consumer_group *group, const struct consumer_edit *edit)
{
    assert(edit->matched_count == 0);
    if (group->engine.topics_checked != group->engine.base.groups->topics_version) return false;
    for (uint32_t i = 0; i < edit->leaving.count; i++)
        if (!is_shared(group, edit, consumer_metadata_of(edit->leaving.members[i]))) return false;
    if (edit->metadata == NULL) return true;
    const struct engine_member *stored = engine_member_find(&group->engine, edit->id);
    return (stored == NULL || is_shared(group, edit, consumer_metadata_of(stored))) &&
           is_shared(group, edit, edit->metadata);
}

/* ---- the topics ------------------------------------------------------------------------------ */

static struct consumer_names matched_topics(const struct consumer_group *group,
                                            const struct consumer_edit *edit,
                                            const consumer_metadata *metadata)
{
    for (uint32_t i = 0; i < edit->matched_count; i++)
        if (view_equal(edit->matched[i].regex, metadata->subscribed_topic_regex))
            return (struct consumer_names){edit->matched[i].topics, edit->matched[i].topic_count};
    return consumer_regex_topics(group, metadata->subscribed_topic_regex);
}

static uint32_t run_end(const struct view *names, uint32_t at, uint32_t count)
{
    while (at + 1 < count && view_compare(names[at], names[at + 1]) <= 0)
        at++;
    return MIN(at + 1, count);
}

/* Merge sort by runs, since each subscription is sorted already. `names` has room for twice
 * `count`; returns the half that holds the result. */
static struct view *names_merge(struct view *names, uint32_t count)
{
    struct view *from = names, *to = names + count;
    while (run_end(from, 0, count) < count) {
        for (uint32_t at = 0; at < count;) {
            uint32_t middle = run_end(from, at, count), end = run_end(from, middle, count);
            for (uint32_t a = at, b = middle; at < end; at++) {
                bool first = b == end || (a < middle && view_compare(from[a], from[b]) <= 0);
                to[at] = from[first ? a++ : b++];
            }
        }
        struct view *merged = to;
        to = from;
        from = merged;
    }
    return from;
}

/* Count the names of the roster's subscriptions, and copy them unless `names` is NULL. Most members
 * have the subscription of an earlier one, and add none. */
static uint32_t collect_names(const struct consumer_group *group,
                              const struct consumer_edit *edit,
                              const struct consumer_roster *roster,
                              struct view *names)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        const consumer_metadata *metadata = roster->members[i].metadata;
        if (consumer_topics_same_subscriber(roster, i) != i) continue;
        struct consumer_names lists[] = {named_topics(metadata),
                                         matched_topics(group, edit, metadata)};
        for (size_t k = 0; k < ARRAY_SIZE(lists); count += lists[k++].count)
            if (names != NULL && lists[k].count > 0)
                memcpy(names + count, lists[k].items, lists[k].count * sizeof(*names));
    }
    return count;
}

bool consumer_topics_of(const struct consumer_group *group,
                        struct arena *arena,
                        const struct consumer_edit *edit,
                        const struct consumer_roster *roster,
                        struct engine_topics *out)
{
    struct groups *groups = group->engine.base.groups;
    uint32_t count = collect_names(group, edit, roster, NULL);
    struct view *names = arena_take(arena, (2 * (size_t)count + 1) * sizeof(*names));
    *out = (struct engine_topics){arena_take(arena, ((size_t)count + 1) * sizeof(void *)), 0};
    if (names == NULL || out->items == NULL) return false;
    groups->work += collect_names(group, edit, roster, names);
    names = names_merge(names, count);
    for (uint32_t i = 0; groups->image != NULL && i < count; i++) {
        if (i > 0 && view_equal(names[i - 1], names[i])) continue;
        const struct image_topic *topic = image_topic(groups->image, names[i]);
        if (topic != NULL) out->items[out->count++] = topic;
    }
    return true;
}

int64_t consumer_topics_hash(const struct consumer_group *group,
                             struct arena *arena,
                             const struct consumer_edit *edit)
{
    struct consumer_roster roster;
    struct engine_topics topics;
    int64_t hash;
    bool computed = consumer_topics_roster(group, arena, edit, &roster) &&
                    consumer_topics_of(group, arena, edit, &roster, &topics) &&
                    engine_topics_hash(group->engine.base.groups, arena, &topics, &hash);
    return computed ? hash : 0;
}
