/* group_offsets.c - see group_offsets.h. */
#include "admin/tasks/group_offsets.h"

#include <stdio.h>

#include "admin/tasks/group_share_offsets.h"
#include "base/copy_ranges.h"
#include "gen/delete_share_group_offsets_request.h"
#include "gen/delete_share_group_offsets_response.h"
#include "gen/offset_commit_request.h"
#include "gen/offset_commit_response.h"
#include "gen/offset_delete_request.h"
#include "gen/offset_delete_response.h"

#define OFFSET_COMMIT_VERSION 9 /* The last with topic names. */

bool group_offsets_open(struct talk *talk, const char *group, struct group_offsets *out)
{

    *out = (struct group_offsets){.group = group, .coordinator = TALK_GROUP(view_of_string(group))};
    int share =
        talk_reach(talk, out->coordinator) == NULL ? -1 : group_share_offsets_used(talk, group);
    out->share = share > 0;
    if (share < 0) return false;
    return out->share ? group_share_offsets_fetch(talk, group, &out->committed)
                      : offsets_fetch_committed(talk, group, &out->committed);
}

/* ---- planning -------------------------------------------------------------------------------- */

static int64_t wanted_offset(const struct offset_row *row, struct group_reset reset)
{
    int64_t shifted;
    switch (reset.kind) {
    case GROUP_RESET_EARLIEST: return row->start;
    case GROUP_RESET_LATEST: return row->end;
    case GROUP_RESET_OFFSET: return reset.number;
    case GROUP_RESET_CURRENT: return row->committed >= 0 ? row->committed : row->end;
    case GROUP_RESET_SHIFT:
        return __builtin_add_overflow(row->committed, reset.number, &shifted) ? INT64_MAX : shifted;
    default: return row->target;
    }
}

/* Limits the target to the log, as kafka-consumer-groups.sh does. */
static void set_target(struct talk *talk, struct offset_row *row, struct group_reset reset)
{
    int64_t wanted = wanted_offset(row, reset);
    bool exact = reset.kind == GROUP_RESET_CURRENT || reset.kind == GROUP_RESET_TIME;
    row->target = exact ? wanted : MIN(MAX(wanted, row->start), row->end);
    if (row->target != wanted)
        talk_report(
            talk, TALK_WARNING, "%.*s-%d: offset %lld is out of range; using the %s offset, %lld",
            (int)row->topic.size, (const char *)row->topic.data, row->partition, (long long)wanted,
            wanted > row->end ? "latest" : "earliest", (long long)row->target);
}

bool group_offsets_plan(struct talk *talk,
                        const struct group_offsets *group,
                        struct group_reset reset,
                        struct offset_rows *rows)
{
    for (struct offset_row *row = rows->items; row < rows->items + rows->count; row++) {
        const struct offset_row *old =
            offsets_row_of(&group->committed, row->topic, row->partition);
        row->committed = old == NULL ? -1 : old->committed;
        if (reset.kind != GROUP_RESET_SHIFT || row->committed >= 0) continue;
        talk_report(talk, TALK_ERROR, "%.*s-%d has no committed offset to shift",
                    (int)row->topic.size, (const char *)row->topic.data, row->partition);
        return false;
    }
    if (!offsets_list(talk, rows, OFFSETS_START) || !offsets_list(talk, rows, OFFSETS_END) ||
        (reset.kind == GROUP_RESET_TIME && !offsets_list_time(talk, rows, reset.number)))
        return false;
    for (uint32_t i = 0; i < rows->count; i++)
        if (rows->items[i].error == KAFKA_NONE) set_target(talk, &rows->items[i], reset);
    return true;
}

/* ---- committing and deleting ----------------------------------------------------------------- */

static bool begins_topic(const struct offset_rows *rows, uint32_t i)
{
    return i == 0 || !view_equal(rows->items[i - 1].topic, rows->items[i].topic);
}

static void set_error(struct offset_rows *rows, struct view topic, int32_t partition, int16_t error)
{
    struct offset_row *row = offsets_row_of(rows, topic, partition);
    if (row == NULL) return;
    row->error = error;
    row->leader = -1; /* The error is the coordinator's. */
}

/* The partition's leader epoch if it is a read-only copy, or else -1. A mirror keeps an offset that
 * has this epoch. A broker of release 0.7.0 does not add it to a command's commits. */
static int32_t epoch_of_copy(const struct talk *talk, const struct offset_row *row)
{
    const partition_metadata *found = talk_find_partition(talk, row->topic, row->partition);
    return found == NULL || copy_range_is_writable(copy_range_of(found->leader_epoch))
               ? -1
               : found->leader_epoch;
}

static void warn_about_mirror(struct talk *talk,
                              const struct group_offsets *group,
                              const struct offset_rows *rows)
{
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct offset_row *row = &rows->items[i];
        if (epoch_of_copy(talk, row) < 0) continue;
        talk_report(
            talk, TALK_WARNING, "topic \"%.*s\" is a read-only copy, and %s", (int)row->topic.size,
            (const char *)row->topic.data,
            group->share
                ? "a mirror moves a share group forward to the source's offsets; give it --exclude-group to keep these"
                : "a mirror does not update offsets that were reset here; `dohle group delete-offsets` makes them follow the source again");
        return;
    }
}

bool group_offsets_commit(struct talk *talk,
                          const struct group_offsets *group,
                          struct offset_rows *rows)
{
    warn_about_mirror(talk, group, rows);
    if (group->share) return group_share_offsets_alter(talk, group->group, rows);
    struct offset_commit_request request;
    struct offset_commit_request_offset_commit_request_topic *topics =
        talk_get(talk, rows->count * sizeof(*topics));
    struct offset_commit_request_offset_commit_request_partition *partitions =
        talk_get(talk, rows->count * sizeof(*partitions));
    if (topics == NULL || partitions == NULL) return false;
    wire_defaults(&wire_offset_commit_request, &request);
    request.group_id = view_of_string(group->group);
    request.generation_id_or_member_epoch = -1;
    request.topics.items = topics;
    for (uint32_t i = 0; i < rows->count; i++) {
        assert(rows->items[i].error == KAFKA_NONE);
        rows->items[i].error = KAFKA_UNKNOWN_SERVER_ERROR;
        wire_struct_defaults(&wire_offset_commit_request_offset_commit_request_partition_shape,
                             &partitions[i]);
        partitions[i].partition_index = rows->items[i].partition;
        partitions[i].committed_offset = rows->items[i].target;
        partitions[i].committed_leader_epoch = epoch_of_copy(talk, &rows->items[i]);
        partitions[i].committed_metadata = VIEW_EMPTY;
        if (begins_topic(rows, i)) {
            topics[request.topics.count].name = rows->items[i].topic;
            topics[request.topics.count++].partitions.items = &partitions[i];
        }
        topics[request.topics.count - 1].partitions.count++;
    }
    const struct offset_commit_response *response =
        talk_ask(talk, group->coordinator,
                 &(struct talk_question){&wire_offset_commit_request, &request,
                                         OFFSET_COMMIT_VERSION, NULL});
    for (int32_t t = 0; response != NULL && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            set_error(rows, response->topics.items[t].name,
                      response->topics.items[t].partitions.items[p].partition_index,
                      response->topics.items[t].partitions.items[p].error_code);
    return response != NULL;
}

/* Sends a request whose response has one error for the whole group. NULL: it failed. */
static const void *ask_group(struct talk *talk,
                             const struct group_offsets *group,
                             const struct talk_question *question)
{
    char what[320];
    (void)snprintf(what, sizeof(what), "group \"%.300s\"", group->group);
    return talk_require(talk, group->coordinator, what, question);
}

static bool delete_share_offsets(struct talk *talk,
                                 const struct group_offsets *group,
                                 struct offset_rows *rows)
{
    struct delete_share_group_offsets_request request = {.group_id = view_of_string(group->group)};
    request.topics.items = talk_get(talk, rows->count * sizeof(*request.topics.items));
    if (request.topics.items == NULL) return false;
    for (uint32_t i = 0; i < rows->count; i++)
        if (begins_topic(rows, i))
            request.topics.items[request.topics.count++].topic_name = rows->items[i].topic;
    const struct delete_share_group_offsets_response *response = ask_group(
        talk, group,
        &(struct talk_question){&wire_delete_share_group_offsets_request, &request, 0, NULL});
    for (int32_t t = 0; response != NULL && t < response->responses.count; t++)
        for (uint32_t i = 0; i < rows->count; i++)
            if (view_equal(rows->items[i].topic, response->responses.items[t].topic_name))
                rows->items[i].error = response->responses.items[t].error_code;
    return response != NULL;
}

bool group_offsets_delete(struct talk *talk,
                          const struct group_offsets *group,
                          struct offset_rows *rows)
{
    for (uint32_t i = 0; i < rows->count; i++)
        rows->items[i].error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (group->share) return delete_share_offsets(talk, group, rows);
    struct offset_delete_request_offset_delete_request_topic *topics =
        talk_get(talk, rows->count * sizeof(*topics));
    struct offset_delete_request_offset_delete_request_partition *partitions =
        talk_get(talk, rows->count * sizeof(*partitions));
    struct offset_delete_request request = {.group_id = view_of_string(group->group),
                                            .topics.items = topics};
    if (topics == NULL || partitions == NULL) return false;
    for (uint32_t i = 0; i < rows->count; i++) {
        partitions[i].partition_index = rows->items[i].partition;
        if (begins_topic(rows, i)) {
            topics[request.topics.count].name = rows->items[i].topic;
            topics[request.topics.count++].partitions.items = &partitions[i];
        }
        topics[request.topics.count - 1].partitions.count++;
    }
    const struct offset_delete_response *response = ask_group(
        talk, group, &(struct talk_question){&wire_offset_delete_request, &request, 0, NULL});
    for (int32_t t = 0; response != NULL && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            set_error(rows, response->topics.items[t].name,
                      response->topics.items[t].partitions.items[p].partition_index,
                      response->topics.items[t].partitions.items[p].error_code);
    return response != NULL;
}
