/* consumer_target.c - runs the assignor, and writes the target assignments that have changed. */
#include "base/sort.h"
#include "core/config.h"
#include "core/consumer_group/assignor.h"
#include "core/consumer_group/consumer_internal.h"
#include "core/metadata/image.h"

struct retargeting {
    struct step *step;
    const struct consumer_group *group;
    const struct consumer_edit *edit;
    const struct consumer_roster *roster;
    struct engine_topics topics; /* By name. */
    struct assignor_input input;
    struct assignor_topic *by_id;
    uint64_t *marks;  /* A bit for each topic; all clear between uses. */
    bool homogeneous; /* All members have the same subscription. */
};

struct view consumer_target_assignor(const struct groups *groups,
                                     const struct consumer_roster *roster)
{
    struct view rest = config_list(groups->consumer_options.assignors), name, best = VIEW_EMPTY;
    uint32_t most = 0;
    while (config_list_next(&rest, &name)) {
        uint32_t asked = 0;
        if (assignor_by_name(name) == NULL) continue; /* A Java class. */
        for (uint32_t i = 0; i < roster->count; i++)
            asked += view_equal(roster->members[i].metadata->server_assignor, name);
        if (asked > most || best.size == 0) {
            best = name;
            most = asked;
        }
    }
    return best.size == 0 ? VIEW("uniform") : best;
}

static int compare_members(const void *left, const void *right)
{
    const struct consumer_subscriber *a = left, *b = right;
    return view_compare(a->id, b->id);
}

static int compare_topics(const void *left, const void *right)
{
    const struct assignor_topic *a = left, *b = right;
    return partition_topic_compare(a->id, b->id);
}

static bool topics_by_id(struct retargeting *r)
{
    uint32_t count = r->topics.count;
    r->by_id = step_get(r->step, ((size_t)count + 1) * sizeof(*r->by_id));
    r->marks = step_get(r->step, ((size_t)count / 64 + 1) * sizeof(*r->marks));
    if (r->by_id == NULL || r->marks == NULL) return false;
    for (uint32_t i = 0; i < count; i++)
        r->by_id[i] = (struct assignor_topic){
            .id = r->topics.items[i]->id,
            .partitions = (uint32_t)r->topics.items[i]->partition_count,
        };
    sort_items(r->by_id, count, sizeof(*r->by_id), compare_topics);
    r->input.topics = r->by_id;
    r->input.topic_count = count;
    return true;
}

static uint32_t topic_index(const struct retargeting *r, struct uuid id)
{
    uint32_t low = 0, high = r->input.topic_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (partition_topic_compare(r->by_id[middle].id, id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    assert(low < r->input.topic_count);
    return low;
}

/* The indexes are distinct. O(count + topics / 64). */
static void indexes_sort(struct retargeting *r, uint32_t *indexes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        r->marks[indexes[i] / 64] |= UINT64_C(1) << indexes[i] % 64;
    for (uint32_t word = 0, sorted = 0; sorted < count; word++)
        for (; r->marks[word] != 0; r->marks[word] &= r->marks[word] - 1)
            indexes[sorted++] = 64 * word + (uint32_t)__builtin_ctzll(r->marks[word]);
}

/* A subscription as indexes. Members with the same subscription share one list. */
static bool member_topics(struct retargeting *r, uint32_t at)
{
    struct consumer_roster alone = {&r->roster->members[at], 1};
    struct assignor_member *member = &r->input.members[at];
    struct engine_topics topics;
    uint32_t other = consumer_topics_same_subscriber(r->roster, at);
    if (other != at) {
        member->topics = r->input.members[other].topics;
        member->topic_count = r->input.members[other].topic_count;
        return true;
    }
    topics = r->topics;
    if (!r->homogeneous && !consumer_topics_of(r->group, r->step->arena, r->edit, &alone, &topics))
        return false;
    uint32_t *indexes = arena_take(r->step->arena, ((size_t)topics.count + 1) * sizeof(*indexes));
    if (indexes == NULL) return false;
    for (uint32_t i = 0; i < topics.count; i++)
        indexes[i] = topics.count == r->topics.count ? i : topic_index(r, topics.items[i]->id);
    indexes_sort(r, indexes, topics.count);
    member->topics = indexes;
    member->topic_count = topics.count;
    return true;
}

static bool members_fill(struct retargeting *r)
{
    const struct consumer_roster *roster = r->roster;
    r->input.members = step_get(r->step, ((size_t)roster->count + 1) * sizeof(*r->input.members));
    r->input.member_count = roster->count;
    if (r->input.members == NULL) return false;
    r->homogeneous = true;
    for (uint32_t i = 1; r->homogeneous && i < roster->count; i++)
        r->homogeneous = consumer_topics_same_subscriber(roster, i) != i;
    for (uint32_t i = 0; i < roster->count; i++) {
        struct assignor_member *member = &r->input.members[i];
        member->id = roster->members[i].id;
        member->instance = roster->members[i].metadata->instance_id;
        member->before = *consumer_target(r->group, roster->members[i].target_of);
        if (!member_topics(r, i)) return false;
    }
    return true;
}

void consumer_target_stage(struct engine_heartbeat *h)
{
    struct consumer_update *u = container_of(h, struct consumer_update, h);
    struct consumer_roster *roster = consumer_update_roster(u);
    const struct consumer_group *group = consumer_group_of(h->group);
    struct retargeting r = {
        .step = h->step, .group = group, .edit = &u->edit, .roster = roster, .topics = u->topics};
    if (roster == NULL) return;
    sort_items(roster->members, roster->count, sizeof(*roster->members), compare_members);
    assignor *assign = assignor_by_name(consumer_target_assignor(h->groups, roster));
    assert(assign != NULL);
    if (!u->refreshed && !consumer_topics_of(group, h->step->arena, &u->edit, roster, &r.topics))
        return;
    if (!topics_by_id(&r) || !members_fill(&r) || !assign(h->step->arena, &r.input)) {
        h->step->arena->failed = true;
        return;
    }
    for (uint32_t i = 0; i < roster->count; i++) {
        const struct assignor_member *member = &r.input.members[i];
        if (view_equal(member->id, h->member_id)) u->target = member->target;
        /* A member's first target is written even if it is empty. */
        if (consumer_entry(&group->targets, roster->members[i].target_of) == NULL ||
            !partition_set_equal(&member->before, &member->target))
            consumer_record_put_target(h->group, h->step, member->id, &member->target);
    }
    u->target_epoch = MAX(h->group->base.epoch, h->next_epoch);
    engine_record_put_assignment(h->group, h->step, u->target_epoch, h->step->wall_ms);
}
