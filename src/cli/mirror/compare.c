/* compare.c - decides whether the source's partitions still continue the local ones.
 *
 * The two clusters have different leader epochs, so it compares the last local batch with the
 * source's batch at that offset. If retention or compaction has removed either, a partition that
 * has stopped stays stopped, and any other continues with a warning.
 *
 * A batch without a producer id can be written twice with the same bytes, so the batches before it
 * are compared too. */
#include "cli/backup/cluster_source.h"
#include "cli/mirror/mirror.h"
#include "cli/mirror/probe.h"
#include "record/crc.h"

#define COMPARED_BATCHES 8 /* At most. Each costs a fetch from both clusters. */

enum verdict { VERDICT_EQUAL, VERDICT_UNKNOWN, VERDICT_DIFFERENT };

/* The offsets of a partition from `low` to below `high`, which both logs have. */
struct search {
    const struct mirror_topic *topic;
    int32_t index;
    int64_t low, high;
};
typedef BACKUP_LIST(struct search) search_list;

struct comparison {
    struct mirror *mirror;
    struct offset_rows source_rows, local_rows;
    /* These three have an item for each partition that must be compared. */
    probe_list source, local;
    BACKUP_LIST(struct mirror_topic *) topics;
    search_list earlier; /* For compare_backwards(). */
};

uint64_t mirror_producer_mask(struct uuid source_id, struct uuid local_id)
{
    uint64_t hash =
        (crc_32c(&source_id, sizeof(source_id)) ^ crc_32c(&local_id, sizeof(local_id))) & INT32_MAX;
    return MAX(hash, 1U) << 32;
}

static bool has_identity(const struct probe *probe, int64_t end)
{
    return probe->state == PROBE_FOUND && probe->header.magic == 2 &&
           batch_last_offset(&probe->header) == end - 1 &&
           (probe->header.record_count > 0 || probe->header.producer_id >= 0);
}

static enum verdict compare_batches(const struct backup_partition *partition,
                                    int64_t end,
                                    const struct probe *source,
                                    const struct probe *local)
{
    const struct batch_header *a = &source->header;
    const struct batch_header *b = &local->header;
    int64_t producer_id =
        a->producer_id < 0 ? a->producer_id : a->producer_id ^ (int64_t)partition->producer_mask;
    if (source->state == PROBE_FOUND && a->base_offset < end && batch_last_offset(a) >= end)
        return VERDICT_DIFFERENT;
    if (!has_identity(source, end) || !has_identity(local, end)) return VERDICT_UNKNOWN;
    if (a->base_offset != b->base_offset || producer_id != b->producer_id ||
        a->producer_epoch != b->producer_epoch || a->base_sequence != b->base_sequence)
        return VERDICT_DIFFERENT;
    if (source->records_crc == local->records_crc && a->max_timestamp == b->max_timestamp)
        return VERDICT_EQUAL;
    return cluster_source_was_cleaned(a) || cluster_source_was_cleaned(b) ? VERDICT_UNKNOWN
                                                                          : VERDICT_DIFFERENT;
}

static struct search search_below(const struct mirror_topic *topic, int32_t index, int64_t end)
{
    return (struct search){topic, index,
                           MAX(topic->source->partitions.items[index].start,
                               topic->local->partitions.items[index].start),
                           end};
}

static void step_back(struct search *search, const struct probe *source, const struct probe *local)
{
    struct backup_partition *partition = &search->topic->source->partitions.items[search->index];
    struct mirror_partition *known = &search->topic->partitions[search->index];
    enum verdict verdict = VERDICT_UNKNOWN;
    if (source->state != PROBE_FAILED && local->state != PROBE_FAILED)
        verdict = compare_batches(partition, search->high, source, local);
    else if (partition->stop == BACKUP_RUNNING)
        partition->stop = BACKUP_UNCHECKED;
    if (verdict == VERDICT_DIFFERENT) {
        partition->stop = BACKUP_DIVERGED;
        known->equal_ms = -1;
        known->common_end = 0;
    }
    search->high = verdict == VERDICT_EQUAL && local->header.producer_id < 0
                       ? local->header.base_offset
                       : search->low;
}

/* Stops each partition that differs in its last `batch_count` batches below `high`. */
static enum copy_result compare_backwards(struct mirror *mirror,
                                          search_list *searches,
                                          int batch_count)
{
    enum copy_result result = COPY_OK;
    probe_list source = {0};
    probe_list local = {0};
    for (; batch_count > 0; batch_count--) {
        source.count = local.count = 0;
        backup_foreach (search, *searches) {
            if (search->low >= search->high) continue;
            searches->items[local.count] = *search;
            struct probe probe = {PROBE_WANTED, search->topic->name, search->index,
                                  .offset = search->high - 1};
            *BACKUP_ADD(&mirror->to.talk.arena, local) = probe;
            probe.topic = search->topic->source->name;
            *BACKUP_ADD(&mirror->to.talk.arena, source) = probe;
        }
        searches->count = local.count;
        result = copier_worse(result, probe_all(&mirror->to, &local));
        result = copier_worse(result, mirror_of_source(mirror, probe_all(&mirror->from, &source)));
        for (uint32_t i = 0; i < searches->count; i++)
            step_back(&searches->items[i], &source.items[i], &local.items[i]);
    }
    return result;
}

static void conclude(struct comparison *comparison,
                     const struct mirror_topic *topic,
                     const struct probe *source,
                     const struct probe *local)
{
    struct backup_partition *partition = &topic->source->partitions.items[source->partition];
    struct mirror_partition *known = &topic->partitions[source->partition];
    if (source->state == PROBE_FAILED || local->state == PROBE_FAILED) {
        if (partition->stop == BACKUP_RUNNING) partition->stop = BACKUP_UNCHECKED;
        return;
    }
    enum verdict verdict = compare_batches(partition, partition->position, source, local);
    if (verdict == VERDICT_DIFFERENT) partition->stop = BACKUP_DIVERGED;
    if (verdict == VERDICT_EQUAL) {
        partition->stop = BACKUP_RUNNING;
        known->equal_ms = MAX(local->header.max_timestamp, 0);
        if (local->header.producer_id < 0)
            *BACKUP_ADD(&comparison->mirror->to.talk.arena, comparison->earlier) =
                search_below(topic, source->partition, local->header.base_offset);
    }
    int64_t local_start = topic->local->partitions.items[source->partition].start;
    known->lacks_comparison =
        verdict == VERDICT_UNKNOWN && MIN(local_start, partition->start) < partition->position;
    known->gap_end = partition->start;
    if (source->state != PROBE_FOUND) return;
    known->gap_end = MIN(partition->start, source->header.base_offset);
    if (batch_last_offset(&source->header) != partition->end - 1) return;
    partition->last_epoch = source->header.leader_epoch;
    partition->last_crc = source->header.crc;
}

/* Takes what this process knows from its last copy. True: that needs no comparison. */
static bool resume(const struct mirror *mirror,
                   const struct mirror_topic *topic,
                   struct backup_partition *partition)
{
    const struct backup_topic *previous = backup_find_topic(&mirror->previous, topic->source->name);
    uint32_t index = (uint32_t)backup_index(topic->source, partition);
    if (previous == NULL || index >= previous->partitions.count) return false;
    const struct backup_partition *last = &previous->partitions.items[index];
    if (last->producer_mask != partition->producer_mask) return false;
    partition->since_ms = MAX(partition->since_ms, last->since_ms);
    partition->synced_ms = MAX(partition->synced_ms, last->synced_ms);
    if (last->stop == BACKUP_DIVERGED || last->stop == BACKUP_LOST_TOMBSTONES)
        partition->stop = last->stop;
    if (last->stop != BACKUP_RUNNING || partition->stop != BACKUP_RUNNING ||
        last->end != partition->end || partition->position != partition->end ||
        last->leader_epoch != partition->leader_epoch)
        return false;
    partition->last_epoch = last->last_epoch;
    partition->last_crc = last->last_crc;
    return true;
}

static void add_probes(struct comparison *comparison, struct mirror_topic *topic, int32_t index)
{
    struct arena *step = &comparison->mirror->to.talk.arena;
    const struct backup_partition *partition = &topic->source->partitions.items[index];
    int64_t offset = MAX(partition->position - 1, partition->start);
    bool is_local =
        offset < partition->position && offset >= topic->local->partitions.items[index].start;
    *BACKUP_ADD(step, comparison->topics) = topic;
    *BACKUP_ADD(step, comparison->source) =
        (struct probe){offset < partition->goal ? PROBE_WANTED : PROBE_UNUSED, topic->source->name,
                       index, .offset = offset};
    *BACKUP_ADD(step, comparison->local) = (struct probe){is_local ? PROBE_WANTED : PROBE_UNUSED,
                                                          topic->name, index, .offset = offset};
}

static bool is_listed(const struct offset_row *row)
{
    return row->error == KAFKA_NONE && row->start >= 0 && row->end >= row->start;
}

/* False: its offsets are not known. */
static bool plan(struct comparison *comparison, struct mirror_topic *topic, int32_t index)
{
    const struct offset_row *source =
        offsets_row_of(&comparison->source_rows, topic->source->name, index);
    const struct offset_row *local = offsets_row_of(&comparison->local_rows, topic->name, index);
    const partition_metadata *metadata =
        talk_find_partition(&comparison->mirror->from.talk, topic->source->name, index);
    struct backup_partition *partition = &topic->source->partitions.items[index];
    const struct mirror_checkpoint *stored = &topic->partitions[index].stored;
    topic->partitions[index].equal_ms = -1;
    topic->local->partitions.items[index].start = local->start;
    topic->local->partitions.items[index].end = local->end;
    *partition = (struct backup_partition){
        .since_ms = stored->since_ms,
        .synced_ms = stored->synced_ms,
        .start = source->start,
        .end = MAX(source->start, local->end),
        .leader_epoch = metadata == NULL ? -1 : metadata->leader_epoch,
        .last_epoch = -1,
        .last_crc = -1,
        .goal = source->end,
        .position = local->end,
        .producer_mask = mirror_producer_mask(topic->source->id, topic->local->id),
        .stop = stored->stop == BACKUP_BLOCKED ? BACKUP_RUNNING : stored->stop,
    };
    bool resumed = resume(comparison->mirror, topic, partition);
    if (!is_listed(source) || !is_listed(local)) {
        if (partition->stop == BACKUP_RUNNING) partition->stop = BACKUP_UNCHECKED;
        return false;
    }
    if (partition->stop == BACKUP_LOST_TOMBSTONES) return true;
    if (source->end < local->end)
        partition->stop = BACKUP_DIVERGED;
    else if (!resumed && (local->end > 0 || (partition->synced_ms > 0 && source->start > 0)))
        add_probes(comparison, topic, index);
    return true;
}

static enum copy_result list_offsets(struct brokers *brokers,
                                     const struct backup_state *state,
                                     struct offset_rows *out)
{
    *out = brokers_rows(brokers, state);
    brokers_list_offsets(brokers, out, OFFSETS_START);
    brokers_list_offsets(brokers, out, OFFSETS_END);
    return brokers_check_rows(brokers, out);
}

enum copy_result mirror_compare(struct mirror *mirror)
{
    struct comparison comparison = {.mirror = mirror};
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING)
            *BACKUP_ADD(&mirror->arena, mirror->copy.topics) = *topic->source;
    /* In the other order, a running mirror would make the local log seem the longer one. */
    enum copy_result result = list_offsets(&mirror->to, &mirror->copy, &comparison.local_rows);
    result =
        copier_worse(result, mirror_of_source(mirror, list_offsets(&mirror->from, &mirror->copy,
                                                                   &comparison.source_rows)));
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0;
             topic->state == MIRROR_FOLLOWING && i < topic->source->partitions.count; i++)
            if (!plan(&comparison, topic, (int32_t)i) && result == COPY_OK)
                result = brokers_later(&mirror->to, "%.*s-%u has no valid offsets",
                                       BACKUP_TEXT(topic->name), i);
    result = copier_worse(result, probe_all(&mirror->to, &comparison.local));
    result = copier_worse(result,
                          mirror_of_source(mirror, probe_all(&mirror->from, &comparison.source)));
    for (uint32_t i = 0; i < comparison.topics.count; i++)
        conclude(&comparison, comparison.topics.items[i], &comparison.source.items[i],
                 &comparison.local.items[i]);
    return copier_worse(result,
                        compare_backwards(mirror, &comparison.earlier, COMPARED_BATCHES - 1));
}

/* ---- the end of the common log --------------------------------------------------------------- */

/* A batch that cannot be compared counts as different, so the result may be too low. */
static void narrow(struct search *search, const struct probe *source, const struct probe *local)
{
    int64_t end = batch_last_offset(&local->header) + 1;
    if (compare_batches(&search->topic->source->partitions.items[search->index], end, source,
                        local) == VERDICT_EQUAL)
        search->low = search->topic->partitions[search->index].common_end = end;
    else
        search->high = local->offset;
}

static enum copy_result bisect(struct mirror *mirror, search_list *searches)
{
    probe_list source = {0};
    probe_list local = {0};
    while (searches->count > 0) {
        source.count = local.count = 0;
        backup_foreach (search, *searches) {
            if (search->low >= search->high) continue;
            searches->items[local.count] = *search;
            struct probe probe = {PROBE_WANTED, search->topic->name, search->index,
                                  .offset = search->low + (search->high - search->low) / 2};
            *BACKUP_ADD(&mirror->arena, local) = probe;
            probe.topic = search->topic->source->name;
            *BACKUP_ADD(&mirror->arena, source) = probe;
        }
        searches->count = local.count;
        enum copy_result result = probe_all(&mirror->to, &local);
        if (result == COPY_OK) result = mirror_of_source(mirror, probe_all(&mirror->from, &source));
        if (result != COPY_OK) return result;
        for (uint32_t i = 0; i < searches->count; i++)
            narrow(&searches->items[i], &source.items[i], &local.items[i]);
    }
    return COPY_OK;
}

enum copy_result mirror_find_common(struct mirror *mirror)
{
    search_list searches = {0};
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_DEMOTING) continue;
        backup_foreach (source, topic->source->partitions) {
            int32_t index = backup_index(topic->source, source);
            const struct backup_partition *local = &topic->local->partitions.items[index];
            if (topic->partitions[index].equal_ms >= 0)
                topic->partitions[index].common_end = local->end;
            else
                *BACKUP_ADD(&mirror->arena, searches) =
                    search_below(topic, index, MIN(source->goal, local->end));
        }
    }
    search_list found = {0};
    backup_foreach (search, searches)
        *BACKUP_ADD(&mirror->arena, found) = *search;
    enum copy_result result = bisect(mirror, &searches);
    backup_foreach (search, found)
        search->high = search->topic->partitions[search->index].common_end;
    return result == COPY_OK ? compare_backwards(mirror, &found, COMPARED_BATCHES) : result;
}
