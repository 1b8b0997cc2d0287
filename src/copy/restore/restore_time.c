/* restore_time.c - extends a restore point to a time, with the records of the next point.
 *
 * Each partition ends before its first batch with a later timestamp. That can split a transaction,
 * which is then aborted in all partitions, together with its producer's later ones. As in
 * transactions.h, this needs transaction version 2. */
#include "base/sort.h"
#include "copy/archive/scan.h"
#include "copy/restore/restore.h"
#include "copy/selection.h"
#include "copy/transactions.h"
#include "core/config.h"

struct extension {
    struct copier_destination base;
    struct restore *restore;
    struct backup_state next;
    struct archive_scan scan;   /* For rebuild_next(). */
    struct archive_source from; /* Of `next`. */
    bool lacks_records;         /* Any transaction may have written to a partition that is gone. */
    /* Partitions that end at the point, and whose open transactions say nothing about others. */
    BACKUP_LIST(struct detached {
        struct backup_partition *partition;
        uint32_t open_count;
    })
    detached;
};

static int compare_topics(const void *a, const void *b)
{
    return view_compare(((const struct backup_topic *)a)->name,
                        ((const struct backup_topic *)b)->name);
}

/* Adds the next point's new topics and partitions, as empty and `fresh` ones. */
static void add_new(struct extension *extension)
{
    struct backup_state *state = &extension->restore->state;
    struct arena *arena = &extension->restore->arena;
    struct backup_state known = *state;
    backup_foreach (next, extension->next.topics) {
        known.topics.items = state->topics.items;
        struct backup_topic *topic = backup_find_topic(&known, next->name);
        if (topic == NULL) {
            topic = BACKUP_ADD(arena, state->topics);
            *topic = *next;
            topic->partitions.count = topic->partitions.capacity = 0;
        }
        while (uuid_equal(topic->id, next->id) &&
               topic->partitions.count < next->partitions.count) {
            const struct backup_partition *added = &next->partitions.items[topic->partitions.count];
            *BACKUP_ADD(arena, topic->partitions) = (struct backup_partition){
                added->generation, .lineage = added->lineage, .start = added->start,
                .end = added->start, .source.fresh = true};
        }
    }
    sort_items(state->topics.items, state->topics.count, sizeof(struct backup_topic),
               compare_topics);
}

/* Only a record shows that they existed at the time. */
static void drop_unused(struct backup_state *state)
{
    uint32_t kept = 0;
    backup_foreach (topic, state->topics) {
        uint32_t count = 0;
        backup_foreach (partition, topic->partitions) {
            if (!partition->source.fresh)
                count++;
            else if (partition->end > partition->start)
                count = topic->partitions.count;
        }
        topic->partitions.count = count;
        if (count > 0) state->topics.items[kept++] = *topic;
    }
    state->topics.count = kept;
}

/* A gap may hide a tombstone, or the marker of a transaction that is open at the point. Then the
 * records after it would give a wrong result. False: the partition ends at the point. */
static bool cross_gap(struct restore *restore,
                      const struct backup_topic *topic,
                      struct backup_partition *partition,
                      struct backup_gap gap)
{
    int32_t index = backup_index(topic, partition);
    copy_warn(
        restore->job,
        "offsets %lld to %lld of %.*s-%d are missing: the source deleted them before they were copied",
        (long long)gap.start, (long long)gap.end - 1, VIEW_ARG(topic->name), index);
    if (partition->open.count == 0 && !backup_has_policy(topic, "compact")) {
        partition->gap = gap;
        return true;
    }
    copy_warn(
        restore->job,
        "%.*s-%d ends at restore point %lld, because those offsets may have had %s; --point %lld has any later records",
        VIEW_ARG(topic->name), index, (long long)restore->point->sequence,
        partition->open.count > 0 ? "the end of a transaction" : "tombstones",
        (long long)restore->from.point->sequence);
    return false;
}

/* `later` is the next point's topic with that name, or NULL. */
static void warn_about_end(const struct restore *restore,
                           const struct backup_topic *topic,
                           uint32_t index,
                           const struct backup_topic *later)
{
    const char *reason = "the source deleted any later records before the next backup";
    if (later != NULL && later->kept_ms > 0)
        reason = "the next backup did not copy it";
    else if (later != NULL && uuid_equal(later->id, topic->id))
        reason = "the next backup copied it again; --point gives that copy";
    copy_warn(restore->job, "%.*s-%u ends at restore point %lld, because %s", VIEW_ARG(topic->name),
              index, (long long)restore->point->sequence, reason);
}

/* Sets where the next point's partitions are read from. */
static void plan_topic(struct extension *extension, const struct backup_topic *topic)
{
    struct restore *restore = extension->restore;
    const struct backup_topic *later = backup_find_topic(&extension->next, topic->name);
    backup_foreach (partition, topic->partitions) {
        uint32_t index = (uint32_t)backup_index(topic, partition);
        struct backup_partition *next = later != NULL && index < later->partitions.count
                                            ? &later->partitions.items[index]
                                            : NULL;
        partition->source.goal = INT64_MAX;
        bool is_kept = later != NULL && later->kept_ms > 0;
        bool is_same_log =
            next != NULL && !is_kept && backup_lineage(next) == backup_lineage(partition);
        bool continues = is_same_log && next->start <= partition->end;
        if (!continues && (is_kept ? topic->kept_ms > 0 : backup_is_purged(topic))) {
            *BACKUP_ADD(&restore->arena, extension->detached) =
                (struct detached){partition, partition->open.count};
            continue;
        }
        extension->lacks_records |= !continues;
        if (!is_same_log) {
            warn_about_end(restore, topic, index, later);
            continue;
        }
        if (!continues &&
            !cross_gap(restore, topic, partition, (struct backup_gap){partition->end, next->start}))
            continue;
        next->destination.position = partition->end;
        if (next->generation == partition->generation)
            partition->last_manifest = next->last_manifest;
        else
            partition->successor =
                (struct backup_successor){next->generation, partition->end, next->last_manifest};
        backup_foreach (marker, next->revoked)
            transactions_exclude(
                &restore->state, &restore->arena,
                (struct backup_transaction){marker->producer_id, marker->epoch - 1, false});
    }
}

/* A partition's `goal` becomes its end at the first batch that it cannot have. */
static enum copy_result take_chunk(struct copier_destination *base,
                                   const struct backup_chunk *chunk,
                                   struct view batches)
{
    struct restore *restore = container_of(base, struct extension, base)->restore;
    const struct backup_topic *topic = backup_find_topic(&restore->state, chunk->topic);
    struct backup_partition *partition = &topic->partitions.items[chunk->partition];
    bool compacted = config_list_has(backup_config(topic, "cleanup.policy"), VIEW("compact"));
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        if (batch_last_offset(&header) < partition->end) continue;
        if (partition->end < partition->source.goal && compacted &&
            (header.base_offset > partition->end ||
             header.record_count <= header.last_offset_delta)) {
            copy_warn(
                restore->job,
                "%.*s-%d ends at offset %lld, because later records were compacted before the next backup; --point %lld has the rest",
                VIEW_ARG(topic->name), (int)chunk->partition, (long long)partition->end,
                (long long)restore->from.point->sequence);
            partition->source.goal = partition->end;
        }
        if (header.max_timestamp > restore->time_ms) partition->source.goal = partition->end;
        if (MAX(partition->end, partition->gap.end) < partition->source.goal) {
            transactions_extend(&restore->state, &restore->arena, partition, &header, batch);
            partition->end = batch_last_offset(&header) + 1;
        } else if ((header.attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) ==
                   BATCH_TRANSACTIONAL) {
            transactions_exclude(
                &restore->state, &restore->arena,
                (struct backup_transaction){header.producer_id, header.producer_epoch, false});
        } else if (compacted && (header.attributes & BATCH_CONTROL) != 0) {
            /* The marker may be all that compaction has left of its transaction. */
            transactions_exclude(
                &restore->state, &restore->arena,
                (struct backup_transaction){header.producer_id, header.producer_epoch - 1, false});
        }
    }
    return COPY_OK;
}

/* The timestamps of lost records are unknown, so their partition ends before them. */
static bool end_at_loss(struct archive_source *from, const struct backup_chunk *chunk)
{
    struct extension *extension = container_of(from, struct extension, from);
    struct backup_partition *next =
        &backup_find_topic(&extension->next, chunk->topic)->partitions.items[chunk->partition];
    if (chunk->end <= next->destination.position) return true;
    struct restore *restore = extension->restore;
    const struct backup_topic *topic = backup_find_topic(&restore->state, chunk->topic);
    struct backup_partition *partition = &topic->partitions.items[chunk->partition];
    int64_t start = MAX(MAX(chunk->start, partition->gap.end), partition->end);
    extension->lacks_records = true;
    if (start >= partition->source.goal) return true;
    *BACKUP_ADD(&restore->arena, restore->losses) = (struct restore_loss){
        {topic->name, chunk->partition, start, MIN(partition->source.goal, next->end)},
        .reason = RESTORE_DAMAGED
    };
    partition->source.goal = start;
    return true;
}

static void decide_transactions(const struct extension *extension)
{
    struct restore *restore = extension->restore;
    bool revokes = false;
    backup_foreach (each, extension->detached)
        each->partition->open.count = 0;
    if (!extension->lacks_records) transactions_decide_extension(&restore->state, &restore->arena);
    backup_foreach (each, extension->detached)
        each->partition->open.count = each->open_count;
    backup_foreach (topic, restore->state.topics)
        backup_foreach (partition, topic->partitions)
            revokes |= partition->revoked.count > 0;
    if (revokes)
        copy_warn(
            restore->job,
            "some transactions after restore point %lld are aborted, because they may be incomplete",
            (long long)restore->point->sequence);
    if (revokes && extension->lacks_records && restore->unreadable_point == 0)
        copy_hint(restore->job,
                  "to keep them, leave out the topics that end early with --exclude-topic");
}

static void warn_about_late_time(const struct restore *restore, int64_t time_ms)
{
    char wanted[BACKUP_TIME_BYTES];
    char latest[BACKUP_TIME_BYTES];
    copy_warn(restore->job, "--at %s is %s, which is %s; the archive ends at %s",
              restore->choice.at, backup_time_text(time_ms, wanted),
              time_ms > copy_wall_ms(restore->job) ? "in the future"
                                                   : "after the latest restore point",
              backup_time_text(restore->time_ms, latest));
}

static bool add_chunks(struct archive_scan *scan,
                       const struct archive_entry *entry,
                       struct backup_manifest *manifest)
{
    struct extension *extension = container_of(scan, struct extension, scan);
    backup_foreach (object, manifest->objects)
        backup_foreach (chunk, object->chunks) {
            struct backup_partition *partition = backup_chunk_owner(&extension->next, chunk);
            if (partition == NULL || chunk->start != partition->end) continue;
            partition->end = chunk->end;
            partition->last_manifest = entry->sequence;
            extension->lacks_records = true;
        }
    return true;
}

/* Replaces an unreadable state by the point's own, with the chunks that continue its partitions. If
 * there are any, it sets `lacks_records`, because other partitions may be unknown. */
static bool rebuild_next(struct extension *extension)
{
    struct restore *restore = extension->restore;
    struct archive *archive = restore->from.archive;
    archive_entries later = {0};
    if (archive_read_point(archive, restore->point, &restore->arena, &extension->next) !=
            ARCHIVE_OK ||
        !archive_entries_from(archive, restore->point->sequence + 1, &restore->arena, &later))
        return false;
    while (later.count > 0 && later.items[later.count - 1]->sequence > restore->unreadable_point)
        later.count--;
    extension->scan = (struct archive_scan){archive, .select = add_chunks};
    return archive_scan_run(&extension->scan, &later);
}

int restore_extend(struct restore *restore, int64_t time_ms)
{
    struct archive *archive = restore->from.archive;
    struct extension extension = {.base.write = take_chunk, .restore = restore};
    struct archive_source from = {archive, .state = &extension.next};
    struct copier copier = restore->copier;
    from.point = archive_point_after(archive, restore->point->sequence);
    if (archive->lookup_failed) return JOB_FAILED;
    if (from.point == NULL && time_ms > restore->time_ms) warn_about_late_time(restore, time_ms);
    if (from.point == NULL || time_ms == restore->time_ms) return JOB_OK;
    enum archive_result read =
        restore->unreadable_point > 0
            ? ARCHIVE_DAMAGED
            : archive_read_point(archive, from.point, &restore->arena, &extension.next);
    if (read == ARCHIVE_DAMAGED && restore->choice.accepts_loss) {
        if (restore->unreadable_point == 0) restore->unreadable_point = from.point->sequence;
        from.point = archive_point(archive, restore->unreadable_point);
        if (from.point == NULL || !rebuild_next(&extension)) return JOB_FAILED;
        if (!extension.lacks_records) return JOB_OK;
    } else if (read != ARCHIVE_OK) {
        return JOB_FAILED;
    }
    restore->time_ms = time_ms;
    restore->from.point = from.point;
    selection_apply(restore->job, &restore->state);
    selection_apply(restore->job, &extension.next);
    add_new(&extension);
    backup_foreach (topic, extension.next.topics)
        backup_foreach (partition, topic->partitions)
            partition->destination.position = partition->end;
    backup_foreach (topic, restore->state.topics)
        plan_topic(&extension, topic);
    if (!archive_source_select(&from)) return JOB_FAILED;
    copier.destination = &extension.base;
    extension.from = from;
    if (restore->choice.accepts_loss) extension.from.accepts_loss = end_at_loss;
    enum copy_result result = archive_source_copy(&extension.from, &copier);
    copy_hide_progress(restore->job);
    if (result != COPY_OK) return JOB_FAILED;
    decide_transactions(&extension);
    drop_unused(&restore->state);
    return JOB_OK;
}
