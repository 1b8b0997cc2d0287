/* takeover.c - see takeover.h. */
#include "copy/mirror/standby/takeover.h"

#include "base/copy_ranges.h"
#include "copy/mirror/probe.h"
#include "copy/mirror/standby/remedies.h"

#define HAS_TAKEN_OVER "nothing was demoted: the cluster of -b has taken over from that of --from"
#define DELIVERY_MS    120000 /* How long a producer retries a batch by default. */

/* A restore and releases up to 0.7.0 store no promotion. But they leave a topic in a higher range
 * of leader epochs (base/copy_ranges.h) than its source. */
struct takeover takeover_of_topic(const struct mirror *mirror, const struct backup_topic *source)
{
    const struct backup_topic *local = backup_find_topic(&mirror->local, source->target);
    if (local == NULL) return (struct takeover){0};
    struct mirror_topic_state here =
        mirror_checkpoints_of(&mirror->checkpoints, local->name, local->id).state;
    struct mirror_topic_state there =
        mirror_checkpoints_of(&mirror->reverse, source->name, source->id).state;
    int32_t local_range = mirror_range_of(&mirror->to, local->name);
    int32_t source_range = mirror_range_of(&mirror->from, source->name);
    if (!copy_range_is_writable(local_range) || !view_equal(here.source, mirror->source.cluster_id))
        here.promoted_ms = 0;
    if (!copy_range_is_writable(source_range) ||
        !view_equal(there.source, mirror->local.cluster_id))
        there.promoted_ms = 0;
    int64_t lead = here.promoted_ms - there.promoted_ms;
    if (copy_range_is_writable(local_range) && copy_range_is_writable(source_range) &&
        local_range != source_range)
        lead = local_range - source_range;
    if (lead > 0) return (struct takeover){TAKEOVER_BY_LOCAL, here.promoted_ms};
    return lead < 0 ? (struct takeover){TAKEOVER_BY_SOURCE, there.promoted_ms}
                    : (struct takeover){0};
}

struct takeover takeover_of_cluster(const struct mirror *mirror)
{
    struct takeover latest = {0};
    backup_foreach (source, mirror->source.topics) {
        struct takeover found = takeover_of_topic(mirror, source);
        if (found.promoted_ms > latest.promoted_ms ||
            (found.promoted_ms == latest.promoted_ms && found.by > latest.by))
            latest = found;
    }
    return latest;
}

bool takeover_is_mirrored_by_source(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->source.topics)
        if (view_equal(mirror_source_of(topic), mirror->local.cluster_id)) return true;
    return false;
}

/* ---- demotions ------------------------------------------------------------------------------- */

static enum copy_result list_ends(struct mirror *mirror,
                                  struct brokers *cluster,
                                  struct offset_rows *out)
{
    struct backup_state state = {0};
    backup_foreach (topic, mirror->topics)
        *BACKUP_ADD(&mirror->arena, state.topics) =
            cluster == &mirror->to ? *topic->local : *topic->source;
    return mirror_list_offsets(cluster, &state, out);
}

/* The offsets that one cluster has beyond the last checkpoints of the promoted copies. */
static long long growth_of(struct mirror *mirror, struct brokers *cluster, struct takeover takeover)
{
    struct offset_rows rows;
    int64_t count = 0;
    (void)list_ends(mirror, cluster, &rows);
    backup_foreach (topic, mirror->topics) {
        struct view name = cluster == &mirror->to ? topic->name : topic->source->name;
        struct topic_checkpoints stored =
            takeover.by == TAKEOVER_BY_LOCAL
                ? mirror_checkpoints_of(&mirror->checkpoints, topic->name, topic->local->id)
                : mirror_checkpoints_of(&mirror->reverse, topic->source->name, topic->source->id);
        const struct offset_row *row = NULL;
        for (uint32_t i = 0; (row = offsets_row_of(&rows, name, (int32_t)i)) != NULL; i++)
            count += MAX(row->end - (i < stored.partition_count ? stored.partitions[i].end : 0), 0);
    }
    return count;
}

/* After the error: shows both sides. */
static enum copy_result refuse(struct mirror *mirror)
{
    struct takeover takeover = takeover_of_cluster(mirror);
    const char *local = mirror->to.talk.config.bootstrap;
    const char *source = mirror->job->options.from;
    char time[BACKUP_TIME_BYTES];
    if (takeover.promoted_ms > 0)
        copy_hint(mirror->job, "%s was promoted at %s, in a failover or a drill",
                  takeover.by == TAKEOVER_BY_LOCAL ? local : source,
                  backup_time_text(takeover.promoted_ms, time));
    else
        copy_hint(mirror->job, "neither cluster has a stored promotion of these topics");
    long long source_count = growth_of(mirror, &mirror->from, takeover);
    copy_hint(
        mirror->job,
        "since their last checkpoint, the topics have grown by %lld offsets in %s, and by %lld in %s",
        source_count, source, growth_of(mirror, &mirror->to, takeover), local);
    remedies_print_directions(mirror, "--force --set-aside ARCHIVE");
    return COPY_FAILED;
}

enum copy_result takeover_check_demotion(struct mirror *mirror)
{
    struct takeover cluster = takeover_of_cluster(mirror);
    bool is_mirrored = takeover_is_mirrored_by_source(mirror);
    bool has_writable = false;
    backup_foreach (topic, mirror->topics) {
        struct takeover own = takeover_of_topic(mirror, topic->source);
        topic->promoted_ms = own.by == TAKEOVER_BY_SOURCE ? own.promoted_ms : 0;
        has_writable |= topic->state == MIRROR_CONFLICT;
    }
    if (!has_writable || mirror->job->options.force) return COPY_OK;
    if (cluster.by == TAKEOVER_BY_LOCAL && mirror->named_topics.count == 0)
        (void)copy_fail(mirror->job, HAS_TAKEN_OVER);
    else if (cluster.by == TAKEOVER_UNKNOWN && is_mirrored)
        (void)copy_fail(mirror->job,
                        "nothing was demoted: the cluster of --from is a standby of that of -b");
    else
        return COPY_OK;
    return refuse(mirror);
}

enum copy_result takeover_check_stopped(struct mirror *mirror)
{
    if (mirror->job->options.force || takeover_of_cluster(mirror).by != TAKEOVER_BY_LOCAL)
        return COPY_OK;
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING &&
            takeover_of_topic(mirror, topic->source).by == TAKEOVER_BY_LOCAL) {
            (void)copy_fail(mirror->job, HAS_TAKEN_OVER);
            return refuse(mirror);
        }
    return COPY_OK;
}

/* Producers choose the timestamps. A batch that the mirror has not copied arrived after its last
 * checkpoint, so a much older timestamp says nothing about its age. Without a promotion in the
 * source, only the copied batches of a named topic may go. Brokers write markers at any time. */
static bool may_be_newer(const struct mirror *mirror,
                         const struct mirror_topic *topic,
                         const struct probe *probe)
{
    const struct batch_header *batch = &probe->header;
    const struct mirror_checkpoint *copied = &topic->partitions[probe->partition].reverse;
    int64_t synced_ms =
        copied->synced_ms > 0 ? copied->synced_ms : topic->partitions->reverse.synced_ms;
    if ((batch->attributes & BATCH_CONTROL) != 0 || (batch->magic == 2 && batch->record_count == 0))
        return false;
    if (topic->promoted_ms == 0)
        return mirror->named_topics.count == 0 ||
               copy_range_is_writable(copy_range_of(batch->leader_epoch));
    return batch->max_timestamp >= topic->promoted_ms ||
           (batch->base_offset >= copied->end &&
            batch->max_timestamp < MAX(synced_ms - DELIVERY_MS, 0));
}

static enum copy_result check_partition(struct mirror *mirror,
                                        const struct mirror_topic *topic,
                                        const struct offset_row *row)
{
    struct probe probe = {.topic = topic->name, .partition = row->partition};
    int64_t *at = &topic->partitions[row->partition].checked_end;
    for (*at = MAX(*at, row->start); *at < row->end; *at = batch_last_offset(&probe.header) + 1) {
        enum copy_result result = probe_advance(&mirror->to, &probe, *at);
        if (result != COPY_OK) return result;
        if (!may_be_newer(mirror, topic, &probe)) continue;
        (void)copy_fail(mirror->job, "only --force removes %.*s-%d from offset %lld on, because %s",
                        VIEW_ARG(topic->name), row->partition, (long long)*at,
                        topic->promoted_ms == 0 ? "the source has no stored promotion of that topic"
                                                : "those records may be newer than the promotion");
        return refuse(mirror);
    }
    return COPY_OK;
}

enum copy_result takeover_check_records(void *context)
{
    struct mirror *mirror = context;
    if (mirror->job->options.force) return COPY_OK;
    struct offset_rows rows;
    enum copy_result result = list_ends(mirror, &mirror->to, &rows);
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0; i < topic->local->partitions.count && result == COPY_OK; i++)
            if (topic->removal != REMOVAL_ORDERED)
                result =
                    check_partition(mirror, topic, offsets_row_of(&rows, topic->name, (int32_t)i));
    return result;
}

/* ---- mirrors --------------------------------------------------------------------------------- */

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
