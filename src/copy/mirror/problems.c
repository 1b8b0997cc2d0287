/* problems.c - says why topics and partitions are not mirrored. */
#include "copy/mirror/mirror.h"

static const char *topic_problem(const struct mirror_topic *topic)
{
    switch (topic->state) {
    case MIRROR_PROMOTING: return "its promotion is not complete; run `dohle mirror promote` again";
    case MIRROR_DEMOTING:
        return "its demotion is not complete; run `dohle mirror demote --set-aside ARCHIVE` again";
    case MIRROR_RECREATED: return "the source's topic was recreated, or is in another cluster";
    case MIRROR_HIDDEN:
        if (topic->source != NULL) return topic->source->problem;
        return "this user may no longer describe it in the source; change its ACLs there, or use --exclude-topic";
    case MIRROR_CONFLICT:
        return "it exists here and is no mirror; run `dohle mirror demote`, or use --exclude-topic";
    case MIRROR_CHAINED:
        return "the source's topic is itself a mirror, or is being restored; use --exclude-topic";
    default: return NULL;
    }
}

static const char *stop_reason(const struct mirror_topic *topic, uint32_t index)
{
    bool compared = topic->state == MIRROR_FOLLOWING && index < topic->source->partitions.count;
    switch (compared ? topic->source->partitions.items[index].stop
                     : topic->partitions[index].stored.stop) {
    case BACKUP_REWRITTEN:
    case BACKUP_DIVERGED: return "the source was truncated, or has other records";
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
        count += (topic_problem(topic) != NULL) + mirror_count_stopped(topic);
    return count;
}

void mirror_print_problems(const struct mirror *mirror)
{
    bool needs_copy = false;
    backup_foreach (topic, mirror->topics) {
        if (topic_problem(topic) != NULL)
            copy_warn(mirror->job, "topic \"%.*s\" is not mirrored: %s", BACKUP_TEXT(topic->name),
                      topic_problem(topic));
        for (uint32_t i = 0; topic->local != NULL && i < topic->local->partitions.count; i++)
            if (stop_reason(topic, i) != NULL)
                copy_warn(mirror->job, "%.*s-%u has stopped: %s", BACKUP_TEXT(topic->name), i,
                          stop_reason(topic, i));
        needs_copy |= topic->state == MIRROR_RECREATED || mirror_count_stopped(topic) > 0;
    }
    if (mirror->promoted_count > 0 && mirror_has_whole_cluster(mirror->job))
        copy_warn(mirror->job,
                  "no ACLs or quotas are copied while one of the topics is writable here");
    if (!needs_copy) return;
    copy_hint(mirror->job,
              "`dohle mirror promote --topic TOPIC --without-source` ends the mirror of a topic");
    copy_hint(
        mirror->job,
        "after that, `dohle mirror demote --set-aside ARCHIVE` saves its records, and makes it a mirror again");
}
