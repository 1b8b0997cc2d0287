/* streams_respond.c - the last stage of StreamsGroupHeartbeat: the response. */
#include "core/config.h"
#include "core/join.h"
#include "core/streams_group/streams_internal.h"

#define STATUS_NAME_MAX 1024u /* Of a name quoted in a status, whose detail is a string. */

static const struct engine_setting offset_interval = {
    .name = "streams.task.offset.interval.ms",
    .broker = "group.streams.task.offset.interval.ms",
    .min = "group.streams.min.task.offset.interval.ms",
};
static const struct engine_setting recovery_lag = {
    .name = "streams.acceptable.recovery.lag",
    .broker = "group.streams.acceptable.recovery.lag",
};

/* ---- statuses -------------------------------------------------------------------------------- */

static struct view shortened(struct view name)
{
    return view_of(name.data, MIN(name.size, STATUS_NAME_MAX));
}

static void add_status(streams_response *out, enum streams_status code, struct view detail)
{
    assert(out->status.count < STREAMS_STATUS_COUNT);
    out->status.items[out->status.count].status_code = (int8_t)code;
    out->status.items[out->status.count++].status_detail = detail;
}

static struct view missing_tags(const struct engine_heartbeat *h, const streams_member *member)
{
    struct view rest = config_list(engine_group_text(h->group, &streams_group_required_tags));
    struct view tag, missing = VIEW_EMPTY;
    struct names keys;
    if (rest.size == 0 ||
        !names_init(&keys, h->step->arena, (uint32_t)member->client_tags.count, h->groups->seed))
        return missing;
    for (int32_t i = 0; i < member->client_tags.count; i++)
        (void)names_see(&keys, member->client_tags.items[i].key);
    while (missing.size < STATUS_NAME_MAX && config_list_next(&rest, &tag)) {
        if (names_seen(&keys, tag) == 0)
            missing =
                JOIN(h->step->arena, missing, missing.size > 0 ? VIEW(", ") : VIEW_EMPTY, tag);
    }
    return shortened(missing);
}

static void add_statuses(const struct engine_heartbeat *h, const streams_member *member)
{
    const struct engine_group *group = h->group;
    const struct streams_group_topology_value *topology =
        engine_record_of_group(group, ENGINE_TOPICS);
    struct arena *arena = h->step->arena;
    streams_response *out = h->response;
    if (!GROUP_RESERVE(arena, out->status, STREAMS_STATUS_COUNT)) return;
    if (member->topology_epoch < topology->epoch)
        add_status(out, STREAMS_STALE_TOPOLOGY,
                   JOIN(arena, VIEW("The member has topology epoch "),
                        join_number(arena, member->topology_epoch), VIEW(", but the group has "),
                        join_number(arena, topology->epoch), VIEW(".")));
    if (h->step->now_ms < streams_group_of(group)->delayed_until_ms)
        add_status(out, STREAMS_ASSIGNMENT_DELAYED,
                   VIEW("The assignment waits for the initial rebalance delay."));
    else if (group->assignment_epoch < group->base.epoch)
        add_status(out, STREAMS_ASSIGNMENT_DELAYED,
                   VIEW("The assignment waits for the assignment interval."));
    if (h->topology != NULL && !h->topology->ready)
        add_status(out, h->topology->status, h->topology->problem);
    if (!streams_group_of(group)->shutdown_member.null)
        add_status(out, STREAMS_SHUTDOWN_APPLICATION,
                   JOIN(arena, VIEW("Member "), shortened(streams_group_of(group)->shutdown_member),
                        VIEW(" requested the shutdown of the application.")));
    struct view tags = h->step->caller.version >= 1 ? missing_tags(h, member) : VIEW_EMPTY;
    if (tags.size > 0)
        add_status(
            out, STREAMS_MISSING_CLIENT_TAGS,
            JOIN(arena,
                 VIEW("The member lacks client tags of streams.rack.aware.assignment.tags: "),
                 tags));
}

/* ---- endpoints, for interactive queries ------------------------------------------------------ */

_Static_assert(sizeof(struct streams_group_heartbeat_response_topic_partition) ==
                   sizeof(struct streams_group_heartbeat_response_task_ids),
               "same layout");

/* Add the input partitions of a task, as rows with the topic in place of the subtopology. */
static void add_inputs(const struct streams_topology *topology,
                       struct streams_task task,
                       struct streams_tasks *partitions)
{
    uint32_t index = names_place(&topology->subtopology_ids, task.subtopology);
    if (index == NAMES_NONE) return;
    const streams_subtopology *sub = &topology->value->subtopologies.items[index];
    for (int32_t i = 0; !(task.subtopology = streams_topology_input(sub, i)).null; i++)
        if (task.partition < streams_topology_topic(topology, task.subtopology)->existing)
            streams_tasks_add(partitions, task);
}

static void add_endpoints(struct engine_heartbeat *h)
{
    streams_response *out = h->response;
    struct arena *arena = h->step->arena;
    struct streams_tasks tasks = {.arena = arena}, partitions = {.arena = arena};
    if (!streams_group_configure(h) ||
        !GROUP_RESERVE(arena, out->partitions_by_user_endpoint, h->group->base.members.count))
        return;
    out->partitions_by_user_endpoint.count = 0;
    list_foreach (link, &h->group->base.member_list) {
        const streams_member *member =
            engine_record_of_member(engine_member_at(link), ENGINE_MEMBER);
        if (member->user_endpoint == NULL) continue;
        tasks.count = partitions.count = 0;
        streams_tasks_read_current(&tasks, engine_member_at(link));
        for (uint32_t i = 0; i < tasks.count; i++)
            add_inputs(h->topology, tasks.items[i], &partitions);
        streams_tasks_sort(&partitions);
        h->groups->work += partitions.count / 4;
        struct streams_group_heartbeat_response_endpoint_to_partitions *item =
            &out->partitions_by_user_endpoint.items[out->partitions_by_user_endpoint.count++];
        item->user_endpoint.host = arena_copy(arena, member->user_endpoint->host);
        item->user_endpoint.port = member->user_endpoint->port;
        TASKS_WRITE_LIST(&partitions, TASK_ASSIGNED, ROLE_ACTIVE, item->active_partitions);
        TASKS_WRITE_LIST(&partitions, TASK_ASSIGNED, ROLE_REPLICA, item->standby_partitions);
    }
}

/* ---- the response ---------------------------------------------------------------------------- */

/* A member that reports other tasks may have missed a response, so it gets its assignment again. */
static void add_assignment(const struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    streams_response *out = h->response;
    if (!h->assignment_changed && in->active_tasks.count < 0) return;
    struct streams_tasks tasks = streams_tasks_reported(h);
    if (h->assignment_changed || in->member_epoch == 0 ||
        !streams_tasks_within(&tasks, TASK_ASSIGNED, TASK_OWNED) ||
        !streams_tasks_within(&tasks, TASK_OWNED, TASK_ASSIGNED))
        TASKS_WRITE(&tasks, TASK_ASSIGNED, out);
}

void streams_respond(struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    const streams_member *member = engine_record_of_member(h->member, ENGINE_MEMBER);
    streams_response *out = h->response;
    struct engine_group *group = h->group;
    if (h->endpoint_changed || (h->assignment_changed && member->user_endpoint != NULL))
        streams_group_of(group)->endpoint_epoch =
            streams_group_of(group)->endpoint_epoch % INT32_MAX + 1;
    out->member_epoch = h->member->base.epoch;
    out->heartbeat_interval_ms = (int32_t)engine_group_number(group, &h->type->heartbeat);
    out->task_offset_interval_ms = (int32_t)engine_group_number(group, &offset_interval);
    out->acceptable_recovery_lag = engine_group_number(group, &recovery_lag);
    out->endpoint_information_epoch = streams_group_of(group)->endpoint_epoch;
    add_assignment(h);
    add_statuses(h, member);
    if (in->endpoint_information_epoch != streams_group_of(group)->endpoint_epoch) add_endpoints(h);
}
