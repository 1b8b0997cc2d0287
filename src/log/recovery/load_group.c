/* load_group.c - after an unclean shutdown, one job recovers many logs and syncs them together.
 *
 * No log of a group is served before that sync, and all fail if it fails. A crash before it leaves
 * the recovery points unchanged, so the next start recovers the same ranges again.
 *
 * Other jobs wait behind a group, so it ends early when it has taken long or read much. The logs
 * that it has not reached stay queued if a request needs them, and are closed again otherwise. */
#include <errno.h>

#include "log/recovery/load.h"
#include "log/recovery/recovery.h"
#include "log/segment/file_cache.h"

#define GROUP_TIME_MAX_US 50000
#define SYNCS_PER_LOG     4u /* The active segment, two indexes and the directory. */

struct load_group {
    struct io_op op;
    struct logs *logs;
    struct sync_group syncs;
    uint64_t bytes_max;
    uint32_t count;
    uint32_t loaded; /* Set by the job: how many of `loads` it has run. */
    struct load *loads[LOG_RECOVERY_GROUP_MAX];
};

static int64_t group_run(struct io *io, void *argument)
{
    struct load_group *group = argument;
    int64_t deadline_us = io_now_us(io) + GROUP_TIME_MAX_US;
    uint64_t bytes = 0;
    do {
        struct load *load = group->loads[group->loaded++];
        load->syncs = &group->syncs;
        load->work.op.result = load->work.run(io, load);
        bytes += load->log->recovery.scanned_bytes;
    } while (group->loaded < group->count && bytes < group->bytes_max &&
             group->syncs.added + SYNCS_PER_LOG <= group->syncs.capacity &&
             io_now_us(io) < deadline_us);
    return sync_group_flush(&group->syncs, io);
}

static void group_done(struct io_op *op)
{
    struct load_group *group = container_of(op, struct load_group, op);
    struct logs *logs = group->logs;
    logs->recoveries->group_running = false;
    logs->files->recovery = 0;
    for (uint32_t i = 0; i < group->count; i++) {
        struct log_work *work = &group->loads[i]->work;
        if (i >= group->loaded && !work->log->background) continue;
        if (i >= group->loaded)
            work->op.result = -ECANCELED;
        else if (op->result < 0 && (work->op.result == 0 || disk_is_temporary(work->op.result)))
            work->op.result = op->result; /* An error that is retried must not hide it. */
        list_remove(&work->deferred);
        work->op.done(&work->op);
    }
    sync_group_free(&group->syncs, logs->mem);
    mem_put(logs->mem, group, sizeof(*group));
}

void logs_recovery_group_turn(struct logs *logs)
{
    if (logs->recoveries->group_running) return;
    struct log_work *first = container_of(logs->queues->grouped.next, struct log_work, deferred);
    struct load_group *group = mem_get(logs->mem, sizeof(*group));
    if (group == NULL) {
        list_remove(&first->deferred);
        log_job(first->log, &first->op, first->run, first);
        return;
    }
    list_foreach (node, &logs->queues->grouped) {
        struct load *load = container_of(node, struct load, work.deferred);
        /* A failed sync must not affect the logs of another disk. */
        if (load->log->directory == first->log->directory) group->loads[group->count++] = load;
        if (group->count == LOG_RECOVERY_GROUP_MAX) break;
    }
    group->logs = logs;
    group->bytes_max = logs->options.resume_bytes;
    group->op.done = group_done;
    sync_group_init(&group->syncs, logs->mem,
                    log_files_reserve_recovery(logs, group->count * SYNCS_PER_LOG));
    logs->recoveries->group_running = true;
    log_directory_job(first->log->directory, &group->op, group_run, group);
}
