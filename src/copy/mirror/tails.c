/* tails.c - see tails.h. */
#include "copy/mirror/tails.h"

#include "base/copy_ranges.h"
#include "copy/cluster/capture.h"
#include "copy/mirror/demote.h"
#include "copy/mirror/probe.h"
#include "copy/restore/restore.h"
#include "core/replication/tail_order.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"
#include "gen/tags/log_position.h"
#include "text/view_text.h"

#define TAILS_MAX            600U /* Their order fits into a config's 32,767 bytes. */
#define DEBUGGING_REPLICA_ID (-2)
#define TAGGED_VERSION       4

/* ---- the replicas ---------------------------------------------------------------------------- */

struct replica_end {
    int32_t broker, partition;
    struct log_position position; /* Zeroed if the broker does not know that tagged field. */
};
typedef BACKUP_LIST(struct replica_end) replica_ends;

static enum copy_result ask_broker(struct brokers *to,
                                   const topic_metadata *topic,
                                   int32_t broker,
                                   replica_ends *out)
{
    struct offset_for_leader_epoch_request_offset_for_leader_topic wanted = {.topic = topic->name};
    struct offset_for_leader_epoch_request request = {
        .replica_id = DEBUGGING_REPLICA_ID, .topics.items = &wanted, .topics.count = 1};
    BACKUP_ARRAY(&to->talk.arena, wanted.partitions.items, (uint32_t)topic->partitions.count);
    backup_foreach (partition, topic->partitions)
        backup_foreach (id, partition->replica_nodes)
            if (*id == broker)
                wanted.partitions.items[wanted.partitions.count++] =
                    (struct offset_for_leader_epoch_request_offset_for_leader_partition){
                        .partition = partition->partition_index,
                        .current_leader_epoch = -1,
                        .tags = LOG_POSITION_REQUEST};
    if (wanted.partitions.count == 0) return COPY_OK;
    const struct offset_for_leader_epoch_response *response =
        brokers_ask(to, broker, &wire_offset_for_leader_epoch_request, &request, TAGGED_VERSION);
    if (response == NULL || response->topics.count != 1) return COPY_RETRY;
    backup_foreach (in, response->topics.items->partitions) {
        struct replica_end end = {.broker = broker, .partition = in->partition};
        if (in->error_code != KAFKA_NONE) continue;
        (void)log_position_read(in->tags, &end.position);
        *BACKUP_ADD(&to->talk.arena, *out) = end;
    }
    return COPY_OK;
}

/* COPY_RETRY: `out` lacks some replicas. It is in the client's arena. */
static enum copy_result ask_replicas(struct brokers *to, struct view name, replica_ends *out)
{
    const topic_metadata *topic = talk_find_topic(&to->talk, name);
    uint32_t count = 0;
    *out = (replica_ends){0};
    if (topic == NULL) return brokers_later(to, "topic \"%.*s\" is not listed", VIEW_ARG(name));
    backup_foreach (partition, topic->partitions)
        count += (uint32_t)partition->replica_nodes.count;
    backup_foreach (broker, to->talk.metadata->brokers)
        (void)ask_broker(to, topic, broker->node_id, out);
    if (out->count == count) return COPY_OK;
    return brokers_later(to,
                         "a replica of topic \"%.*s\" is not in sync; see `dohle cluster health`",
                         VIEW_ARG(name));
}

/* ---- the plan -------------------------------------------------------------------------------- */

/* The first epoch of the next range in which a topic is read-only. Entering the demotion has put
 * the topic above its source. */
static int64_t order_epoch(const struct mirror *mirror, const struct mirror_topic *topic)
{
    const topic_metadata *metadata = talk_find_topic(&mirror->to.talk, topic->name);
    int32_t range = copy_range_of(topic->local->source_epoch) + 1;
    for (int32_t i = 0; metadata != NULL && i < metadata->partitions.count; i++)
        range = MAX(range, copy_range_of(metadata->partitions.items[i].leader_epoch));
    return (int64_t)((range | 1) + 2) * COPY_RANGE_EPOCHS;
}

/* A diverged record may have replaced a common one in a compacted log, or be in remote storage. */
static bool may_truncate(const struct mirror *mirror, const struct mirror_topic *topic)
{
    const struct backup_topic *local = topic->local;
    uint32_t tail_count = 0;
    bool has_common = false;
    if (backup_has_policy(local, "compact") || backup_has_policy(topic->source, "compact") ||
        view_is(backup_config(local, "remote.storage.enable"), "true") ||
        local->partitions.count != topic->source->partitions.count ||
        order_epoch(mirror, topic) >= (int64_t)COPY_RANGE_LAST * COPY_RANGE_EPOCHS)
        return false;
    for (uint32_t i = 0; i < local->partitions.count; i++) {
        int64_t first = demote_first_diverged(topic, i);
        if (first < local->partitions.items[i].start) return false;
        tail_count += first < local->partitions.items[i].end;
        has_common |= first > 0;
    }
    return has_common && tail_count <= TAILS_MAX;
}

/* A transaction may have begun below the tail, and committed in it. The promotion has aborted it in
 * the source, so only the archive can keep its records as committed. If the source has deleted its
 * markers, any marker in the tail may be of such a transaction. */
static enum copy_result find_saved_start(struct mirror *mirror,
                                         const struct mirror_topic *topic,
                                         uint32_t index)
{
    const struct backup_partition *source = &topic->source->partitions.items[index];
    const struct backup_partition *local = &topic->local->partitions.items[index];
    int64_t *start = &topic->partitions[index].saved_start;
    struct probe probe = {.topic = topic->source->name,
                          .partition = (int32_t)index,
                          .offset = demote_first_diverged(topic, index)};
    *start = probe.offset;
    if (*start == local->start || *start == local->end) return COPY_OK;
    if (*start >= source->start)
        return *start >= source->source.goal
                   ? COPY_OK
                   : mirror_of_source(mirror, probe_aborted(&mirror->from, &probe, start));
    probe.topic = topic->name;
    for (int64_t at = *start; at < local->end; at = batch_last_offset(&probe.header) + 1) {
        enum copy_result result = probe_advance(&mirror->to, &probe, at);
        if (result != COPY_OK) return result;
        if ((probe.header.attributes & BATCH_CONTROL) == 0) continue;
        *start = local->start;
        break;
    }
    return COPY_OK;
}

/* No replica carries out an order before its partition has the order's epoch. */
static bool has_begun(const struct mirror *mirror, const struct mirror_topic *topic)
{
    const topic_metadata *metadata = talk_find_topic(&mirror->to.talk, topic->name);
    struct tail_order order;
    if (!tail_order_parse(backup_config(topic->local, RESTORE_CONFIG), &order)) return false;
    for (int32_t i = 0; metadata != NULL && i < metadata->partitions.count; i++)
        if (metadata->partitions.items[i].leader_epoch >= order.leader_epoch) return true;
    return false;
}

enum copy_result tails_plan(struct mirror *mirror, struct mirror_topic *topic)
{
    replica_ends replicas;
    topic->removal = REMOVAL_RECREATE;
    if (has_begun(mirror, topic)) {
        topic->removal = REMOVAL_ORDERED;
    } else if (may_truncate(mirror, topic)) {
        /* A replica that does not respond is asked again before the order. */
        (void)ask_replicas(&mirror->to, topic->name, &replicas);
        topic->removal = REMOVAL_TRUNCATE;
        backup_foreach (replica, replicas)
            if (!replica->position.takes_tail_orders) topic->removal = REMOVAL_RECREATE;
    }
    enum copy_result result = COPY_OK;
    for (uint32_t i = 0; i < topic->local->partitions.count && result == COPY_OK; i++)
        if (topic->removal == REMOVAL_TRUNCATE) result = find_saved_start(mirror, topic, i);
    return result;
}

/* ---- the order ------------------------------------------------------------------------------- */

/* With a raised `source_epoch`, the controller gives the topic the next range of epochs. */
static enum copy_result store_order(struct mirror *mirror,
                                    struct backup_topic topic,
                                    const char *stage,
                                    const struct tail_order *order)
{
    struct backup_state one = {.topics.items = &topic, .topics.count = 1};
    struct view id = view_format(&mirror->to.talk.arena, TAIL_ORDER_PREFIX "%s/%d/%.*s", stage,
                                 order->leader_epoch, VIEW_ARG(order->tails));
    if (mirror->to.talk.arena.failed) backup_out_of_memory();
    return brokers_set_restore_id(&mirror->to, &one, id);
}

/* The archive must have every record of every replica. */
static enum copy_result check_saved(struct brokers *to, const struct backup_topic *saved)
{
    replica_ends replicas;
    enum copy_result result = ask_replicas(to, saved->name, &replicas);
    backup_foreach (replica, replicas) {
        if (result != COPY_OK) break;
        if (!replica->position.takes_tail_orders)
            result = brokers_later(to, "broker %d runs Apache Kafka", replica->broker);
        else if ((uint32_t)replica->partition >= saved->partitions.count ||
                 replica->position.end > saved->partitions.items[replica->partition].end)
            result = brokers_later(to, "topic \"%.*s\" has changed since it was saved",
                                   VIEW_ARG(saved->name));
    }
    return result;
}

static enum copy_result give_order(struct mirror *mirror,
                                   const struct mirror_topic *topic,
                                   const struct backup_topic *saved,
                                   struct tail_order *out)
{
    struct arena *arena = &mirror->to.talk.arena;
    enum copy_result result = check_saved(&mirror->to, saved);
    if (result != COPY_OK) return result;
    *out = (struct tail_order){(int32_t)order_epoch(mirror, topic), VIEW_EMPTY};
    backup_foreach (partition, saved->partitions) {
        int32_t index = backup_index(saved, partition);
        int64_t first = demote_first_diverged(topic, (uint32_t)index);
        if (first >= partition->end) continue;
        out->tails = view_format(arena, "%.*s%s%d:%lld:%lld", VIEW_ARG(out->tails),
                                 out->tails.size > 0 ? "," : "", index, (long long)first,
                                 (long long)partition->end);
    }
    return store_order(mirror, *topic->local, "saved", out);
}

static enum copy_result await_replicas(struct brokers *to,
                                       struct view name,
                                       const struct tail_order *order)
{
    replica_ends replicas;
    struct tail tail;
    enum copy_result result = ask_replicas(to, name, &replicas);
    backup_foreach (replica, replicas)
        if (result == COPY_OK && tail_order_find(order, replica->partition, &tail) &&
            replica->position.end > tail.first && replica->position.last_epoch < tail.leader_epoch)
            result = brokers_later(
                to,
                "broker %d has not truncated %.*s-%d yet; see its log, or give up with `dohle mirror promote --without-source`",
                replica->broker, VIEW_ARG(name), replica->partition);
    return result;
}

/* ---- afterwards ------------------------------------------------------------------------------ */

/* A group must not skip the records that take the place of the removed ones. A share group also
 * forgets which later records it has acknowledged. */
static enum copy_result lower_offsets(struct mirror *mirror,
                                      const struct mirror_topic *topic,
                                      const struct tail_order *order)
{
    struct backup_state one = {.topics.items = topic->local, .topics.count = 1};
    enum copy_result result = capture_group_offsets(&mirror->to, &mirror->to.talk.arena, &one);
    backup_foreach (group, one.groups) {
        uint32_t count = 0;
        struct tail tail;
        backup_foreach (offset, group->offsets) {
            if (!tail_order_find(order, (int32_t)offset->partition, &tail) ||
                (offset->offset <= tail.first && !view_is(group->type, "share")))
                continue;
            offset->offset = MIN(offset->offset, tail.first);
            group->offsets.items[count++] = *offset;
        }
        group->offsets.count = count;
        int16_t error = restore_group(&mirror->to, group);
        if (error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_NON_EMPTY_GROUP)
            copy_warn(
                mirror->job,
                "group \"%.*s\" has members, so it keeps offsets of diverged records; stop them, and run `dohle group delete-offsets GROUP --topic %.*s`",
                VIEW_ARG(group->id), VIEW_ARG(topic->name));
        else
            result = copier_worse(result, brokers_check(&mirror->to, error, VIEW_NULL,
                                                        "lower the offsets of group \"%.*s\"",
                                                        VIEW_ARG(group->id)));
    }
    return result;
}

/* The checkpoints spare the mirror a comparison of the records that this demotion has compared. */
static enum copy_result follow_source(struct mirror *mirror,
                                      struct mirror_topic *topic,
                                      const struct tail_order *order)
{
    struct backup_state one = {.topics.items = topic->local, .topics.count = 1};
    backup_foreach (source, topic->source->partitions) {
        int32_t index = backup_index(topic->source, source);
        struct tail tail;
        topic->partitions[index].stored.end = -1;
        if (!tail_order_find(order, index, &tail)) continue;
        bool is_compared = tail.first > 0 && tail.first <= topic->partitions[index].common_end;
        *source =
            (struct backup_partition){.leader_epoch = source->leader_epoch,
                                      .last_epoch = -1,
                                      .destination.position = tail.first,
                                      .stop = is_compared ? BACKUP_RUNNING : BACKUP_UNCHECKED};
    }
    topic->state = MIRROR_FOLLOWING;
    enum copy_result result = mirror_write_checkpoints(mirror);
    if (result == COPY_OK)
        result =
            brokers_set_restore_id(&mirror->to, &one, backup_config(topic->source, RESTORE_CONFIG));
    if (result != COPY_OK) topic->state = MIRROR_DEMOTING;
    return result;
}

static enum copy_result remove_tails(struct mirror *mirror,
                                     struct mirror_topic *topic,
                                     const struct backup_topic *saved)
{
    struct brokers *to = &mirror->to;
    struct backup_topic raised = *topic->local;
    struct tail_order order;
    struct view id = VIEW_NULL;
    enum copy_result result = brokers_read_restore_id(to, topic->local, &id);
    if (result != COPY_OK) return result;
    if (view_equal(id, backup_config(topic->source, RESTORE_CONFIG))) {
        topic->state = MIRROR_FOLLOWING;
        return brokers_set_restore_id(
            to, &(struct backup_state){.topics.items = topic->local, .topics.count = 1}, id);
    }
    if (view_is(id, RESTORE_DEMOTING_ID) && saved != NULL)
        result = give_order(mirror, topic, saved, &order);
    else if (!tail_order_parse(id, &order))
        return brokers_later(to, "topic \"%.*s\" has changed since it was saved",
                             VIEW_ARG(topic->name));
    if (result != COPY_OK) return result;
    raised.source_epoch = order.leader_epoch - COPY_RANGE_EPOCHS;
    result = store_order(mirror, raised, "truncating", &order);
    if (result == COPY_OK) result = await_replicas(to, topic->name, &order);
    if (result == COPY_OK) result = lower_offsets(mirror, topic, &order);
    return result == COPY_OK ? follow_source(mirror, topic, &order) : result;
}

enum copy_result tails_remove(struct mirror *mirror, const struct backup_state *saved)
{
    enum copy_result worst = COPY_OK;
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_DEMOTING && topic->removal != REMOVAL_RECREATE &&
            worst != COPY_FAILED)
            worst = copier_worse(
                worst, remove_tails(mirror, topic, backup_find_topic(saved, topic->name)));
    return worst;
}
