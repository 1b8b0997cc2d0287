/* compare.c - fetches what copy/continuation.h needs from both clusters, and acts on its result.
 *
 * If retention or compaction has removed the last copied batch from either cluster, a partition
 * that has stopped stays stopped, and any other continues with a warning. The two clusters have
 * different leader epochs, so the checkpoints have the source's. An equal batch of any other epoch
 * leads to a scan of both logs.
 *
 * A source that was restored from a copy of its files repeats its epochs. For that case, it also
 * compares a sample of what the epochs vouch for: the last batches of idle partitions, and a few
 * earlier batches without a producer id. If any partition has diverged, it compares all of those.
 *
 * A topic without an id may have been recreated, which also repeats its epochs. A stream fetches it
 * by name, and can run on into the new topic. So each survey also compares a batch from before that
 * could have happened. A partition stays unchecked if that fails, even if its stream ran.
 */
#include "copy/continuation.h"
#include "copy/mirror/mirror.h"
#include "copy/mirror/probe.h"
#include "record/crc.h"

#define COMPARED_BATCHES  8 /* At most. Each costs a fetch from both clusters. */
#define SAMPLE_PARTITIONS 128U
#define SAMPLE_BYTES      (512 << 10) /* From the source. */

enum verdict { VERDICT_EQUAL, VERDICT_UNKNOWN, VERDICT_DIFFERENT };

/* The offsets of a partition from `low` to below `high`, which both logs have. */
struct search {
    const struct mirror_topic *topic;
    int32_t index;
    int64_t low, high;
    bool is_sample;
};
typedef BACKUP_LIST(struct search) search_list;

struct comparison {
    struct mirror *mirror;
    struct offset_rows source_rows, local_rows;
    search_list last, earlier; /* For the last local batches, and for compare_backwards(). */
    probe_list source, local;  /* An item for each of `last`. */
    uint32_t sample_count;     /* The most partitions in a sample. */
    int64_t sample_bytes;      /* What is left for samples. */
};

/* What a mirror XORs with each producer id. The same in both directions, and never 0. */
static uint64_t producer_mask(struct uuid source_id, struct uuid local_id)
{
    uint64_t hash =
        (crc_32c(&source_id, sizeof(source_id)) ^ crc_32c(&local_id, sizeof(local_id))) & INT32_MAX;
    return MAX(hash, 1U) << 32;
}

/* Whether the mirror that wrote the checkpoint has followed the log of this leader epoch. */
static bool has_followed(const struct mirror_checkpoint *checkpoint, int64_t epoch)
{
    return checkpoint->has_epochs && epoch >= 0 &&
           (epoch == checkpoint->leader_epoch || epoch == checkpoint->last_epoch);
}

static struct continuation_batch batch_of(const struct probe *probe)
{
    return (struct continuation_batch){probe->state == PROBE_FOUND ? &probe->header : NULL,
                                       probe->records_crc};
}

/* The local log as far as it reaches below `end`, without its last batch. */
static struct continuation_copy copy_below(const struct mirror_topic *topic,
                                           int32_t index,
                                           int64_t end)
{
    const struct backup_partition *partition = &topic->source->partitions.items[index];
    const struct mirror_checkpoint *stored = &topic->partitions[index].stored;
    struct continuation_copy copy = {.end = end,
                                     .knows = CONTINUATION_KNOWS_BATCH,
                                     .producer_mask = partition->destination.producer_mask,
                                     .last_epoch = partition->last_epoch};
    const int64_t epochs[] = {stored->leader_epoch, stored->last_epoch};
    for (size_t i = 0; i < ARRAY_SIZE(epochs); i++)
        copy.followed_epochs[i] =
            has_followed(stored, epochs[i]) ? epochs[i] : CONTINUATION_NO_EPOCH;
    return copy;
}

static int64_t end_of(const struct probe *probe)
{
    return probe->state == PROBE_FOUND ? batch_last_offset(&probe->header) + 1 : 0;
}

/* Whether compaction may explain that the two batches cover different offsets. */
static bool may_have_shrunk(const struct mirror_topic *topic,
                            const struct probe *source,
                            const struct probe *local)
{
    return source->was_wrapper && backup_has_policy(topic->source, "compact") &&
           (source->header.base_offset != local->header.base_offset ||
            end_of(source) != end_of(local));
}

/* For the batches at the offset before `end`, which both logs have reached. */
static enum continuation compare_batches(const struct mirror_topic *topic,
                                         int64_t end,
                                         const struct probe *source,
                                         const struct probe *local)
{
    const struct backup_partition *partition = &topic->source->partitions.items[source->partition];
    struct continuation_copy copy = copy_below(topic, source->partition, end);
    if (may_have_shrunk(topic, source, local)) return CONTINUATION_UNKNOWN;
    copy.last = batch_of(local);
    return continuation_decide(
        &copy, &(struct continuation_source){
                   .end = end, .leader_epoch = partition->leader_epoch, .batch = batch_of(source)});
}

/* What it says of the two batches themselves. */
static enum verdict verdict_of(enum continuation continuation)
{
    if (continuation_has_diverged(continuation)) return VERDICT_DIFFERENT;
    return continuation == CONTINUATION_EQUAL || continuation == CONTINUATION_OTHER_EPOCH
               ? VERDICT_EQUAL
               : VERDICT_UNKNOWN;
}

static bool has_records_below(const struct probe *probe, int64_t end)
{
    return probe->header.magic != 2 ||
           (probe->header.record_count > 0 && probe->header.base_offset < end);
}

/* For two batches that were found for the same offset: compares them up to the earlier end. */
static enum verdict compare_overlap(const struct mirror_topic *topic,
                                    const struct probe *source,
                                    const struct probe *local)
{
    int64_t end = MIN(end_of(source), end_of(local));
    bool in_source = has_records_below(source, end);
    bool in_local = has_records_below(local, end);
    if (!in_source && !in_local) return VERDICT_EQUAL;
    if (!in_source || !in_local || source->header.magic != 2 || local->header.magic != 2 ||
        may_have_shrunk(topic, source, local))
        return VERDICT_UNKNOWN;
    return end_of(source) != end_of(local) ? VERDICT_DIFFERENT
                                           : verdict_of(compare_batches(topic, end, source, local));
}

static struct search search_below(const struct mirror_topic *topic, int32_t index, int64_t end)
{
    return (struct search){topic, index,
                           MAX(topic->source->partitions.items[index].start,
                               topic->local->partitions.items[index].start),
                           .high = end};
}

static void step_back(struct search *search, const struct probe *source, const struct probe *local)
{
    struct backup_partition *partition = &search->topic->source->partitions.items[search->index];
    struct mirror_partition *known = &search->topic->partitions[search->index];
    enum verdict verdict = VERDICT_UNKNOWN;
    if (source->state != PROBE_FAILED && local->state != PROBE_FAILED)
        verdict = verdict_of(compare_batches(search->topic, search->high, source, local));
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

/* The three lists correspond. A sample that does not fit the limit is not fetched from the source.
 */
static enum copy_result probe_both(struct comparison *comparison,
                                   const search_list *searches,
                                   const probe_list *source,
                                   const probe_list *local)
{
    struct mirror *mirror = comparison->mirror;
    enum copy_result result = probe_all(&mirror->to, local);
    for (uint32_t i = 0; i < searches->count; i++) {
        if (!searches->items[i].is_sample || local->items[i].state != PROBE_FOUND) continue;
        if (comparison->sample_bytes <= 0) source->items[i].state = PROBE_SKIPPED;
        comparison->sample_bytes -= batch_size(&local->items[i].header);
    }
    return copier_worse(result, mirror_of_source(mirror, probe_all(&mirror->from, source)));
}

/* Stops each partition that differs in its last `batch_count` batches below `high`. */
static enum copy_result compare_backwards(struct comparison *comparison,
                                          search_list *searches,
                                          int batch_count)
{
    struct mirror *mirror = comparison->mirror;
    enum copy_result result = COPY_OK;
    probe_list source = {0};
    probe_list local = {0};
    for (; batch_count > 0; batch_count--) {
        source.count = local.count = 0;
        backup_foreach (search, *searches) {
            if (search->low >= search->high ||
                (search->is_sample &&
                 (comparison->sample_bytes <= 0 || local.count >= comparison->sample_count)))
                continue;
            searches->items[local.count] = *search;
            struct probe probe = {PROBE_WANTED, search->topic->name, search->index,
                                  .offset = search->high - 1};
            *BACKUP_ADD(&mirror->to.talk.arena, local) = probe;
            probe.topic = search->topic->source->name;
            *BACKUP_ADD(&mirror->to.talk.arena, source) = probe;
        }
        searches->count = local.count;
        result = copier_worse(result, probe_both(comparison, searches, &source, &local));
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
    if (source->state == PROBE_SKIPPED) return;
    bool was_running = partition->stop == BACKUP_RUNNING;
    enum continuation continuation =
        compare_batches(topic, partition->destination.position, source, local);
    enum verdict verdict = verdict_of(continuation);
    if (verdict == VERDICT_DIFFERENT) partition->stop = BACKUP_DIVERGED;
    if (verdict == VERDICT_EQUAL) {
        partition->stop = BACKUP_RUNNING;
        known->equal_ms = MAX(local->header.max_timestamp, 0);
        known->source_epoch = source->header.leader_epoch;
        known->local_epoch = local->header.leader_epoch;
        known->needs_scan = continuation == CONTINUATION_OTHER_EPOCH;
        struct search earlier = search_below(topic, source->partition, local->header.base_offset);
        earlier.is_sample = was_running && !known->needs_scan;
        if (local->header.producer_id < 0)
            *BACKUP_ADD(&comparison->mirror->to.talk.arena, comparison->earlier) = earlier;
    }
    int64_t local_start = topic->local->partitions.items[source->partition].start;
    known->lacks_comparison = verdict == VERDICT_UNKNOWN &&
                              MIN(local_start, partition->start) < partition->destination.position;
    known->gap_end = partition->start;
    if (source->state != PROBE_FOUND) return;
    known->gap_end = MIN(partition->start, source->header.base_offset);
    if (batch_last_offset(&source->header) != partition->end - 1) return;
    if (partition->stop == BACKUP_RUNNING && !known->needs_scan)
        partition->last_epoch = source->header.leader_epoch;
}

static bool is_permanent(enum backup_stop stop)
{
    return stop == BACKUP_LOST_TOMBSTONES || stop == BACKUP_REWRITTEN;
}

/* Whether the latest metadata and offsets agree with a running stream. They can be older than it.
 */
static bool agrees(const struct stream_partition *stream,
                   const struct backup_partition *partition,
                   const struct offset_row *local)
{
    return partition->leader_epoch <= stream->copy.leader_epoch &&
           (partition->source.goal < 0 ||
            partition->source.goal >= stream->acknowledged_at_round) &&
           (local->end < 0 ||
            (local->end >= stream->acknowledged_at_round && local->leader == stream->local_leader));
}

/* Takes what this process knows of the partition. True: its stream runs, and needs no comparison.
 */
static bool resume(struct mirror *mirror,
                   const struct mirror_topic *topic,
                   struct backup_partition *partition,
                   const struct offset_row *local)
{
    struct stream_partition *stream =
        streams_find(&mirror->streams, topic->source->name, local->partition);
    if (stream == NULL) return false;
    const struct backup_partition *last = &stream->copy;
    partition->since_ms = MAX(partition->since_ms, last->since_ms);
    partition->synced_ms = MAX(partition->synced_ms, last->synced_ms);
    if (last->last_epoch >= 0) partition->last_epoch = last->last_epoch;
    if (last->stop == BACKUP_DIVERGED || is_permanent(last->stop)) partition->stop = last->stop;
    if (!streams_is_running(stream)) return false;
    if (mirror->streams.mode == STREAMS_TO_GOAL || partition->stop != BACKUP_RUNNING ||
        !agrees(stream, partition, local)) {
        streams_stop(stream, BACKUP_UNCHECKED);
        return false;
    }
    if (partition->source.goal >= 0)
        streams_observe(stream,
                        (struct stream_goal){partition->source.goal, mirror->streams.round});
    return true;
}

static void add_probes(struct comparison *comparison, struct mirror_topic *topic, int32_t index)
{
    struct arena *step = &comparison->mirror->to.talk.arena;
    const struct backup_partition *partition = &topic->source->partitions.items[index];
    int64_t offset = MAX(partition->destination.position - 1, partition->start);
    bool is_local = offset < partition->destination.position &&
                    offset >= topic->local->partitions.items[index].start;
    bool is_sample = partition->stop == BACKUP_RUNNING && !uuid_is_zero(topic->source->id) &&
                     partition->destination.position == partition->source.goal &&
                     has_followed(&topic->partitions[index].stored, partition->leader_epoch);
    if (is_sample && comparison->last.count >= comparison->sample_count) return;
    *BACKUP_ADD(step, comparison->last) = (struct search){topic, index, .is_sample = is_sample};
    *BACKUP_ADD(step, comparison->source) =
        (struct probe){offset < partition->source.goal ? PROBE_WANTED : PROBE_UNUSED,
                       topic->source->name, index, .offset = offset};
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
        .last_epoch = stored->has_epochs ? stored->last_epoch : -1,
        .last_crc = -1,
        .source.goal = source->end,
        .destination.position = local->end,
        .destination.producer_mask = producer_mask(topic->source->id, topic->local->id),
        .stop = stored->stop == BACKUP_BLOCKED ? BACKUP_RUNNING : stored->stop,
    };
    bool has_offsets = is_listed(source) && is_listed(local);
    if (!has_offsets && mirror_lacks_id(topic) && partition->stop == BACKUP_RUNNING)
        partition->stop = BACKUP_UNCHECKED;
    topic->partitions[index].is_streaming = resume(comparison->mirror, topic, partition, local);
    if (topic->partitions[index].is_streaming) return true;
    if (!has_offsets) {
        if (partition->stop == BACKUP_RUNNING) partition->stop = BACKUP_UNCHECKED;
        return false;
    }
    if (is_permanent(partition->stop)) return true;
    /* stop_doubtful() decides again about an empty copy. */
    if (local->end == 0 && mirror_lacks_id(topic)) partition->stop = BACKUP_RUNNING;
    struct continuation_copy copy = copy_below(topic, index, local->end);
    if (continuation_has_diverged(continuation_decide(
            &copy, &(struct continuation_source){.start = source->start, .end = source->end})))
        partition->stop = BACKUP_DIVERGED;
    else if (local->end > 0 || (partition->synced_ms > 0 && source->start > 0))
        add_probes(comparison, topic, index);
    return true;
}

void mirror_select_followed(struct mirror *mirror)
{
    mirror->copy.topics.count = 0;
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING)
            *BACKUP_ADD(&mirror->arena, mirror->copy.topics) = *topic->source;
}

static enum copy_result compare_all(struct comparison comparison)
{
    struct mirror *mirror = comparison.mirror;
    /* In the other order, a running mirror would make the local log seem the longer one. */
    enum copy_result result =
        mirror_list_offsets(&mirror->to, &mirror->copy, &comparison.local_rows);
    result = copier_worse(result,
                          mirror_of_source(mirror, mirror_list_offsets(&mirror->from, &mirror->copy,
                                                                       &comparison.source_rows)));
    mirror->listed_ms = copy_now_ms(mirror->job);
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0;
             topic->state == MIRROR_FOLLOWING && i < topic->source->partitions.count; i++)
            if (!plan(&comparison, topic, (int32_t)i) && result == COPY_OK)
                result = brokers_later(&mirror->to, "%.*s-%u has no valid offsets",
                                       VIEW_ARG(topic->name), i);
    result = copier_worse(
        result, probe_both(&comparison, &comparison.last, &comparison.source, &comparison.local));
    for (uint32_t i = 0; i < comparison.last.count; i++)
        conclude(&comparison, comparison.last.items[i].topic, &comparison.source.items[i],
                 &comparison.local.items[i]);
    return copier_worse(result,
                        compare_backwards(&comparison, &comparison.earlier, COMPARED_BATCHES - 1));
}

static bool has_just_diverged(const struct mirror_topic *topic)
{
    for (uint32_t i = 0; topic->state == MIRROR_FOLLOWING && i < topic->source->partitions.count;
         i++)
        if (topic->source->partitions.items[i].stop == BACKUP_DIVERGED &&
            topic->partitions[i].stored.has_epochs &&
            topic->partitions[i].stored.stop == BACKUP_RUNNING)
            return true;
    return false;
}

/* ---- topics without ids ---------------------------------------------------------------------- */

bool mirror_lacks_id(const struct mirror_topic *topic)
{
    return topic->state == MIRROR_FOLLOWING && uuid_is_zero(topic->source->id);
}

/* NULL unless the partition's stream runs. */
static struct stream_partition *stream_of(struct mirror *mirror,
                                          const struct mirror_topic *topic,
                                          int32_t index)
{
    return topic->partitions[index].is_streaming
               ? streams_find(&mirror->streams, topic->source->name, index)
               : NULL;
}

static void stop_partition(struct mirror *mirror,
                           const struct mirror_topic *topic,
                           int32_t index,
                           enum backup_stop stop)
{
    struct stream_partition *stream = stream_of(mirror, topic, index);
    if (stream != NULL) streams_stop(stream, stop);
    topic->source->partitions.items[index].stop = stop;
    topic->partitions[index].is_streaming = topic->partitions[index].needs_scan = false;
    topic->partitions[index].equal_ms = -1;
}

/* A stream starts after a comparison of the oldest batch, because an earlier process may have run
 * on. While it runs, the last batch of the previous comparison serves, which retention and
 * compaction rarely reach. That is needed only if the copy has grown, or is about to change. */
static void add_earlier_batch(struct comparison *comparison,
                              const struct mirror_topic *topic,
                              const struct backup_partition *partition,
                              bool has_changes)
{
    struct arena *step = &comparison->mirror->to.talk.arena;
    int32_t index = backup_index(topic->source, partition);
    const struct stream_partition *stream = stream_of(comparison->mirror, topic, index);
    struct search search = search_below(topic, index, partition->destination.position);
    int64_t end = MIN(search.high, partition->source.goal);
    struct probe probe = {PROBE_WANTED, topic->name, index, search.low, .may_be_deleted = true};
    if (partition->stop != BACKUP_RUNNING || search.low >= end) return;
    if (stream != NULL) {
        if (stream->compared_end == search.high && !has_changes &&
            partition->start <= topic->local->partitions.items[index].start)
            return;
        probe.offset = MAX(search.low, MIN(stream->compared_end, end) - 1);
    }
    *BACKUP_ADD(step, comparison->last) = search;
    *BACKUP_ADD(step, comparison->local) = probe;
    probe.topic = topic->source->name;
    *BACKUP_ADD(step, comparison->source) = probe;
}

static enum copy_result compare_earlier_batches(struct mirror *mirror)
{
    struct comparison all = {.mirror = mirror};
    backup_foreach (topic, mirror->topics) {
        if (!mirror_lacks_id(topic)) continue;
        bool has_changes =
            mirror_is_run(mirror) &&
            (topic->missing_partitions > 0 || mirror_config_changes(mirror, topic).count > 0);
        backup_foreach (partition, topic->source->partitions)
            add_earlier_batch(&all, topic, partition, has_changes);
    }
    if (all.last.count == 0) return COPY_OK;
    enum copy_result result = probe_both(&all, &all.last, &all.source, &all.local);
    for (uint32_t i = 0; i < all.last.count; i++) {
        const struct search *search = &all.last.items[i];
        const struct probe *source = &all.source.items[i];
        const struct probe *local = &all.local.items[i];
        struct stream_partition *stream = stream_of(mirror, search->topic, search->index);
        if (source->state == PROBE_FAILED || local->state == PROBE_FAILED)
            stop_partition(mirror, search->topic, search->index, BACKUP_UNCHECKED);
        else if (source->state == PROBE_FOUND && local->state == PROBE_FOUND &&
                 compare_overlap(search->topic, source, local) == VERDICT_DIFFERENT)
            stop_partition(mirror, search->topic, search->index, BACKUP_REWRITTEN);
        else if (stream != NULL)
            stream->compared_end = search->high;
    }
    return result;
}

/* After a sign of a new topic, a partition continues only if its records show the old one. A topic
 * that was absent is no proof, because a broker that has just started lists none for a moment. */
static void stop_doubtful(struct mirror *mirror, const struct mirror_topic *topic)
{
    bool differs = false;
    backup_foreach (partition, topic->source->partitions)
        differs |= partition->stop == BACKUP_DIVERGED || partition->stop == BACKUP_REWRITTEN;
    if (!differs && topic->stored.condition != CONDITION_SOURCE_DELETED) return;
    backup_foreach (partition, topic->source->partitions)
        differs |= topic->partitions[backup_index(topic->source, partition)].lacks_comparison;
    backup_foreach (partition, topic->source->partitions) {
        int32_t index = backup_index(topic->source, partition);
        if (differs && partition->stop == BACKUP_RUNNING &&
            (partition->destination.position == 0 || topic->partitions[index].lacks_comparison))
            stop_partition(mirror, topic, index, BACKUP_DIVERGED);
    }
}

/* ---- all comparisons of a survey ------------------------------------------------------------- */

enum copy_result mirror_compare(struct mirror *mirror)
{
    mirror_select_followed(mirror);
    enum copy_result result = compare_all((struct comparison){
        mirror, .sample_count = SAMPLE_PARTITIONS, .sample_bytes = SAMPLE_BYTES});
    bool has_diverged = false;
    backup_foreach (topic, mirror->topics)
        has_diverged |= has_just_diverged(topic);
    if (has_diverged)
        result = compare_all(
            (struct comparison){mirror, .sample_count = UINT32_MAX, .sample_bytes = INT64_MAX});
    result = copier_worse(result, compare_earlier_batches(mirror));
    backup_foreach (topic, mirror->topics)
        if (mirror_lacks_id(topic)) stop_doubtful(mirror, topic);
    return result;
}

/* ---- scans ----------------------------------------------------------------------------------- */

/* Reads a partition from both clusters, from `range.low` on. */
struct scan {
    struct search range;
    struct probe source, local;
    enum verdict verdict; /* The worst so far. */
    int64_t equal_end;    /* Of the last batch before any that is not equal, or 0. */
};

static struct scan scan_of(struct search range)
{
    return (struct scan){
        range,
        {.topic = range.topic->source->name, .partition = range.index},
        .local = {.topic = range.topic->name,         .partition = range.index}
    };
}

static void throttle(struct mirror *mirror, uint32_t size_bytes)
{
    int64_t now_ms = copy_now_ms(mirror->job);
    int64_t pause_ms = mirror->copier.due_us / 1000 - now_ms;
    copier_charge(&mirror->copier, &mirror->copier.due_us, now_ms, size_bytes);
    if (pause_ms > 0) (void)talk_sleep(&mirror->to.talk, pause_ms);
}

/* Compares the offsets up to the next end of a batch in either log. */
static enum copy_result scan_step(struct mirror *mirror, struct scan *scan)
{
    struct search *range = &scan->range;
    enum copy_result result = COPY_OK;
    if (end_of(&scan->local) <= range->low)
        result = probe_advance(&mirror->to, &scan->local, range->low);
    if (result == COPY_OK && end_of(&scan->source) <= range->low)
        result = mirror_of_source(mirror, probe_advance(&mirror->from, &scan->source, range->low));
    if (result != COPY_OK) return result;
    int64_t end = range->low = MIN(end_of(&scan->source), end_of(&scan->local));
    if (end == end_of(&scan->source)) throttle(mirror, batch_size(&scan->source.header));
    enum verdict verdict = compare_overlap(range->topic, &scan->source, &scan->local);
    if (verdict > scan->verdict) scan->verdict = verdict;
    if (scan->verdict == VERDICT_EQUAL && end_of(&scan->source) == end_of(&scan->local))
        scan->equal_end = end;
    return COPY_OK;
}

/* To the end of the range, or until the verdict is as bad as `limit`. */
static enum copy_result scan_until(struct mirror *mirror, struct scan *scan, enum verdict limit)
{
    enum copy_result result = COPY_OK;
    while (result == COPY_OK && scan->range.low < scan->range.high && scan->verdict < limit)
        result = scan_step(mirror, scan);
    return result;
}

static void warn_about_scan(const struct mirror *mirror, const struct search *range)
{
    copy_warn(
        mirror->job,
        "reading %.*s-%d from its start in both clusters, because no checkpoint shows how far they agree",
        VIEW_ARG(range->topic->name), range->index);
}

enum copy_result mirror_check_rewrites(struct mirror *mirror)
{
    enum copy_result worst = COPY_OK;
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_FOLLOWING) continue;
        backup_foreach (partition, topic->source->partitions) {
            int32_t index = backup_index(topic->source, partition);
            struct mirror_partition *known = &topic->partitions[index];
            if (!known->needs_scan) continue;
            known->needs_scan = false;
            partition->stop = BACKUP_RUNNING;
            struct scan scan = scan_of(search_below(topic, index, partition->destination.position));
            warn_about_scan(mirror, &scan.range);
            enum copy_result result =
                worst == COPY_FAILED ? worst : scan_until(mirror, &scan, VERDICT_DIFFERENT);
            if (result != COPY_OK)
                partition->stop = BACKUP_UNCHECKED;
            else if (scan.verdict == VERDICT_DIFFERENT)
                partition->stop = BACKUP_REWRITTEN;
            else
                partition->last_epoch = known->source_epoch;
            known->lacks_comparison = scan.verdict == VERDICT_UNKNOWN;
            worst = copier_worse(worst, result);
        }
    }
    return worst;
}

/* ---- the end of the common log --------------------------------------------------------------- */

/* For an equal batch below the checkpoint's end: whether neither cluster has written it again. */
static bool was_mirrored(const struct mirror_checkpoint *reverse,
                         int32_t source_epoch,
                         int32_t local_epoch)
{
    return reverse->stop == BACKUP_RUNNING && has_followed(reverse, local_epoch) &&
           source_epoch <= reverse->copy_epoch;
}

/* Skips what the source has mirrored from this cluster. A batch that cannot be compared counts as
 * different, so `common_end` may be too low. */
static enum copy_result find_common_end(struct mirror *mirror, struct search range)
{
    struct mirror_partition *known = &range.topic->partitions[range.index];
    int64_t mirrored_end = MIN(known->reverse.end, range.high);
    struct scan scan = scan_of(range);
    if (range.low >= range.high) return COPY_OK;
    if (known->equal_ms >= 0 && mirrored_end == range.high &&
        was_mirrored(&known->reverse, known->source_epoch, known->local_epoch)) {
        known->common_end = range.high;
        return COPY_OK;
    }
    if (mirrored_end > range.low) {
        scan.range.low = mirrored_end - 1;
        enum copy_result result = scan_step(mirror, &scan);
        if (result != COPY_OK) return result;
        if (scan.equal_end != mirrored_end ||
            !was_mirrored(&known->reverse, scan.source.header.leader_epoch,
                          scan.local.header.leader_epoch))
            scan = scan_of(range);
    }
    if (scan.equal_end == 0 && (mirrored_end > range.low || !known->reverse.has_epochs))
        warn_about_scan(mirror, &range);
    enum copy_result result = scan_until(mirror, &scan, VERDICT_UNKNOWN);
    known->common_end = scan.equal_end;
    known->lacks_comparison |= scan.verdict == VERDICT_UNKNOWN;
    return result;
}

/* The source may have deleted all that it has mirrored from this cluster. Those records cannot be
 * compared, but they conflict with none of its own. Returns their end, or else 0. */
static int64_t expired_end(const struct backup_partition *source,
                           const struct mirror_checkpoint *reverse)
{
    int64_t end = MIN(reverse->end, source->destination.position);
    return reverse->has_epochs && reverse->stop == BACKUP_RUNNING && end <= source->start
               ? MAX(end, 0)
               : 0;
}

enum copy_result mirror_find_common(struct mirror *mirror)
{
    search_list found = {0};
    backup_foreach (topic, mirror->topics)
        backup_foreach (source, topic->source->partitions) {
            int32_t index = backup_index(topic->source, source);
            struct mirror_partition *known = &topic->partitions[index];
            enum copy_result result = find_common_end(
                mirror,
                search_below(topic, index, MIN(source->source.goal, source->destination.position)));
            if (result != COPY_OK) return result;
            int64_t expired = expired_end(source, &known->reverse);
            if (expired > known->common_end) {
                known->common_end = expired;
                known->lacks_comparison = false;
            }
            if (known->common_end < source->destination.position) known->equal_ms = -1;
            if (known->equal_ms >= 0)
                source->last_epoch = known->source_epoch;
            else
                *BACKUP_ADD(&mirror->arena, found) = search_below(topic, index, known->common_end);
        }
    return compare_backwards(&(struct comparison){.mirror = mirror}, &found, COMPARED_BATCHES);
}
