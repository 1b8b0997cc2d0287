/* streams_describe.c - StreamsGroupDescribe. The response is built from copies of the records,
 * because it is sent after later steps. */
#include "core/streams_group/streams_internal.h"
#include "gen/streams_group_describe_response.h"

typedef struct streams_group_describe_response_topic_info described_topic;

/* Copy an array to one whose items have the same fields under another type name. */
#define COPY_ARRAY(arena, to, from)                                                                \
    do {                                                                                           \
        _Static_assert(sizeof(*(to).items) == sizeof(*(from).items), "same layout");               \
        (to).items =                                                                               \
            copy_items(arena, (from).items, (from).count, sizeof(*(to).items), &(to).count);       \
    } while (0)

static void *copy_items(struct arena *arena,
                        const void *items,
                        int32_t count,
                        size_t item_bytes,
                        int32_t *copied)
{
    void *copy = group_array(arena, count, item_bytes);
    if (copy == NULL || count <= 0) return NULL;
    *copied = count;
    return memcpy(copy, items, (size_t)count * item_bytes);
}

static void finish_topics(const struct streams_topology *topology,
                          described_topic *topics,
                          int32_t count)
{
    for (int32_t i = 0; topology->ready && i < count; i++)
        topics[i].partitions = streams_topology_topic(topology, topics[i].name)->wanted;
}

static void describe_topology(const struct streams_topology *topology,
                              struct streams_group_describe_response_topology *out)
{
    struct arena *arena = topology->arena;
    int32_t count = topology->value->subtopologies.count;
    if (!GROUP_RESERVE(arena, out->subtopologies, count)) return;
    out->epoch = topology->value->epoch;
    out->subtopologies.count = count;
    for (int32_t s = 0; s < count; s++) {
        const streams_subtopology *from = &topology->value->subtopologies.items[s];
        struct streams_group_describe_response_subtopology *to = &out->subtopologies.items[s];
        to->subtopology_id = from->subtopology_id;
        COPY_ARRAY(arena, to->source_topics, from->source_topics);
        COPY_ARRAY(arena, to->repartition_sink_topics, from->repartition_sink_topics);
        COPY_ARRAY(arena, to->repartition_source_topics, from->repartition_source_topics);
        COPY_ARRAY(arena, to->state_changelog_topics, from->state_changelog_topics);
        finish_topics(topology, to->repartition_source_topics.items,
                      to->repartition_source_topics.count);
        finish_topics(topology, to->state_changelog_topics.items, to->state_changelog_topics.count);
    }
}

static void describe_member(const struct engine_member *member,
                            struct arena *arena,
                            struct streams_group_describe_response_member *out)
{
    const streams_member *from =
        engine_record_copy(arena, &wire_streams_group_member_metadata_value,
                           engine_record_of_member(member, ENGINE_MEMBER));
    const streams_request *offsets =
        engine_record_copy(arena, &wire_streams_group_heartbeat_request,
                           streams_member_of(member)->task_offsets.value);
    const streams_target *target = engine_record_of_member(member, ENGINE_TARGET);
    struct streams_tasks tasks = {.arena = arena};
    if (from == NULL) return;
    out->member_id = arena_copy(arena, member->base.id);
    out->member_epoch = member->base.epoch;
    out->instance_id = from->instance_id;
    out->rack_id = from->rack_id;
    out->client_id = from->client_id;
    out->client_host = from->client_host;
    out->topology_epoch = from->topology_epoch;
    out->process_id = from->process_id;
    COPY_ARRAY(arena, out->client_tags, from->client_tags);
    if (offsets != NULL) {
        COPY_ARRAY(arena, out->task_offsets, offsets->task_offsets);
        COPY_ARRAY(arena, out->task_end_offsets, offsets->task_end_offsets);
    }
    streams_tasks_read_current(&tasks, member);
    TASKS_READ(&tasks, TASK_TARGET, target);
    streams_tasks_sort(&tasks);
    for (uint32_t i = 0; i < tasks.count; i++) /* It runs a task until it has revoked it. */
        tasks.items[i].roles[TASK_ASSIGNED] |= tasks.items[i].roles[TASK_PENDING];
    TASKS_WRITE(&tasks, TASK_ASSIGNED, &out->assignment);
    TASKS_WRITE(&tasks, TASK_TARGET, &out->target_assignment);
    if (from->user_endpoint == NULL) return;
    out->user_endpoint = arena_get(arena, sizeof(*out->user_endpoint));
    if (out->user_endpoint == NULL) return;
    out->user_endpoint->host = from->user_endpoint->host;
    out->user_endpoint->port = from->user_endpoint->port;
}

bool streams_group_describe(const struct groups *groups,
                            struct arena *arena,
                            struct streams_group_describe_response_described_group *out)
{
    const struct engine_group *group =
        engine_group_find(groups, &streams_group_type, out->group_id);
    if (group == NULL) {
        out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
        out->error_message = group_missing_text(
            arena, out->group_id, groups_find(groups, out->group_id), VIEW("streams"));
        return !arena->failed;
    }
    out->group_state = group->base.type->state(&group->base);
    out->group_epoch = group->base.epoch;
    out->assignment_epoch = group->assignment_epoch;
    const void *value = engine_record_of_group(group, ENGINE_TOPICS);
    const struct streams_topology *topology =
        value == NULL ? NULL : streams_topology_configure(groups, arena, value);
    out->topology = topology == NULL ? NULL : arena_get(arena, sizeof(*out->topology));
    if (out->topology != NULL) describe_topology(topology, out->topology);
    if (!GROUP_RESERVE(arena, out->members, group->base.members.count)) return false;
    list_foreach (link, &group->base.member_list)
        describe_member(engine_member_at(link), arena, &out->members.items[out->members.count++]);
    return !arena->failed;
}
