/* demote.c - see demote.h.
 *
 * A record that arrives between the comparison and the demotion stops its partition at the mirror's
 * own comparison. */
#include "copy/mirror/demote.h"

#include "copy/mirror/set_aside.h"
#include "copy/restore/restore.h"

bool demote_source_continues(const struct mirror_topic *topic, uint32_t index)
{
    if (index >= topic->source->partitions.count) return false;
    const struct backup_partition *source = &topic->source->partitions.items[index];
    const struct backup_partition *local = &topic->local->partitions.items[index];
    return source->stop == BACKUP_RUNNING &&
           (topic->partitions[index].equal_ms >= 0 ||
            (local->start == local->end && local->end <= source->start));
}

static void classify(const struct mirror *mirror, struct mirror_topic *topic)
{
    for (uint32_t i = 0; i < topic->local->partitions.count; i++)
        if (!demote_source_continues(topic, i)) topic->state = MIRROR_DEMOTING;
    backup_foreach (partition, topic->source->partitions) {
        int64_t equal_ms = topic->partitions[backup_index(topic->source, partition)].equal_ms;
        partition->since_ms =
            equal_ms < 0 ? copy_wall_ms(mirror->job) : MIN(equal_ms, copy_wall_ms(mirror->job));
    }
}

static bool can_demote(const struct mirror_topic *topic)
{
    if (topic->state == MIRROR_DEMOTING) return topic->source != NULL;
    return topic->state == MIRROR_CONFLICT && backup_config(topic->local, RESTORE_CONFIG).size == 0;
}

/* Compares the writable topics as if they were mirrors, and forgets the others. */
static enum copy_result compare(void *context)
{
    struct mirror *mirror = context;
    enum copy_result result = mirror_survey(mirror);
    uint32_t kept = 0;
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics) {
        if (!can_demote(topic)) continue;
        topic->state = MIRROR_FOLLOWING;
        topic->source->partitions.count =
            MIN(topic->source->partitions.count, topic->local->partitions.count);
        memset(topic->partitions, 0, topic->local->partitions.count * sizeof(*topic->partitions));
        mirror->topics.items[kept++] = *topic;
    }
    mirror->topics.count = kept;
    result = mirror_compare(mirror);
    if (result == COPY_OK && kept > 0) result = mirror_read_reverse_checkpoints(mirror);
    if (result == COPY_OK) result = mirror_find_common(mirror);
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics)
        classify(mirror, topic);
    return COPY_OK;
}

static enum copy_result demote(void *context)
{
    struct mirror *mirror = context;
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0; i < topic->local->partitions.count; i++)
            topic->partitions[i].stored.end = -1; /* Replaces that of an earlier mirror. */
    enum copy_result result = mirror_write_checkpoints(mirror);
    backup_foreach (topic, mirror->topics) {
        struct backup_state one = {.topics.items = topic->local, .topics.count = 1};
        if (result == COPY_OK && topic->state == MIRROR_FOLLOWING)
            result = brokers_set_restore_id(&mirror->to, &one,
                                            backup_config(topic->source, RESTORE_CONFIG));
    }
    return result;
}

static void warn_about_own_topics(const struct mirror *mirror)
{
    backup_foreach (local, mirror->local.topics) {
        bool is_own = backup_config(local, RESTORE_CONFIG).size == 0;
        backup_foreach (source, mirror->source.topics)
            is_own = is_own && !view_equal(source->target, local->name);
        if (is_own)
            copy_warn(mirror->job,
                      "the source does not list topic \"%.*s\", so it stays writable here",
                      BACKUP_TEXT(local->name));
    }
}

int demote_plan(struct mirror *mirror)
{
    struct copy_job *job = mirror->job;
    if (!brokers_retry(&mirror->to, restore_check_administrator, &mirror->to) ||
        !brokers_retry(&mirror->to, compare, mirror))
        return JOB_FAILED;
    const char *unmatched = selection_unmatched_topic(job, &mirror->source);
    if (unmatched != NULL)
        return copy_fail(job, "--topic %s matches no topic of the source", unmatched);
    if (mirror->topics.count == 0) {
        (void)copy_fail(job, "no topic is writable in both clusters; see `dohle mirror status`");
        copy_hint(job, "after an interrupted demotion, `dohle mirror run` copies what is missing");
        return JOB_FAILED;
    }
    warn_about_own_topics(mirror);
    return JOB_OK;
}

int demote_execute(struct mirror *mirror, struct archive *archive)
{
    struct copy_job *job = mirror->job;
    backup_foreach (topic, mirror->topics)
        assert(topic->state == MIRROR_FOLLOWING || archive != NULL);
    if (!brokers_retry(&mirror->to, demote, mirror))
        return copy_fail(job, "the demotion is not complete; the same command continues it");
    return archive == NULL ? JOB_OK : set_aside_topics(mirror, archive);
}
