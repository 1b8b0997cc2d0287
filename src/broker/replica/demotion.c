/* demotion.c - see demotion.h. */
#include "broker/replica/demotion.h"

#include "broker/broker.h"
#include "core/metadata/copies.h"
#include "core/replication/tail_order.h"

#define RETRY_MS 100 /* After a failed truncation. */

/* It may outlive its replica. */
struct removal {
    struct log_task task;
    struct mem *mem;
};

static void removal_done(struct log_task *task)
{
    struct removal *removal = container_of(task, struct removal, task);
    mem_put(removal->mem, removal, sizeof(*removal));
}

static bool has_tail(struct replica *replica, int32_t leader_epoch, struct tail *out)
{
    const struct log *log = replica->log;
    struct tail_order order;
    return leader_epoch > partition_leader_epoch(replica->state) && replica_is_restoring(replica) &&
           tail_order_parse(copies_id(replica->node->image, log_topic(log)), &order) &&
           leader_epoch >= order.leader_epoch && tail_order_find(&order, replica->partition, out) &&
           tail_order_applies(out, log_end_assigned(log), log_epoch_at(log, out->first));
}

bool demotion_delays_role(struct replica *replica, int32_t leader_epoch)
{
    struct node *node = replica->node;
    struct tail tail;
    if (!has_tail(replica, leader_epoch, &tail)) return false;
    assert(!replica_leads(replica));
    if (io_now_ms(node->io) < replica->demotion_retry_ms) return true;
    struct removal *removal = mem_get(node->mem, sizeof(*removal));
    if (removal == NULL) return true;
    *removal = (struct removal){.task.done = removal_done,
                                .task.is_saved = true,
                                .task.is_only_copy = !replica->replicated,
                                .mem = node->mem};
    replica->demotion_retry_ms = io_now_ms(node->io) + RETRY_MS;
    replica->acked_end = 0;
    log_truncate(replica->log, tail.first, &removal->task);
    return true;
}
