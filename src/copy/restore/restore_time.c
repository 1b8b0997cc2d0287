/* restore_time.c - extends a restore point to a time, with the records of the next point.
 *
 * Each partition ends before its first batch with a later timestamp. That can split a transaction,
 * which is then aborted in all partitions, together with its producer's later ones. As in
 * transactions.h, this needs transaction version 2. */
#include "base/sort.h"
#include "copy/restore/restore.h"
#include "copy/selection.h"
#include "copy/transactions.h"
#include "core/config.h"

struct extension {
    struct copier_destination base;
    struct restore *restore;
    struct backup_state next;
    bool lacks_records; /* Any transaction may have written to a partition that is gone. */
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
        bool continues = next != NULL && !is_kept && next->start <= partition->end &&
                         backup_lineage(next) == backup_lineage(partition);
        if (!continues && (is_kept ? topic->kept_ms > 0 : backup_is_purged(topic))) {
            *BACKUP_ADD(&restore->arena, extension->detached) =
                (struct detached){partition, partition->open.count};
            continue;
        }
        if (!continues) {
            extension->lacks_records = true;
            copy_warn(restore->job, "%.*s-%u ends at restore point %lld, because %s",
                      BACKUP_TEXT(topic->name), index, (long long)restore->point->sequence,
                      is_kept ? "the next backup did not select it"
                              : "the source deleted any later records before the next backup");
            continue;
        }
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
                "%.*s-%d ends at offset %lld, because later records were compacted before the next backup",
                BACKUP_TEXT(topic->name), (int)chunk->partition, (long long)partition->end);
            partition->source.goal = partition->end;
        }
        if (header.max_timestamp > restore->time_ms) partition->source.goal = partition->end;
        if (partition->end < partition->source.goal) {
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
    if (revokes && extension->lacks_records)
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
    if (archive_read_point(archive, from.point, &restore->arena, &extension.next) != ARCHIVE_OK)
        return JOB_FAILED;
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
    enum copy_result result = archive_source_copy(&from, &copier);
    copy_hide_progress(restore->job);
    if (result != COPY_OK) return JOB_FAILED;
    decide_transactions(&extension);
    drop_unused(&restore->state);
    return JOB_OK;
}
