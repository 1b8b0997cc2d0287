/* loss.c - see loss.h. A crash before the marker is removed only repeats the warning. */
#include "log/partition/loss.h"

#include "log/format/loss_marker.h"
#include "log/log_missing_head.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"

bool log_may_lack_head(const struct log *log)
{
    bool tiered = log->config.remote_storage ||
                  (log->config.remote_protected && log->missing_head.maybe_tiered);
    return log->missing_head.end > 0 && log->missing_head.end == log->start && !tiered;
}

bool log_lacks_head(const struct log *log)
{
    return log_may_lack_head(log) && log->missing_head.certain;
}

void log_accept_head(struct log *log)
{
    log->missing_head.start = log->missing_head.end = 0;
}

void log_require_head(struct log *log)
{
    if (!log_lacks_head(log)) return;
    log_report(log, "has lost offsets %lld to %lld: its oldest segments are missing from \"%s\"",
               (long long)log->missing_head.start, (long long)log->missing_head.end - 1,
               log_dir_path(log).text);
    log->lost_end = MAX(log->lost_end, log->end);
}

int log_require_complete(struct log *log)
{
    if (log->lost_end == 0 && !log->marked_lost) return LOG_OK;
    log_report(log, "is offline until it is fetched again from another replica");
    log_fail(log, LOG_E_DAMAGED);
    if (log->lost_end != 0) /* So that it is also detected after a restart. */
        log->checkpoint.recovery_point = MAX(log->lost_end, log->end + 1);
    (void)log_checkpoint_barrier(log->directory);
    return LOG_E_DAMAGED;
}

struct unmark_job {
    struct log_work work;
    struct disk_path folder;
};

static int64_t unmark_run(struct io *io, void *argument)
{
    const struct unmark_job *job = argument;
    return loss_marker_remove(io, job->folder.text);
}

static void unmark_finish(struct log_work *work, int64_t result)
{
    struct unmark_job *job = container_of(work, struct unmark_job, work);
    struct logs *logs = work->log->logs;
    if (result < 0)
        log_warn(logs, result, "remove", disk_join(job->folder.text, LOSS_MARKER_NAME).text);
    mem_put(logs->mem, job, sizeof(*job));
}

bool log_accept_loss(struct log *log)
{
    if (!log->marked_lost) return true;
    struct unmark_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return false;
    log->marked_lost = false;
    job->folder = log_dir_path(log);
    job->work.kind = LOG_JOB_ACCEPT_LOSS;
    job->work.retry_shortage = true;
    job->work.run = unmark_run;
    job->work.finish = unmark_finish;
    log_work_add(log, &job->work);
    return true;
}
