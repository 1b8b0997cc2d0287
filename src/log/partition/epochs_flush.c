/* epochs_flush.c - see epochs_flush.h. */
#include "log/partition/epochs_flush.h"

#include <errno.h>

#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/loss.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/update.h"
#include "record/sink.h"

struct epochs_flush {
    struct log_work work;
    struct sink text;
    struct disk_path dir;
    int64_t end; /* The log end offset when `text` was made. */
};

bool log_epochs_may_be_stored(const struct log *log)
{
    return log->start == log->local_start || log_loss_at(log, LOG_LOSS_EPOCHS) == NULL;
}

static void epochs_begin(struct log_work *work)
{
    struct epochs_flush *flush = container_of(work, struct epochs_flush, work);
    struct log *log = work->log;
    flush->end = log->end;
    if (!log_is_readable(log) || log_missing_head_is_unstored(log) ||
        !log_epochs_may_be_stored(log))
        return;
    epochs_write(&log->epochs, log->end, &flush->text);
    if (flush->text.fault == SINK_OK) log_epochs_storing(log);
}

static int64_t epochs_run(struct io *io, void *argument)
{
    struct epochs_flush *flush = argument;
    if (flush->text.fault != SINK_OK || flush->text.size_bytes == 0) return -ECANCELED;
    return disk_replace(io, flush->dir.text, CHECKPOINT_EPOCHS, sink_view(&flush->text));
}

static void epochs_finish(struct log_work *work, int64_t result)
{
    struct epochs_flush *flush = container_of(work, struct epochs_flush, work);
    struct log *log = work->log;
    if (result == 0) {
        log_epochs_stored(log, flush->end);
    } else {
        log_epochs_not_stored(log);
        if (result != -ECANCELED)
            log_error(log, result, "write", log_path(log, CHECKPOINT_EPOCHS).text);
    }
    sink_free(&flush->text);
    mem_put(log->logs->mem, flush, sizeof(*flush));
}

void log_epochs_flush(struct log *log)
{
    if (!log_job_may_start(log, LOG_JOB_STORE_EPOCHS)) return;
    struct epochs_flush *flush = mem_get(log->logs->mem, sizeof(*flush));
    if (flush == NULL) return; /* The next sweep tries again. */
    sink_init(&flush->text, log->logs->mem, UINT32_MAX);
    flush->dir = log_dir_path(log);
    flush->work.begin = epochs_begin;
    flush->work.run = epochs_run;
    flush->work.finish = epochs_finish;
    flush->work.kind = LOG_JOB_STORE_EPOCHS;
    log_work_add(log, &flush->work);
}

bool log_epochs_are_flushed(const struct log *log, int64_t end)
{
    bool behind = log->epochs.dirty || log_job_is_running(log, LOG_JOB_STORE_EPOCHS);
    return !behind || end <= log->epochs_flushed_end;
}
