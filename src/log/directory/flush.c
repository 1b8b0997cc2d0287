/* tasks.c - what is due now and then: checkpoints, epochs, expiry of producers, recovery of logs
 * that nobody has used yet.
 *
 * The recovery point that is written is the durable end, but never above what only memory knows: a
 * segment whose indexes are not in files yet, an epoch that leader-epoch-checkpoint lacks. After a
 * crash the log is read from there, and they are found again. */
#include <errno.h>

#include "log/format/checkpoint.h"
#include "log/state.h"
#include "record/sink.h"

/* Logs that one checkpoint asks to write their epochs or indexes. */
#define FLUSHES_MAX 256u

/* Per event-loop iteration: logs checked for retention, and producer buckets checked for expiry. */
#define RETENTION_LOGS_MAX 128u
#define EXPIRY_BUCKETS_MAX (4u * LOG_SWEEP_BUCKETS)

/* How long retention waits for one log before it moves that log to the end of the queue. */
#define RETENTION_WAIT_MS 1000

int64_t log_recovery_point(const struct log *log)
{
    if (log->state != LOG_READY && log->state != LOG_CHANGING) return log->checkpoint_recovery;
    int64_t point = log->durable;
    for (uint32_t i = 0; i + 1 < log->segment_count; i++) {
        if (log->segments[i]->sealed) continue;
        point = MIN(point, log->segments[i]->base);
        break;
    }
    point = MIN(point, log->recovery_cap);
    bool behind = log->epochs.dirty || log->epochs_flushing;
    return behind ? MIN(point, log->epochs_flushed_end) : point;
}

/* ---- epochs -----------------------------------------------------------------------------------
 */

struct epochs_flush {
    struct log_work work;
    struct sink text;
    struct disk_path folder;
    int64_t end; /* The log's, when the text was made. */
};

static void epochs_begin(struct log_work *work)
{
    struct epochs_flush *flush = container_of(work, struct epochs_flush, work);
    struct log *log = work->log;
    flush->end = log->end;
    if (log->state != LOG_READY) return;
    epochs_write(&log->epochs, log->end, &flush->text);
    if (flush->text.fault == SINK_OK) epochs_written(&log->epochs, log->end);
}

static int64_t epochs_run(struct io *io, void *argument)
{
    struct epochs_flush *flush = argument;
    if (flush->text.fault != SINK_OK || flush->text.size_bytes == 0) return -ECANCELED;
    return disk_replace(io, flush->folder.text, CHECKPOINT_EPOCHS, sink_view(&flush->text));
}

static void epochs_finish(struct log_work *work, int64_t result)
{
    struct epochs_flush *flush = container_of(work, struct epochs_flush, work);
    struct log *log = work->log;
    if (result == 0) {
        log->epochs_flushed_end = MAX(log->epochs_flushed_end, flush->end);
    } else {
        log->epochs.dirty = true;
        if (result != -ECANCELED)
            log_error(log, result, "write", log_path(log, CHECKPOINT_EPOCHS).text);
    }
    log->epochs_flushing = false;
    sink_free(&flush->text);
    mem_put(log->logs->mem, flush, sizeof(*flush));
}

void log_epochs_flush(struct log *log)
{
    if (log->epochs_flushing || !log->has_folder || log->directory->error != 0) return;
    struct epochs_flush *flush = mem_get(log->logs->mem, sizeof(*flush));
    if (flush == NULL) return; /* The next time. */
    sink_init(&flush->text, log->logs->mem, UINT32_MAX);
    flush->folder = log_folder(log);
    flush->work.begin = epochs_begin;
    flush->work.run = epochs_run;
    flush->work.finish = epochs_finish;
    log->epochs_flushing = true;
    log_work_add(log, &flush->work);
}

/* Write what keeps the recovery point back. */
static void flush_log(struct log *log)
{
    int32_t latest = epochs_latest(&log->epochs);
    bool used = latest >= 0 && log->epochs.entries[log->epochs.count - 1].start < log->end;
    if (log->epochs.dirty && used) log_epochs_flush(log);
    log_seal_remaining(log);
}

static void flush_visit(void *context, struct map_node *node)
{
    struct logs *logs = context;
    struct log *log = container_of(node, struct log, node);
    if (log->state != LOG_READY || !log->has_folder || log->directory->error != 0) return;
    /* The end of a move renames both directories and frees the future replica. */
    const struct log *current = log->future ? logs_find(logs, log->topic, log->partition) : log;
    if (current == NULL || current->frozen) return;
    if (log->future && (current->move == NULL || current->move->future != log)) return;
    if (logs->flushes >= FLUSHES_MAX) return;
    bool working = log->working;
    if (logs->flush_timed) flush_log(log);
    (void)log_resume_write(log, logs->flush_timed);
    logs->flushes += log->working && !working;
}

/* ---- producer id expiry ---------------------------------------------------------------------- */

static void expiry_visit(void *context, struct map_node *node)
{
    struct logs *logs = context;
    struct log *log = container_of(node, struct log, node);
    if (log->state != LOG_READY || !log->configured || log->producers.map.count == 0) return;
    if (list_empty(&log->expiring)) list_append(&logs->expiring, &log->expiring);
}

/* Returns whether more remains. A deleted log's producers all go this way, before it is freed. */
static bool expiry_turn(struct logs *logs)
{
    bool more = log_sweep_step(&logs->expiry_sweep, &logs->map, expiry_visit, logs);
    for (uint32_t spent = 0; !list_empty(&logs->expiring); spent++) {
        struct log *log = container_of(logs->expiring.next, struct log, expiring);
        if (spent >= EXPIRY_BUCKETS_MAX) return true;
        if (!logs->expiring_sweep.active) logs->expiring_sweep = LOG_SWEEP_START;
        if (log->state == LOG_READY || log->gone_finished) {
            int64_t after_ms =
                log->gone_finished ? INT64_MIN : log->config.producer_id_expiration_ms;
            spent += MIN(log->producers.map.bucket_count, LOG_SWEEP_BUCKETS);
            if (producers_expire_step(&log->producers, &logs->expiring_sweep, io_wall_ms(logs->io),
                                      after_ms))
                continue;
        }
        more |= log->gone_finished;
        logs->expiring_sweep.active = false;
        list_remove(&log->expiring);
    }
    return more;
}

/* ---- retention ------------------------------------------------------------------------------- */

/* A log that only a task had opened, and that nobody has used since, is closed again. */
static void park(struct log *log)
{
    bool used = logs_counts_space(log->logs) || log->move != NULL || !log->background ||
                log->state != LOG_READY || log->touched || log->looking || log->holds > 0 ||
                log->change_task != NULL || !list_empty(&log->watches) ||
                !list_empty(&log->works) || !list_empty(&log->queries) ||
                !list_empty(&log->writes) || !log->has_folder;
    if (used || log->config.cleanup_compact) return; /* The cleaner would open it again. */
    log_checkpoint_remember(log);
    log->checkpoint_recovery = log->durable;
    log_unload(log);
    log->state = LOG_CLOSED;
}

static void retain_visit(void *context, struct map_node *node)
{
    (void)context;
    struct log *log = container_of(node, struct log, node);
    bool idle = (log->state == LOG_CLOSED && !log->has_folder) || log->future || !log->configured;
    if (idle || log->recover) return; /* Recovery opens logs in groups, which is much faster. */
    log_retain_prepare(log);
    log_retain_soon(log);
}

/* The logs whose retention is due, one after the other. Returns whether more can be done now. */
static bool retain_turn(struct logs *logs, int64_t now_ms)
{
    bool more = log_sweep_step(&logs->retention_sweep, &logs->map, retain_visit, logs);
    for (uint32_t count = 0; !list_empty(&logs->retaining); count++) {
        if (count == RETENTION_LOGS_MAX) return true;
        struct log *log = container_of(logs->retaining.next, struct log, retaining);
        bool background = log->state == LOG_CLOSED || log->background;
        int result = log_retain(log);
        log->background = background;
        if (result == LOG_LATER) {
            if (logs->retention_wait_ms == 0) logs->retention_wait_ms = now_ms + RETENTION_WAIT_MS;
            if (now_ms < logs->retention_wait_ms) break; /* READY comes, and with it a turn. */
        }
        logs->retention_wait_ms = 0;
        list_remove(&log->retaining);
        if (result == LOG_LATER)
            log_retain_soon(log);
        else
            park(log);
    }
    return more;
}

void log_recover_later(struct log *log)
{
    if (log->recover) return; /* The copy of a move that failed before its recovery. */
    log->recover = true;
    log->directory->unrecovered++;
    list_append(&log->logs->recovering, &log->recovering);
}

int64_t log_unrecovered_ms(const struct log *log)
{
    return log->recover ? io_now_ms(log->logs->io) - log->logs->started_ms : 0;
}

void log_recover_over(struct log *log)
{
    assert(log->recover);
    assert(log->directory->unrecovered > 0);
    log->recover = false;
    log->directory->unrecovered--;
    list_remove(&log->recovering);
}

/* One group of unrecovered logs at a time, so that a request does not wait for all of them. */
static void recover_some(struct logs *logs)
{
    if (logs->stopping || logs->loading > 0 || io_now_ms(logs->io) < logs->next_recovery_ms) return;
    uint32_t count_max = MIN(LOG_RECOVERY_GROUP_MAX, logs->files_max / 4);
    list_foreach (node, &logs->recovering) {
        struct log *log = container_of(node, struct log, recovering);
        if (log->state != LOG_CLOSED || log->directory->error != 0) continue;
        bool grouped = log_load_is_grouped(log);
        if (log_open(log) != LOG_LATER) continue;
        log->background = grouped;
        list_remove(node); /* Behind the others, should it fail. */
        list_append(&logs->recovering, node);
        if (!grouped || logs->loading >= count_max) return;
    }
}

static bool any_unrecovered(const struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].error == 0 && logs->directories[i].unrecovered > 0) return true;
    return false;
}

void logs_tasks_start(struct logs *logs, int64_t now_ms)
{
    const struct logs_options *options = &logs->options;
    logs->started_ms = now_ms;
    logs->next_checkpoint_ms = now_ms + options->checkpoint_interval_ms;
    logs->next_watermark_ms = now_ms + options->high_watermark_interval_ms;
    logs->next_retention_ms =
        now_ms + MIN(options->retention_interval_ms, options->initial_delay_ms);
    logs->next_clean_ms = log_after_ms(now_ms, options->cleaner_backoff_ms);
    logs->next_expiry_ms = now_ms + options->expiry_interval_ms;
}

void logs_clean_every(struct logs *logs, int64_t backoff_ms)
{
    backoff_ms = MAX(backoff_ms, 1);
    if (logs->options.cleaner_backoff_ms == backoff_ms) return;
    int64_t soon_ms =
        log_after_ms(logs->next_clean_ms - logs->options.cleaner_backoff_ms, backoff_ms);
    logs->next_clean_ms = MIN(logs->next_clean_ms, soon_ms);
    logs->options.cleaner_backoff_ms = backoff_ms;
}

static void checkpoints_due(struct logs *logs, enum checkpoint_kind kind, bool *moved)
{
    if (!*moved) return;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        logs->directories[i].checkpointer.files[kind].due = true;
    *moved = false;
}

/* Returns whether more can be done now. */
static bool tasks_checkpoints(struct logs *logs, int64_t now_ms)
{
    bool due = now_ms >= logs->next_checkpoint_ms;
    if ((due || logs->resumes_wanted) && !logs->flush_sweep.active) {
        logs->flush_sweep = LOG_SWEEP_START;
        logs->flush_timed = due;
        logs->flushes = 0;
        logs->resumes_wanted = false;
        if (due) {
            logs->next_checkpoint_ms = now_ms + logs->options.checkpoint_interval_ms;
            logs->recovery_moved = logs->starts_moved = true;
            log_files_resize(logs);
        }
    }
    checkpoints_due(logs, CHECKPOINT_OF_RECOVERY, &logs->recovery_moved);
    checkpoints_due(logs, CHECKPOINT_OF_STARTS, &logs->starts_moved);
    checkpoints_due(logs, CHECKPOINT_OF_CLEANER, &logs->cleaner_moved);
    if (now_ms >= logs->next_watermark_ms) {
        logs->next_watermark_ms = now_ms + logs->options.high_watermark_interval_ms;
        checkpoints_due(logs, CHECKPOINT_OF_WATERMARKS, &logs->watermarks_moved);
    }
    return logs->flush_sweep.active &&
           log_sweep_step(&logs->flush_sweep, &logs->map, flush_visit, logs);
}

int64_t logs_tasks_turn(struct logs *logs, int64_t now_ms)
{
    int64_t clean_ms = logs_clean_turn(logs, now_ms);
    if (logs->stopping) return INT64_MAX;
    bool more = tasks_checkpoints(logs, now_ms);
    if (now_ms >= logs->next_retention_ms && !logs->retention_sweep.active) {
        logs->next_retention_ms = log_after_ms(now_ms, logs->options.retention_interval_ms);
        logs->retention_sweep = LOG_SWEEP_START;
    }
    if (logs->retention_sweep.active || !list_empty(&logs->retaining))
        more |= retain_turn(logs, now_ms);
    int64_t space_ms = logs_counts_space(logs) ? logs_space_turn(logs, now_ms) : INT64_MAX;
    if (now_ms >= logs->next_expiry_ms && !logs->expiry_sweep.active) {
        logs->next_expiry_ms = now_ms + logs->options.expiry_interval_ms;
        logs->expiry_sweep = LOG_SWEEP_START;
    }
    if (logs->expiry_sweep.active || !list_empty(&logs->expiring)) more |= expiry_turn(logs);
    int64_t next_ms = more ? now_ms : MIN(logs->next_checkpoint_ms, logs->next_expiry_ms);
    next_ms = MIN(next_ms, logs->next_retention_ms);
    if (!list_empty(&logs->retaining)) next_ms = MIN(next_ms, logs->retention_wait_ms);
    if (logs->watermarks_moved) next_ms = MIN(next_ms, logs->next_watermark_ms);
    next_ms = MIN(next_ms, MIN(clean_ms, space_ms));
    if (!list_empty(&logs->recovering) && any_unrecovered(logs)) {
        recover_some(logs);
        next_ms = MIN(next_ms, now_ms + 100);
    }
    return next_ms;
}
