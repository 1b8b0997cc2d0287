/* verified_end.c - see verified_end.h and log_remote.h. */
#include "log/partition/verified_end.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "log/log_remote.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"

#define FILE_BYTES_MAX 24U

int log_load_verified_end(struct log *log, struct io *io, struct mem *mem)
{
    struct disk_path path = log_path(log, VERIFIED_END_NAME);
    struct disk_bytes bytes;
    char text[FILE_BYTES_MAX + 1] = {0};
    int error = disk_read_whole(io, mem, path.text, FILE_BYTES_MAX, &bytes);
    if (error < 0) return disk_is_bad_path(error) || error == -EFBIG ? 0 : error;
    if (bytes.size_bytes > 0) memcpy(text, bytes.data, bytes.size_bytes);
    disk_free(mem, &bytes);
    char *rest = NULL;
    int64_t offset = strtoll(text, &rest, 10);
    if (*rest != '\n' || offset < 0) return 0;
    log->verified.end = MIN(offset, log->end);
    if (offset <= log->end) {
        log->verified.stored = offset;
        return 0;
    }
    error = disk_unlink_if_there(io, path.text);
    return error < 0 ? error : io_disk_sync_dir(io, log_dir_path(log).text);
}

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
    char text[FILE_BYTES_MAX];
};

static int64_t store_run(struct io *io, void *argument)
{
    const struct store_job *job = argument;
    return disk_replace(io, job->folder.text, VERIFIED_END_NAME, view_of_string(job->text));
}

static void store_finish(struct log_work *work, int64_t result)
{
    struct store_job *job = container_of(work, struct store_job, work);
    struct logs *logs = work->log->logs;
    if (result < 0 && !disk_is_temporary(result))
        log_warn(logs, result, "write", disk_join(job->folder.text, VERIFIED_END_NAME).text);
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
    (void)snprintf(job->text, sizeof(job->text), "%lld\n", (long long)log->verified.end);
    job->work.kind = LOG_JOB_STORE_VERIFIED;
    job->work.run = store_run;
    job->work.finish = store_finish;
    log_work_add(log, &job->work);
}
