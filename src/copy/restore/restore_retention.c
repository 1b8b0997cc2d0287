/* restore_retention.c - finds the restored records that their topic's retention would delete.
 *
 * Only the batches have timestamps. Reading all that have expired could take as long as the
 * restore, so this reads the first and the last chunk of each partition. */
#include "admin/tasks/retention_policy.h"
#include "copy/restore/restore_inside.h"

struct age {
    int64_t cutoff_ms;   /* Older batches have expired; wall clock. Negative: none does. */
    int64_t expired_end; /* Of the expired batches at the start. */
    bool has_chunk, has_young_batch, has_last_batch;
};

struct scan {
    struct archive_source from;
    struct copier_destination base;
    struct restore *restore;
    struct age *ages; /* One for each partition. */
};

static struct age *age_of(const struct scan *scan, const struct restore_partition *partition)
{
    return &scan->ages[partition - scan->restore->topics[0].partitions];
}

/* A topic that exists already keeps its configs, whatever this run's options say. */
static int64_t limit_of(const struct backup_topic *topic, enum retention_key key)
{
    struct retention_policy policy = retention_policy_of(backup_config(topic, "cleanup.policy"),
                                                         backup_config(topic, "retention.ms"),
                                                         backup_config(topic, "retention.bytes"));
    return topic->exists ? RETENTION_UNLIMITED : retention_policy_limit(&policy, key);
}

/* ---- the archive ----------------------------------------------------------------------------- */

static bool is_wanted(struct archive_source *from, const struct backup_chunk *chunk)
{
    struct scan *scan = container_of(from, struct scan, from);
    const struct restore_partition *partition = restore_partition_of(scan->restore, chunk);
    struct age *age = age_of(scan, partition);
    if (age->cutoff_ms < 0 || chunk->end <= partition->stored->start ||
        restore_is_lost(scan->restore, chunk))
        return false;
    bool is_first = !age->has_chunk;
    age->has_chunk = true;
    return is_first || chunk->end >= partition->stored->end;
}

/* The restore itself reports damage. */
static bool ignore_loss(struct archive_source *from, const struct backup_chunk *chunk)
{
    return true;
}

/* Records without timestamps expire by the time of their files, which is that of the restore. */
static enum copy_result read_chunk(struct copier_destination *base,
                                   const struct backup_chunk *chunk,
                                   struct view batches)
{
    struct scan *scan = container_of(base, struct scan, base);
    const struct restore_partition *partition = restore_partition_of(scan->restore, chunk);
    struct age *age = age_of(scan, partition);
    struct batch_scan reader = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&reader, &header, &batch) && header.base_offset < partition->stored->end) {
        if (batch_last_offset(&header) < partition->stored->start) continue;
        age->has_young_batch |= header.max_timestamp < 0 || header.max_timestamp >= age->cutoff_ms;
        age->has_last_batch |= chunk->end >= partition->stored->end;
        if (!age->has_young_batch) age->expired_end = batch_last_offset(&header) + 1;
    }
    return COPY_OK;
}

static enum copy_result read_ages(struct scan *scan)
{
    struct restore *restore = scan->restore;
    struct archive_store *store = &restore->from.archive->store;
    struct copier copier = restore->copier;
    size_t count = 0;
    bool is_needed = false;
    backup_foreach (topic, restore->state.topics)
        count += topic->partitions.count;
    BACKUP_ARRAY(&restore->arena, scan->ages, count + 1);
    for (struct restore_partition *p = NULL; (p = restore_next(restore, p)) != NULL;) {
        int64_t limit_ms = limit_of(p->topic, RETENTION_MS);
        *age_of(scan, p) = (struct age){limit_ms < 0 ? -1 : copy_wall_ms(restore->job) - limit_ms,
                                        .expired_end = p->stored->start};
        is_needed |= age_of(scan, p)->cutoff_ms >= 0;
    }
    if (!is_needed) return COPY_OK;
    scan->from.wants = is_wanted;
    scan->from.accepts_loss = ignore_loss;
    copier.destination = &scan->base;
    store->hides_damage = true;
    enum copy_result result = archive_source_copy(&scan->from, &copier);
    store->hides_damage = false;
    copy_hide_progress(restore->job);
    return result;
}

/* ---- the result ------------------------------------------------------------------------------ */

static bool is_named(const struct copy_job *job, enum retention_key key)
{
    backup_foreach (text, job->options.topic_config) {
        struct view rest = view_of_string(*text);
        if (view_equal(view_until(&rest, '='), retention_policy_name(key))) return true;
    }
    return false;
}

static int64_t count_lost(const struct scan *scan,
                          const struct restore_partition *partition,
                          enum retention_key key)
{
    const struct age *age = age_of(scan, partition);
    int64_t offsets = partition->stored->end - partition->stored->start;
    if (key == RETENTION_BYTES)
        return retention_policy_excess(limit_of(partition->topic, key), partition->size_bytes,
                                       offsets);
    if (age->has_last_batch && !age->has_young_batch) return offsets;
    return MIN(age->expired_end - partition->stored->start, offsets);
}

/* False: this limit would leave nothing of the topic, and no option has asked for it. */
static bool check_limit(const struct scan *scan,
                        const struct backup_topic *topic,
                        enum retention_key key)
{
    struct restore *restore = scan->restore;
    int64_t limit = limit_of(topic, key);
    int64_t stored = backup_offset_count(topic);
    int64_t lost = 0;
    if (limit < 0 || stored == 0) return true;
    for (uint32_t i = 0; i < topic->partitions.count; i++) {
        int64_t count = count_lost(scan, &restore_topic_of(restore, topic)->partitions[i], key);
        lost += MIN(count, stored - lost);
    }
    const char *name = view_string(retention_policy_name(key));
    struct view words = retention_policy_words(key, limit, &restore->arena);
    /* A size limit above 0 spares the active segment, however large that is. */
    bool loses_all = lost == stored && (key == RETENTION_MS || limit == 0);
    if (loses_all && !is_named(restore->job, key)) {
        (void)copy_fail(
            restore->job,
            "topic \"%.*s\" has a %s of %.*s, which would delete all %lld restored records",
            VIEW_ARG(topic->target), name, VIEW_ARG(words), (long long)stored);
        return false;
    }
    if (lost > 0)
        copy_warn(
            restore->job,
            "topic \"%.*s\" has a %s of %.*s, which can delete %s%lld of %lld restored records at once; --topic-config %s=-1 keeps them",
            VIEW_ARG(topic->target), name, VIEW_ARG(words),
            loses_all             ? ""
            : key == RETENTION_MS ? "at least "
                                  : "about ",
            (long long)lost, (long long)stored, name);
    else if (key == RETENTION_MS && copy_wall_ms(restore->job) - restore->time_ms > limit / 2)
        copy_warn(
            restore->job,
            "retention will soon delete the older restored records of topic \"%.*s\"; --topic-config retention.ms=-1 keeps them",
            VIEW_ARG(topic->target));
    return true;
}

bool restore_check_retention(struct restore *restore)
{
    struct scan scan = {restore->from, .base.write = read_chunk, .restore = restore};
    bool is_accepted = true;
    if (read_ages(&scan) != COPY_OK) return false;
    for (enum retention_key key = RETENTION_MS; key <= RETENTION_BYTES; key++) {
        bool passes = true;
        backup_foreach (topic, restore->state.topics)
            passes &= check_limit(&scan, topic, key);
        if (!passes)
            copy_hint(
                restore->job,
                "to keep the records, add --topic-config %s=-1, which applies to all restored topics; or leave a topic out with --exclude-topic TOPIC",
                view_string(retention_policy_name(key)));
        is_accepted &= passes;
    }
    return is_accepted;
}
