/* script_heal.h - the script in which a damaged range is healed. */
#pragma once

#include "log/log_heal.h"
#include "test/storage/rig/script.h"

/* A range whose damage is gone leaves the list at its next check. */
static inline void wait_for_check(struct crash_run *run)
{
    for (int i = 0; i < 3000 && !dead(run) && log_damaged_range(run->log, 0) != NULL; i++)
        rig_turn(run->rig);
}

static inline int wait_for_healing(struct crash_run *run)
{
    for (int i = 0; i < 3000 && !dead(run) && log_heal_status(run->rig->logs) == LOG_LATER; i++)
        rig_turn(run->rig);
    return dead(run) ? LOG_LATER : log_heal_status(run->rig->logs);
}

/* The first batch is found damaged, and replaced. The damage is undone once it is listed, so that
 * the log must be whole wherever the healing is interrupted. */
static inline void script_heal(struct crash_run *run)
{
    script_transactions(run); /* Ends with a stop. */
    if (dead(run) || !start(run) || !open_log(run, false)) return;
    /* A marker whose write has failed is gone, and the next append takes its offset. */
    model_aborted_cut(run->model, MAX(log_end_assigned(run->log), run->model->durable));
    struct disk_path path = disk_join(run->rig->dir, "t-0/00000000000000000000.log");
    const uint64_t bit = (uint64_t)BATCH_HEADER_BYTES * 8;
    if (!sim_node_rot(run->node, path.text, bit)) return;
    log_suspect(run->log, 0);
    settle(run);
    assert_true(sim_node_rot(run->node, path.text, bit));
    const struct log_loss *range = dead(run) ? NULL : log_damaged_range(run->log, 0);
    int result = range == NULL ? LOG_NOT_FOUND : log_heal_begin(run->log, range);
    if (result == LOG_OK) result = wait_for_healing(run);
    struct buf *buf = result == LOG_OK ? buf_new(io_mem(run->rig->io), range->end_bytes) : NULL;
    if (buf != NULL) {
        memcpy(buf->data, sim_node_peek(run->node, path.text).data, buf->size_bytes);
        log_heal_put(run->rig->logs, &(struct log_patch){0, range->end, buf,
                                                         view_of(buf->data, buf->size_bytes), 0});
        buf_release(buf);
        append(run, &(struct rig_batch){.count = 2, .value_bytes = 50});
        if (wait_for_healing(run) == LOG_OK) log_heal_commit(run->rig->logs);
        result = wait_for_healing(run);
    }
    if (dead(run)) return;
    log_heal_end(run->rig->logs);
    if (!run->trouble) assert_true(result == LOG_OK && log_damaged_range(run->log, 0) == NULL);
    if (log_damaged_range(run->log, 0) != NULL) log_scrub(run->log);
    wait_for_check(run);
    settle(run);
}
