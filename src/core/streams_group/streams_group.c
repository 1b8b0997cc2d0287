/* streams_group.c - the operations of the streams group type; see streams_group.h. */
#include "core/group/offsets.h"
#include "core/streams_group/streams_internal.h"
#include "gen/offset_commit_request.h"
#include "gen/streams_group_current_member_assignment_key.h"
#include "gen/streams_group_member_metadata_key.h"
#include "gen/streams_group_metadata_key.h"
#include "gen/streams_group_target_assignment_member_key.h"
#include "gen/streams_group_target_assignment_metadata_key.h"
#include "gen/streams_group_target_assignment_metadata_value.h"
#include "gen/streams_group_topology_key.h"

const struct engine_setting streams_group_standby_replicas = {
    .name = "streams.num.standby.replicas",
    .broker = "group.streams.num.standby.replicas",
    .max = "group.streams.max.standby.replicas",
};
const struct engine_setting streams_group_required_tags = {
    .name = "streams.rack.aware.assignment.tags",
    .broker = "group.streams.rack.aware.assignment.tags",
};

int streams_group_compare_keys(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

bool streams_group_configure(struct engine_heartbeat *h)
{
    const void *stored = engine_record_of_group(h->group, ENGINE_TOPICS);
    if (h->topology == NULL && stored == NULL)
        return engine_heartbeat_fail(h, KAFKA_FENCED_MEMBER_EPOCH,
                                     VIEW("The group has no topology. The member must rejoin."));
    if (h->topology == NULL)
        h->topology = streams_topology_configure(h->groups, h->step->arena, stored);
    if (h->topology == NULL) return false;
    h->groups->work += h->topology->topic_names.size / 4;
    return !h->topology->invalid ||
           engine_heartbeat_fail(h, KAFKA_STREAMS_INVALID_TOPOLOGY, h->topology->problem);
}

static void init(struct group *base)
{
    engine_group_init(base);
    streams_group_of(engine_group_of(base))->shutdown_member = VIEW_NULL;
}

/* A shutdown request ends with the last member. */
static void release_member(struct engine_member *member)
{
    struct mem *mem = member->base.group->groups->mem;
    engine_record_free(&streams_member_of(member)->task_offsets, mem);
    if (member->base.group->members.count == 0)
        group_text_free(mem, &streams_group_of(member->group)->shutdown_member);
}

static void read_member(struct engine_member *member)
{
    const streams_member *metadata = engine_record_of_member(member, ENGINE_MEMBER);
    const streams_current *current = engine_record_of_member(member, ENGINE_CURRENT);
    member->base.instance = metadata->instance_id;
    member->base.client_id = metadata->client_id;
    member->base.client_host = metadata->client_host;
    member->base.rebalance_ms = metadata->rebalance_timeout_ms;
    member->base.epoch = current->member_epoch;
    member->previous_epoch = current->previous_member_epoch;
    member->revoking = current->state == STREAMS_UNREVOKED && current->member_epoch > 0;
}

static bool is_stable(const struct engine_member *member)
{
    const streams_current *current = engine_record_of_member(member, ENGINE_CURRENT);
    return current->state == STREAMS_STABLE;
}

static struct view state(const struct group *base)
{
    const struct engine_group *group = engine_group_of(base);
    const streams_metadata *metadata = engine_record_of_group(group, ENGINE_GROUP);
    const struct streams_group_topology_value *topology =
        engine_record_of_group(group, ENGINE_TOPICS);
    bool ready = topology != NULL && topology->epoch == metadata->validated_topology_epoch;
    return base->members.count > 0 && !ready ? VIEW("NotReady")
                                             : engine_group_state(group, is_stable);
}

static bool subscribed(const struct group *group, struct view topic)
{
    const struct streams_group_topology_value *topology =
        engine_record_of_group(engine_group_of(group), ENGINE_TOPICS);
    if (group->members.count == 0 || topology == NULL) return false;
    for (int32_t s = 0; s < topology->subtopologies.count; s++)
        if (streams_topology_reads(&topology->subtopologies.items[s], topic)) return true;
    return false;
}

/* Does the list have the task, assigned at task->epoch or before? */
static bool listed_since(const struct streams_group_current_member_assignment_value_task_ids *items,
                         int32_t count,
                         const struct streams_task *task)
{
    for (int32_t i = 0; i < count; i++) {
        if (!view_equal(items[i].subtopology_id, task->subtopology) ||
            items[i].assignment_epochs.count != items[i].partitions.count)
            continue;
        for (int32_t p = 0; p < items[i].partitions.count; p++)
            if (items[i].partitions.items[p] == task->partition)
                return items[i].assignment_epochs.items[p] <= task->epoch;
    }
    return false;
}

static bool owned_since(const struct engine_member *member,
                        const struct offsets_put *put,
                        int32_t epoch)
{
    const streams_current *current = engine_record_of_member(member, ENGINE_CURRENT);
    const struct streams_group_topology_value *topology =
        engine_record_of_group(member->group, ENGINE_TOPICS);
    for (int32_t s = 0; topology != NULL && s < topology->subtopologies.count; s++) {
        const streams_subtopology *sub = &topology->subtopologies.items[s];
        struct streams_task task = {.subtopology = sub->subtopology_id,
                                    .partition = put->in->partition_index,
                                    .epoch = epoch};
        if (streams_topology_reads(sub, put->topic) &&
            (listed_since(current->active_tasks.items, current->active_tasks.count, &task) ||
             listed_since(current->active_tasks_pending_revocation.items,
                          current->active_tasks_pending_revocation.count, &task)))
            return true;
    }
    return false;
}

static const streams_metadata initial_group = {
    .epoch = ENGINE_EPOCH_FIRST,
    .validated_topology_epoch = -1,
    .stored_description_topology_epoch = -1,
    .failed_description_topology_epoch = -1,
};
static const streams_member initial_member = {.instance_id.null = true,
                                              .rack_id.null = true,
                                              .rebalance_timeout_ms = -1,
                                              .topology_epoch = -1};
static const streams_target initial_target;
static const streams_current initial_current = {.previous_member_epoch = -1,
                                                .state = STREAMS_STABLE};

#define RECORD(name, initial)                                                                      \
    {&wire_streams_group_##name##_key, &wire_streams_group_##name##_value, initial}

const struct engine_type streams_group_type = {
    .base.name = VIEW("streams"),
    ENGINE_OPERATIONS,
    .base.init = init,
    .base.clear = engine_group_clear,
    .base.tombstones = engine_group_tombstones,
    .base.state = state,
    .base.session_ms = engine_member_session_ms,
    .base.remove = engine_member_remove,
    .base.subscribed = subscribed,
    .member_bytes = sizeof(struct streams_group_member),
    .records[ENGINE_GROUP] = RECORD(metadata, &initial_group),
    .records[ENGINE_ASSIGNMENT] = RECORD(target_assignment_metadata, NULL),
    .records[ENGINE_TOPICS] = RECORD(topology, NULL),
    .records[ENGINE_MEMBER] = RECORD(member_metadata, &initial_member),
    .records[ENGINE_TARGET] = RECORD(target_assignment_member, &initial_target),
    .records[ENGINE_CURRENT] = RECORD(current_member_assignment, &initial_current),
    .session.name = "streams.session.timeout.ms",
    .session.broker = "group.streams.session.timeout.ms",
    .session.min = "group.streams.min.session.timeout.ms",
    .session.max = "group.streams.max.session.timeout.ms",
    .heartbeat.name = "streams.heartbeat.interval.ms",
    .heartbeat.broker = "group.streams.heartbeat.interval.ms",
    .heartbeat.min = "group.streams.min.heartbeat.interval.ms",
    .heartbeat.max = "group.streams.max.heartbeat.interval.ms",
    .assignment_interval.name = "streams.assignment.interval.ms",
    .assignment_interval.broker = "group.streams.assignment.interval.ms",
    .assignment_interval.min = "group.streams.min.assignment.interval.ms",
    .assignment_interval.max = "group.streams.max.assignment.interval.ms",
    .max_size_setting = "group.streams.max.size",
    .replaces_classic = true,
    .owned_since = owned_since,
    .read_member = read_member,
    .release_member = release_member,
    .update = streams_update,
    .updated = streams_update_applied,
    .assign = streams_assign,
    .reconcile = streams_reconcile,
    .respond = streams_respond,
};
