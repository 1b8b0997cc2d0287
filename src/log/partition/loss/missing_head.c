/* missing_head.c - see missing_head.h and log/log_missing_head.h. A crash before the file is
 * replaced leaves the stored leader epochs, or an earlier start that only causes a comparison. */
#include "log/partition/loss/missing_head.h"

#include "log/log_missing_head.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/loss.h"
#include "log/partition/partition_dir.h"

/* The loss, unless retention or DeleteRecords has made it obsolete, or tiered storage explains it.
 * Its range is empty once those records are no longer wanted. */
static struct log_loss *head_of(const struct log *log)
{
    struct log_loss *head = log_loss_at(log, LOG_LOSS_HEAD);
    if (head == NULL || head->end == 0 || head->end != log->start) return NULL;
    bool tiered = log->config.remote_storage || (log->config.remote_protected && head->sparse);
    return tiered ? NULL : head;
}

bool log_may_lack_head(const struct log *log)
{
    const struct log_loss *head = head_of(log);
    return head != NULL && head->start < head->end;
}

bool log_lacks_head(const struct log *log)
{
    return log_may_lack_head(log) && head_of(log)->state == LOG_LOSS_CERTAIN;
}

int64_t log_known_start(const struct log *log)
{
    const struct log_loss *head = head_of(log);
    return head != NULL ? head->start : log->start;
}

void log_report_missing_head(const struct log *log)
{
    if (!log_lacks_head(log)) return;
    log_report(log, "has lost offsets %lld to %lld: its oldest segments are missing from \"%s\"",
               (long long)log_known_start(log), (long long)log->start - 1, log_dir_path(log).text);
}

int log_require_head(struct log *log)
{
    log_report_missing_head(log);
    return log_lacks_head(log) ? log_await_copy(log) : LOG_OK;
}

void log_missing_head_delete(struct log *log, int64_t offset)
{
    if (!log_may_lack_head(log) || offset <= log_known_start(log)) return;
    head_of(log)->start = MIN(offset, log->start);
    if (log->missing_file == LOG_FILE_CURRENT) log->missing_file = LOG_FILE_OUTDATED;
    log_missing_head_store(log);
    log_notify(log, LOG_EVENT_START);
}

void log_accept_head(struct log *log)
{
    log_missing_head_delete(log, log->start);
}

/* ---- the file -------------------------------------------------------------------------------- */

/* An empty range stays in the file until the stored leader epochs show the log start offset. Only
 * the topic's config tells missing segments from those in tiered storage. Until it is known, the
 * log keeps its stored epochs, so a new file is needed only if they lack the former start. */
static bool needs_file(const struct log *log)
{
    const struct log_loss *head = log_loss_at(log, LOG_LOSS_HEAD);
    if (head == NULL) return false;
    if (!log->configured)
        return head->start < head->end && log_loss_at(log, LOG_LOSS_EPOCHS) != NULL;
    return log_may_lack_head(log) ||
           (head_of(log) != NULL && log->epochs_flushed_end <= log->start);
}

bool log_missing_head_is_unstored(const struct log *log)
{
    struct missing_segments range = log_missing_head_range(log);
    return range.start < range.end && log->missing_file != LOG_FILE_CURRENT;
}

void log_missing_head_restarted(struct log *log, struct missing_segments range, bool written)
{
    bool added = log_loss_add(
        log, &(struct log_loss){.start = range.start, .end = range.end, .place = LOG_LOSS_HEAD});
    assert(added);
    log->missing_file = written ? LOG_FILE_CURRENT : LOG_FILE_OUTDATED;
}

struct missing_segments log_missing_head_range(const struct log *log)
{
    if (!needs_file(log)) return (struct missing_segments){0};
    const struct log_loss *head = log_loss_at(log, LOG_LOSS_HEAD);
    return (struct missing_segments){head->start, head->end};
}

static bool needs_store(const struct log *log)
{
    enum log_file_state wanted = needs_file(log) ? LOG_FILE_CURRENT : LOG_FILE_ABSENT;
    return log->missing_file != wanted && (log->configured || needs_file(log)) && log->has_dir &&
           log->directory->error == 0;
}

/* An obsolete file that stays behind only causes a comparison after the next start. */
static bool is_harmless(struct missing_segments range, int64_t error)
{
    return range.end == 0 && disk_is_bad_path(error);
}

int log_missing_head_store_now(struct log *log)
{
    if (!needs_store(log)) return 0;
    struct missing_segments range = log_missing_head_range(log);
    int error = missing_segments_write(log->logs->io, log_dir_path(log).text, range);
    return is_harmless(range, error) ? 0 : error;
}

struct store_job {
    struct log_work work;
    struct disk_path folder;
    struct missing_segments range;
};

static int64_t store_run(struct io *io, void *argument)
{
    const struct store_job *job = argument;
    return missing_segments_write(io, job->folder.text, job->range);
}

static void store_finish(struct log_work *work, int64_t result)
{
    struct store_job *job = container_of(work, struct store_job, work);
    struct log *log = work->log;
    struct disk_path path = disk_join(job->folder.text, MISSING_SEGMENTS_NAME);
    if (is_harmless(job->range, result)) {
        log_report(log, "could not remove \"%s\", which it no longer needs: %s", path.text,
                   say_errno((int)result));
    } else if (result < 0) {
        log->missing_file = LOG_FILE_OUTDATED;
        log_error(log, result, job->range.end > 0 ? "write" : "remove", path.text);
    }
    mem_put(log->logs->mem, job, sizeof(*job));
}

void log_missing_head_store(struct log *log)
{
    if (!needs_store(log) || !log_job_may_start(log, LOG_JOB_STORE_MISSING)) return;
    struct store_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return;
    job->folder = log_dir_path(log);
    job->range = log_missing_head_range(log);
    log->missing_file = job->range.end > 0 ? LOG_FILE_CURRENT : LOG_FILE_ABSENT;
    job->work.kind = LOG_JOB_STORE_MISSING;
    job->work.retry_shortage = true;
    job->work.run = store_run;
    job->work.finish = store_finish;
    log_work_add(log, &job->work);
}
