/* restore_tail.c - puts back the records that a demotion has removed from the end of a topic.
 *
 * The topic must be the very one, and must have got no other record since. The tail can begin below
 * its end, with a transaction or after an interruption; its last batch is then compared.
 *
 * A topic that is still a mirror gets its tail as part of a promotion. A promotion alone would
 * abort the transactions that the tail commits. */
#include "copy/cluster/cluster_destination.h"
#include "copy/restore/restore_inside.h"
#include "core/restore.h"
#include "text/view_text.h"

static bool is_tail_of(const struct restore *restore, const struct backup_topic *topic)
{
    const topic_metadata *present = talk_find_topic(&restore->brokers.talk, topic->target);
    struct view cluster_id = restore->state.cluster_id;
    return view_skip(&cluster_id, BACKUP_DIVERGED_PREFIX) && !uuid_is_zero(topic->id) &&
           uuid_equal(present->topic_id, topic->id) &&
           (uint32_t)present->partitions.count == topic->partitions.count;
}

bool restore_plan_tail(struct restore *restore, struct backup_topic *topic, struct view id)
{
    struct view rest = id;
    bool is_mirror = view_skip(&rest, RESTORE_MIRROR_PREFIX);
    /* Until a demotion has finished, replicas may still truncate. */
    if (!is_tail_of(restore, topic) || (is_mirror && view_is(view_until(&rest, '/'), "demoting")) ||
        (!is_mirror && id.size > 0 && !view_equal(id, backup_config(topic, RESTORE_CONFIG))))
        return false;
    if (is_mirror)
        backup_set(&restore->arena, &topic->configs, VIEW(RESTORE_CONFIG),
                   VIEW(RESTORE_PROMOTING_ID));
    restore_topic_of(restore, topic)->is_writable |= id.size == 0;
    topic->is_tail = topic->exists = true;
    /* Its markers end transactions of the topic's own producers. */
    backup_foreach (partition, topic->partitions)
        partition->destination.producer_shift = 0;
    return true;
}

static enum copy_result check_tail(struct restore *restore, struct backup_topic *topic)
{
    struct brokers *brokers = &restore->brokers;
    struct backup_state one = {.topics.items = topic, .topics.count = 1};
    struct offset_rows rows = brokers_rows(brokers, &one);
    bool differs = false;
    bool overlaps = false;
    bool lacks_records = false;
    brokers_list_offsets(brokers, &rows, OFFSETS_START);
    brokers_list_offsets(brokers, &rows, OFFSETS_END);
    enum copy_result result = brokers_check_rows(brokers, &rows);
    if (result != COPY_OK) return result;
    backup_foreach (row, rows) {
        const struct backup_partition *tail = &topic->partitions.items[row->partition];
        differs |= row->end < tail->start;
        row->target = tail->end;
        /* A promotion may have added abort markers to a partition that has lost nothing. */
        if (tail->start == tail->end && result == COPY_OK)
            result = restore_find_records(brokers, *row, &differs);
        row->target = -1;
        if (tail->start == tail->end) continue;
        differs |= row->end > tail->end + tail->open.count;
        lacks_records |= row->end < tail->end;
        if (row->end > tail->start) row->target = MIN(row->end, tail->end) - 1;
        overlaps |= row->target >= 0;
    }
    if (result == COPY_OK && !differs && overlaps)
        result = restore_compare_batches(restore, topic, &rows, &differs);
    if (result != COPY_OK) return result;
    if (!differs && (lacks_records || !restore_topic_of(restore, topic)->is_writable))
        return COPY_OK;
    (void)copy_fail(restore->job,
                    differs
                        ? "topic \"%.*s\" exists, and has other records where the saved ones belong"
                        : "topic \"%.*s\" exists, and already has the saved records",
                    VIEW_ARG(topic->target));
    copy_hint(restore->job, "use --rename TOPIC=NEW or --exclude-topic TOPIC");
    return COPY_FAILED;
}

enum copy_result restore_check_tails(struct restore *restore)
{
    enum copy_result worst = COPY_OK;
    backup_foreach (topic, restore->state.topics)
        if (topic->is_tail) worst = copier_worse(worst, check_tail(restore, topic));
    return worst;
}

/* The archive does not have the open transactions of a partition that has lost nothing. No marker
 * will end them, so they would block read_committed consumers for ever. */
static enum copy_result plan_aborts(struct restore *restore, const struct backup_state *one)
{
    struct brokers *brokers = &restore->brokers;
    struct backup_topic *topic = one->topics.items;
    struct offset_rows rows = brokers_rows(brokers, one);
    brokers_list_offsets(brokers, &rows, OFFSETS_END);
    enum copy_result result = brokers_check_rows(brokers, &rows);
    backup_foreach (row, rows) {
        struct backup_partition *tail = &topic->partitions.items[row->partition];
        if (result != COPY_OK || tail->start < tail->end) continue;
        tail->start = tail->end = row->end;
        result = cluster_destination_find_open(brokers, &restore->arena, topic, row->partition);
    }
    return result;
}

enum copy_result restore_lock_tails(struct restore *restore)
{
    backup_foreach (topic, restore->state.topics) {
        struct backup_state one = {.topics.items = topic, .topics.count = 1};
        if (!topic->is_tail) continue;
        enum copy_result result =
            brokers_set_restore_id(&restore->brokers, &one, backup_config(topic, RESTORE_CONFIG));
        if (result == COPY_OK) result = check_tail(restore, topic);
        if (result == COPY_FAILED && restore_topic_of(restore, topic)->is_writable)
            (void)brokers_set_restore_id(&restore->brokers, &one, VIEW_NULL);
        if (result == COPY_OK) result = plan_aborts(restore, &one);
        if (result != COPY_OK) return result;
    }
    return COPY_OK;
}
