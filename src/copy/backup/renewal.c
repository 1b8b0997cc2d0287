/* renewal.c - see renewal.h. */
#include "copy/backup/renewal.h"

#include "core/config.h"

#define GENERATIONS_MAX (INT32_MAX / 4 * 3) /* The format's other numbers are for new topics. */

/* The part of a chain's counter that retention has left, if it is spread evenly over the offsets.
 */
static int64_t remaining(const struct backup_partition *partition, int64_t counter)
{
    if (partition->start == partition->end) return 0;
    if (partition->start <= partition->chain.start) return counter;
    return (int64_t)((double)counter * (double)(partition->end - partition->start) /
                     (double)(partition->end - partition->chain.start));
}

int64_t renewal_live_bytes(const struct backup_partition *partition)
{
    return remaining(partition, partition->chain.size_bytes);
}

/* Partitions share manifests, so they also share what saving a link is worth. */
void renewal_check_links(struct backup_state *state)
{
    int64_t sharing = 0;
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions)
            sharing += partition->chain.links > 1;
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions) {
            int64_t links = remaining(partition, partition->chain.links);
            if (links >= RENEWAL_LINKS &&
                renewal_live_bytes(partition) / links < RENEWAL_LINK_BYTES / MAX(sharing, 1))
                partition->source.is_due = true;
        }
}

/* If the source does not tell its size, each doubling of the copy counts. */
bool renewal_outgrows_source(const struct backup_partition *partition)
{
    int64_t size_bytes = renewal_live_bytes(partition) - RENEWAL_SLACK_BYTES;
    if (partition->source.size_bytes > 0) return size_bytes / 3 * 2 > partition->source.size_bytes;
    return partition->chain.first_bytes > 0 && size_bytes / 2 > partition->chain.first_bytes;
}

bool renewal_lacks_sizes(const struct backup_topic *topic, const struct backup_partition *partition)
{
    return partition->source.size_bytes <= 0 && partition->chain.first_bytes == 0 &&
           partition->since_ms < topic->covered_ms && partition->chain.links > 1 &&
           renewal_live_bytes(partition) > RENEWAL_SLACK_BYTES;
}

/* A source above the limit loses records itself, so there a small difference is accepted. */
bool renewal_outgrows_retention(const struct backup_topic *topic,
                                const struct backup_partition *partition)
{
    int64_t limit_bytes = -1;
    int64_t size_bytes = renewal_live_bytes(partition);
    int64_t source_bytes = partition->source.size_bytes;
    if (source_bytes <= 0) source_bytes = partition->chain.first_bytes;
    return backup_has_policy(topic, "delete") &&
           config_parse_int64(backup_config(topic, "retention.bytes"), &limit_bytes) &&
           limit_bytes >= 0 && size_bytes > limit_bytes && source_bytes > 0 &&
           (source_bytes <= limit_bytes || size_bytes - source_bytes > source_bytes / 8);
}

/* What `renew_after` is compared with. New bytes count beside manifests, or else a daily backup
 * would postpone a renewal for years. */
static int64_t age_of(const struct backup_partition *partition, int64_t sequence)
{
    return sequence + partition->chain.size_bytes / RENEWAL_LINK_BYTES;
}

void renewal_correct_bytes(struct backup_partition *partition, int64_t size_bytes)
{
    int64_t delay = partition->renew_after - age_of(partition, 0);
    partition->chain.size_bytes = size_bytes;
    partition->renew_after = delay > 0 ? age_of(partition, 0) + delay : 0;
}

void renewal_restrict(struct backup_state *state, int64_t sequence)
{
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions)
            if (partition->start == partition->end || partition->source.fresh ||
                partition->copied_end > 0 || age_of(partition, sequence) < partition->renew_after ||
                state->next_generation > GENERATIONS_MAX)
                partition->source.is_due = false;
}

static bool is_unfinished(const struct backup_partition *partition)
{
    return partition->previous.count > 0 && partition->end < partition->copied_end;
}

int64_t renewal_progress(const struct backup_state *state)
{
    int64_t offsets = -1;
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions) {
            if (partition->source.is_due) offsets = MAX(offsets, 0);
            if (is_unfinished(partition))
                offsets = MAX(offsets, 0) + partition->end - partition->start;
        }
    return offsets;
}

/* After a useless renewal. It grows with the upload, which may be wasted each time. */
static int64_t delay_of(const struct backup_partition *partition)
{
    return RENEWAL_LINKS + partition->chain.size_bytes / RENEWAL_LINK_BYTES;
}

bool renewal_abandon(struct backup_partition *partition, int64_t sequence)
{
    int64_t delay = delay_of(partition);
    partition->source.is_due = false;
    if (!is_unfinished(partition)) return false;
    *partition = partition->previous.items[0];
    partition->renew_after = age_of(partition, sequence) + delay;
    return true;
}

uint32_t renewal_finish(struct backup_state *state, int64_t sequence)
{
    uint32_t count = 0;
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions) {
            /* The source may have been truncated since it was compared with the old generation. */
            backup_foreach (previous, partition->previous)
                if (previous->leader_epoch != partition->leader_epoch ||
                    previous->end > partition->end)
                    partition->lineage = 0;
            /* Some servers report only the local part of a log. */
            if (partition->previous.count > 0 && renewal_outgrows_source(partition))
                partition->renew_after = age_of(partition, sequence) + delay_of(partition);
            count += partition->copied_end > 0;
            partition->previous.count = 0;
            partition->copied_end = 0;
            if (partition->chain.first_bytes == 0 && backup_has_policy(topic, "compact"))
                partition->chain.first_bytes = partition->chain.size_bytes;
        }
    return count;
}
