/* state_store.c - writes a log's state file. After a crash or a failure, the old one stays, which
 * only repeats or delays a check. */
#include <errno.h>

#include "log/format/partition_state.h"
#include "log/healing/healing.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"

#define TEXT_BYTES_MAX (1024U * 1024U)
#define RANGES_MAX     10000U

struct store_job {
    struct log_work work;
    struct disk_path folder;
    struct sink text;
};

static int64_t store_run(struct io *io, void *argument)
{
    const struct store_job *job = argument;
    return disk_replace(io, job->folder.text, PARTITION_STATE_NAME, sink_view(&job->text));
}

static void store_free(struct mem *mem, struct store_job *job)
{
    sink_free(&job->text);
    mem_put(mem, job, sizeof(*job));
}

static void store_finish(struct log_work *work, int64_t result)
{
    struct store_job *job = container_of(work, struct store_job, work);
    struct logs *logs = work->log->logs;
    if (result < 0 && !disk_is_temporary(result))
        log_warn(logs, result, "write", disk_join(job->folder.text, PARTITION_STATE_NAME).text);
    store_free(logs->mem, job);
}

bool log_state_store(struct log *log)
{
    struct mem *mem = log->logs->mem;
    if (!log->has_dir || log->directory->error != 0) return true;
    if (!log_job_may_start(log, LOG_JOB_STORE_STATE)) return false;
    struct store_job *job = mem_get(mem, sizeof(*job));
    if (job == NULL) return false;
    sink_init(&job->text, mem, TEXT_BYTES_MAX);
    partition_state_print(&job->text, (struct partition_state_line){PARTITION_STATE_SCRUBBED,
                                                                    log->scrub.done_wall_ms,
                                                                    log->scrub.offset});
    if (log->scrub.sparse_end > 0)
        partition_state_print(&job->text, (struct partition_state_line){PARTITION_STATE_SPARSE, 0,
                                                                        log->scrub.sparse_end});
    if (log->recovery.set_aside && log->size_bytes == 0 && log_epoch_latest(log) < 0)
        partition_state_print(&job->text,
                              (struct partition_state_line){PARTITION_STATE_EMPTIED, 0, log->end});
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; i < RANGES_MAX && (range = log_damaged_range(log, i)) != NULL; i++) {
        enum partition_state_kind kind =
            range->place == LOG_LOSS_HOLE ? PARTITION_STATE_HOLE : PARTITION_STATE_CORRUPT;
        if (range->unreadable) kind = PARTITION_STATE_UNREADABLE;
        partition_state_print(&job->text,
                              (struct partition_state_line){kind, range->start, range->end});
    }
    if (job->text.fault != SINK_OK) {
        store_free(mem, job);
        return false;
    }
    job->folder = log_dir_path(log);
    job->work.kind = LOG_JOB_STORE_STATE;
    job->work.run = store_run;
    job->work.finish = store_finish;
    log_work_add(log, &job->work);
    return true;
}
