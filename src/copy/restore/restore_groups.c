/* restore_groups.c - commits the offsets of a restore point's groups. */
#include "admin/zookeeper_mode.h"
#include "copy/restore/restore_inside.h"
#include "gen/alter_share_group_offsets_request.h"
#include "gen/alter_share_group_offsets_response.h"
#include "gen/list_groups_request.h"
#include "gen/list_groups_response.h"
#include "gen/offset_commit_request.h"
#include "gen/offset_commit_response.h"
#include "gen/tags/mirrored.h"

#define COMMIT_BYTES (128U << 10) /* A coordinator writes one commit as one batch. */
#define OFFSET_BYTES 64U          /* Of an offset's record, without its strings. */

static enum copy_result refuse_active(const struct restore *restore, struct view group)
{
    (void)copy_fail(restore->job, "group \"%.*s\" has members, so its offsets cannot be restored",
                    VIEW_ARG(group));
    copy_hint(restore->job, "stop its consumers, or use --exclude-group GROUP%s",
              restore->choice.scope == RESTORE_EVERYTHING ? " or --skip groups" : "");
    return COPY_FAILED;
}

enum copy_result restore_check_groups(void *context)
{
    struct restore *restore = context;
    struct list_groups_request request = {0};
    if (restore->state.groups.count == 0) return COPY_OK;
    backup_foreach (broker, restore->brokers.talk.metadata->brokers) {
        const struct list_groups_response *response =
            brokers_ask(&restore->brokers, broker->node_id, &wire_list_groups_request, &request, 5);
        if (response == NULL) return COPY_RETRY;
        if (!zookeeper_mode_add_group_states(&restore->brokers.talk, broker->node_id, response))
            return brokers_later(&restore->brokers, "%s", restore->brokers.talk.problem);
        backup_foreach (in, response->groups) {
            if (view_is(in->group_state, "Empty") || view_is(in->group_state, "Dead")) continue;
            backup_foreach (group, restore->state.groups)
                if (view_equal(group->id, in->group_id)) return refuse_active(restore, group->id);
        }
    }
    return COPY_OK;
}

static bool begins_topic(const struct backup_group *group, const struct backup_offset *offset)
{
    return offset == group->offsets.items || !view_equal(offset[-1].topic, offset->topic);
}

static int16_t commit_error(const void *body)
{
    const struct offset_commit_response *response = body;
    backup_foreach (topic, response->topics)
        backup_foreach (result, topic->partitions)
            if (result->error_code != KAFKA_NONE) return result->error_code;
    return KAFKA_NONE;
}

static int16_t share_error(const void *body)
{
    const struct alter_share_group_offsets_response *response = body;
    backup_foreach (topic, response->responses)
        backup_foreach (result, topic->partitions)
            if (result->error_code != KAFKA_NONE) return result->error_code;
    return response->error_code;
}

/* The source's leader epochs mean nothing here. */
static struct talk_question commit(const struct backup_group *group, struct arena *arena)
{
    struct offset_commit_request *request = backup_get(arena, sizeof(*request));
    struct offset_commit_request_offset_commit_request_partition *partition = NULL;
    wire_defaults(&wire_offset_commit_request, request);
    request->group_id = group->id;
    request->tags = MIRRORED_COMMIT;
    BACKUP_ARRAY(arena, request->topics.items, group->offsets.count);
    BACKUP_ARRAY(arena, partition, group->offsets.count);
    backup_foreach (offset, group->offsets) {
        if (begins_topic(group, offset)) {
            request->topics.items[request->topics.count].name = offset->topic;
            request->topics.items[request->topics.count++].partitions.items = partition;
        }
        request->topics.items[request->topics.count - 1].partitions.count++;
        *partition++ = (struct offset_commit_request_offset_commit_request_partition){
            (int32_t)offset->partition,
            offset->offset,
            -1,
            -1,
            .committed_metadata = offset->metadata,
            .tags = offset->tags};
    }
    return (struct talk_question){&wire_offset_commit_request, request, 9, commit_error};
}

static struct talk_question set_share_offsets(const struct backup_group *group, struct arena *arena)
{
    struct alter_share_group_offsets_request *request = backup_get(arena, sizeof(*request));
    request->group_id = group->id;
    request->tags = MIRRORED_SHARE_OFFSETS;
    struct alter_share_group_offsets_request_alter_share_group_offsets_request_partition
        *partition = NULL;
    BACKUP_ARRAY(arena, request->topics.items, group->offsets.count);
    BACKUP_ARRAY(arena, partition, group->offsets.count);
    backup_foreach (offset, group->offsets) {
        if (begins_topic(group, offset)) {
            request->topics.items[request->topics.count].topic_name = offset->topic;
            request->topics.items[request->topics.count++].partitions.items = partition;
        }
        request->topics.items[request->topics.count - 1].partitions.count++;
        partition->partition_index = (int32_t)offset->partition;
        partition++->start_offset = offset->offset;
    }
    return (struct talk_question){&wire_alter_share_group_offsets_request, request, 0, share_error};
}

struct talk_question restore_group_request(const struct backup_group *part, struct arena *arena)
{
    return view_is(part->type, "share") ? set_share_offsets(part, arena) : commit(part, arena);
}

struct backup_group restore_group_part(const struct backup_group *group, uint32_t *next)
{
    struct backup_group part = {group->id, group->type,
                                .offsets.items = &group->offsets.items[*next]};
    for (size_t bytes = 0; *next < group->offsets.count && bytes < COMMIT_BYTES; ++*next) {
        const struct backup_offset *offset = &part.offsets.items[part.offsets.count++];
        bytes += OFFSET_BYTES + group->id.size + offset->topic.size + offset->metadata.size;
    }
    return part;
}

int16_t restore_group(struct brokers *brokers, const struct backup_group *group)
{
    int16_t error = KAFKA_NONE;
    for (uint32_t next = 0; next < group->offsets.count && error == KAFKA_NONE;) {
        struct backup_group part = restore_group_part(group, &next);
        const void *response = NULL;
        error = brokers_ask_at(brokers, TALK_GROUP(group->id),
                               restore_group_request(&part, &brokers->talk.arena), &response);
    }
    return error;
}

enum copy_result restore_commit_groups(struct restore *restore, const struct backup_state *state)
{
    backup_foreach (group, state->groups) {
        int16_t error = restore_group(&restore->brokers, group);
        if (error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_NON_EMPTY_GROUP)
            return refuse_active(restore, group->id);
        if (error != KAFKA_NONE)
            return brokers_check(
                &restore->brokers, error, VIEW_NULL,
                "set the offsets of group \"%.*s\" (--exclude-group leaves it out)",
                VIEW_ARG(group->id));
    }
    return COPY_OK;
}

enum copy_result restore_groups(void *context)
{
    struct restore *restore = context;
    return restore_commit_groups(restore, &restore->state);
}
