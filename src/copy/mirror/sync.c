/* sync.c - brings the followed topics up to date. See mirror.h. */
#include "copy/cluster/capture.h"
#include "copy/cluster/cluster_destination.h"
#include "copy/cluster/cluster_source.h"
#include "copy/mirror/differences.h"
#include "copy/mirror/own_state.h"
#include "copy/mirror/standby/leftovers.h"
#include "core/config.h"

static bool allows_deletion(const struct backup_topic *topic)
{
    return config_list_has(backup_config(topic, "cleanup.policy"), VIEW("delete"));
}

static void warn_about_gap(const struct mirror *mirror, struct backup_missing gap)
{
    copy_warn(
        mirror->job,
        "offsets %lld to %lld of %.*s-%d are missing: the source deleted them before they were copied; if its retention did that, raise it",
        (long long)gap.start, (long long)gap.end - 1, VIEW_ARG(gap.topic), (int)gap.partition);
}

/* The offsets that the source has deleted may have had the markers of open transactions. Those
 * would block read_committed consumers for ever, so abort markers take the first of these offsets.
 */
static enum copy_result enter_gap(struct mirror *mirror,
                                  const struct mirror_topic *topic,
                                  struct backup_partition *partition)
{
    int32_t index = backup_index(topic->source, partition);
    struct backup_partition *local = &topic->local->partitions.items[index];
    int64_t gap_end = topic->partitions[index].gap_end;
    if (partition->stop != BACKUP_RUNNING || gap_end <= partition->destination.position)
        return COPY_OK;
    if (!allows_deletion(topic->source) &&
        cluster_source_outlived_tombstones(mirror->job, topic->source, partition->since_ms)) {
        partition->stop = BACKUP_LOST_TOMBSTONES;
        return COPY_OK;
    }
    enum copy_result result = mirror_abort_open(mirror, topic->local, local, gap_end);
    if (!backup_is_purged(topic->source))
        warn_about_gap(mirror, (struct backup_missing){topic->name, index,
                                                       partition->destination.position, gap_end});
    if (result != COPY_OK)
        partition->stop = BACKUP_UNCHECKED;
    else if (local->destination.position < local->end + local->open.count)
        partition->stop = BACKUP_BLOCKED;
    else
        partition->destination.position = local->destination.position;
    return result;
}

/* Only a running stream shows that nothing else has written below that offset. */
static int64_t initial_gap_end(const struct mirror *mirror,
                               const struct mirror_topic *topic,
                               int32_t index)
{
    if (!topic->partitions[index].is_streaming) return 0;
    return streams_find(&mirror->streams, topic->source->name, index)->initial_gap_end;
}

enum copy_result mirror_follow_log_starts(struct mirror *mirror)
{
    struct offset_rows rows = brokers_rows(&mirror->to, &mirror->copy);
    bool has_moved = false;
    backup_foreach (topic, mirror->topics) {
        const struct backup_topic *local = topic->local;
        if (topic->state != MIRROR_FOLLOWING || topic->choice == CHOICE_UNKNOWN) continue;
        bool keeps_records = topic->choice == CHOICE_RETENTION || own_state_keeps_records(local);
        backup_foreach (partition, topic->source->partitions) {
            int32_t index = backup_index(topic->source, partition);
            int64_t start = MIN(partition->start, partition->destination.position);
            if (keeps_records) start = MIN(start, initial_gap_end(mirror, topic, index));
            if (partition->stop != BACKUP_RUNNING || !allows_deletion(local) ||
                start <= local->partitions.items[index].start)
                continue;
            offsets_row_of(&rows, topic->name, index)->target = start;
            has_moved = true;
        }
    }
    /* ListOffsets takes a name, so the log start offsets could be those of a recreated topic. */
    if (!has_moved || !talk_try_metadata(&mirror->from.talk) ||
        !capture_has_same_ids(&mirror->from, &mirror->copy))
        return COPY_OK;
    return cluster_destination_set_starts(&mirror->to, &rows);
}

/* When a mirror is set up, most partitions have expired records, so it only counts them. */
static void warn_about_new_partitions(const struct mirror *mirror)
{
    bool has_run = false;
    uint32_t count = 0;
    backup_foreach (topic, mirror->copy.topics)
        backup_foreach (partition, topic->partitions)
            has_run |= partition->synced_ms > 0;
    backup_foreach (topic, mirror->copy.topics)
        backup_foreach (partition, topic->partitions) {
            if (partition->stop != BACKUP_RUNNING || partition->destination.position > 0 ||
                partition->synced_ms > 0 || partition->start <= 0 ||
                streams_find(&mirror->streams, topic->name, backup_index(topic, partition))
                        ->acknowledged >= 0)
                continue;
            if (has_run)
                warn_about_gap(mirror, (struct backup_missing){topic->target,
                                                               backup_index(topic, partition), 0,
                                                               partition->start});
            else
                count++;
        }
    if (count > 0)
        copy_warn(mirror->job,
                  "the source has already deleted the first offsets of %u of the partitions",
                  count);
}

/* What can be repeated still is, although another topic or group has failed for good. */
static enum copy_result combine(enum copy_result a, enum copy_result b)
{
    return a == COPY_RETRY || b == COPY_RETRY ? COPY_RETRY : copier_worse(a, b);
}

void mirror_take_progress(struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_FOLLOWING) continue;
        backup_foreach (partition, topic->source->partitions) {
            int32_t index = backup_index(topic->source, partition);
            const struct stream_partition *stream =
                streams_find(&mirror->streams, topic->source->name, index);
            if (!topic->partitions[index].is_streaming) continue;
            partition->stop = stream->copy.stop;
            if (partition->stop == BACKUP_UNCHECKED) continue;
            partition->end = stream->copy.end;
            partition->destination.position = stream->acknowledged;
            partition->leader_epoch = stream->copy.leader_epoch;
            partition->last_epoch = stream->copy.last_epoch;
            partition->since_ms = stream->copy.since_ms;
            partition->synced_ms = stream->copy.synced_ms;
            if (mirror->synced_ms > 0)
                partition->synced_ms = MIN(partition->synced_ms, mirror->synced_ms);
        }
    }
}

static enum copy_result prepare_partition(struct mirror *mirror,
                                          const struct mirror_topic *topic,
                                          struct backup_partition *partition)
{
    int32_t index = backup_index(topic->source, partition);
    struct mirror_partition *known = &topic->partitions[index];
    known->needs_scan = known->needs_scan && partition->stop == BACKUP_RUNNING;
    if (known->needs_scan) partition->stop = BACKUP_UNCHECKED;
    if (known->is_streaming || partition->stop != BACKUP_RUNNING) return COPY_OK;
    if (partition->destination.position == 0 &&
        (partition->source.goal > 0 || partition->since_ms == 0))
        partition->since_ms = copy_wall_ms(mirror->job);
    enum copy_result result = enter_gap(mirror, topic, partition);
    if (partition->stop == BACKUP_RUNNING && known->lacks_comparison)
        copy_warn(
            mirror->job,
            "a copied batch of %.*s-%d cannot be compared with the source, so a truncation %sthere would go unnoticed",
            VIEW_ARG(topic->name), index, mirror_lacks_id(topic) ? "or a recreated topic " : "");
    return result;
}

static void start_topic(struct mirror *mirror, const struct mirror_topic *topic)
{
    backup_foreach (partition, topic->source->partitions) {
        int32_t index = backup_index(topic->source, partition);
        struct stream_partition *stream =
            streams_find(&mirror->streams, topic->source->name, index);
        if (topic->partitions[index].is_streaming) continue;
        const struct backup_partition *local = &topic->local->partitions.items[index];
        stream->initial_gap_end = local->start == local->end ? partition->start : 0;
        topic->partitions[index].is_streaming = partition->stop == BACKUP_RUNNING;
        if (partition->stop == BACKUP_RUNNING)
            streams_start(&mirror->streams, stream, partition);
        else
            streams_stop(stream, partition->stop);
    }
}

/* The checkpoints get the source's leader epochs before the copy gets their batches. */
static enum copy_result start_compared(struct mirror *mirror, bool *needs_scan)
{
    enum copy_result result = COPY_OK;
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0;
             topic->state == MIRROR_FOLLOWING && i < topic->source->partitions.count; i++) {
            result = combine(result,
                             prepare_partition(mirror, topic, &topic->source->partitions.items[i]));
            *needs_scan |= topic->partitions[i].needs_scan;
        }
    mirror_take_progress(mirror);
    result = combine(result, mirror_write_checkpoints(mirror));
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING) start_topic(mirror, topic);
    return result;
}

/* Each broker applies the metadata in order, so it has the ACLs of a topic that it knows. */
static enum copy_result create_protected_topics(struct mirror *mirror, bool *has_access)
{
    enum copy_result listed = mirror_find_empty(mirror);
    enum copy_result result = mirror_copy_access(mirror);
    *has_access = result == COPY_OK;
    backup_foreach (topic, mirror->topics)
        if (result == COPY_FAILED && !mirror_has_copy(topic)) topic->obstacle = CONDITION_NO_ACLS;
    if (result == COPY_OK) result = mirror_find_denied(mirror);
    mirror_follow_existing(mirror);
    if (result != COPY_RETRY) result = combine(result, mirror_create_topics(mirror));
    return combine(listed, result);
}

enum copy_result mirror_start_streams(struct mirror *mirror)
{
    bool needs_scan = false;
    bool has_access = false;
    mirror_begin_report(mirror);
    enum copy_result result = create_protected_topics(mirror, &has_access);
    mirror_select_followed(mirror);
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING)
            streams_follow(&mirror->streams, topic->source, topic->local->id);
    streams_remove_others(&mirror->streams);
    mirror->groups.lacks_topics = result == COPY_RETRY;
    result = combine(result, mirror_read_groups(mirror));
    streams_begin_round(&mirror->streams);
    result = combine(result, mirror_compare(mirror));
    result = combine(result, mirror_update_topics(mirror));
    result = combine(result, differences_inspect(mirror));
    if (has_access) result = combine(result, leftovers_find(mirror));
    warn_about_new_partitions(mirror);
    result = combine(result, start_compared(mirror, &needs_scan));
    if (!needs_scan) return result;
    result = combine(result, mirror_check_rewrites(mirror));
    return combine(result, start_compared(mirror, &needs_scan));
}

enum copy_result mirror_sync(struct mirror *mirror)
{
    mirror->streams.needs_retry = false;
    mirror->groups.round = 0;
    mirror->copier.offsets_total = mirror->copier.offsets_done;
    enum copy_result result = mirror_start_streams(mirror);
    result = combine(result, streams_finish(&mirror->streams));
    mirror->synced_ms = mirror->streams.round.wall_ms;
    mirror_take_progress(mirror);
    result = combine(result, mirror_commit_groups(mirror));
    return combine(result, mirror_write_checkpoints(mirror));
}
