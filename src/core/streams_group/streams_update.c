/* streams_update.c - the first stage of StreamsGroupHeartbeat: validation, joining and leaving, the
 * member's metadata, the topology and the group epoch. False means that the heartbeat has failed.
 */
#include "base/sort.h"
#include "core/config.h"
#include "core/join.h"
#include "core/streams_group/streams_internal.h"

typedef struct streams_group_topology_value topology_value;
typedef struct streams_group_metadata_value_last_assignment_config assignment_config;

static const struct engine_setting initial_delay = {
    .name = "streams.initial.rebalance.delay.ms",
    .broker = "group.streams.initial.rebalance.delay.ms",
};

static bool invalid(struct engine_heartbeat *h, struct view message)
{
    return engine_heartbeat_fail(h, KAFKA_INVALID_REQUEST, message);
}

/* ---- validation ------------------------------------------------------------------------------ */

static bool validate_join(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    bool has_regex = false;
    if (in->rebalance_timeout_ms == -1)
        return invalid(h, VIEW("RebalanceTimeoutMs is required to join."));
    if (in->active_tasks.count != 0 || in->standby_tasks.count != 0 || in->warmup_tasks.count != 0)
        return invalid(h, VIEW("ActiveTasks, StandbyTasks and WarmupTasks must be empty to join."));
    if (in->topology == NULL) return invalid(h, VIEW("Topology is required to join."));
    if (in->topology->epoch < 0)
        return engine_heartbeat_fail(h, KAFKA_STREAMS_INVALID_TOPOLOGY,
                                     VIEW("The topology epoch must not be negative."));
    for (int32_t s = 0; s < in->topology->subtopologies.count; s++) {
        const struct streams_group_heartbeat_request_subtopology *sub =
            &in->topology->subtopologies.items[s];
        has_regex |= sub->source_topic_regex.count > 0;
        for (int32_t i = 0; i < sub->state_changelog_topics.count; i++)
            if (sub->state_changelog_topics.items[i].partitions != 0)
                return engine_heartbeat_fail(h, KAFKA_STREAMS_INVALID_TOPOLOGY,
                                             JOIN(h->step->arena, VIEW("Changelog topic "),
                                                  sub->state_changelog_topics.items[i].name,
                                                  VIEW(" must not set a partition count.")));
    }
    return !has_regex ||
           invalid(h, VIEW("Regular expressions for source topics are not supported."));
}

/* Tasks with an overlong id count several times, because they cost more to sort. */
static int64_t count_tasks(const struct streams_group_heartbeat_request_task_ids *items,
                           int32_t count)
{
    int64_t total = 0;
    for (int32_t i = 0; i < count; i++)
        total += (int64_t)items[i].partitions.count *
                 (1 + items[i].subtopology_id.size / (STREAMS_ID_BYTES_MAX + 1));
    return total;
}

static bool validate(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    int null_lists =
        (in->active_tasks.count < 0) + (in->standby_tasks.count < 0) + (in->warmup_tasks.count < 0);
    int64_t tasks = count_tasks(in->active_tasks.items, in->active_tasks.count) +
                    count_tasks(in->standby_tasks.items, in->standby_tasks.count) +
                    count_tasks(in->warmup_tasks.items, in->warmup_tasks.count);
    if (!engine_heartbeat_check_ids(h, in->instance_id, in->rack_id)) return false;
    if (tasks > STREAMS_TASKS_MAX || in->task_offsets.count > STREAMS_TASKS_MAX ||
        in->task_end_offsets.count > STREAMS_TASKS_MAX ||
        in->client_tags.count > STREAMS_TOPOLOGY_ITEMS_MAX)
        return invalid(h, VIEW("The request has too many tasks, task offsets or client tags."));
    if (in->member_epoch == 0) return validate_join(h);
    if (in->member_epoch < ENGINE_EPOCH_LEAVE_STATIC)
        return invalid(h, VIEW("MemberEpoch must be at least -2."));
    if (in->member_epoch == ENGINE_EPOCH_LEAVE_STATIC && in->instance_id.null)
        return invalid(h, VIEW("InstanceId can't be null."));
    if (null_lists == 1 || null_lists == 2)
        return invalid(h, VIEW("Either all or none of the three task lists must be null."));
    return in->topology == NULL || invalid(h, VIEW("Topology can only be sent to join."));
}

static bool validate_offsets(struct engine_heartbeat *h,
                             const struct streams_group_heartbeat_request_task_offset *items,
                             int32_t count)
{
    struct streams_tasks tasks = {.arena = h->step->arena};
    for (int32_t i = 0; i < count; i++)
        streams_tasks_add(&tasks, (struct streams_task){.subtopology = items[i].subtopology_id,
                                                        .partition = items[i].partition});
    streams_tasks_sort(&tasks);
    return (int32_t)tasks.count >= count || invalid(h, VIEW("The task offsets list a task twice."));
}

static bool validate_tasks(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    struct streams_tasks tasks = {.arena = h->step->arena};
    TASKS_READ(&tasks, TASK_OWNED, in);
    if (tasks.count > 0 && !streams_group_configure(h)) return false;
    for (uint32_t i = 0; i < tasks.count && h->topology->ready; i++) {
        const struct streams_task *task = &tasks.items[i];
        if (streams_topology_task(h->topology, task->subtopology, task->partition) < 0)
            return invalid(h, JOIN(tasks.arena, VIEW("Task "), task->subtopology, VIEW("_"),
                                   join_number(tasks.arena, task->partition),
                                   VIEW(" does not exist in the topology.")));
    }
    return validate_offsets(h, in->task_offsets.items, in->task_offsets.count) &&
           validate_offsets(h, in->task_end_offsets.items, in->task_end_offsets.count);
}

/* ---- the member ------------------------------------------------------------------------------ */

static struct engine_member *find_instance(const struct engine_heartbeat *h, struct view instance)
{
    if (h->member != NULL && view_equal(h->member->base.instance, instance)) return h->member;
    list_foreach (link, &h->group->base.member_list)
        if (view_equal(engine_member_at(link)->base.instance, instance))
            return engine_member_at(link);
    return NULL;
}

/* Sets h->member to the instance's member, whose id differs if the request replaces it. */
static bool check_instance(struct engine_heartbeat *h, struct view instance)
{
    struct engine_member *owner = find_instance(h, instance);
    if (owner == NULL)
        return h->member_epoch == 0 || engine_heartbeat_fail(h, KAFKA_UNKNOWN_MEMBER_ID,
                                                             VIEW("The instance id is unknown."));
    if (owner != h->member && (h->member_epoch != 0 || h->member != NULL))
        return engine_heartbeat_fail(h, KAFKA_FENCED_INSTANCE_ID,
                                     VIEW("The instance id belongs to another member."));
    /* At epoch 0 its previous join failed before the last stage. A member may repeat its own. */
    if (h->member_epoch == 0 && owner->base.epoch > 0 && owner != h->member)
        return engine_heartbeat_fail(h, KAFKA_UNRELEASED_INSTANCE_ID,
                                     JOIN(h->step->arena, VIEW("Instance id "), instance,
                                          VIEW(" is still used by member "), owner->base.id,
                                          VIEW(".")));
    h->member = owner;
    return true;
}

static bool find_member(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    bool owns_only_assigned = false;
    if (!in->instance_id.null && !check_instance(h, in->instance_id)) return false;
    if (h->member != NULL && h->member->base.epoch != in->member_epoch &&
        in->active_tasks.count >= 0) {
        struct streams_tasks tasks = streams_tasks_reported(h);
        owns_only_assigned = streams_tasks_within(&tasks, TASK_OWNED, TASK_ASSIGNED);
    }
    return engine_heartbeat_check_member(h, owns_only_assigned);
}

/* A static member keeps its assigned tasks until it returns or its session expires. */
static void leave_temporarily(struct engine_heartbeat *h)
{
    streams_current value =
        *(const streams_current *)engine_record_of_member(h->member, ENGINE_CURRENT);
    struct streams_tasks tasks = streams_tasks_reported(h);
    for (uint32_t i = 0; i < tasks.count; i++) {
        tasks.items[i].epoch = 0;
        tasks.items[i].roles[TASK_PENDING] = 0;
    }
    value.member_epoch = ENGINE_EPOCH_LEAVE_STATIC;
    streams_tasks_write_current(&tasks, &value);
    engine_record_update(h, ENGINE_CURRENT, h->member_id, &value);
}

static void replace_member(struct engine_heartbeat *h, const streams_member *metadata)
{
    streams_current current =
        *(const streams_current *)engine_record_of_member(h->member, ENGINE_CURRENT);
    current.member_epoch = current.previous_member_epoch = 0;
    h->member->removal = GROUP_EVENT_REPLACED;
    engine_record_delete_member(h->member, h->step);
    engine_record_put(h->group, h->step, ENGINE_MEMBER, h->member_id, metadata);
    engine_record_put(h->group, h->step, ENGINE_TARGET, h->member_id,
                      engine_record_of_member(h->member, ENGINE_TARGET));
    engine_record_put(h->group, h->step, ENGINE_CURRENT, h->member_id, &current);
}

static int compare_tags(const void *left, const void *right)
{
    const struct streams_group_member_metadata_value_key_value *a = left, *b = right;
    int order = view_compare(a->key, b->key);
    return order != 0 ? order : view_compare(a->value, b->value);
}

static void update_tags(struct arena *arena, const streams_request *in, streams_member *value)
{
    value->client_tags.count = 0;
    if (!GROUP_RESERVE(arena, value->client_tags, in->client_tags.count)) return;
    struct streams_group_member_metadata_value_key_value *tags = value->client_tags.items;
    for (int32_t i = 0; i < in->client_tags.count; i++) {
        tags[i].key = in->client_tags.items[i].key;
        tags[i].value = in->client_tags.items[i].value;
    }
    sort_items(tags, (size_t)in->client_tags.count, sizeof(*tags), compare_tags);
    for (int32_t i = 0; i < in->client_tags.count; i++) /* Kafka cannot load duplicate keys. */
        if (i == 0 || !view_equal(tags[i].key, tags[i - 1].key))
            tags[value->client_tags.count++] = tags[i];
}

static streams_member updated_metadata(const struct engine_heartbeat *h, streams_member value)
{
    const streams_request *in = h->request;
    value.client_id = h->client_id;
    value.client_host = h->client_host;
    if (!in->instance_id.null) value.instance_id = in->instance_id;
    if (!in->rack_id.null || in->member_epoch == 0) value.rack_id = in->rack_id;
    if (!in->process_id.null) value.process_id = in->process_id;
    if (in->rebalance_timeout_ms != -1) value.rebalance_timeout_ms = in->rebalance_timeout_ms;
    if (in->topology != NULL) value.topology_epoch = in->topology->epoch;
    if (in->client_tags.count >= 0) update_tags(h->step->arena, in, &value);
    if (in->member_epoch == 0) value.user_endpoint = NULL;
    if (in->user_endpoint == NULL) return value;
    value.user_endpoint = step_get(h->step, sizeof(*value.user_endpoint));
    if (value.user_endpoint == NULL) return value;
    value.user_endpoint->host = in->user_endpoint->host;
    value.user_endpoint->port = in->user_endpoint->port;
    return value;
}

static bool same_endpoint(const streams_member *a, const streams_member *b)
{
    if (a->user_endpoint == NULL || b->user_endpoint == NULL)
        return a->user_endpoint == b->user_endpoint;
    return a->user_endpoint->port == b->user_endpoint->port &&
           view_equal(a->user_endpoint->host, b->user_endpoint->host);
}

/* The encoding of the fields that an assignor may use. */
static struct view assignor_input(struct arena *arena, const streams_member *of)
{
    streams_member value = {.topology_epoch = of->topology_epoch,
                            .rack_id = of->rack_id,
                            .process_id = of->process_id,
                            .client_tags = of->client_tags};
    return engine_record_encode(arena, &wire_streams_group_member_metadata_value, &value);
}

/* Returns whether the change needs a new assignment. */
static bool update_member(struct engine_heartbeat *h)
{
    const streams_member *old = h->member == NULL
                                    ? h->type->records[ENGINE_MEMBER].initial
                                    : engine_record_of_member(h->member, ENGINE_MEMBER);
    streams_member value = updated_metadata(h, *old);
    if (h->member != NULL && !view_equal(h->member->base.id, h->member_id))
        replace_member(h, &value);
    else if (!engine_record_update(h, ENGINE_MEMBER, h->member_id, &value))
        return false;
    h->endpoint_changed = !same_endpoint(old, &value);
    return h->member == NULL || value.instance_id.null ||
           !view_equal(assignor_input(h->step->arena, old), assignor_input(h->step->arena, &value));
}

/* ---- the group ------------------------------------------------------------------------------- */

_Static_assert(sizeof(topology_value) == sizeof(struct streams_group_heartbeat_request_topology),
               "same layout");
_Static_assert(sizeof(streams_subtopology) ==
                   sizeof(struct streams_group_heartbeat_request_subtopology),
               "same layout");
_Static_assert(sizeof(struct streams_group_topology_value_topic_info) ==
                   sizeof(struct streams_group_heartbeat_request_topic_info),
               "same layout");

static bool update_topology(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    const topology_value *stored = engine_record_of_group(h->group, ENGINE_TOPICS);
    struct arena *arena = h->step->arena;
    if (in->topology == NULL) return true;
    if (stored != NULL && in->topology->epoch < stored->epoch) return true;
    const topology_value *value =
        engine_record_copy(arena, &wire_streams_group_topology_value, in->topology);
    if (value == NULL) return invalid(h, VIEW("The topology cannot be stored."));
    if (stored != NULL)
        return streams_canonical_equal(arena, stored, value) ||
               engine_heartbeat_fail(
                   h,
                   value->epoch == stored->epoch ? KAFKA_STREAMS_INVALID_TOPOLOGY_EPOCH
                                                 : KAFKA_INVALID_REQUEST,
                   VIEW(
                       "Topology updates are not supported. Delete the group or use another application.id."));
    engine_record_put(h->group, h->step, ENGINE_TOPICS, VIEW_NULL, value);
    h->topology = streams_topology_configure(h->groups, arena, value);
    return h->topology != NULL && streams_group_configure(h);
}

/* `out` has room for two. Returns how many it has. */
static int32_t assignment_configs(const struct engine_heartbeat *h, assignment_config *out)
{
    struct view rest = config_list(engine_group_text(h->group, &streams_group_required_tags)), tag;
    out[0].key = VIEW("num.standby.replicas");
    out[0].value =
        join_number(h->step->arena, engine_group_number(h->group, &streams_group_standby_replicas));
    out[1].key = VIEW("rack.aware.assignment.tags");
    uint8_t *text = rest.size == 0 ? NULL : arena_take(h->step->arena, rest.size);
    for (uint32_t size = 0; text != NULL && config_list_next(&rest, &tag);) {
        if (size > 0) text[size++] = ',';
        if (tag.size > 0) memcpy(text + size, tag.data, tag.size);
        size += tag.size;
        out[1].value = view_of(text, size);
    }
    return out[1].value.size > 0 ? 2 : 1;
}

static bool same_configs(const streams_metadata *stored,
                         const assignment_config *configs,
                         int32_t count)
{
    int32_t found = 0;
    for (int32_t i = 0; i < stored->last_assignment_configs.count; i++) {
        const assignment_config *old = &stored->last_assignment_configs.items[i];
        for (int32_t k = 0; k < count; k++)
            found +=
                view_equal(old->key, configs[k].key) && view_equal(old->value, configs[k].value);
    }
    return found == count && stored->last_assignment_configs.count == count;
}

static void update_epoch(struct engine_heartbeat *h, bool member_changed)
{
    const streams_metadata *stored = engine_record_of_group(h->group, ENGINE_GROUP);
    streams_metadata next = *stored;
    assignment_config configs[2] = {0};
    if (h->group->topics_checked != h->groups->topics_version) {
        if (!streams_group_configure(h)) return;
        next.metadata_hash = h->topology->hash;
        next.validated_topology_epoch = h->topology->ready ? h->topology->value->epoch : -1;
    }
    next.epoch = engine_group_next_epoch(h->group);
    next.last_assignment_configs.items = configs;
    next.last_assignment_configs.count = assignment_configs(h, configs);
    if (member_changed || next.metadata_hash != stored->metadata_hash ||
        next.validated_topology_epoch != stored->validated_topology_epoch ||
        !same_configs(stored, configs, next.last_assignment_configs.count))
        engine_record_put(h->group, h->step, ENGINE_GROUP, VIEW_NULL, &next);
    else if (next.validated_topology_epoch >= 0) /* Otherwise every response needs the problem. */
        h->group->topics_checked = h->groups->topics_version;
}

static void note_shutdown(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    if (in->shutdown_application && streams_group_of(h->group)->shutdown_member.null &&
        !group_text_set(h->groups->mem, &streams_group_of(h->group)->shutdown_member, h->member_id))
        h->step->arena->failed = true;
}

void streams_update(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    streams_response *out = h->response;
    h->group_id = in->group_id;
    h->member_id = out->member_id = in->member_id;
    h->member_epoch = out->member_epoch = in->member_epoch;
    if (!validate(h) || !engine_heartbeat_find_group(h) || !find_member(h)) return;
    if (in->member_epoch < 0) {
        note_shutdown(h);
        if (in->member_epoch == ENGINE_EPOCH_LEAVE)
            (void)engine_member_remove(&h->member->base, h->step, GROUP_EVENT_LEFT);
        else
            leave_temporarily(h);
        return;
    }
    h->first_member = h->group->base.members.count == 0;
    bool member_changed = update_member(h);
    if (update_topology(h) && validate_tasks(h)) update_epoch(h, member_changed);
}

/* They are kept as a request that has nothing else. A null list leaves the previous one. */
static void store_task_offsets(struct engine_heartbeat *h)
{
    const struct wire_message *message = &wire_streams_group_heartbeat_request;
    const streams_request *in = h->request, *old = streams_member_of(h->member)->task_offsets.value;
    struct arena *arena = h->step->arena;
    if (in->task_offsets.count < 0 && in->task_end_offsets.count < 0) return;
    streams_request kept = old != NULL ? *old : (streams_request){.member_epoch = 0};
    if (in->task_offsets.count >= 0) kept.task_offsets = in->task_offsets;
    if (in->task_end_offsets.count >= 0) kept.task_end_offsets = in->task_end_offsets;
    if (engine_record_store(&streams_member_of(h->member)->task_offsets, h->groups->mem, arena,
                            message, engine_record_encode(arena, message, &kept)) != GROUPS_OK)
        arena->failed = true;
}

void streams_update_applied(struct engine_heartbeat *h)
{
    if (h->first_member)
        streams_group_of(h->group)->delayed_until_ms =
            h->step->now_ms + engine_group_number(h->group, &initial_delay);
    store_task_offsets(h);
    note_shutdown(h);
}
