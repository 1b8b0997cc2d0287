/* verified_end.c - how far the local records are known to be in remote storage; see log_remote.h.
 */
#include "log/format/verified_offset.h"
#include "log/log_remote.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"

int64_t log_verified_end(const struct log *log)
{
    return log->verified.end;
}

void log_raise_verified_end(struct log *log, int64_t end)
{
    log->verified.end = MAX(log->verified.end, MIN(end, log->end));
}

struct store_job {
    struct log_work work;
    struct disk_path folder;
    int64_t offset;
};

static int64_t store_run(struct io *io, void *argument)
{
    const struct store_job *job = argument;
    return verified_offset_write(io, job->folder.text, job->offset);
}

static void store_finish(struct log_work *work, int64_t result)
{
    struct store_job *job = container_of(work, struct store_job, work);
    struct logs *logs = work->log->logs;
    if (result < 0 && !disk_is_temporary(result))
        log_warn(logs, result, "write", disk_join(job->folder.text, VERIFIED_OFFSET_NAME).text);
    mem_put(logs->mem, job, sizeof(*job));
}

void log_store_verified_end(struct log *log)
{
    if (log->verified.stored == log->verified.end || !log->has_dir || log->directory->error != 0 ||
        !log_job_may_start(log, LOG_JOB_STORE_VERIFIED))
        return;
    struct store_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return;
    log->verified.stored = log->verified.end;
    job->folder = log_dir_path(log);
    job->offset = log->verified.end;
    job->work.kind = LOG_JOB_STORE_VERIFIED;
    job->work.run = store_run;
    job->work.finish = store_finish;
    log_work_add(log, &job->work);
}
