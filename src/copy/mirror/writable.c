/* writable.c - topics of the source that exist in the local cluster, and are no mirrors there. */
#include "base/copy_ranges.h"
#include "copy/cluster/pipeline.h"
#include "copy/mirror/mirror.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"

/* If release 0.4.0 has promoted it, only the checkpoints show that. */
bool mirror_was_promoted(const struct mirror *mirror, const struct backup_topic *local)
{
    struct topic_checkpoints stored =
        mirror_checkpoints_of(&mirror->checkpoints, local->name, local->id);
    return backup_config(local, RESTORE_CONFIG).size == 0 &&
           (mirror_range_of(&mirror->to, local->name) > 0 ||
            (stored.partition_count > 0 && stored.partitions->has_epochs));
}

/* ---- empty topics ---------------------------------------------------------------------------- */

bool mirror_is_forgotten(const struct mirror *mirror)
{
    bool has_promoted = false;
    backup_foreach (topic, mirror->topics) {
        if (topic->state == MIRROR_FOLLOWING) return false;
        has_promoted |=
            topic->state == MIRROR_PROMOTING ||
            (topic->state == MIRROR_CONFLICT && mirror_was_promoted(mirror, topic->local));
    }
    return has_promoted;
}

/* With more partitions than in the source, producers would send each key to another one. */
static bool may_adopt(const struct mirror *mirror, const struct mirror_topic *topic)
{
    bool is_unused = topic->state == MIRROR_CONFLICT &&
                     backup_config(topic->local, RESTORE_CONFIG).size == 0 &&
                     !mirror_was_promoted(mirror, topic->local);
    bool was_interrupted = topic->state == MIRROR_DEMOTING && topic->source != NULL;
    return (is_unused || was_interrupted) && topic->source->problem == NULL &&
           topic->local->partitions.count <= topic->source->partitions.count;
}

enum copy_result mirror_find_empty(struct mirror *mirror)
{
    struct backup_state candidates = {0};
    backup_foreach (topic, mirror->topics)
        if (may_adopt(mirror, topic))
            *BACKUP_ADD(&mirror->arena, candidates.topics) = *topic->local;
    if (candidates.topics.count == 0 || mirror_is_forgotten(mirror)) return COPY_OK;
    struct offset_rows rows = brokers_rows(&mirror->to, &candidates);
    brokers_list_offsets(&mirror->to, &rows, OFFSETS_END);
    backup_foreach (topic, mirror->topics) {
        bool is_empty = offsets_row_of(&rows, topic->name, 0) != NULL;
        for (uint32_t i = 0; is_empty && i < topic->local->partitions.count; i++)
            is_empty = offsets_row_of(&rows, topic->name, (int32_t)i)->end == 0;
        if (!is_empty) continue;
        mirror->promoted_count -= topic->state == MIRROR_CONFLICT;
        topic->state = MIRROR_NEW;
    }
    return brokers_check_rows(&mirror->to, &rows);
}

/* ---- promoted topics ------------------------------------------------------------------------- */

/* The local rows get the end of the copied records as their `target`. */
struct copied_ends {
    struct mirror *mirror;
    struct offset_rows source, local;
};

static bool ask_copied_end(void *context, uint32_t index, struct talk_call *call)
{
    const struct copied_ends *ends = context;
    const struct offset_row *row = &ends->local.items[index];
    const struct backup_topic *local = backup_find_topic(&ends->mirror->local, row->topic);
    const partition_metadata *metadata =
        talk_find_partition(&ends->mirror->to.talk, row->topic, row->partition);
    int32_t epoch = metadata == NULL ? -1 : metadata->leader_epoch;
    if (backup_config(local, RESTORE_CONFIG).size == 0)
        epoch = copy_range_of(epoch) * COPY_RANGE_EPOCHS - 1;
    if (epoch < 0) return false;
    struct offset_for_leader_epoch_request *request = backup_get(call->arena, sizeof(*request));
    *request = (struct offset_for_leader_epoch_request){.replica_id = -1, .topics.count = 1};
    BACKUP_ARRAY(call->arena, request->topics.items, 1)->topic = row->topic;
    request->topics.items->partitions.count = 1;
    *BACKUP_ARRAY(call->arena, request->topics.items->partitions.items, 1) =
        (struct offset_for_leader_epoch_request_offset_for_leader_partition){
            .partition = row->partition, .current_leader_epoch = -1, .leader_epoch = epoch};
    call->to = TALK_LEADER(row->topic, row->partition);
    call->question =
        (struct talk_question){&wire_offset_for_leader_epoch_request, request, 4, NULL};
    return true;
}

static enum copy_result take_copied_end(void *context, uint32_t index, const struct talk_call *call)
{
    const struct copied_ends *ends = context;
    const struct offset_for_leader_epoch_response *response = call->response;
    struct offset_row *row = &ends->local.items[index];
    backup_foreach (topic, response->topics)
        backup_foreach (in, topic->partitions) {
            row->error = in->error_code;
            row->target = in->end_offset;
        }
    return COPY_OK;
}

static bool is_closed_to_mirrors(const struct mirror_topic *topic)
{
    return topic->source != NULL &&
           (topic->state == MIRROR_CONFLICT || topic->state == MIRROR_PROMOTING);
}

static bool lacks_records(struct copied_ends *ends, const struct mirror_topic *topic)
{
    struct topic_checkpoints stored =
        mirror_checkpoints_of(&ends->mirror->checkpoints, topic->name, topic->local->id);
    for (uint32_t i = 0; i < topic->source->partitions.count; i++) {
        const struct offset_row *source =
            offsets_row_of(&ends->source, topic->source->name, (int32_t)i);
        int64_t end = offsets_row_of(&ends->local, topic->name, (int32_t)i)->target;
        if (i < stored.partition_count)
            end = stored.partitions[i].stop == BACKUP_RUNNING ? MAX(end, stored.partitions[i].end)
                                                              : 0;
        if (stored.state.condition == CONDITION_RECREATED) end = 0;
        if (source->end > MAX(end, source->start)) return true;
    }
    return false;
}

enum copy_result mirror_find_complete(struct mirror *mirror)
{
    struct backup_state closed = {0};
    backup_foreach (topic, mirror->topics) {
        topic->is_complete = topic->state == MIRROR_PROMOTING && topic->source == NULL;
        if (is_closed_to_mirrors(topic))
            *BACKUP_ADD(&mirror->arena, closed.topics) = *topic->source;
    }
    if (closed.topics.count == 0) return COPY_OK;
    struct copied_ends ends = {mirror, .local = brokers_rows(&mirror->to, &closed)};
    enum copy_result result =
        mirror_of_source(mirror, mirror_list_offsets(&mirror->from, &closed, &ends.source));
    if (result == COPY_OK)
        result = pipeline_run(&mirror->to, (struct pipeline){ends.local.count, ask_copied_end,
                                                             take_copied_end, &ends});
    if (result == COPY_OK) result = brokers_check_rows(&mirror->to, &ends.local);
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics)
        if (is_closed_to_mirrors(topic)) topic->is_complete = !lacks_records(&ends, topic);
    return COPY_OK;
}
