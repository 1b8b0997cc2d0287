/* fault_event.c - see fault_event.h. A call starts on the first shard and moves to the others. */
#include "broker/fault/fault_event.h"

#include "broker/group/group_coordinator.h"
#include "broker/shard/shards.h"
#include "broker/transaction/transaction_coordinator.h"
#include "core/transaction/transaction.h"
#include "log/directory/activity.h"

static void finish(struct fault_call *call, enum kafka_error error)
{
    call->outcome.error = error;
    call->done(call);
}

/* ---- coordinators ---------------------------------------------------------------------------- */

static enum kafka_error expire_members(struct coordinator_part *part, struct fault_call *call)
{
    struct group_member_filter filter = {fault_text_view(&call->event.name),
                                         fault_text_view(&call->event.member_id),
                                         fault_text_view(&call->event.client_id)};
    for (;;) {
        struct step step;
        coordinator_step(part, &step, NULL);
        enum kafka_error error = group_force_expiry(group_coordinator_groups(part), &step, &filter);
        if (error == KAFKA_UNKNOWN_MEMBER_ID && call->outcome.count > 0) return KAFKA_NONE;
        if (error == KAFKA_NONE) error = coordinator_commit(part, &step);
        if (error != KAFKA_NONE) return error;
        call->outcome.count++;
    }
}

static enum kafka_error rebalance(struct coordinator_part *part, struct view group)
{
    struct step step;
    coordinator_step(part, &step, NULL);
    enum kafka_error error = group_force_rebalance(group_coordinator_groups(part), &step, group);
    return error != KAFKA_NONE ? error : coordinator_commit(part, &step);
}

static void on_committed(struct coordinator_hold *hold, enum kafka_error error)
{
    finish(container_of(hold, struct fault_call, hold), error);
}

static void run_on_coordinator(struct node *node, struct fault_call *call, struct view topic)
{
    struct view key = fault_text_view(&call->event.name);
    if (image_topic(node->image, topic) == NULL) {
        finish(call, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    uint32_t owner = shards_key_owner(node, topic, key);
    if (owner != node->index) {
        shard_post(node->process->shards[owner], &call->letter);
        return;
    }
    struct coordinator_part *part = NULL;
    enum fault_event_kind kind = call->event.kind;
    enum kafka_error error;
    if (kind == FAULT_EXPIRE_TRANSACTION) {
        error = transaction_coordinator_force_timeout(node, key, &part);
    } else if (kind == FAULT_CHECK_ABORT) {
        error = transaction_coordinator_check_abort(node, key, &part);
    } else {
        error = group_coordinator_find(node, key, &part);
        if (error == KAFKA_NONE && kind != FAULT_CHECK_GROUP)
            error = kind == FAULT_REBALANCE ? rebalance(part, key) : expire_members(part, call);
    }
    call->hold.done = on_committed;
    if (error == KAFKA_NONE)
        coordinator_hold(part, &call->hold);
    else
        finish(call, error);
}

/* ---- metadata and disks ---------------------------------------------------------------------- */

static void find_partition(const struct node *node, struct fault_call *call, struct view name)
{
    const struct image_topic *topic = image_topic(node->image, name);
    struct fault_outcome *out = &call->outcome;
    out->partition = call->event.number;
    if (call->event.kind != FAULT_FIND_PARTITION && topic != NULL && topic->partition_count > 0)
        out->partition = (int32_t)shards_key_partition(fault_text_view(&call->event.name),
                                                       (uint32_t)topic->partition_count);
    const struct image_partition *partition =
        topic != NULL ? image_partition(topic, out->partition) : NULL;
    if (partition == NULL) {
        finish(call, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    struct image_ids replicas = image_list(partition, IMAGE_REPLICAS);
    out->leader = partition->leader;
    out->replica_count = MIN(replicas.count, FAULT_NODES_MAX);
    memcpy(out->replicas, replicas.items, out->replica_count * sizeof(*out->replicas));
    finish(call, KAFKA_NONE);
}

static void check_fence(struct node *first, struct fault_call *call)
{
    const struct image_node *broker = image_broker(first->image, call->event.number);
    process_wake_metadata(first->process);
    call->outcome.count = broker == NULL || broker->fenced;
    finish(call, KAFKA_NONE);
}

static void check_disk(struct node *node, struct fault_call *call)
{
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        if (info.error != 0) continue;
        if (!info.full) logs_dir_probe(node->logs, i);
        call->outcome.count += info.full;
        call->outcome.total++;
    }
    if (node->index + 1 < node->count)
        shard_post(node->process->shards[node->index + 1], &call->letter);
    else
        finish(call, KAFKA_NONE);
}

static void run(void *shard, struct letter *letter)
{
    struct node *node = node_of(shard);
    struct fault_call *call = container_of(letter, struct fault_call, letter);
    if (process_closing(node->process)) {
        finish(call, KAFKA_BROKER_NOT_AVAILABLE);
        return;
    }
    switch (call->event.kind) {
    case FAULT_CHECK_GROUP:
    case FAULT_EXPIRE_MEMBERS:
    case FAULT_REBALANCE: run_on_coordinator(node, call, VIEW(GROUP_OFFSETS_TOPIC)); break;
    case FAULT_EXPIRE_TRANSACTION:
    case FAULT_CHECK_ABORT: run_on_coordinator(node, call, VIEW(TRANSACTION_TOPIC)); break;
    case FAULT_FIND_GROUP: find_partition(node, call, VIEW(GROUP_OFFSETS_TOPIC)); break;
    case FAULT_FIND_TRANSACTION: find_partition(node, call, VIEW(TRANSACTION_TOPIC)); break;
    case FAULT_FIND_PARTITION:
        find_partition(node, call, fault_text_view(&call->event.name));
        break;
    case FAULT_CHECK_FENCE: check_fence(node, call); break;
    case FAULT_CHECK_DISK: check_disk(node, call); break;
    }
}

void fault_event_post(struct process *process, struct fault_call *call)
{
    call->letter.open = run;
    shard_post(process->shards[0], &call->letter);
}
