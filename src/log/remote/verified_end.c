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

static int read_last_crc(struct log *log, int64_t end, uint32_t *out)
{
    struct batch_header last = {0};
    int result = end > log_local_start(log) ? log_read_header(log, end - 1, &last) : LOG_NOT_FOUND;
    *out = last.crc;
    return result;
}

int log_resume_verified_end(struct log *log)
{
    struct verified_offset file = log->verified.unchecked;
    uint32_t crc = 0;
    int result = read_last_crc(log, file.offset, &crc);
    if (result == LOG_LATER) return result;
    log->verified.unchecked.offset = 0;
    if (result == LOG_OK && crc == file.last_crc) {
        log_raise_verified_end(log, file.offset);
        log->verified.stored = file.offset;
    }
    return LOG_OK;
}

struct store_job {
    struct log_work work;
    struct disk_path folder;
    struct verified_offset verified;
};

static int64_t store_run(struct io *io, void *argument)
{
    const struct store_job *job = argument;
    return verified_offset_write(io, job->folder.text, job->verified);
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
    struct verified_offset verified = {.offset = log->verified.end};
    if (read_last_crc(log, verified.offset, &verified.last_crc) != LOG_OK) return;
    struct store_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return;
    log->verified.stored = log->verified.end;
    job->folder = log_dir_path(log);
    job->verified = verified;
    job->work.kind = LOG_JOB_STORE_VERIFIED;
    job->work.run = store_run;
    job->work.finish = store_finish;
    log_work_add(log, &job->work);
}
