/* sync.c - brings the followed topics up to date. See mirror.h. */
#include "copy/cluster/capture.h"
#include "copy/cluster/cluster_destination.h"
#include "copy/cluster/cluster_source.h"
#include "copy/mirror/mirror.h"
#include "core/config.h"

static bool allows_deletion(const struct backup_topic *topic)
{
    return config_list_has(backup_config(topic, "cleanup.policy"), VIEW("delete"));
}

static void warn_about_gap(const struct mirror *mirror, struct backup_missing gap)
{
    copy_warn(
        mirror->job,
        "offsets %lld to %lld of %.*s-%d are missing: the source deleted them before they were copied",
        (long long)gap.start, (long long)gap.end - 1, BACKUP_TEXT(gap.topic), (int)gap.partition);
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

static struct backup_partition *partition_of(const struct mirror *mirror,
                                             const struct offset_row *row)
{
    return &backup_find_topic(&mirror->copy, row->topic)->partitions.items[row->partition];
}

/* Covers the offsets without records at the end of each copy, and sends what is buffered. */
static enum copy_result finish_copy(struct mirror *mirror,
                                    const struct offset_rows *rows,
                                    struct cluster_destination *to)
{
    backup_foreach (row, *rows) {
        const struct backup_partition *partition = partition_of(mirror, row);
        if (partition->stop == BACKUP_RUNNING && partition->destination.position < partition->end &&
            cluster_destination_end(to, backup_find_topic(&mirror->copy, row->topic),
                                    row->partition, 0) == COPY_FAILED)
            return COPY_FAILED;
    }
    return cluster_destination_flush(to);
}

enum copy_result mirror_copy_records(struct mirror *mirror,
                                     const struct offset_rows *changed,
                                     int64_t began_ms)
{
    struct cluster_source from = {&mirror->from, &mirror->copier, &mirror->copy, &mirror->arena,
                                  .policy = COPY_STOP_PARTITION};
    struct cluster_destination to;
    backup_foreach (row, *changed) {
        struct backup_partition *partition = partition_of(mirror, row);
        partition->source.state = partition->last_crc < 0 ? SOURCE_CONTINUOUS : SOURCE_UNCOMPARED;
        partition->source.fresh = partition->destination.position == 0;
    }
    cluster_destination_init(&mirror->to, &mirror->copy, COPY_STOP_PARTITION, &to);
    mirror->copier.destination = &to.base;
    enum copy_result read = cluster_source_copy_rows(&from, changed);
    enum copy_result result = read == COPY_FAILED ? read : finish_copy(mirror, changed, &to);
    if (result == COPY_OK) result = mirror_of_source(mirror, read);
    cluster_destination_close(&to);
    mirror->copier.destination = NULL;
    backup_foreach (row, *changed) {
        struct backup_partition *partition = partition_of(mirror, row);
        if (partition->stop != BACKUP_RUNNING) continue;
        if (result == COPY_FAILED)
            partition->stop = BACKUP_UNCHECKED;
        else
            partition->synced_ms = partition->since_ms = began_ms;
    }
    return result;
}

/* Up to the offsets that mirror_compare() has listed after `began_ms`. */
static enum copy_result copy_all_partitions(struct mirror *mirror, int64_t began_ms)
{
    struct offset_rows rows = brokers_rows(&mirror->from, &mirror->copy);
    backup_foreach (row, rows) {
        const struct backup_partition *partition = partition_of(mirror, row);
        row->start = partition->start;
        row->end = partition->source.goal;
    }
    mirror->copier.offsets_total = mirror->copier.offsets_done;
    mirror->synced_ms = began_ms;
    (void)brokers_later(&mirror->from, "a partition has no leader");
    return mirror_copy_records(mirror, &rows, began_ms);
}

enum copy_result mirror_follow_log_starts(struct mirror *mirror)
{
    struct offset_rows rows = brokers_rows(&mirror->to, &mirror->copy);
    bool has_moved = false;
    backup_foreach (topic, mirror->copy.topics) {
        const struct backup_topic *local = backup_find_topic(&mirror->local, topic->target);
        backup_foreach (partition, topic->partitions) {
            int32_t index = backup_index(topic, partition);
            int64_t start = MIN(partition->start, partition->destination.position);
            if (partition->stop != BACKUP_RUNNING || !allows_deletion(local) ||
                start <= local->partitions.items[index].start)
                continue;
            offsets_row_of(&rows, topic->target, index)->target = start;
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
                partition->synced_ms > 0 || partition->start == 0)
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

static enum copy_result prepare_partitions(struct mirror *mirror)
{
    enum copy_result result = mirror_compare(mirror);
    result = copier_worse(result, mirror_check_rewrites(mirror));
    warn_about_new_partitions(mirror);
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_FOLLOWING) continue;
        backup_foreach (partition, topic->source->partitions) {
            if (partition->destination.position == 0 &&
                (partition->source.goal > 0 || partition->since_ms == 0))
                partition->since_ms = copy_wall_ms(mirror->job);
            result = copier_worse(result, enter_gap(mirror, topic, partition));
            int32_t index = backup_index(topic->source, partition);
            if (partition->stop == BACKUP_RUNNING && topic->partitions[index].lacks_comparison)
                copy_warn(
                    mirror->job,
                    "a copied batch of %.*s-%d cannot be compared with the source, so a truncation there would go unnoticed",
                    BACKUP_TEXT(topic->name), index);
        }
    }
    return copier_worse(result, mirror_write_checkpoints(mirror));
}

enum copy_result mirror_sync(struct mirror *mirror)
{
    enum copy_result access = mirror_copy_access(mirror);
    /* A new topic needs its ACLs first. */
    enum copy_result created = access == COPY_OK ? mirror_create_topics(mirror) : access;
    mirror_select_followed(mirror);
    /* Before the end offsets, so that the copy has the output for what the groups have consumed. */
    enum copy_result result =
        mirror_of_source(mirror, capture_groups(&mirror->from, &mirror->arena, &mirror->copy));
    int64_t began_ms = copy_wall_ms(mirror->job);
    result = copier_worse(result, prepare_partitions(mirror));
    result = copier_worse(result, copy_all_partitions(mirror, began_ms));
    /* A group must not skip input whose output is in a partition that is behind. */
    if (result == COPY_OK && created != COPY_RETRY) result = mirror_commit_groups(mirror);
    result = copier_worse(result, mirror_write_checkpoints(mirror));
    return copier_worse(result, created);
}
