/* restore_survey.c - finds the size of each partition in the archive, and what is lost of it. */
#include "copy/restore/restore_inside.h"
#include "core/restore.h"
#include "record/crc.h"
#include "text/view_text.h"

struct survey {
    struct archive_source from;
    struct copier_destination base;
    struct restore *restore;
    BACKUP_LIST(struct hole_transaction *)
    doubtful; /* Of an earlier pass; they get the evidence. */
};

/* All partitions are one array, which ends with a zeroed one. */
static void add_partitions(struct restore *restore)
{
    struct restore_partition *next = NULL;
    size_t count = 1;
    backup_foreach (topic, restore->state.topics)
        count += topic->partitions.count;
    BACKUP_ARRAY(&restore->arena, next, count);
    BACKUP_ARRAY(&restore->arena, restore->topics, restore->state.topics.count + 1);
    restore->topics[0].partitions = next;
    backup_foreach (topic, restore->state.topics) {
        restore_topic_of(restore, topic)->partitions = next;
        backup_foreach (stored, topic->partitions)
            *next++ = (struct restore_partition){topic, stored, backup_index(topic, stored),
                                                 .surveyed_end = stored->start};
    }
}

struct restore_partition *restore_next(const struct restore *restore,
                                       struct restore_partition *partition)
{
    partition = partition == NULL ? restore->topics[0].partitions : partition + 1;
    return partition->topic != NULL ? partition : NULL;
}

bool restore_is_lost(const struct restore *restore, const struct backup_chunk *chunk)
{
    const struct restore_partition *partition = restore_partition_of(restore, chunk);
    return holes_contain(&partition->holes, MIN(chunk->end, partition->stored->end) - 1);
}

void restore_add_loss(struct restore *restore,
                      const struct restore_partition *partition,
                      struct archive_span range,
                      enum restore_reason reason)
{
    if (range.start >= range.end) return;
    struct backup_missing missing = {partition->topic->name, partition->index, range.start,
                                     range.end};
    *BACKUP_ADD(&restore->arena, restore->losses) = (struct restore_loss){missing, reason, 0};
}

/* ---- one pass over the archive --------------------------------------------------------------- */

static bool count_chunk(struct archive_source *from, const struct backup_chunk *chunk)
{
    struct restore_partition *partition =
        restore_partition_of(container_of(from, struct survey, from)->restore, chunk);
    int64_t offsets =
        MIN(chunk->end, partition->stored->end) - MAX(chunk->start, partition->stored->start);
    partition->chunk_bytes += chunk->size;
    partition->size_bytes += (int64_t)((double)chunk->size * (double)offsets /
                                       (double)MAX(chunk->end - chunk->start, 1));
    return true;
}

static void lose_up_to(struct restore *restore,
                       struct restore_partition *partition,
                       int64_t end,
                       bool may_have_markers)
{
    struct backup_gap gap = partition->stored->gap;
    end = MIN(end, partition->stored->end);
    int64_t lost_end = end > gap.start && end <= gap.end ? gap.start : end;
    holes_add(&partition->holes, &restore->arena,
              (struct hole){partition->surveyed_end, lost_end, may_have_markers});
    partition->surveyed_end = MAX(partition->surveyed_end, end);
}

static bool note_damage(struct archive_source *from, const struct backup_chunk *chunk)
{
    struct restore *restore = container_of(from, struct survey, from)->restore;
    struct restore_partition *partition = restore_partition_of(restore, chunk);
    if (chunk->records < 0) return true; /* The next chunk shows this hole, in its turn. */
    lose_up_to(restore, partition, chunk->start, true);
    /* A chunk that began before the hole may also count records below its own start. */
    lose_up_to(restore, partition, chunk->end,
               chunk->records != chunk->end - chunk->start ||
                   chunk->start < partition->surveyed_end);
    return true;
}

static void weigh(const struct survey *survey, struct hole_commit commit)
{
    backup_foreach (each, survey->doubtful)
        holes_weigh(*each, commit);
}

static enum copy_result note_chunk(struct copier_destination *base,
                                   const struct backup_chunk *chunk,
                                   struct view batches)
{
    struct survey *survey = container_of(base, struct survey, base);
    struct restore_partition *partition = restore_partition_of(survey->restore, chunk);
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct hole_commit commit;
    struct view batch;
    (void)count_chunk(&survey->from, chunk);
    lose_up_to(survey->restore, partition, chunk->start, true);
    while (batch_next(&scan, &header, &batch) && header.base_offset < partition->stored->end)
        if (batch_last_offset(&header) >= partition->surveyed_end &&
            holes_note(&partition->holes, &survey->restore->arena, partition->stored, batch,
                       &commit))
            weigh(survey, commit);
    partition->surveyed_end = MAX(partition->surveyed_end, chunk->end);
    return COPY_OK;
}

/* Replaces the restore's `topics`. Only the first pass names the damaged objects. */
static bool run_pass(struct survey *survey)
{
    struct restore *restore = survey->restore;
    struct copier copier = restore->copier;
    bool is_repeated = restore->topics != NULL;
    add_partitions(restore);
    if (!archive_source_select(&restore->from)) return false;
    survey->from = restore->from;
    if (!restore->choice.accepts_loss) {
        survey->from.wants = count_chunk;
        return archive_source_copy(&survey->from, NULL) == COPY_OK;
    }
    survey->from.accepts_loss = note_damage;
    copier.destination = &survey->base;
    restore->from.archive->store.hides_damage = is_repeated;
    enum copy_result result = archive_source_copy(&survey->from, &copier);
    restore->from.archive->store.hides_damage = false;
    copy_hide_progress(restore->job);
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        lose_up_to(restore, p, p->stored->end, true);
        holes_finish(&p->holes, &restore->arena);
        backup_foreach (open, p->stored->open)
            if (open->commit)
                weigh(survey, (struct hole_commit){open->producer_id, open->epoch + 1, true});
    }
    return result == COPY_OK;
}

/* ---- earlier generations --------------------------------------------------------------------- */

static int64_t lost_offsets(const struct restore_partition *partition)
{
    int64_t count = 0;
    backup_foreach (hole, partition->holes.ranges)
        count += hole->end - hole->start;
    return count;
}

/* Takes the partition's first offsets from its copy in an earlier state, if that covers a hole. */
static bool prepend(const struct restore_partition *partition, const struct backup_state *earlier)
{
    struct backup_partition *stored = partition->stored;
    const struct backup_topic *topic = backup_find_topic(earlier, partition->topic->name);
    if (topic == NULL || (uint32_t)partition->index >= topic->partitions.count) return false;
    const struct backup_partition *old = &topic->partitions.items[partition->index];
    if (old->generation == stored->generation || backup_lineage(old) != backup_lineage(stored) ||
        old->start > stored->start || old->end <= partition->holes.ranges.items[0].start)
        return false;
    stored->successor =
        (struct backup_successor){stored->generation, old->end, stored->last_manifest};
    stored->generation = old->generation;
    stored->last_manifest = old->last_manifest;
    return true;
}

/* Until a prune, the archive has a renewed partition's older records twice. Two copies of a
 * compacted log cannot be joined, because the later one may lack markers and tombstones. */
static bool try_earlier_generations(struct survey *survey)
{
    struct restore *restore = survey->restore;
    struct archive *archive = restore->from.archive;
    const struct archive_entry *loaded = NULL;
    struct backup_state earlier = {0};
    enum archive_result read = ARCHIVE_DAMAGED;
    BACKUP_LIST(const struct restore_partition *) changed = {0};
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        if (p->holes.ranges.count == 0 || p->stored->lineage == 0 ||
            p->stored->successor.generation > 0 || backup_has_policy(p->topic, "compact"))
            continue;
        const struct archive_entry *point = archive_point_at(archive, p->stored->since_ms - 1);
        if (point != NULL && point != loaded)
            read = archive_read_point(archive, point, &restore->arena, &earlier);
        loaded = point;
        if (archive->lookup_failed || read == ARCHIVE_FAILED) return false;
        if (point != NULL && read == ARCHIVE_OK && prepend(p, &earlier))
            *BACKUP_ADD(&restore->arena, changed) = p;
    }
    if (changed.count > 0 && !run_pass(survey)) return false;
    bool is_undone = false;
    backup_foreach (each, changed) {
        const struct restore_partition *before = *each;
        if (lost_offsets(&restore_topic_of(restore, before->topic)->partitions[before->index]) <
            lost_offsets(before))
            continue;
        before->stored->generation = before->stored->successor.generation;
        before->stored->last_manifest = before->stored->successor.last_manifest;
        before->stored->successor = (struct backup_successor){0};
        is_undone = true;
    }
    return !is_undone || run_pass(survey);
}

/* ---- results --------------------------------------------------------------------------------- */

/* The evidence can precede a hole, and all commits would not fit in memory. So it takes a pass of
 * its own. */
static bool find_outcomes(struct survey *survey)
{
    struct restore *restore = survey->restore;
    struct restore_topic *topics = restore->topics;
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;)
        backup_foreach (each, p->holes.doubtful)
            *BACKUP_ADD(&restore->arena, survey->doubtful) = each;
    bool succeeded = survey->doubtful.count == 0 || run_pass(survey);
    restore->topics = topics;
    return succeeded;
}

static void add_losses(struct restore *restore, const struct restore_partition *partition)
{
    if (partition->holes.ranges.count == 0) return;
    holes_decide(&partition->holes, &restore->arena, partition->stored);
    backup_foreach (hole, partition->holes.ranges)
        restore_add_loss(restore, partition, (struct archive_span){hole->start, hole->end},
                         RESTORE_DAMAGED);
    backup_foreach (each, partition->holes.doubtful) {
        if (holes_commits(each)) continue;
        assert(each->start < each->end);
        restore_add_loss(restore, partition, (struct archive_span){each->start, each->end},
                         RESTORE_ABORTED);
        restore->losses.items[restore->losses.count - 1].producer_id = each->producer_id;
    }
}

static void set_restore_id(struct restore *restore, struct backup_topic *topic)
{
    uint64_t sum = 0;
    backup_foreach (loss, restore->losses) {
        const int64_t facts[] = {loss->range.partition, loss->range.start, loss->range.end};
        if (view_equal(loss->range.topic, topic->name)) sum += crc_32c(facts, sizeof(facts)) + 1ULL;
    }
    if (sum == 0) return;
    struct view id = backup_config(topic, RESTORE_CONFIG);
    restore_topic_of(restore, topic)->plain_id = id;
    (void)view_until(&id, '/');
    backup_set(&restore->arena, &topic->configs, VIEW(RESTORE_CONFIG),
               view_format(&restore->arena, "%s --accept-loss/%.*s/%llx", restore->option,
                           VIEW_ARG(id), (unsigned long long)sum));
    if (backup_has_policy(topic, "compact"))
        copy_warn(
            restore->job,
            "compacted topic \"%.*s\" lacks records, so it can have outdated values and deleted keys",
            VIEW_ARG(topic->target));
}

bool restore_survey(struct restore *restore)
{
    struct survey survey = {.base.write = note_chunk, .restore = restore};
    if (!run_pass(&survey) || !try_earlier_generations(&survey) || !find_outcomes(&survey))
        return false;
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        restore->from.size_bytes += (uint64_t)p->chunk_bytes;
        add_losses(restore, p);
    }
    backup_foreach (topic, restore->state.topics)
        set_restore_id(restore, topic);
    return true;
}
