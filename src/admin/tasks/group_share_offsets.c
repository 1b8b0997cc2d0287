/* group_share_offsets.c - see group_share_offsets.h. */
#include "admin/tasks/group_share_offsets.h"

#include "gen/alter_share_group_offsets_request.h"
#include "gen/alter_share_group_offsets_response.h"
#include "gen/describe_share_group_offsets_request.h"
#include "gen/describe_share_group_offsets_response.h"
#include "gen/share_group_describe_request.h"
#include "gen/share_group_describe_response.h"

typedef struct describe_share_group_offsets_request_describe_share_group_offsets_request_group
    wanted_group;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic
    described_topic;

int group_share_offsets_used(struct talk *talk, const char *group)
{
    const struct wire_message *message = &wire_share_group_describe_request;
    struct view id = view_of_string(group);
    struct share_group_describe_request in = {.group_ids.items = &id, .group_ids.count = 1};
    if (talk_versions(talk, TALK_GROUP(id), message).max < message->version_min) return 0;
    struct talk_question question = {message, &in, 1, NULL};
    const void *out = talk_ask(talk, TALK_GROUP(view_of_string(group)), &question);
    return out == NULL ? -1 : talk_error(&question, out) == KAFKA_NONE;
}

bool group_share_offsets_fetch(struct talk *talk,

                               const char *group,
                               struct offset_rows *out)
{
    wanted_group wanted = {.group_id = view_of_string(group), .topics.count = -1};
    struct describe_share_group_offsets_request in = {.groups.items = &wanted, .groups.count = 1};
    const struct describe_share_group_offsets_response *response = talk_require(
        talk, TALK_GROUP(view_of_string(group)), NULL,
        &(struct talk_question){&wire_describe_share_group_offsets_request, &in, 1, NULL});
    if (response == NULL) return false;
    const described_topic *topics = response->groups.items[0].topics.items;
    int32_t count = response->groups.items[0].topics.count;
    *out = (struct offset_rows){0};
    for (int32_t t = 0; t < count; t++)
        for (int32_t p = 0; p < topics[t].partitions.count; p++) {
            struct offset_row *row = offsets_add(talk, out, topics[t].topic_name,
                                                 topics[t].partitions.items[p].partition_index);
            if (row == NULL) return false;
            row->committed = topics[t].partitions.items[p].start_offset;
            row->lag = topics[t].partitions.items[p].lag;
            row->error = topics[t].partitions.items[p].error_code;
        }
    offsets_sort(out);
    return true;
}

/* The offsets are of one topic. */
static bool alter_topic(struct talk *talk,

                        const char *group,
                        struct offset_rows offsets)
{
    struct alter_share_group_offsets_request_alter_share_group_offsets_request_topic topic = {
        .topic_name = offsets.items[0].topic, .partitions.count = (int32_t)offsets.count};
    struct alter_share_group_offsets_request in = {
        .group_id = view_of_string(group), .topics.items = &topic, .topics.count = 1};
    topic.partitions.items = talk_get(talk, offsets.count * sizeof(*topic.partitions.items));
    if (topic.partitions.items == NULL) return false;
    for (uint32_t i = 0; i < offsets.count; i++) {
        topic.partitions.items[i].partition_index = offsets.items[i].partition;
        topic.partitions.items[i].start_offset = offsets.items[i].target;
        offsets.items[i].error = KAFKA_UNKNOWN_SERVER_ERROR;
    }
    const struct alter_share_group_offsets_response *out = talk_require(
        talk, TALK_GROUP(view_of_string(group)), NULL,
        &(struct talk_question){&wire_alter_share_group_offsets_request, &in, 0, NULL});
    if (out == NULL) return false;
    for (int32_t p = 0; out->responses.count == 1 && p < out->responses.items[0].partitions.count;
         p++)
        for (uint32_t i = 0; i < offsets.count; i++)
            if (out->responses.items[0].partitions.items[p].partition_index ==
                offsets.items[i].partition)
                offsets.items[i].error = out->responses.items[0].partitions.items[p].error_code;
    return true;
}

bool group_share_offsets_alter(struct talk *talk,

                               const char *group,
                               struct offset_rows *offsets)
{
    for (uint32_t first = 0, end = 0; first < offsets->count; first = end) {
        while (end < offsets->count &&
               view_equal(offsets->items[end].topic, offsets->items[first].topic))
            end++;
        if (!alter_topic(talk, group, (struct offset_rows){offsets->items + first, end - first, 0}))
            return false;
    }
    return true;
}
