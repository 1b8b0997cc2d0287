/* checkpoint_offsets.c - see checkpoint_offsets.h. */
#include "log/partition/checkpoint_offsets.h"

#include "log/log_remote.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/unaccepted.h"

int64_t log_recovery_point(const struct log *log)
{
    if (!log_is_loaded(log)) return log->checkpoint.recovery_point;
    int64_t point = log->flushed;
    for (uint32_t i = 0; i + 1 < log->segment_count; i++) {
        if (log->segments[i]->sealed) continue;
        point = MIN(point, log->segments[i]->base);
        break;
    }
    point = MIN(point, log->truncation.recovery_cap);
    bool behind = log->epochs.dirty || log_job_is_running(log, LOG_JOB_STORE_EPOCHS);
    return behind ? MIN(point, log->epochs_flushed_end) : point;
}

/* A log that ends below it after a crash counts as damaged. A truncation below it may cut at an
 * earlier batch boundary, and an interrupted restart leaves any prefix of the log. */
static int64_t stored_watermark(const struct log *log)
{
    const struct log_task *task = log->truncation.task;
    if (!log_is_loaded(log)) return log->checkpoint.watermark;
    if (task == NULL) return log->watermark;
    int64_t watermark = MIN(log->watermark, task->offset);
    bool cuts_committed = task->kind == LOG_TRUNCATE_FULLY || task->offset < log->watermark;
    return cuts_committed ? MIN(watermark, log->truncation.recovery_cap) : watermark;
}

/* A shutdown can come between the acceptance of a lost directory and the creation of the new one.
 * With this line, the next start finds the partition lost again and still knows its offsets. */
static int64_t unstored_next_offset(const struct log *log)
{
    int64_t offset = log_unaccepted_next_offset(log);
    return log->logs->stopping && offset > 0 ? offset : -1;
}

int64_t log_checkpoint_value(const struct log *log, enum checkpoint_kind kind)
{
    if (log->kind == LOG_KIND_METADATA) return -1;
    if (!log->has_dir) return kind == CHECKPOINT_OF_RECOVERY ? unstored_next_offset(log) : -1;
    switch (kind) {
    case CHECKPOINT_OF_RECOVERY:
        return MAX(log_recovery_point(log), log_unaccepted_recovery_point(log));
    case CHECKPOINT_OF_WATERMARKS: return stored_watermark(log);
    case CHECKPOINT_OF_CLEANER: return log->checkpoint.cleaner;
    case CHECKPOINT_OF_STARTS: break;
    }
    if (!log_is_loaded(log)) return log->checkpoint.start;
    /* A truncation below the log start lowers it, and so can a restart from remote storage. */
    const struct log_task *task = log->truncation.task;
    if (task != NULL && task->kind == LOG_TRUNCATE_FULLY && task->remote != NULL)
        return MIN(log->start, task->remote->start);
    if (task != NULL && task->offset < log->start) return task->offset;
    /* A restart drops the epochs, without which a tiered log must not have remote offsets. */
    if (task != NULL && task->kind == LOG_TRUNCATE_FULLY && task->remote == NULL &&
        log->config.remote_storage)
        return task->offset;
    bool files_below = log_job_is_running(log, LOG_JOB_RETENTION) || log->retention.failed;
    bool implied = log->start == log->segments[0]->base && !log->config.remote_storage;
    return implied && !files_below && !log->retention.epochs_stale ? -1 : log->start;
}

void log_checkpoint_remember(struct log *log)
{
    if (!log_is_loaded(log)) return;
    log->checkpoint.recovery_point = log_recovery_point(log);
    log->checkpoint.start = log_checkpoint_value(log, CHECKPOINT_OF_STARTS);
    log->checkpoint.watermark = log->watermark;
}
