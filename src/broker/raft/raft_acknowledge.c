/* raft_acknowledge.c - a controller counts towards a commit only what dohle-acknowledged covers.
 *
 * The bytes of a log cannot show whether an invalid last batch was torn or became corrupt later.
 * So the file's offset rises after the log's sync, and falls before a truncation. A log that ends
 * below it has lost records, and whatever is cut off above it was never acknowledged.
 *
 * A sole voter takes part in no election, and does not pay for the second sync. */
#include "broker/raft/raft_inside.h"

#define RETRY_MS 200

static bool keeps_file(const struct raft *raft)
{
    return raft->listener != NULL && raft->quorum != NULL && !quorum_sole_voter(raft->quorum);
}

int64_t raft_acknowledged_end(const struct raft *raft)
{
    int64_t durable = log_end_durable(raft->log);
    return keeps_file(raft) ? MIN(durable, raft->acknowledge.end) : durable;
}

static int64_t write_run(struct io *io, void *argument)
{
    const struct raft *raft = argument;
    const struct raft_acknowledge *ack = &raft->acknowledge;
    int result = acknowledged_file_write(io, raft->dir, &ack->next);
    if (result == 0 && ack->stored_end > 0) return 0;
    if (ack->state == ACKNOWLEDGE_LOWERING && disk_is_full(result))
        result = disk_unlink_if_there(io, disk_join(raft->dir, ACKNOWLEDGED_FILE).text);
    return result != 0 ? result : io_disk_sync_dir(io, raft->dir);
}

/* A lack of space or file descriptors does not hold back commits: deleting a topic may end it. */
static void write_done(struct io_op *op)
{
    struct raft *raft = container_of(op, struct raft, acknowledge.op);
    struct raft_acknowledge *ack = &raft->acknowledge;
    int result = (int)op->result;
    ack->stored_end = result == 0 && ack->state == ACKNOWLEDGE_RAISING ? ack->next.end : 0;
    ack->highest_end = result == 0 ? ack->next.end : INT64_MAX;
    ack->retry_ms = result == 0 ? 0 : io_now_ms(raft->node->io) + RETRY_MS;
    ack->state = ACKNOWLEDGE_IDLE;
    raft_report_write(raft, ACKNOWLEDGED_FILE, result);
    if (result == 0 || raft_error_is_temporary(result))
        ack->end = ack->next.end;
    else
        raft_fail(raft, raft_error_text(result));
    process_wake_metadata(raft->node->process);
}

static void write_start(struct raft *raft, enum raft_acknowledge_state state, int64_t end)
{
    struct raft_acknowledge *ack = &raft->acknowledge;
    const struct node *node = raft->node;
    struct raft_event storage;
    struct log_dir_info dir;
    assert(ack->state == ACKNOWLEDGE_IDLE);
    logs_dir_info(node->logs, node->options.metadata_dir, &dir);
    ack->next = (struct acknowledged){.end = end,
                                      .epoch = raft_event(raft, &storage)->log->last_epoch,
                                      .node_id = node->options.node_id,
                                      .directory_id = dir.directory_id};
    ack->state = state;
    ack->op.done = write_done;
    log_job(raft->log, &ack->op, write_run, raft);
}

int64_t raft_acknowledge_turn(struct raft *raft)
{
    const struct raft_acknowledge *ack = &raft->acknowledge;
    assert(raft->rewrite.state == REWRITE_NONE);
    int64_t durable = log_end_durable(raft->log);
    if (!keeps_file(raft) || ack->state != ACKNOWLEDGE_IDLE || durable == ack->stored_end)
        return INT64_MAX;
    if (durable == ack->end && io_now_ms(raft->node->io) < ack->retry_ms) return ack->retry_ms;
    write_start(raft, ACKNOWLEDGE_RAISING, durable);
    return INT64_MAX;
}

bool raft_acknowledge_lower(struct raft *raft, int64_t end)
{
    const struct raft_acknowledge *ack = &raft->acknowledge;
    if (ack->state != ACKNOWLEDGE_IDLE) return false;
    if (raft->listener == NULL || ack->highest_end <= end) return true;
    if (io_now_ms(raft->node->io) < ack->retry_ms)
        raft->rewrite.retry_ms = ack->retry_ms;
    else
        write_start(raft, ACKNOWLEDGE_LOWERING, MIN(end, log_end_durable(raft->log)));
    return false;
}
