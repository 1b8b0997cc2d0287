/* takeover.c - see takeover.h. */
#include "copy/mirror/standby/takeover.h"

#include "copy/mirror/standby/remedies.h"

#define QUIET_MS       1000
#define HAS_TAKEN_OVER "the cluster of -b has taken over from that of --from"

static bool is_writable_in_both(const struct mirror_topic *topic)
{
    return topic->state == MIRROR_CONFLICT && backup_config(topic->local, RESTORE_CONFIG).size == 0;
}

enum takeover takeover_of_topic(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (!is_writable_in_both(topic)) return TAKEOVER_UNKNOWN;
    int32_t local = mirror_range_of(&mirror->to, topic->name);
    int32_t source = mirror_range_of(&mirror->from, topic->source->name);
    if (local == source) return TAKEOVER_UNKNOWN;
    return local > source ? TAKEOVER_BY_LOCAL : TAKEOVER_BY_SOURCE;
}

/* When the topic was last up to date as a mirror, or 0. */
static int64_t mirrored_ms(const struct mirror_checkpoints *checkpoints,
                           const struct backup_topic *topic)
{
    struct topic_checkpoints stored = mirror_checkpoints_of(checkpoints, topic->name, topic->id);
    return stored.partition_count > 0 ? stored.partitions->synced_ms : 0;
}

/* The latest such time of a cluster's topics that the other cluster has since demoted. */
static int64_t reversed_ms(const struct backup_state *cluster,
                           const struct mirror_checkpoints *checkpoints,
                           const struct backup_state *other)
{
    int64_t latest_ms = 0;
    backup_foreach (topic, cluster->topics) {
        const struct backup_topic *copy = backup_find_topic(other, topic->name);
        if (copy != NULL && mirror_is_copy_from(copy, cluster))
            latest_ms = MAX(latest_ms, mirrored_ms(checkpoints, topic));
    }
    return latest_ms;
}

/* Higher for a topic that was a mirror later. Once its checkpoints have expired, its range stands
 * in for the time. */
static int64_t recency(const struct brokers *brokers,
                       const struct mirror_checkpoints *checkpoints,
                       const struct backup_topic *topic)
{
    return MAX(mirrored_ms(checkpoints, topic), mirror_range_of(brokers, topic->name));
}

enum takeover takeover_of_cluster(const struct mirror *mirror)
{
    int64_t local = 0;
    int64_t source = 0;
    backup_foreach (topic, mirror->topics) {
        enum takeover by = takeover_of_topic(mirror, topic);
        if (by == TAKEOVER_UNKNOWN) continue;
        bool is_certain = mirror_range_of(&mirror->to, topic->name) > 0 &&
                          mirror_range_of(&mirror->from, topic->source->name) > 0;
        if (by == TAKEOVER_BY_LOCAL)
            local =
                MAX(local, is_certain ? INT64_MAX
                                      : recency(&mirror->to, &mirror->checkpoints, topic->local));
        else
            source =
                MAX(source, is_certain ? INT64_MAX
                                       : recency(&mirror->from, &mirror->reverse, topic->source));
    }
    if (local == 0 && source == 0) return TAKEOVER_UNKNOWN;
    local = MAX(local, reversed_ms(&mirror->local, &mirror->checkpoints, &mirror->source));
    source = MAX(source, reversed_ms(&mirror->source, &mirror->reverse, &mirror->local));
    return local >= source ? TAKEOVER_BY_LOCAL : TAKEOVER_BY_SOURCE;
}

static struct backup_state writable_topics(struct mirror *mirror, const struct brokers *cluster)
{
    struct backup_state found = {0};
    backup_foreach (topic, mirror->topics)
        if (is_writable_in_both(topic))
            *BACKUP_ADD(&mirror->arena, found.topics) =
                cluster == &mirror->to ? *topic->local : *topic->source;
    return found;
}

bool takeover_is_mirrored_by_source(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->source.topics)
        if (mirror_is_copy_from(topic, &mirror->local)) return true;
    return false;
}

/* Sets `*grows` if any of the topics gets a record within a moment. */
static enum copy_result watch(struct brokers *to, const struct backup_state *topics, bool *grows)
{
    struct offset_rows before = brokers_rows(to, topics);
    struct offset_rows after = brokers_rows(to, topics);
    brokers_list_offsets(to, &before, OFFSETS_END);
    if (!copy_sleep(to->job, QUIET_MS)) return COPY_FAILED;
    brokers_list_offsets(to, &after, OFFSETS_END);
    for (uint32_t i = 0; i < after.count; i++)
        *grows |= after.items[i].end > before.items[i].end;
    return copier_worse(brokers_check_rows(to, &before), brokers_check_rows(to, &after));
}

static enum copy_result refuse(struct mirror *mirror, const char *reason)
{
    (void)copy_fail(mirror->job, "nothing was demoted: %s", reason);
    copy_hint(mirror->job, "to mirror back, exchange the addresses: `%s`",
              remedies_demote(mirror, REMEDY_BACKWARD, "--set-aside ARCHIVE"));
    copy_hint(mirror->job, "if your applications really run on %s, run `%s`",
              mirror->job->options.from,
              remedies_demote(mirror, REMEDY_FORWARD, "--force --set-aside ARCHIVE"));
    return COPY_FAILED;
}

/* After a drill or a mistaken promotion, the applications have not moved. If both clusters get
 * records, the demotion is what stops the stragglers. */
static enum copy_result check_applications_moved(struct mirror *mirror,
                                                 const struct backup_state *topics)
{
    struct backup_state sources = writable_topics(mirror, &mirror->from);
    bool grows_here = false;
    bool grows_there = false;
    enum copy_result result = watch(&mirror->to, topics, &grows_here);
    if (result != COPY_OK || !grows_here) return result;
    result = mirror_of_source(mirror, watch(&mirror->from, &sources, &grows_there));
    return result == COPY_OK && !grows_there
               ? refuse(mirror, "the topics of -b still get records, and those of --from get none")
               : result;
}

enum copy_result takeover_check_demotion(struct mirror *mirror)
{
    struct backup_state topics = writable_topics(mirror, &mirror->to);
    enum takeover by = takeover_of_cluster(mirror);
    enum copy_result result = COPY_OK;
    bool is_in_use = false;
    if (topics.topics.count == 0 || mirror->job->options.force) return COPY_OK;
    if (by == TAKEOVER_BY_SOURCE) return check_applications_moved(mirror, &topics);
    if (by == TAKEOVER_BY_LOCAL) {
        /* A stopped topic is promoted and demoted by name, to save its records. */
        is_in_use = mirror->named_topics.count == 0;
        if (!is_in_use) result = mirror_find_own_records(mirror, &topics, &is_in_use);
        return is_in_use ? refuse(mirror, HAS_TAKEN_OVER) : result;
    }
    if (takeover_is_mirrored_by_source(mirror))
        return refuse(mirror, "the cluster of --from is a standby of that of -b");
    result = watch(&mirror->to, &topics, &is_in_use);
    return result == COPY_OK && is_in_use
               ? refuse(mirror,
                        "the topics of -b still get records, and were not promoted in --from")
               : result;
}

enum copy_result takeover_check_stopped(struct mirror *mirror)
{
    if (mirror->job->options.force) return COPY_OK;
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING && topic->stored.condition != CONDITION_STOPPED &&
            topic->stored.condition != CONDITION_RECREATED &&
            mirror_range_of(&mirror->to, topic->name) >
                mirror_range_of(&mirror->from, topic->source->name))
            return refuse(mirror, HAS_TAKEN_OVER);
    return COPY_OK;
}

enum copy_result takeover_check_mirror(struct mirror *mirror)
{
    if (mirror->named_topics.count > 0 || mirror->job->options.rename.count > 0 ||
        !takeover_is_mirrored_by_source(mirror))
        return COPY_OK;
    backup_foreach (topic, mirror->topics)
        if (mirror_has_copy(topic)) return COPY_OK;
    (void)copy_fail(mirror->job,
                    "nothing is copied: the cluster of --from is a standby of that of -b");
    copy_hint(mirror->job, "exchange the addresses: `%s`",
              remedies_mirror(mirror, REMEDY_BACKWARD, "run"));
    copy_hint(mirror->job, "to copy a topic of the standby, run `%s`",
              remedies_mirror(mirror, REMEDY_FORWARD, "run --topic NAME"));
    return COPY_FAILED;
}
