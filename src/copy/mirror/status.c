/* status.c - see status.h. */
#include "copy/mirror/status.h"

#include "copy/mirror/probe.h"

/* The checkpoint of a partition that was idle is old, although it lacks only a recent record. */
static enum copy_result read_first_missing(struct mirror *mirror)
{
    probe_list probes = {0};
    backup_foreach (topic, mirror->copy.topics)
        backup_foreach (partition, topic->partitions)
            if (partition->stop == BACKUP_RUNNING &&
                partition->destination.position < partition->source.goal &&
                partition->destination.position >= partition->start)
                *BACKUP_ADD(&mirror->arena, probes) =
                    (struct probe){PROBE_WANTED, topic->name, backup_index(topic, partition),
                                   .offset = partition->destination.position};
    enum copy_result result = probe_all(&mirror->from, &probes);
    backup_foreach (probe, probes) {
        struct backup_partition *partition =
            &backup_find_topic(&mirror->copy, probe->topic)->partitions.items[probe->partition];
        if (probe->state == PROBE_FOUND && probe->header.base_offset == probe->offset &&
            probe->header.max_timestamp <= copy_wall_ms(mirror->job))
            partition->synced_ms = MAX(partition->synced_ms, probe->header.max_timestamp);
    }
    return mirror_of_source(mirror, result);
}

static enum copy_result read_status(void *context)
{
    struct mirror *mirror = context;
    enum copy_result result = mirror_survey(mirror);
    if (result != COPY_OK || mirror->job->options.from == NULL) return result;
    result = mirror_compare(mirror);
    return result == COPY_OK ? read_first_missing(mirror) : result;
}

struct status_lag status_lag_of(const struct mirror *mirror, const struct mirror_topic *topic)
{
    int64_t now_ms = copy_wall_ms(mirror->job);
    int64_t synced_ms = now_ms;
    int64_t records = 0;
    if (topic->state != MIRROR_FOLLOWING || mirror_count_stopped(topic) > 0) {
        records = -1;
        synced_ms = MIN(now_ms, mirror_synced_ms(topic));
    } else {
        backup_foreach (partition, topic->source->partitions) {
            records += partition->source.goal - partition->end;
            if (partition->destination.position < partition->source.goal)
                synced_ms = MIN(synced_ms, partition->synced_ms);
        }
    }
    return (struct status_lag){records, synced_ms == 0 ? -1 : now_ms - synced_ms};
}

bool status_is_deleted_in_source(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return topic->state == MIRROR_NO_SOURCE && mirror->job->options.from != NULL &&
           mirror_is_of_source(mirror, topic);
}

const char *status_state_name(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (mirror_count_stopped(topic) > 0) return "stopped";
    if (status_is_deleted_in_source(mirror, topic)) return "source-deleted";
    switch (topic->state) {
    case MIRROR_FOLLOWING: return "mirror";
    case MIRROR_NEW: return "pending";
    case MIRROR_NO_SOURCE: return mirror->job->options.from != NULL ? "other-source" : "mirror";
    case MIRROR_PROMOTING: return "promoting";
    case MIRROR_DEMOTING: return "demoting";
    case MIRROR_RECREATED: return "stopped";
    default: return "not-mirrored";
    }
}

bool status_read(struct mirror *mirror)
{
    return brokers_retry(&mirror->to, read_status, mirror);
}
