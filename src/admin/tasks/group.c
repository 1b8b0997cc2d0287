/* group.c - describing a group with the API of its type, and deleting it. See group.h. */
#include "admin/tasks/group.h"

#include <stdlib.h>
#include <strings.h>

#include "base/bytes.h"
#include "gen/consumer_group_describe_request.h"
#include "gen/consumer_group_describe_response.h"
#include "gen/consumer_protocol_assignment.h"
#include "gen/delete_groups_request.h"
#include "gen/delete_groups_response.h"
#include "gen/describe_groups_request.h"
#include "gen/describe_groups_response.h"
#include "gen/share_group_describe_request.h"
#include "gen/share_group_describe_response.h"
#include "gen/streams_group_describe_request.h"
#include "gen/streams_group_describe_response.h"

/* ---- the responses of the four APIs ---------------------------------------------------------- */

/* Each fills `out` from one group of its response. False: out of memory. */

static bool take_classic(struct talk *talk, const void *group, struct group_description *out)
{
    const struct describe_groups_response_described_group *found = group;
    *out = (struct group_description){
        .type = VIEW("classic"),
        .state = found->group_state,
        .protocol = found->protocol_data,
        .epoch = -1,
        .assignment_epoch = -1,
        .members =
            talk_get(talk, (size_t)MAX(found->members.count, 0) * sizeof(struct group_member)),
    };
    for (int32_t i = 0; out->members != NULL && i < found->members.count; i++)
        out->members[out->count++] = (struct group_member){
            .id = found->members.items[i].member_id,
            .instance = found->members.items[i].group_instance_id,
            .client_id = found->members.items[i].client_id,
            .host = found->members.items[i].client_host,
            .assignment = view_is(found->protocol_type, "consumer")
                              ? found->members.items[i].member_assignment
                              : VIEW_NULL,
        };
    return out->members != NULL;
}

/* The fields that the other three responses have in common. */
#define TYPED_DESCRIPTION(talk, name, of)                                                          \
    ((struct group_description){                                                                   \
        .type = VIEW(name),                                                                        \
        .state = (of)->group_state,                                                                \
        .protocol = (of)->assignor_name,                                                           \
        .epoch = (of)->group_epoch,                                                                \
        .assignment_epoch = (of)->assignment_epoch,                                                \
        .count = (uint32_t)(of)->members.count,                                                    \
        .members = talk_get(talk, (size_t)(of)->members.count * sizeof(struct group_member)),      \
    })
#define MEMBER_NAMES(of)                                                                           \
    .id = (of)->member_id, .client_id = (of)->client_id, .host = (of)->client_host

static bool take_consumer(struct talk *talk, const void *group, struct group_description *out)
{
    const struct consumer_group_describe_response_described_group *found = group;
    *out = TYPED_DESCRIPTION(talk, "consumer", found);
    for (uint32_t i = 0; out->members != NULL && i < out->count; i++) {
        const struct consumer_group_describe_response_member *member = &found->members.items[i];
        out->members[i] = (struct group_member){MEMBER_NAMES(member),
                                                .instance = member->instance_id, .held = member};
    }
    return out->members != NULL;
}

static bool take_share(struct talk *talk, const void *group, struct group_description *out)
{
    const struct share_group_describe_response_described_group *found = group;
    *out = TYPED_DESCRIPTION(talk, "share", found);
    for (uint32_t i = 0; out->members != NULL && i < out->count; i++) {
        const struct share_group_describe_response_member *member = &found->members.items[i];
        out->members[i] = (struct group_member){MEMBER_NAMES(member), .instance = VIEW_NULL,
                                                .shared = &member->assignment};
    }
    return out->members != NULL;
}

static bool take_streams(struct talk *talk, const void *group, struct group_description *out)
{
    const struct streams_group_describe_response_described_group *found = group;
    *out = TYPED_DESCRIPTION(talk, "streams", found);
    for (uint32_t i = 0; out->members != NULL && i < out->count; i++) {
        const struct streams_group_describe_response_member *member = &found->members.items[i];
        out->members[i] =
            (struct group_member){MEMBER_NAMES(member), .instance = member->instance_id,
                                  .tasks = &member->assignment, .topology = found->topology};
    }
    return out->members != NULL;
}

/* ---- describing ------------------------------------------------------------------------------ */

/* One group of a response. */
struct described {
    const void *group; /* NULL: the response has no more. */
    struct view id;
    int16_t error;
};

/* Defines NAME_request() and NAME_at() for an API. A classic group that does not exist is "Dead".
 */
#define DESCRIBE_API(name, ids)                                                                    \
    static const void *name##_request(struct talk *talk, struct view *items, uint32_t count)       \
    {                                                                                              \
        struct name##_request *request = talk_new(talk, &wire_##name##_request);                   \
        if (request != NULL) request->ids = (typeof(request->ids)){items, (int32_t)count};         \
        return request;                                                                            \
    }                                                                                              \
    static struct described name##_at(const void *body, int32_t index)                             \
    {                                                                                              \
        const struct name##_response *response = body;                                             \
        if (index >= response->groups.count) return (struct described){0};                         \
        const struct name##_response_described_group *group = &response->groups.items[index];      \
        bool dead = group->error_code == KAFKA_NONE && view_is(group->group_state, "Dead");        \
        return (struct described){group, group->group_id,                                          \
                                  dead ? (int16_t)KAFKA_GROUP_ID_NOT_FOUND : group->error_code};   \
    }
DESCRIBE_API(describe_groups, groups)
DESCRIBE_API(consumer_group_describe, group_ids)
DESCRIBE_API(share_group_describe, group_ids)
DESCRIBE_API(streams_group_describe, group_ids)

static const struct kind {
    const char *type;
    const struct wire_message *message;
    const void *(*request)(struct talk *talk, struct view *ids, uint32_t count);
    struct described (*at)(const void *response, int32_t index);
    bool (*take)(struct talk *talk, const void *group, struct group_description *out);
    int16_t version;
} kinds[] = {
#define KIND(type, api, version)                                                                   \
    {#type, &wire_##api##_request, api##_request, api##_at, take_##type, version}
    KIND(classic, describe_groups, 6),
    KIND(consumer, consumer_group_describe, 1),
    KIND(share, share_group_describe, 1),
    KIND(streams, streams_group_describe, 1),
#undef KIND
};

/* Kafka before 3.8 lists no types, and has only classic groups. */
static const struct kind *kind_of(struct view type)
{
    for (const struct kind *kind = kinds; kind < kinds + ARRAY_SIZE(kinds); kind++)
        if (type.size == strlen(kind->type) &&
            strncasecmp((const char *)type.data, kind->type, type.size) == 0)
            return kind;
    return kinds;
}

/* 1: described, 0: not of this kind, -1: an error was reported. */
static int describe(struct talk *talk,
                    const struct kind *kind,
                    struct view id,
                    struct group_description *out)
{
    if (kind != kinds) {
        struct dial_range range = talk_versions(talk, TALK_GROUP(id), kind->message);
        if (range.max < MAX(range.min, kind->message->version_min)) return 0;
    }
    struct talk_question question = {kind->message, kind->request(talk, &id, 1), kind->version,
                                     NULL};
    const void *response = question.body == NULL ? NULL : talk_ask(talk, TALK_GROUP(id), &question);
    if (response == NULL) return -1;
    struct described found = kind->at(response, 0);
    if (found.group == NULL) found.error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (found.error == KAFKA_NONE) return kind->take(talk, found.group, out) ? 1 : -1;
    if (found.error == KAFKA_GROUP_ID_NOT_FOUND ||
        (kind != kinds && found.error == KAFKA_UNSUPPORTED_VERSION))
        return 0;
    (void)talk_fail(talk, "could not describe the group", found.error);
    return -1;
}

int group_find(struct talk *talk, const char *group, struct group_description *out)
{
    struct view id = view_of_string(group);
    int found = 0;
    for (size_t i = 0; i < ARRAY_SIZE(kinds) && found == 0; i++)
        found = describe(talk, &kinds[i], id, out);
    if (found == 0) talk_report(talk, TALK_ERROR, "consumer group \"%s\" does not exist", group);
    if (found < 0) out->count = 0;
    out->id = id;
    out->coordinator = talk_route(talk, TALK_GROUP(id));
    return found;
}

bool group_load(struct talk *talk, const char *group, struct group_description *out)
{
    return group_find(talk, group, out) > 0;
}

static int compare_id(const void *id, const void *group)
{
    return view_compare(*(const struct view *)id, (*(struct group_description *const *)group)->id);
}

/* Each group has its own. */
static int16_t no_error(const void *response)
{
    return KAFKA_NONE;
}

static void describe_kind(struct talk *talk,
                          const struct kind *kind,
                          struct group_description **groups,
                          int16_t *errors,
                          uint32_t count)
{
    struct view *ids = talk_get(talk, count * sizeof(*ids));
    int32_t coordinator = groups[0]->coordinator;
    uint32_t wanted = 0;
    for (uint32_t i = 0; ids != NULL && i < count; i++)
        if (kind_of(groups[i]->type) == kind) ids[wanted++] = groups[i]->id;
    const void *request = wanted == 0 ? NULL : kind->request(talk, ids, wanted);
    if (request == NULL) return;
    struct talk_call call = {
        .to = TALK_BROKER(coordinator),
        .question = {kind->message, request, kind->version, no_error}
    };
    const void *response = talk_try_call(talk, &call);
    struct described found;
    for (int32_t i = 0; response != NULL && (found = kind->at(response, i)).group != NULL; i++) {
        struct group_description **group =
            bsearch(&found.id, groups, count, sizeof(struct group_description *), compare_id);
        struct group_description taken;
        if (group == NULL || (found.error == KAFKA_NONE && !kind->take(talk, found.group, &taken)))
            continue;
        errors[group - groups] = found.error;
        if (found.error != KAFKA_NONE) continue;
        taken.id = (*group)->id;
        taken.coordinator = coordinator;
        **group = taken;
    }
}

void group_describe_many(struct talk *talk,
                         struct group_description **groups,
                         int16_t *errors,
                         uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        errors[i] = KAFKA_NETWORK_EXCEPTION;
    for (size_t i = 0; i < ARRAY_SIZE(kinds) && count > 0; i++)
        describe_kind(talk, &kinds[i], groups, errors, count);
}

bool group_request_deletion(struct talk *talk, const char *group, int16_t *error)
{
    struct view name = view_of_string(group);
    struct delete_groups_request request = {.groups_names.items = &name, .groups_names.count = 1};
    const struct delete_groups_response *response =
        talk_ask(talk, TALK_GROUP(name),
                 &(struct talk_question){&wire_delete_groups_request, &request, 2, NULL});
    if (response == NULL) return false;
    *error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (response->results.count == 1) *error = response->results.items->error_code;
    return true;
}

/* ---- assignments ----------------------------------------------------------------------------- */

static void each_of_bytes(struct talk *talk, struct view bytes, group_visitor each, void *context)
{
    struct consumer_protocol_assignment in;
    struct reader reader;
    int16_t version;
    if (bytes.size < 2) return;
    version = (int16_t)load_be16(bytes.data);
    version = MAX(0, MIN(version, wire_consumer_protocol_assignment.version_max));
    reader = reader_of(view_of(bytes.data + 2, bytes.size - 2));
    if (!wire_decode(&reader, wire_form(&wire_consumer_protocol_assignment, version), &talk->arena,
                     &in))
        return; /* Another protocol's, or damaged: nothing can be told. */
    for (int32_t i = 0; i < in.assigned_partitions.count; i++)
        for (int32_t j = 0; j < in.assigned_partitions.items[i].partitions.count; j++)
            each(context, in.assigned_partitions.items[i].topic,
                 in.assigned_partitions.items[i].partitions.items[j]);
}

/* A subtopology has as many tasks as its largest input, so a smaller one lacks some partitions. */
static void each_input(struct talk *talk,
                       struct view topic,
                       const struct streams_group_describe_response_task_ids *tasks,
                       group_visitor each,
                       void *context)
{
    for (int32_t t = 0; t < talk->metadata->topics.count; t++) {
        if (!view_equal(talk->metadata->topics.items[t].name, topic)) continue;
        for (int32_t p = 0; p < tasks->partitions.count; p++)
            if (tasks->partitions.items[p] < talk->metadata->topics.items[t].partitions.count)
                each(context, topic, tasks->partitions.items[p]);
    }
}

static void each_of_tasks(struct talk *talk,
                          const struct group_member *member,
                          group_visitor each,
                          void *context)
{
    for (int32_t s = 0; s < member->topology->subtopologies.count; s++) {
        const struct streams_group_describe_response_subtopology *sub =
            &member->topology->subtopologies.items[s];
        for (int32_t a = 0; a < member->tasks->active_tasks.count; a++) {
            const struct streams_group_describe_response_task_ids *tasks =
                &member->tasks->active_tasks.items[a];
            if (!view_equal(tasks->subtopology_id, sub->subtopology_id)) continue;
            for (int32_t i = 0; i < sub->source_topics.count; i++)
                each_input(talk, sub->source_topics.items[i], tasks, each, context);
            for (int32_t i = 0; i < sub->repartition_source_topics.count; i++)
                each_input(talk, sub->repartition_source_topics.items[i].name, tasks, each,
                           context);
        }
    }
}

void group_each_partition(struct talk *talk,
                          const struct group_member *member,
                          group_visitor each,
                          void *context)
{
    if (member->topology != NULL) each_of_tasks(talk, member, each, context);
    for (int32_t i = 0; member->shared != NULL && i < member->shared->topic_partitions.count; i++) {
        const struct share_group_describe_response_topic_partitions *topic =
            &member->shared->topic_partitions.items[i];
        for (int32_t j = 0; j < topic->partitions.count; j++)
            each(context, topic->topic_name, topic->partitions.items[j]);
    }
    if (member->held == NULL) {
        each_of_bytes(talk, member->assignment, each, context);
        return;
    }
    const struct consumer_group_describe_response_assignment *held = &member->held->assignment;
    for (int32_t i = 0; i < held->topic_partitions.count; i++)
        for (int32_t j = 0; j < held->topic_partitions.items[i].partitions.count; j++)
            each(context, held->topic_partitions.items[i].topic_name,
                 held->topic_partitions.items[i].partitions.items[j]);
}
