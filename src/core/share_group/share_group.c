/* share_group.c - see share_group.h. */
#include "core/share_group/share_group.h"

#include "base/view_sort.h"
#include "core/group/modern_internal.h"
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

/* The target, the current assignment and the response list partitions in this layout. */
typedef struct share_group_heartbeat_response_topic_partitions topic_partitions;
_Static_assert(sizeof(topic_partitions) ==
                   sizeof(struct share_group_target_assignment_member_value_topic_partition),
               "same layout");
_Static_assert(sizeof(topic_partitions) ==
                   sizeof(struct share_group_current_member_assignment_value_topic_partitions),
               "same layout");

static void read_partitions(struct arena *arena,
                            const void *items,
                            int32_t count,
                            struct partition_set *set)
{
    for (int32_t i = 0; i < count; i++) {
        topic_partitions topic;
        memcpy(&topic, (const uint8_t *)items + (size_t)i * sizeof(topic), sizeof(topic));
        for (int32_t p = 0; p < topic.partitions.count; p++)
            share_assignor_append(arena, set, topic.topic_id, topic.partitions.items[p]);
    }
}

static void *write_partitions(struct arena *arena, struct partition_set set, int32_t *count)
{
    topic_partitions *topics = modern_array(arena, partition_set_topics(&set), sizeof(*topics));
    int32_t *numbers = modern_array(arena, set.count, sizeof(*numbers));
    *count = 0;
    if (topics == NULL || numbers == NULL) return NULL;
    for (uint32_t i = 0; i < set.count; i++) {
        if (i == 0 || !uuid_equal(set.items[i].topic, set.items[i - 1].topic))
            topics[(*count)++] =
                (topic_partitions){.topic_id = set.items[i].topic, .partitions.items = numbers + i};
        numbers[i] = set.items[i].partition;
        topics[*count - 1].partitions.count++;
    }
    return topics;
}

static void read_target(struct arena *arena,
                        const struct modern_member *member,
                        struct partition_set *set)
{
    const target_value *target = modern_record_of_member(member, MODERN_TARGET);
    read_partitions(arena, target->topic_partitions.items, target->topic_partitions.count, set);
}

static struct partition_set assigned_partitions(struct arena *arena,
                                                const struct modern_member *member)
{
    const current_value *current = modern_record_of_member(member, MODERN_CURRENT);
    struct partition_set set = {0};
    read_partitions(arena, current->assigned_partitions.items, current->assigned_partitions.count,
                    &set);
    partition_set_sort(&set);
    return set;
}

/* ---- subscriptions: sets with partition 0 of each existing topic ----------------------------- */

static void read_subscription(const struct modern_group *group,
                              struct arena *arena,
                              const member_value *member,
                              struct partition_set *set)
{
    const struct image *image = group->groups->image;
    for (int32_t i = 0; image != NULL && i < member->subscribed_topic_names.count; i++) {
        const struct image_topic *topic =
            image_topic(image, member->subscribed_topic_names.items[i]);
        if (topic != NULL) share_assignor_append(arena, set, topic->id, 0);
    }
}

static struct partition_set member_subscription(struct arena *arena,
                                                const struct modern_member *member)
{
    struct partition_set set = {0};
    read_subscription(member->group, arena, modern_record_of_member(member, MODERN_MEMBER), &set);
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
static struct partition_set group_subscription(const struct modern_group *group,
                                               struct arena *arena,
                                               const struct modern_member *without,
                                               const member_value *with)
{
    struct partition_set set = {0};
    const member_value *last = with;
    if (with != NULL) read_subscription(group, arena, with, &set);
    list_foreach (link, &group->member_list) {
        const member_value *value = modern_record_of_member(modern_member_at(link), MODERN_MEMBER);
        if (modern_member_at(link) == without || same_subscription(value, last)) continue;
        read_subscription(group, arena, value, &set);
        last = value;
    }
    partition_set_sort(&set);
    return set;
}

static struct consumer_topics topics_by_name(const struct image *image,
                                             struct arena *arena,
                                             struct partition_set subscription)
{
    struct view *names = modern_array(arena, subscription.count, sizeof(*names));
    struct consumer_topics topics = {modern_array(arena, subscription.count, sizeof(void *)), 0};
    if (names == NULL || topics.items == NULL) return topics;
    for (uint32_t i = 0; i < subscription.count; i++)
        names[i] = image_topic_by_id(image, subscription.items[i].topic)->name;
    view_sort(names, subscription.count);
    for (; topics.count < subscription.count; topics.count++)
        topics.items[topics.count] = image_topic(image, names[topics.count]);
    return topics;
}

static struct partition_set assignable_partitions(const struct modern_group *group,
                                                  struct arena *arena)
{
    const partitions_value *state = modern_record_of_group(group, MODERN_TOPICS);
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

static int32_t read_epoch(const struct modern_group *group)
{
    return ((const group_value *)modern_record_of_group(group, MODERN_GROUP))->epoch;
}

static void read_member(struct modern_member *member)
{
    const member_value *metadata = modern_record_of_member(member, MODERN_MEMBER);
    const current_value *current = modern_record_of_member(member, MODERN_CURRENT);
    member->instance = VIEW_NULL;
    member->client_id = metadata->client_id;
    member->client_host = metadata->client_host;
    member->epoch = current->member_epoch;
    member->previous_epoch = current->previous_member_epoch;
}

static group_value next_epoch(const struct modern_group *group,
                              struct arena *arena,
                              const struct modern_member *without,
                              const member_value *with)
{
    group_value value = {.epoch = group->epoch + 1};
    struct consumer_topics topics = topics_by_name(group->groups->image, arena,
                                                   group_subscription(group, arena, without, with));
    if (!consumer_group_hash(group->groups, arena, &topics, &value.metadata_hash))
        arena->failed = true;
    return value;
}

static void put_next_epoch(const struct modern_member *leaving, struct step *step)
{
    group_value value = next_epoch(leaving->group, step->arena, leaving, NULL);
    modern_record_put(leaving->group, step, MODERN_GROUP, VIEW_NULL, &value);
}

/* ---- heartbeat ------------------------------------------------------------------------------- */

static bool validate(struct modern_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    if (!modern_stages_check_ids(h, VIEW_NULL, in->rack_id)) return false;
    if (in->member_epoch == 0 && in->subscribed_topic_names.count <= 0)
        return modern_stages_fail(h, KAFKA_INVALID_REQUEST,
                                  VIEW("SubscribedTopicNames must be set in first request."));
    if (in->member_epoch < CONSUMER_EPOCH_LEAVE)
        return modern_stages_fail(h, KAFKA_INVALID_REQUEST, VIEW("MemberEpoch is invalid."));
    return true;
}

static member_value updated_metadata(const struct modern_heartbeat *h, member_value value)
{
    const struct share_group_heartbeat_request *in = h->request;
    int32_t count = in->subscribed_topic_names.count, unique = 0;
    value.client_id = h->client_id;
    value.client_host = h->client_host;
    if (!in->rack_id.null) value.rack_id = in->rack_id;
    struct view *names = count < 0 ? NULL : modern_array(h->step->arena, count, sizeof(*names));
    if (names == NULL) return value;
    for (int32_t i = 0; i < count; i++)
        names[i] = in->subscribed_topic_names.items[i];
    view_sort(names, (uint32_t)count);
    for (int32_t i = 0; i < count; i++)
        if (unique == 0 || !view_equal(names[unique - 1], names[i])) names[unique++] = names[i];
    value.subscribed_topic_names.items = names;
    value.subscribed_topic_names.count = unique;
    return value;
}

/* Were partitions initialized since the target assignment of this epoch was computed? */
static bool has_unassigned_partitions(const struct modern_group *group, struct arena *arena)
{
    if (group->assignment_epoch < group->epoch) return false;
    struct partition_set assignable = assignable_partitions(group, arena), assigned = {0};
    list_foreach (link, &group->member_list)
        read_target(arena, modern_member_at(link), &assigned);
    partition_set_sort(&assigned);
    return !partition_set_covers(&assigned, &assignable);
}

static void update_member(struct modern_heartbeat *h)
{
    struct modern_group *group = h->group;
    const group_value *stored = modern_record_of_group(group, MODERN_GROUP);
    const member_value *old = h->member == NULL ? h->type->records[MODERN_MEMBER].initial
                                                : modern_record_of_member(h->member, MODERN_MEMBER);
    member_value value = updated_metadata(h, *old);
    bool changed = modern_record_update(h, MODERN_MEMBER, h->member_id, &value) &&
                   !same_subscription(&value, old);
    if (!changed && group->topics_checked == h->groups->topics_version) return;
    group_value next = next_epoch(group, h->step->arena, h->member, &value);
    if (changed || next.metadata_hash != stored->metadata_hash ||
        has_unassigned_partitions(group, h->step->arena))
        modern_record_put(group, h->step, MODERN_GROUP, VIEW_NULL, &next);
    else if (!h->step->arena->failed)
        group->topics_checked = h->groups->topics_version;
}

static void update(struct modern_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    struct share_group_heartbeat_response *out = h->response;
    h->group_id = in->group_id;
    h->member_id = out->member_id = in->member_id;
    h->member_epoch = out->member_epoch = in->member_epoch;
    if (!validate(h) || !modern_stages_find_group(h) || !modern_stages_check_member(h, true))
        return;
    if (in->member_epoch < 0)
        modern_group_remove(h->member, h->step, GROUP_EVENT_LEFT);
    else
        update_member(h);
}

static void assign(struct modern_heartbeat *h)
{
    struct arena *arena = h->step->arena;
    struct partition_set partitions = assignable_partitions(h->group, arena);
    struct share_assignee *members = modern_array(arena, h->group->members.count, sizeof(*members));
    uint32_t count = 0;
    if (members == NULL) return;
    list_foreach (link, &h->group->member_list) {
        members[count].topics = member_subscription(arena, modern_member_at(link));
        read_target(arena, modern_member_at(link), &members[count].previous);
        partition_set_sort(&members[count++].previous);
    }
    if (!share_assignor_run(arena, &partitions, members, count)) return;
    list_foreach (link, &h->group->member_list) {
        target_value value = {0};
        value.topic_partitions.items =
            write_partitions(arena, (members++)->target, &value.topic_partitions.count);
        modern_record_update(h, MODERN_TARGET, modern_member_at(link)->id, &value);
    }
    h->groups->work += count + partitions.count / 4;
    modern_record_put_assignment(h->group, h->step, h->group->epoch, h->step->wall_ms);
}

static void reconcile(struct modern_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    struct arena *arena = h->step->arena;
    bool behind = h->member->epoch != h->group->assignment_epoch;
    /* A deleted topic leaves the assignment while the new target assignment is still postponed. */
    bool postponed = h->group->assignment_epoch < h->group->epoch;
    if (!behind && !postponed && in->subscribed_topic_names.count < 0) return;
    struct partition_set subscription = member_subscription(arena, h->member);
    struct partition_set old = assigned_partitions(arena, h->member), target = {0}, next = {0};
    read_target(arena, h->member, &target);
    for (uint32_t i = 0; i < target.count; i++)
        if (partition_set_find(&subscription, target.items[i].topic, 0) != NULL)
            share_assignor_append(arena, &next, target.items[i].topic, target.items[i].partition);
    partition_set_sort(&next);
    h->assignment_changed = !partition_set_equal(&old, &next);
    if (!behind && !h->assignment_changed) return;
    current_value value = {
        .member_epoch = h->group->assignment_epoch,
        .previous_member_epoch = behind ? h->member->epoch : h->member->previous_epoch,
    };
    value.assigned_partitions.items =
        write_partitions(arena, next, &value.assigned_partitions.count);
    modern_record_update(h, MODERN_CURRENT, h->member_id, &value);
}

static void respond(struct modern_heartbeat *h)
{
    const struct share_group_heartbeat_request *in = h->request;
    struct share_group_heartbeat_response *out = h->response;
    struct arena *arena = h->step->arena;
    out->member_epoch = h->member->epoch;
    out->heartbeat_interval_ms = (int32_t)modern_group_number(h->group, &h->type->heartbeat);
    if (!h->assignment_changed && in->subscribed_topic_names.count < 0) return;
    out->assignment = arena_get(arena, sizeof(*out->assignment));
    if (out->assignment == NULL) return;
    out->assignment->topic_partitions.items = write_partitions(
        arena, assigned_partitions(arena, h->member), &out->assignment->topic_partitions.count);
}

static struct view state(const struct group *group)
{
    return group->modern->members.count == 0 ? VIEW("Empty") : VIEW("Stable");
}

static const group_value initial_group = {.epoch = CONSUMER_EPOCH_FIRST};
static const member_value initial_member = {.rack_id.null = true};
static const target_value initial_target;
static const current_value initial_current = {.previous_member_epoch = -1};

#define RECORD(name, initial)                                                                      \
    {                                                                                              \
        &wire_share_group_##name##_key, &wire_share_group_##name##_value, initial                  \
    }

const struct modern_type share_group_type = {
    .base.name = VIEW("share"),
    .base.member_count = modern_group_member_count,
    .base.epoch = modern_group_epoch,
    .base.state = state,
    .base.loaded = modern_group_loaded,
    .base.tombstones = modern_group_tombstones,
    .records[MODERN_GROUP] = RECORD(metadata, &initial_group),
    .records[MODERN_ASSIGNMENT] = RECORD(target_assignment_metadata, NULL),
    .records[MODERN_TOPICS] = RECORD(state_partition_metadata, NULL),
    .records[MODERN_MEMBER] = RECORD(member_metadata, &initial_member),
    .records[MODERN_TARGET] = RECORD(target_assignment_member, &initial_target),
    .records[MODERN_CURRENT] = RECORD(current_member_assignment, &initial_current),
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
    .read_epoch = read_epoch,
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
    const struct modern_group *group = modern_group_find(groups, &share_group_type, id);
    *out = (struct share_group_info){.epoch = CONSUMER_EPOCH_FIRST};
    out->other_type = group == NULL && groups_find(groups, id) != NULL;
    if (group == NULL) return false;
    out->epoch = group->epoch;
    out->member_count = group->members.count;
    out->partitions = modern_record_of_group(group, MODERN_TOPICS);
    out->partitions_applied_ms = group->topics_applied_ms;
    return true;
}

const struct image_topic **share_group_topics(const struct groups *groups,
                                              struct arena *arena,
                                              struct view id,
                                              uint32_t *count)
{
    const struct modern_group *group = modern_group_find(groups, &share_group_type, id);
    *count = 0;
    if (group == NULL) return NULL;
    struct consumer_topics topics =
        topics_by_name(groups->image, arena, group_subscription(group, arena, NULL, NULL));
    if (arena->failed) return NULL;
    *count = topics.count;
    return topics.items;
}

bool share_group_put_partitions(struct groups *groups,
                                struct step *step,
                                struct view id,
                                const partitions_value *value)
{
    const struct group *existing = groups_find(groups, id);
    struct modern_group group = {.type = &share_group_type, .id = id};
    assert(existing == NULL || group_type_of(existing) == &share_group_type.base);
    groups_begin(groups, step);
    modern_record_put(&group, step, MODERN_TOPICS, VIEW_NULL, value);
    return !step->arena->failed;
}

/* ---- ShareGroupDescribe ---------------------------------------------------------------------- */

static void describe_member(const struct modern_member *member,
                            struct arena *arena,
                            struct share_group_describe_response_member *out)
{
    const struct image *image = member->group->groups->image;
    const struct wire_message *message = &wire_share_group_member_metadata_value;
    const member_value *copy =
        modern_record_copy(arena, message, modern_record_of_member(member, MODERN_MEMBER));
    int32_t count;
    const topic_partitions *topics =
        write_partitions(arena, assigned_partitions(arena, member), &count);
    if (copy == NULL || !MODERN_RESERVE(arena, out->assignment.topic_partitions, count)) return;
    out->member_id = arena_copy(arena, member->id);
    out->member_epoch = member->epoch;
    out->rack_id = copy->rack_id;
    out->client_id = copy->client_id;
    out->client_host = copy->client_host;
    out->subscribed_topic_names.items = copy->subscribed_topic_names.items;
    out->subscribed_topic_names.count = copy->subscribed_topic_names.count;
    for (int32_t i = 0; image != NULL && i < count; i++) {
        const struct image_topic *topic = image_topic_by_id(image, topics[i].topic_id);
        if (topic == NULL) continue;
        struct share_group_describe_response_topic_partitions *item =
            &out->assignment.topic_partitions.items[out->assignment.topic_partitions.count++];
        item->topic_id = topic->id;
        item->topic_name = arena_copy(arena, topic->name);
        item->partitions.items = topics[i].partitions.items;
        item->partitions.count = topics[i].partitions.count;
    }
}

bool share_group_describe(const struct groups *groups,
                          struct arena *arena,
                          struct share_group_describe_response_described_group *out)
{
    const struct modern_group *group = modern_group_find(groups, &share_group_type, out->group_id);
    if (group == NULL) {
        out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
        out->error_message = group_missing_text(arena, out->group_id,
                                                groups_find(groups, out->group_id), VIEW("share"));
        return !arena->failed;
    }
    out->group_state = state(group->base);
    out->group_epoch = group->epoch;
    out->assignment_epoch = group->assignment_epoch;
    out->assignor_name = VIEW("simple");
    if (!MODERN_RESERVE(arena, out->members, group->members.count)) return false;
    list_foreach (link, &group->member_list)
        describe_member(modern_member_at(link), arena, &out->members.items[out->members.count++]);
    return !arena->failed;
}
