/* problems.c - says why topics and partitions are not mirrored. */
#include "copy/mirror/standby/remedies.h"

/* Stopped partitions have messages of their own. */
static const char *topic_problem(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (topic->is_complete) return NULL;
    if (topic->state == MIRROR_HIDDEN && topic->source != NULL) return topic->source->problem;
    if (topic->state == MIRROR_HIDDEN)
        return "this user may no longer describe it in the source; change its ACLs there, or use --exclude-topic";
    if (topic->state == MIRROR_NO_SOURCE && mirror->job->options.from != NULL) return NULL;
    enum mirror_condition condition = mirror_condition_of(mirror, topic);
    if (readiness_is_copying(condition)) return NULL;
    return condition > CONDITION_PENDING ? readiness_explain(condition) : NULL;
}

static const char *stop_reason(const struct mirror_topic *topic, uint32_t index)
{
    bool compared = topic->state == MIRROR_FOLLOWING && index < topic->source->partitions.count;
    switch (compared ? topic->source->partitions.items[index].stop
                     : topic->partitions[index].stored.stop) {
    case BACKUP_REWRITTEN:
    case BACKUP_DIVERGED:
        return mirror_lacks_id(topic)
                   ? "the source was recreated or truncated, or has other records"
                   : "the source was truncated, or has other records";
    case BACKUP_LOST_TOMBSTONES:
        return "the source compacted it, and the mirror was behind for longer than delete.retention.ms";
    case BACKUP_BLOCKED:
        return "the source deleted offsets that may have ended its open transactions";
    default: return NULL;
    }
}

uint32_t mirror_count_stopped(const struct mirror_topic *topic)
{
    uint32_t count = 0;
    for (uint32_t i = 0; topic->local != NULL && i < topic->local->partitions.count; i++)
        count += stop_reason(topic, i) != NULL;
    return count;
}

uint32_t mirror_count_problems(const struct mirror *mirror)
{
    uint32_t count = 0;
    backup_foreach (topic, mirror->topics)
        count += (topic_problem(mirror, topic) != NULL) + mirror_count_stopped(topic);
    return count;
}

void mirror_print_missing(const struct mirror *mirror, const struct readiness *readiness)
{
    for (uint32_t i = 0; i < readiness->count; i++) {
        const struct readiness_topic *topic = &readiness->topics[i];
        if (!topic->has_copy && topic->condition >= CONDITION_PENDING)
            copy_warn(mirror->job, "topic \"%.*s\" is not mirrored: %s", VIEW_ARG(topic->name),
                      readiness_explain(topic->condition));
    }
    if (readiness->unnamed_count > 0)
        copy_warn(mirror->job,
                  "%u more topics are not mirrored; the output of `dohle mirror run` names them",
                  readiness->unnamed_count);
}

void mirror_print_problems(struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics) {
        if (topic_problem(mirror, topic) != NULL)
            copy_warn(mirror->job, "topic \"%.*s\" is not mirrored: %s", VIEW_ARG(topic->name),
                      topic_problem(mirror, topic));
        for (uint32_t i = 0; topic->local != NULL && i < topic->local->partitions.count; i++)
            if (stop_reason(topic, i) != NULL)
                copy_warn(mirror->job, "%.*s-%u has stopped: %s", VIEW_ARG(topic->name), i,
                          stop_reason(topic, i));
    }
    if (mirror->promoted_count > 0 && mirror_has_whole_cluster(mirror->job))
        copy_warn(
            mirror->job,
            "no ACLs or quotas are copied while one of the topics is writable here, except the ACLs of the other topics; to copy all, leave it out with --exclude-topic");
    remedies_print(mirror);
}
