/* lost_epochs.c - see log_lost_epochs.h. Once the file is written, the loss is only suspected, and
 * the next load decides. */
#include "log/log_lost_epochs.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/loss.h"
#include "log/partition/partition_dir.h"

struct epochs_job {
    struct log_work work;
    struct sink text;
    struct disk_path folder;
};

bool log_has_lost_epochs(const struct log *log)
{
    return log_failure(log) == LOG_E_DAMAGED && log->config.remote_storage &&
           log_loss_at(log, LOG_LOSS_EPOCHS) != NULL && log->directory->error == 0;
}

static int64_t job_run(struct io *io, void *argument)
{
    const struct epochs_job *job = argument;
    return disk_replace(io, job->folder.text, CHECKPOINT_EPOCHS, sink_view(&job->text));
}

static void job_free(struct mem *mem, struct epochs_job *job)
{
    sink_free(&job->text);
    mem_put(mem, job, sizeof(*job));
}

static void job_finish(struct log_work *work, int64_t result)
{
    struct log *log = work->log;
    struct log_loss *loss = log_loss_at(log, LOG_LOSS_EPOCHS);
    if (result < 0)
        log_warn(log->logs, result, "write", log_path(log, CHECKPOINT_EPOCHS).text);
    else if (loss != NULL)
        loss->state = LOG_LOSS_SUSPECTED;
    job_free(log->logs->mem, container_of(work, struct epochs_job, work));
}

/* False: no memory. */
static bool encode(const struct log *log,
                   const struct log_epoch *epochs,
                   uint32_t count,
                   struct sink *out)
{
    struct epochs all = {0};
    if (!epochs_reserve(log->logs->mem, &all, count + log->epochs.count)) return false;
    for (uint32_t i = 0; i < count; i++)
        epochs_assign(&all, epochs[i].epoch, epochs[i].start);
    for (uint32_t i = 0; i < log->epochs.count; i++)
        epochs_assign(&all, log->epochs.entries[i].epoch, log->epochs.entries[i].start);
    epochs_write(&all, log->end, out);
    epochs_free(log->logs->mem, &all);
    return out->fault == SINK_OK;
}

int log_restore_epochs(struct log *log, const struct log_epoch *epochs, uint32_t count)
{
    struct mem *mem = log->logs->mem;
    assert(log_has_lost_epochs(log) && count > 0 && epochs[count - 1].start < log->local_start);
    if (log->logs->stopping || !log_may_reopen(log)) return LOG_LATER;
    if (log_loss_at(log, LOG_LOSS_EPOCHS)->state == LOG_LOSS_SUSPECTED) {
        log_report(
            log,
            "has restored the leader epochs of offsets %lld to %lld from the metadata of its remote segments",
            (long long)epochs[0].start, (long long)log->local_start - 1);
        log->reload_end = log->end;
        log_close_damaged(log);
        return LOG_OK;
    }
    struct epochs_job *job = mem_get(mem, sizeof(*job));
    if (job == NULL) return LOG_E_MEMORY;
    sink_init(&job->text, mem, UINT32_MAX);
    if (!encode(log, epochs, count, &job->text)) {
        job_free(mem, job);
        return LOG_E_MEMORY;
    }
    job->folder = log_dir_path(log);
    job->work.kind = LOG_JOB_STORE_EPOCHS;
    job->work.run = job_run;
    job->work.finish = job_finish;
    log_work_add(log, &job->work);
    return LOG_LATER;
}
