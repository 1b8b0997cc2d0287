/* restore_compare.c - compares both ends of each restored partition with the restore point.
 *
 * Most backups have records that are beyond their topic's retention, so those are only listed. Any
 * other deletion fails the restore. The result does not depend on which run wrote the records. */
#include "admin/tasks/retention_policy.h"
#include "copy/restore/restore_inside.h"

struct finding {
    int64_t retention_ms, retention_bytes; /* In the cluster; negative: none. */
    int64_t start;                         /* The log start offset, within the point's offsets. */
    int64_t aged_end, excess_end;          /* Retention may delete the offsets below these. */
    bool is_aged_known;
    /* While the archive is read: the bytes from the next chunk on; and the chunk in which the last
     * `retention_bytes` begin, with the bytes from there on. */
    int64_t rest_bytes, boundary_end, boundary_bytes;
};

struct comparison {
    struct archive_source from;
    struct copier_destination base;
    struct restore *restore;
    struct finding *findings; /* One for each partition. */
    struct offset_rows rows;
};

static struct finding *finding_of(const struct comparison *c,
                                  const struct restore_partition *partition)
{
    return &c->findings[partition - c->restore->topics[0].partitions];
}

static struct offset_row *row_of(const struct offset_rows *rows,
                                 const struct restore_partition *partition)
{
    return offsets_row_of(rows, partition->topic->target, partition->index);
}

/* ---- the cluster ----------------------------------------------------------------------------- */

static void take_limits(void *context, struct backup_topic *topic, const topic_configs *configs)
{
    struct comparison *c = context;
    struct retention_policy policy =
        retention_policy_of(brokers_config(configs, VIEW("cleanup.policy")),
                            brokers_config(configs, VIEW("retention.ms")),
                            brokers_config(configs, VIEW("retention.bytes")));
    struct finding limits = {retention_policy_limit(&policy, RETENTION_MS),
                             .retention_bytes = retention_policy_limit(&policy, RETENTION_BYTES)};
    for (uint32_t i = 0; i < topic->partitions.count; i++)
        *finding_of(c, &restore_topic_of(c->restore, topic)->partitions[i]) = limits;
}

/* For all partitions with this retention.ms. Records without timestamps expire by the time of their
 * files. */
static enum copy_result find_aged(struct comparison *c, int64_t retention_ms)
{
    struct restore *restore = c->restore;
    struct talk *talk = &restore->brokers.talk;
    const int64_t times_ms[] = {MAX(copy_wall_ms(restore->job) - retention_ms, 0), 0};
    struct offset_rows rows[2] = {0};
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
            if (finding_of(c, p)->retention_ms != retention_ms) continue;
            struct offset_row *row = offsets_add(talk, &rows[i], p->topic->target, p->index);
            if (row == NULL) backup_out_of_memory();
            row->end = p->stored->end;
        }
        offsets_sort(&rows[i]);
        talk->budget_ms = talk->timeout_ms;
        if (!offsets_list_time(talk, &rows[i], times_ms[i])) backup_out_of_memory();
        enum copy_result result = brokers_check_rows(&restore->brokers, &rows[i]);
        if (result != COPY_OK) return result;
    }
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        const struct offset_row *young = row_of(&rows[0], p);
        if (young == NULL) continue;
        finding_of(c, p)->is_aged_known = true;
        if (row_of(&rows[1], p)->target < young->target)
            finding_of(c, p)->aged_end = MIN(young->target, p->stored->end);
    }
    return COPY_OK;
}

static enum copy_result read_ends(struct comparison *c)
{
    struct brokers *brokers = &c->restore->brokers;
    brokers_list_offsets(brokers, &c->rows, OFFSETS_END);
    brokers_list_offsets(brokers, &c->rows, OFFSETS_START);
    enum copy_result result = brokers_check_rows(brokers, &c->rows);
    if (result != COPY_OK) return result;
    for (struct restore_partition *p = NULL; (p = restore_next(c->restore, p)) != NULL;) {
        const struct offset_row *row = row_of(&c->rows, p);
        if (row->end < p->stored->destination.position)
            return brokers_later(brokers, "%.*s-%d ends at offset %lld instead of %lld",
                                 VIEW_ARG(row->topic), row->partition, (long long)row->end,
                                 (long long)p->stored->destination.position);
        finding_of(c, p)->start = MIN(MAX(row->start, p->stored->start), p->stored->end);
    }
    return COPY_OK;
}

/* ---- the archive ----------------------------------------------------------------------------- */

/* At most two chunks of a partition: where retention.bytes cuts it, and the last deleted one. */
static bool is_wanted(struct archive_source *from, const struct backup_chunk *chunk)
{
    struct comparison *c = container_of(from, struct comparison, from);
    const struct restore_partition *partition = restore_partition_of(c->restore, chunk);
    struct finding *finding = finding_of(c, partition);
    int64_t before_bytes = finding->rest_bytes;
    if (restore_is_lost(c->restore, chunk)) return false;
    finding->rest_bytes -= chunk->size;
    if (before_bytes > finding->retention_bytes &&
        finding->rest_bytes <= finding->retention_bytes) {
        finding->boundary_end = chunk->end;
        finding->boundary_bytes = before_bytes;
        finding->excess_end = chunk->start;
        return true;
    }
    return finding->start > MAX(partition->stored->start, chunk->start) &&
           finding->start <= chunk->end;
}

static bool ignore_loss(struct archive_source *from, const struct backup_chunk *chunk)
{
    return true;
}

static enum copy_result read_chunk(struct copier_destination *base,
                                   const struct backup_chunk *chunk,
                                   struct view batches)
{
    struct comparison *c = container_of(base, struct comparison, base);
    struct finding *finding = finding_of(c, restore_partition_of(c->restore, chunk));
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    int64_t deleted_ms = -1; /* The latest timestamp among the deleted batches. */
    while (batch_next(&scan, &header, &batch)) {
        if (header.base_offset < finding->start) deleted_ms = MAX(deleted_ms, header.max_timestamp);
        if (chunk->end == finding->boundary_end &&
            finding->boundary_bytes - scan.at >= finding->retention_bytes)
            finding->excess_end = batch_last_offset(&header) + 1;
    }
    if (chunk->start < finding->start && finding->start <= chunk->end &&
        finding->retention_ms >= 0 &&
        deleted_ms < copy_wall_ms(c->restore->job) - finding->retention_ms)
        finding->aged_end = MAX(finding->aged_end, finding->start);
    return COPY_OK;
}

static enum copy_result read_archive(struct comparison *c)
{
    struct copier copier = c->restore->copier;
    bool is_needed = false;
    for (struct restore_partition *p = NULL; (p = restore_next(c->restore, p)) != NULL;) {
        struct finding *finding = finding_of(c, p);
        finding->rest_bytes = p->chunk_bytes;
        is_needed |= finding->start > p->stored->start ||
                     (finding->retention_bytes >= 0 && p->chunk_bytes > finding->retention_bytes);
    }
    if (!is_needed) return COPY_OK;
    c->from.wants = is_wanted;
    c->from.accepts_loss = ignore_loss;
    copier.destination = &c->base;
    enum copy_result result = archive_source_copy(&c->from, &copier);
    copy_hide_progress(c->restore->job);
    return result;
}

/* ---- the result ------------------------------------------------------------------------------ */

static enum copy_result add_losses(const struct comparison *c)
{
    struct restore *restore = c->restore;
    bool is_explained = true;
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        const struct finding *finding = finding_of(c, p);
        int64_t due_end = MIN(MAX(finding->aged_end, finding->excess_end), p->stored->end);
        bool is_expired = finding->start <= MAX(due_end, p->stored->start);
        is_explained &= is_expired;
        restore_add_loss(restore, p, (struct archive_span){p->stored->start, finding->start},
                         is_expired ? RESTORE_EXPIRED : RESTORE_DELETED);
        restore_add_loss(restore, p, (struct archive_span){finding->start, due_end},
                         finding->aged_end >= due_end ? RESTORE_RETENTION_MS
                                                      : RESTORE_RETENTION_BYTES);
    }
    if (is_explained || restore->choice.accepts_loss) return COPY_OK;
    (void)copy_fail(
        restore->job,
        "restored records were deleted, by a client or because of dohle.disk.max.bytes");
    copy_hint(
        restore->job,
        "run `dohle topic delete TOPIC` and restore again, or finish without them with --accept-loss");
    return COPY_FAILED;
}

enum copy_result restore_compare(void *context)
{
    struct restore *restore = context;
    struct brokers *brokers = &restore->brokers;
    struct comparison c = {restore->from, .base.write = read_chunk, .restore = restore,
                           .rows = brokers_rows(brokers, &restore->state)};
    BACKUP_ARRAY(&brokers->talk.arena, c.findings, c.rows.count);
    backup_foreach (topic, restore->state.topics)
        if (talk_find_topic(&brokers->talk, topic->target) == NULL)
            return brokers_later(brokers, "topic \"%.*s\" is not in the metadata",
                                 VIEW_ARG(topic->target));
    enum copy_result result = brokers_describe(brokers, -1, &restore->state, take_limits, &c);
    for (uint32_t i = 0; i < c.rows.count && result == COPY_OK; i++)
        if (c.findings[i].retention_ms >= 0 && !c.findings[i].is_aged_known)
            result = find_aged(&c, c.findings[i].retention_ms);
    if (result == COPY_OK) result = read_ends(&c);
    if (result == COPY_OK) result = read_archive(&c);
    return result == COPY_OK ? add_losses(&c) : result;
}
