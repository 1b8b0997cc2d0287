/* verified_end.c - how far the local records are known to be in remote storage; see log_remote.h.
 */
#include <errno.h>

#include "log/format/verified_offset.h"
#include "log/log_remote.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"

int64_t log_verified_end(const struct log *log)
{
    return log->verified.end;
}

int64_t log_trusted_end(const struct log *log)
{
    return MAX(log->verified.end, log->verified.trusted_end);
}

void log_raise_verified_end(struct log *log, int64_t end)
{
    log->verified.end = MAX(log->verified.end, MIN(end, log->end));
}

uint64_t log_verified_copies(const struct log *log)
{
    return log->verified.copies;
}

void log_set_verified_copies(struct log *log, uint64_t copies, int64_t end)
{
    log->verified.copies = copies;
    log->verified.end = MIN(log->verified.end, end);
    log->verified.trusted_end = MIN(log->verified.trusted_end, end);
    if (end < log->verified.stored) log->verified.stored = 0;
}

struct store_job {
    struct log_work work;
    struct disk_path folder;
    struct disk_path last_segment;
    struct verified_offset verified;
};

static int64_t store_run(struct io *io, void *argument)
{
    struct store_job *job = argument;
    struct io_stat stat;
    int error = io_disk_stat(io, job->last_segment.text, &stat);
    if (error < 0) return error == -ENOENT ? 0 : error; /* Retention has deleted the segment. */
    job->verified.modified_wall_ms = stat.modified_wall_ms;
    return verified_offset_write(io, job->folder.text, &job->verified);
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
    uint32_t next = log_segment_floor(log, log->verified.end);
    if (next == UINT32_MAX || next == 0) return;
    int64_t offset = log->segments[next]->base;
    if (log->verified.stored == offset || !log->has_dir || log->directory->error != 0 ||
        !log_job_may_start(log, LOG_JOB_STORE_VERIFIED))
        return;
    struct store_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return;
    log->verified.stored = offset;
    job->folder = log_dir_path(log);
    job->last_segment = segment_path(log->segments[next - 1]);
    job->verified = (struct verified_offset){.offset = offset, .copies = log->verified.copies};
    job->work.kind = LOG_JOB_STORE_VERIFIED;
    job->work.run = store_run;
    job->work.finish = store_finish;
    log_work_add(log, &job->work);
}
