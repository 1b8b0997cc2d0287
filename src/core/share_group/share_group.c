/* share_group.c - see share_group.h. */
#include "core/share_group/share_group.h"

#include "base/view_sort.h"
#include "core/group_assignment/engine_internal.h"
#include "core/metadata/image.h"
#include "core/share_group/share_assignor.h"
#include "gen/share_group_current_member_assignment_key.h"
#include "gen/share_group_current_member_assignment_value.h"
#include "gen/share_group_describe_response.h"
#include "gen/share_group_heartbeat_request.h"
#include "gen/share_group_heartbeat_response.h"
#include "gen/share_group_member_metadata_key.h"
#include "gen/share_group_member_metadata_value.h"
#include "gen/share_group_metadata_key.h"
#include "gen/share_group_metadata_value.h"
#include "gen/share_group_state_partition_metadata_key.h"
#include "gen/share_group_target_assignment_member_key.h"
#include "gen/share_group_target_assignment_member_value.h"
#include "gen/share_group_target_assignment_metadata_key.h"
#include "gen/share_group_target_assignment_metadata_value.h"

typedef struct share_group_metadata_value group_value;
typedef struct share_group_state_partition_metadata_value partitions_value;
typedef struct share_group_member_metadata_value member_value;
typedef struct share_group_target_assignment_member_value target_value;
typedef struct share_group_current_member_assignment_value current_value;

/* ---- sets of partitions ---------------------------------------------------------------------- */

ENGINE_PARTITIONS_LAYOUT(struct share_group_heartbeat_response_topic_partitions);
ENGINE_PARTITIONS_LAYOUT(struct share_group_target_assignment_member_value_topic_partition);
ENGINE_PARTITIONS_LAYOUT(struct share_group_current_member_assignment_value_topic_partitions);

static struct partition_set target_partitions(struct arena *arena,
                                              const struct engine_member *member)
{
    const target_value *target = engine_record_of_member(member, ENGINE_TARGET);
    return engine_partitions_read(arena, target->topic_partitions.items,
                                  target->topic_partitions.count);
}

static struct partition_set assigned_partitions(struct arena *arena,
                                                const struct engine_member *member)
{
    const current_value *current = engine_record_of_member(member, ENGINE_CURRENT);
    return engine_partitions_read(arena, current->assigned_partitions.items,
                                  current->assigned_partitions.count);
}

/* ---- subscriptions: sets with partition 0 of each existing topic ----------------------------- */

static void read_subscription(const struct engine_group *group,
                              struct arena *arena,
                              const member_value *member,
                              struct partition_set *set)
{
    const struct image *image = group->base.groups->image;
    for (int32_t i = 0; image != NULL && i < member->subscribed_topic_names.count; i++) {
        const struct image_topic *topic =
            image_topic(image, member->subscribed_topic_names.items[i]);
        if (topic != NULL) share_assignor_append(arena, set, topic->id, 0);
    }
}

static struct partition_set member_subscription(struct arena *arena,
                                                const struct engine_member *member)
{
    struct partition_set set = {0};
    read_subscription(member->group, arena, engine_record_of_member(member, ENGINE_MEMBER), &set);
    partition_set_sort(&set);
    return set;
}

static bool same_subscription(const member_value *a, const member_value *b)
{
    if (b == NULL || a->subscribed_topic_names.count != b->subscribed_topic_names.count)
        return false;
    for (int32_t i = 0; i < a->subscribed_topic_names.count; i++)
        if (!view_equal(a->subscribed_topic_names.items[i], b->subscribed_topic_names.items[i]))
            return false;
    return true;
}

/* Of all members but `without`, and of `with`. Both may be NULL. */
static struct partition_set group_subscription(const struct engine_group *group,
                                               struct arena *arena,
                                               const struct engine_member *without,
                                               const member_value *with)
{
    struct partition_set set = {0};
    const member_value *last = with;
    uint32_t sorted_count = 0;
    if (with != NULL) read_subscription(group, arena, with, &set);
    list_foreach (link, &group->base.member_list) {
        const member_value *value = engine_record_of_member(engine_member_at(link), ENGINE_MEMBER);
        if (engine_member_at(link) == without || same_subscription(value, last)) continue;
        uint32_t end = set.count;
        read_subscription(group, arena, value, &set);
        last = value;
        /* Members have most topics in common, and sorting all their repetitions would be slow. */
        const struct partition_set known = {set.items, sorted_count};
        for (uint32_t i = end; i < set.count; i++)
            if (partition_set_find(&known, set.items[i].topic, 0) == NULL)
                set.items[end++] = set.items[i];
        set.count = end;
        if (set.count <= 2 * sorted_count) continue;
        partition_set_sort(&set);
        sorted_count = set.count;
    }
    partition_set_sort(&set);
    return set;
}

static struct engine_topics topics_by_name(const struct image *image,
                                           struct arena *arena,
                                           struct partition_set subscription)
{
    struct view *names = group_array(arena, subscription.count, sizeof(*names));
    struct engine_topics topics = {group_array(arena, subscription.count, sizeof(void *)), 0};
    if (names == NULL || topics.items == NULL) return topics;
    for (uint32_t i = 0; i < subscription.count; i++)
        names[i] = image_topic_by_id(image, subscription.items[i].topic)->name;
    view_sort(names, subscription.count);
    for (; topics.count < subscription.count; topics.count++)
        topics.items[topics.count] = image_topic(image, names[topics.count]);
    return topics;
}

static struct partition_set assignable_partitions(const struct engine_group *group,
                                                  struct arena *arena)
{
    const partitions_value *state = engine_record_of_group(group, ENGINE_TOPICS);
    struct partition_set subscription = group_subscription(group, arena, NULL, NULL), set = {0};
    for (int32_t i = 0; state != NULL && i < state->initialized_topics.count; i++) {
        const struct share_group_state_partition_metadata_value_topic_partitions_info *topic =
            &state->initialized_topics.items[i];
        if (partition_set_find(&subscription, topic->topic_id, 0) == NULL) continue;
        for (int32_t p = 0; p < topic->partitions.count; p++)
            share_assignor_append(arena, &set, topic->topic_id, topic->partitions.items[p]);
    }
    partition_set_sort(&set);
    return set;
}

/* ---- records --------------------------------------------------------------------------------- */

static void read_member(struct engine_member *member)
{
    const member_value *metadata = engine_record_of_member(member, ENGINE_MEMBER);
    const current_value *current = engine_record_of_member(member, ENGINE_CURRENT);
    member->base.client_id = metadata->client_id;
    member->base.client_host = metadata->client_host;
    member->base.epoch = current->member_epoch;
    member->previous_epoch = current->previous_member_epoch;
}

static group_value next_epoch(const struct engine_group *group,
                              struct arena *arena,
                              const struct engine_member *without,
                              const member_value *with)
{
    group_value value = {.epoch = engine_group_next_epoch(group)};
    struct engine_topics topics = topics_by_name(group->base.groups->image, arena,
                                                 group_subscription(group, arena, without, with));
    if (!engine_topics_hash(group->base.groups, arena, &topics, &value.metadata_hash))
        arena->failed = true;
    return value;
}

static void put_next_epoch(const struct engine_group *group,
                           struct step *step,
                           const struct engine_leaving *leaving)
{
    assert(leaving->count == 1);
    group_value value = next_epoch(group, step->arena, leaving->members[0], NULL);
    engine_record_put(group, step, ENGINE_GROUP, VIEW_NULL, &value);
}

/* ---- heartbeat ------------------------------------------------------------------------------- */

static bool validate(struct engine_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    if (!engine_heartbeat_check_ids(h, VIEW_NULL, in->rack_id)) return false;
    if (in->member_epoch == 0 && in->subscribed_topic_names.count <= 0)
        return engine_heartbeat_fail(h, KAFKA_INVALID_REQUEST,
                                     VIEW("SubscribedTopicNames must be set in first request."));
    if (in->member_epoch < ENGINE_EPOCH_LEAVE)
        return engine_heartbeat_fail(h, KAFKA_INVALID_REQUEST, VIEW("MemberEpoch is invalid."));
    return true;
}

static member_value updated_metadata(const struct engine_heartbeat *h, member_value value)
{
    const struct share_group_heartbeat_request *in = h->request;
    value.client_id = h->client_id;
    value.client_host = h->client_host;
    if (!in->rack_id.null) value.rack_id = in->rack_id;
    if (in->subscribed_topic_names.count < 0) return value;
    value.subscribed_topic_names.count = in->subscribed_topic_names.count;
    value.subscribed_topic_names.items = engine_topics_sort_names(
        h->step->arena, in->subscribed_topic_names.items, &value.subscribed_topic_names.count);
    return value;
}

/* Were partitions initialized since the target assignment of this epoch was computed? */
static bool has_unassigned_partitions(const struct engine_group *group, struct arena *arena)
{
    if (group->assignment_epoch < group->base.epoch) return false;
    struct partition_set assignable = assignable_partitions(group, arena);
    bool *assigned = group_array(arena, assignable.count, sizeof(*assigned));
    uint32_t assigned_count = 0;
    if (assigned == NULL) return false;
    list_foreach (link, &group->base.member_list) {
        struct partition_set target = target_partitions(arena, engine_member_at(link));
        for (uint32_t i = 0; i < target.count; i++) {
            const struct partition_item *item =
                partition_set_find(&assignable, target.items[i].topic, target.items[i].partition);
            if (item == NULL || assigned[item - assignable.items]) continue;
            assigned[item - assignable.items] = true;
            assigned_count++;
        }
    }
    return assigned_count < assignable.count;
}

static void update_member(struct engine_heartbeat *h)
{
    struct engine_group *group = h->group;
    const member_value *old = h->member == NULL ? h->type->records[ENGINE_MEMBER].initial
                                                : engine_record_of_member(h->member, ENGINE_MEMBER);
    member_value value = updated_metadata(h, *old);
    bool changed = engine_record_update(h, ENGINE_MEMBER, h->member_id, &value) &&
                   !same_subscription(&value, old);
    if (!changed && group->topics_checked == h->groups->topics_version) return;
    group_value next = next_epoch(group, h->step->arena, h->member, &value);
    if (changed || next.metadata_hash != group->metadata_hash ||
        has_unassigned_partitions(group, h->step->arena))
        engine_record_put(group, h->step, ENGINE_GROUP, VIEW_NULL, &next);
    else if (!h->step->arena->failed)
        group->topics_checked = h->groups->topics_version;
}

static void update(struct engine_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    struct share_group_heartbeat_response *out = h->response;
    h->group_id = in->group_id;
    h->member_id = out->member_id = in->member_id;
    h->member_epoch = out->member_epoch = in->member_epoch;
    if (!validate(h) || !engine_heartbeat_find_group(h) || !engine_heartbeat_check_member(h, true))
        return;
    if (in->member_epoch < 0)
        (void)engine_member_remove(&h->member->base, h->step, GROUP_EVENT_LEFT);
    else
        update_member(h);
}

static void assign(struct engine_heartbeat *h)
{
    struct arena *arena = h->step->arena;
    struct partition_set partitions = assignable_partitions(h->group, arena);
    struct share_assignee *members =
        group_array(arena, h->group->base.members.count, sizeof(*members));
    uint32_t count = 0;
    if (members == NULL) return;
    list_foreach (link, &h->group->base.member_list) {
        members[count].topics = member_subscription(arena, engine_member_at(link));
        members[count++].previous = target_partitions(arena, engine_member_at(link));
    }
    if (!share_assignor_run(arena, &partitions, members, count)) return;
    list_foreach (link, &h->group->base.member_list) {
        target_value value = {0};
        value.topic_partitions.items =
            engine_partitions_write(arena, &(members++)->target, &value.topic_partitions.count);
        engine_record_update(h, ENGINE_TARGET, engine_member_at(link)->base.id, &value);
    }
    h->groups->work += count + partitions.count / 4;
    engine_record_put_assignment(h->group, h->step, h->group->base.epoch, h->step->wall_ms);
}

static void reconcile(struct engine_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    struct arena *arena = h->step->arena;
    bool behind = h->member->base.epoch != h->group->assignment_epoch;
    /* A deleted topic leaves the assignment while the new target assignment is still postponed. */
    bool postponed = h->group->assignment_epoch < h->group->base.epoch;
    if (!behind && !postponed && in->subscribed_topic_names.count < 0) return;
    struct partition_set subscription = member_subscription(arena, h->member);
    struct partition_set old = assigned_partitions(arena, h->member), next = {0};
    struct partition_set target = target_partitions(arena, h->member);
    for (uint32_t i = 0; i < target.count; i++)
        if (partition_set_find(&subscription, target.items[i].topic, 0) != NULL)
            share_assignor_append(arena, &next, target.items[i].topic, target.items[i].partition);
    partition_set_sort(&next);
    h->assignment_changed = !partition_set_equal(&old, &next);
    if (!behind && !h->assignment_changed) return;
    current_value value = {
        .member_epoch = h->group->assignment_epoch,
        .previous_member_epoch = behind ? h->member->base.epoch : h->member->previous_epoch,
    };
    value.assigned_partitions.items =
        engine_partitions_write(arena, &next, &value.assigned_partitions.count);
    engine_record_update(h, ENGINE_CURRENT, h->member_id, &value);
}

static void respond(struct engine_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    struct share_group_heartbeat_response *out = h->response;
    struct arena *arena = h->step->arena;
    out->member_epoch = h->member->base.epoch;
    out->heartbeat_interval_ms = (int32_t)engine_group_number(h->group, &h->type->heartbeat);
    if (!h->assignment_changed && in->subscribed_topic_names.count < 0) return;
    out->assignment = arena_get(arena, sizeof(*out->assignment));
    if (out->assignment == NULL) return;
    struct partition_set assigned = assigned_partitions(arena, h->member);
    out->assignment->topic_partitions.items =
        engine_partitions_write(arena, &assigned, &out->assignment->topic_partitions.count);
}

static struct view state(const struct group *group)
{
    return group->members.count == 0 ? VIEW("Empty") : VIEW("Stable");
}

static const group_value initial_group = {.epoch = ENGINE_EPOCH_FIRST};
static const member_value initial_member = {.rack_id.null = true};
static const target_value initial_target;
static const current_value initial_current = {.previous_member_epoch = -1};

#define RECORD(name, initial)                                                                      \
    {&wire_share_group_##name##_key, &wire_share_group_##name##_value, initial}

const struct engine_type share_group_type = {
    .base.name = VIEW("share"),
    ENGINE_OPERATIONS,
    .base.init = engine_group_init,
    .base.clear = engine_group_clear,
    .base.tombstones = engine_group_tombstones,
    .base.state = state,
    .base.session_ms = engine_member_session_ms,
    .base.remove = engine_member_remove,
    .member_bytes = sizeof(struct engine_member),
    .records[ENGINE_GROUP] = RECORD(metadata, &initial_group),
    .records[ENGINE_ASSIGNMENT] = RECORD(target_assignment_metadata, NULL),
    .records[ENGINE_TOPICS] = RECORD(state_partition_metadata, NULL),
    .records[ENGINE_MEMBER] = RECORD(member_metadata, &initial_member),
    .records[ENGINE_TARGET] = RECORD(target_assignment_member, &initial_target),
    .records[ENGINE_CURRENT] = RECORD(current_member_assignment, &initial_current),
    .session.name = "share.session.timeout.ms",
    .session.broker = "group.share.session.timeout.ms",
    .session.min = "group.share.min.session.timeout.ms",
    .session.max = "group.share.max.session.timeout.ms",
    .heartbeat.name = "share.heartbeat.interval.ms",
    .heartbeat.broker = "group.share.heartbeat.interval.ms",
    .heartbeat.min = "group.share.min.heartbeat.interval.ms",
    .heartbeat.max = "group.share.max.heartbeat.interval.ms",
    .assignment_interval.name = "share.assignment.interval.ms",
    .assignment_interval.broker = "group.share.assignment.interval.ms",
    .assignment_interval.min = "group.share.min.assignment.interval.ms",
    .assignment_interval.max = "group.share.max.assignment.interval.ms",
    .max_size_setting = "group.share.max.size",
    .read_member = read_member,
    .put_next_epoch = put_next_epoch,
    .update = update,
    .assign = assign,
    .reconcile = reconcile,
    .respond = respond,
};

/* ---- share-partition state ------------------------------------------------------------------- */

bool share_group_find(const struct groups *groups, struct view id, struct share_group_info *out)
{
    const struct engine_group *group = engine_group_find(groups, &share_group_type, id);
    *out = (struct share_group_info){.epoch = ENGINE_EPOCH_FIRST};
    out->other_type = group == NULL && groups_find(groups, id) != NULL;
    if (group == NULL) return false;
    out->epoch = group->base.epoch;
    out->member_count = group->base.members.count;
    out->partitions = engine_record_of_group(group, ENGINE_TOPICS);
    out->partitions_applied_ms = group->applied_ms[ENGINE_TOPICS];
    return true;
}

const struct image_topic **share_group_topics(const struct groups *groups,
                                              struct arena *arena,
                                              struct view id,
                                              uint32_t *count)
{
    const struct engine_group *group = engine_group_find(groups, &share_group_type, id);
    *count = 0;
    if (group == NULL) return NULL;
    struct engine_topics topics =
        topics_by_name(groups->image, arena, group_subscription(group, arena, NULL, NULL));
    if (arena->failed) return NULL;
    *count = topics.count;
    return topics.items;
}

void share_group_note_initialized(struct groups *groups, struct view id)
{
    struct engine_group *group = engine_group_find(groups, &share_group_type, id);
    assert(group != NULL);
    group->initialized_checked = groups->topics_version;
}

bool share_group_is_noted_initialized(const struct groups *groups, struct view id)
{
    const struct engine_group *group = engine_group_find(groups, &share_group_type, id);
    return group != NULL && group->initialized_checked == groups->topics_version;
}

bool share_group_put_partitions(struct groups *groups,
                                struct step *step,
                                struct view id,
                                const partitions_value *value)
{
    const struct group *existing = groups_find(groups, id);
    struct engine_group group = {.type = &share_group_type, .base.id = id};
    assert(existing == NULL || existing->type == &share_group_type.base);
    groups_begin(groups, step);
    engine_record_put(&group, step, ENGINE_TOPICS, VIEW_NULL, value);
    return !step->arena->failed;
}

int32_t share_group_put_next_epoch(const struct groups *groups, struct step *step, struct view id)
{
    struct engine_group fresh = {
        .type = &share_group_type, .base.id = id, .base.epoch = ENGINE_EPOCH_FIRST};
    const struct engine_group *group = engine_group_find(groups, &share_group_type, id);
    if (group == NULL) group = &fresh;
    group_value value = {.epoch = engine_group_next_epoch(group),
                         .metadata_hash = group->metadata_hash};
    engine_record_put(group, step, ENGINE_GROUP, VIEW_NULL, &value);
    return value.epoch;
}

/* ---- ShareGroupDescribe ---------------------------------------------------------------------- */

static void describe_member(const struct engine_member *member,
                            struct arena *arena,
                            struct share_group_describe_response_member *out)
{
    const struct wire_message *message = &wire_share_group_member_metadata_value;
    const member_value *copy =
        engine_record_copy(arena, message, engine_record_of_member(member, ENGINE_MEMBER));
    struct partition_set assigned = assigned_partitions(arena, member);
    if (copy == NULL) return;
    out->member_id = arena_copy(arena, member->base.id);
    out->member_epoch = member->base.epoch;
    out->rack_id = copy->rack_id;
    out->client_id = copy->client_id;
    out->client_host = copy->client_host;
    out->subscribed_topic_names.items = copy->subscribed_topic_names.items;
    out->subscribed_topic_names.count = copy->subscribed_topic_names.count;
    out->assignment.topic_partitions.items = engine_partitions_describe(
        member->base.group->groups, arena, &assigned, &out->assignment.topic_partitions.count);
}

bool share_group_describe(const struct groups *groups,
                          struct arena *arena,
                          struct share_group_describe_response_described_group *out)
{
    const struct engine_group *group = engine_group_find(groups, &share_group_type, out->group_id);
    if (group == NULL) {
        out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
        out->error_message = group_missing_text(arena, out->group_id,
                                                groups_find(groups, out->group_id), VIEW("share"));
        return !arena->failed;
    }
    out->group_state = state(&group->base);
    out->group_epoch = group->base.epoch;
    out->assignment_epoch = group->assignment_epoch;
    out->assignor_name = VIEW("simple");
    if (!GROUP_RESERVE(arena, out->members, group->base.members.count)) return false;
    list_foreach (link, &group->base.member_list)
        describe_member(engine_member_at(link), arena, &out->members.items[out->members.count++]);
    return !arena->failed;
}
