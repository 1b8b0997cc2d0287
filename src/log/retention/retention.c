/* retention.c - see retention.h.
 *
 * The rules are Kafka's. Each starts at the oldest segment and stops at the first that does not
 * qualify. Nothing above the high watermark is deleted. If every segment has expired, a new one is
 * rolled first. The log start offset rises before any file changes. Files are renamed to .deleted,
 * oldest first, and unlinked after file.delete.delay.ms. Open files stay readable. The leader
 * epochs are stored first, so that the next start can tell this from lost segments
 * (log_missing_head.h).
 *
 * A tiered log applies its local retention instead, and only to segments that remote storage has.
 * Its log start offset stays, and its leader epochs are stored before their batches are gone. */
#include "log/retention/retention.h"

#include <errno.h>
#include <stdio.h>

#include "log/format/names.h"
#include "log/log_damage.h"
#include "log/partition/checkpoint_offsets.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/time_query.h"
#include "log/partition/update.h"
#include "log/partition/write.h"

struct expired_segment {
    int64_t base;
    uint64_t size_bytes;
};

struct retention_job {
    struct log_work work;
    int64_t end;          /* No later offset was known when `epochs` was printed. */
    int32_t latest_epoch; /* At that time. */
    struct log_directory *directory;
    struct disk_path dir;
    struct expired_segment *segments;
    uint32_t count;
    uint64_t bytes; /* Of all those segments. */
    bool at_once;   /* Ignore file.delete.delay.ms. */
    bool skip;
    int64_t create_base; /* The base of the remaining segment if it has no file yet, or -1. */
    struct sink epochs;  /* For leader-epoch-checkpoint; empty if that need not be written. */
    bool needs_epochs;   /* Otherwise a full disk must not keep the segments from going. */
    bool stored_epochs;
};

static const char *const retention_suffixes[] = {".log", ".index", ".timeindex", ".txnindex",
                                                 ".snapshot"};

/* Create the remaining segment's file, because a directory without one would mean offset 0. It may
 * exist by now, so it is not truncated. */
static int retention_create_segment(struct io *io, const struct retention_job *job)
{
    struct segment_name name = names_segment_file(job->create_base, ".log");
    struct io_file *file;
    int flags = IO_OPEN_WRITE | IO_OPEN_CREATE;
    int error = io_disk_open(io, disk_join(job->dir.text, name.text).text, flags, &file);
    if (error < 0) return error;
    error = io_disk_sync(io, file);
    io_disk_close(io, file);
    return error < 0 ? error : io_disk_sync_dir(io, job->dir.text);
}

/* After one job has failed, later ones must not run: that would leave a gap. */
static void retention_begin(struct log_work *work)
{
    struct retention_job *job = container_of(work, struct retention_job, work);
    job->skip = work->log->retention.failed || work->log->directory->error != 0;
    /* A job before it in the queue has stored a later version, on which the recovery point relies.
     */
    if (job->epochs.size_bytes > 0 && work->log->epochs_flushed_end > job->end) {
        sink_free(&job->epochs);
        sink_init(&job->epochs, work->log->logs->mem, UINT32_MAX);
        job->stored_epochs = true;
    }
}

static int64_t retention_run(struct io *io, void *argument)
{
    struct retention_job *job = argument;
    if (job->skip) return 0;
    int created = job->create_base < 0 ? 0 : retention_create_segment(io, job);
    if (created == 0 && job->epochs.size_bytes > 0) {
        int error = disk_replace(io, job->dir.text, CHECKPOINT_EPOCHS, sink_view(&job->epochs));
        job->stored_epochs = error == 0;
        if (job->needs_epochs || !disk_is_full(error)) created = error;
    }
    if (created < 0) return created;
    for (uint32_t i = 0; i < job->count; i++) {
        for (size_t k = 0; k < ARRAY_SIZE(retention_suffixes); k++) {
            struct segment_name name =
                names_segment_file(job->segments[i].base, retention_suffixes[k]);
            struct disk_path from = disk_join(job->dir.text, name.text);
            struct disk_path to = from;
            size_t size = strlen(to.text);
            (void)snprintf(to.text + size, sizeof(to.text) - size, ".deleted");
            int error = disk_rename(io, from.text, to.text);
            if (error < 0 && error != -ENOENT) return error;
        }
        /* Sync after each segment, so that a power failure cannot leave a gap. */
        int error = io_disk_sync_dir(io, job->dir.text);
        if (error < 0) return error;
    }
    return 0;
}

static void retention_finish(struct log_work *work, int64_t result)
{
    struct retention_job *job = container_of(work, struct retention_job, work);
    struct log *log = work->log;
    struct logs *logs = log->logs;
    int64_t delay_ms = job->at_once ? 0 : log->config.file_delete_delay_ms;
    int64_t at_ms = log_after_ms(io_now_ms(logs->io), delay_ms);
    if (result == -ENOENT && log->state == LOG_DELETED) result = 0;
    if (result < 0) { /* The next start finds them, below the log start. */
        log->retention.failed = logs->changed.start_offsets = true;
        log_error(log, result, "delete segments in", NULL);
    }
    if (job->stored_epochs && log_is_loaded(log) && log_epoch_latest(log) != job->latest_epoch)
        log_epochs_not_stored(log);
    log->retention.epochs_stale = !job->stored_epochs && log->kind == LOG_KIND_REPLICA;
    logs->changed.start_offsets |= log->retention.epochs_stale && !log->config.remote_storage;
    for (uint32_t i = 0; i < job->count && result == 0 && !job->skip; i++)
        if (!log_removal_add_segment(log->directory, log_dir_path(log).text, job->segments[i].base,
                                     at_ms, job->segments[i].size_bytes))
            break; /* The next start removes the files. */
    log_removal_count(job->directory, -(int64_t)job->bytes);
    sink_free(&job->epochs);
    mem_put(logs->mem, job->segments, job->count * sizeof(job->segments[0]));
    mem_put(logs->mem, job, sizeof(*job));
}

/* Delete the first `count` segments. False: no memory. */
static bool retention_delete(struct log *log, uint32_t count, enum log_removal_reason reason)
{
    struct mem *mem = log->logs->mem;
    assert(count < log->segment_count);
    struct retention_job *job = mem_get(mem, sizeof(*job));
    struct expired_segment *expired = mem_get(mem, count * sizeof(expired[0]));
    struct sink epochs;
    sink_init(&epochs, mem, UINT32_MAX);
    /* With an epoch at the log end offset, which shows where a log without records starts. */
    if (log->config.remote_storage &&
        (log->epochs.dirty || log_job_is_running(log, LOG_JOB_STORE_EPOCHS)))
        epochs_write(&log->epochs, log->end + 1, &epochs);
    if (job == NULL || expired == NULL || epochs.fault != SINK_OK) {
        sink_free(&epochs);
        mem_put(mem, job, sizeof(*job));
        mem_put(mem, expired, count * sizeof(expired[0]));
        return false;
    }
    const struct segment *left = log->segments[count];
    job->create_base = left->has_file ? -1 : left->base;
    if (log->kind != LOG_KIND_FUTURE)
        log_report_removal(log, reason, log->segments[0]->base, left->base, NULL);
    log_raise_local_start(log, left->base);
    job->latest_epoch = log_epoch_latest(log);
    job->end = MAX(log->end, log->epochs_flushed_end);
    log->cleaner.uncleanable = false; /* The cause may be among these segments. */
    /* After a crash, epochs below the first segment would pass for lost or remote offsets. If this
     * fails, the log start offset stays in its checkpoint. */
    if ((log->kind == LOG_KIND_REPLICA || log->config.remote_protected) &&
        !log->config.remote_storage) {
        epochs_write(&log->epochs, log->end + 1, &epochs);
        if (epochs.fault != SINK_OK) {
            sink_free(&epochs);
            sink_init(&epochs, mem, UINT32_MAX);
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        struct segment *segment = log->segments[i];
        expired[i] = (struct expired_segment){segment->base, segment->size_bytes};
        job->bytes += segment->size_bytes;
        log_set_size(log, log->size_bytes - segment->size_bytes);
        log_hints_drop(log, segment);
        log_unsynced_drop(segment);
        log_segment_free(mem, segment);
    }
    log->segment_count -= count;
    memmove(log->segments, log->segments + count, log->segment_count * sizeof(log->segments[0]));
    log->modified = true;
    job->directory = log->directory;
    log_removal_count(job->directory, (int64_t)job->bytes);
    job->dir = log_dir_path(log);
    job->epochs = epochs;
    job->needs_epochs = log->config.remote_storage || log->config.remote_protected;
    job->segments = expired;
    job->count = count;
    job->at_once = log->kind == LOG_KIND_FUTURE || reason == LOG_REMOVAL_DISK_LIMIT;
    job->work.retry_shortage = job->work.retry_full = true;
    job->work.kind = LOG_JOB_RETENTION;
    job->work.begin = retention_begin;
    job->work.run = retention_run;
    job->work.finish = retention_finish;
    log_work_add(log, &job->work);
    return true;
}

/* ---- choosing segments ----------------------------------------------------------------------- */

/* Whether segment `i` may be deleted. All of it must be below the high watermark. */
static bool retention_allows(const struct log *log, uint32_t i)
{
    const struct segment *segment = log->segments[i];
    bool last = i + 1 == log->segment_count;
    int64_t next = log_segment_end(log, i);
    if (log->watermark < next) return false;
    /* Queued writes point to their segment, and wait for the sync of the one before it. */
    if (log->written < log->end && log->flushed < next) return false;
    return !last || segment->size_bytes > 0;
}

/* Whether the local retention applies, and uncopied records must stay. */
static bool is_copying(const struct log *log)
{
    return log->config.remote_storage && !log->config.remote_copy_disabled;
}

/* How many of the first `count` segments lie wholly below `end` or are deleted already. */
static uint32_t retention_below(const struct log *log, uint32_t count, int64_t end)
{
    for (uint32_t i = 0; i < count; i++)
        if (log_segment_end(log, i) > MAX(end, log->local_start)) return i;
    return count;
}

/* Ask for the copies of the first `count` segments to be checked again. Returns how many have
 * passed. A check counts only for the segments that are waiting for it. */
static uint32_t retention_rechecked(struct log *log, uint32_t count)
{
    int64_t end = count > 0 ? log_segment_end(log, count - 1) : 0;
    if (end > MAX(log->recheck.wanted_end, log->local_start)) log_nudge(log);
    log->recheck.passed_end = MIN(log->recheck.passed_end, MIN(log->recheck.wanted_end, end));
    log->recheck.wanted_end = end;
    return retention_below(log, count, log->recheck.passed_end);
}

static uint32_t retention_by_start(const struct log *log)
{
    uint32_t count = 0;
    while (count + 1 < log->segment_count && retention_allows(log, count) &&
           log->segments[count + 1]->base <= log->local_start)
        count++;
    return count;
}

static uint32_t retention_by_size(const struct log *log, uint32_t from)
{
    int64_t limit = log->config.retention_bytes;
    if (is_copying(log)) limit = log_local_retention(log->config.local_retention_bytes, limit);
    uint64_t size = 0;
    for (uint32_t i = from; i < log->segment_count; i++)
        size += log->segments[i]->size_bytes;
    if (limit < 0 || size < (uint64_t)limit) return from;
    uint64_t surplus = size - (uint64_t)limit;
    while (from < log->segment_count && retention_allows(log, from) &&
           log->segments[from]->size_bytes <= surplus)
        surplus -= log->segments[from++]->size_bytes;
    return from;
}

static uint32_t retention_by_time(const struct log *log, uint32_t from, int64_t wall_ms)
{
    int64_t limit_ms = log->config.retention_ms;
    if (is_copying(log)) limit_ms = log_local_retention(log->config.local_retention_ms, limit_ms);
    if (limit_ms < 0) return from;
    while (from < log->segment_count && retention_allows(log, from)) {
        const struct segment *segment = log->segments[from];
        int64_t largest_ms = segment_largest_ms(segment);
        /* A timestamp in the future keeps the remote copy, but need not keep the local one. As in
         * Kafka, it does keep the active segment from being rolled. */
        if (is_copying(log) && largest_ms > wall_ms && from + 1 < log->segment_count)
            largest_ms = segment->modified_wall_ms;
        /* Damage may hide later timestamps, also before a check has located it. */
        if (log_has_suspects(log) || log_has_damage(log, segment->base, log_segment_end(log, from)))
            largest_ms = MAX(largest_ms, segment->modified_wall_ms);
        if (wall_ms - largest_ms <= limit_ms) break;
        from++;
    }
    return from;
}

/* Why the first `count` segments go. */
static enum log_removal_reason retention_reason(const struct log *log, uint32_t count)
{
    if (log->segments[count]->base <= log->start) return LOG_REMOVAL_LOG_START;
    return is_copying(log) ? LOG_REMOVAL_TIERED : LOG_REMOVAL_RETENTION;
}

static bool is_clock_pending(const struct logs *logs)
{
    return expiry_clock_get(logs).source == EXPIRY_CLOCK_PENDING;
}

/* The next check tries again, and the round waits for that if records may have expired. */
static int retention_postpone(struct log *log)
{
    if (log->config.cleanup_delete) rounds_cancel_pass(&log->logs->retention->round);
    return LOG_OK;
}

int log_retention_run(struct log *log)
{
    int usable = log_open(log);
    if (usable != LOG_OK) return usable;
    if (log->retention.failed) return LOG_OK;
    if (!log_job_may_start(log, LOG_JOB_RETENTION)) return retention_postpone(log);
    /* A future replica only follows its log's start offset. */
    bool has_policy = log->kind != LOG_KIND_FUTURE;
    bool ages = has_policy && (log->config.cleanup_delete || is_copying(log));
    if (ages || (has_policy && log->config.cleanup_compact)) { /* The cleaner needs them too. */
        int known = log_times_load(log);
        if (known != LOG_OK) return known;
    }
    uint32_t count = retention_by_start(log);
    if (ages) {
        count = retention_by_size(log, count);
        count = retention_by_time(log, count, expiry_clock_log_ms(log));
        if (is_clock_pending(log->logs)) log->logs->retention->awaits_clock = true;
    }
    bool needs_copies = ages && is_copying(log);
    uint32_t copied = needs_copies ? retention_below(log, count, log->remote_end) : count;
    int result = LOG_OK;
    if (count == log->segment_count && copied + 1 >= count) { /* Rolled, it can be copied. */
        result = log_roll_to(log, log->end);
        if (result != LOG_OK) return result;
    }
    uint32_t rechecked = retention_rechecked(log, needs_copies ? copied : 0);
    if (needs_copies) count = rechecked;
    for (uint32_t i = 0; i < count; i++) {
        const struct segment *segment = log->segments[i];
        if (segment->sealed && !segment->sealing) continue;
        if (segment->sealing) result = LOG_LATER; /* Its completion sends an event. */
        count = i;
    }
    if (count > 0 && !retention_delete(log, count, retention_reason(log, count)))
        return retention_postpone(log);
    return result;
}

void log_retention_reseal(struct log *log)
{
    if (log->has_dir && log_job_may_start(log, LOG_JOB_RESEAL)) log_seal_remaining(log);
}

void log_retention_schedule(struct log *log)
{
    if (list_empty(&log->retention.link))
        list_append(&log->logs->retention->due, &log->retention.link);
}

void log_retention_catch_up(struct log *log)
{
    const struct logs *logs = log->logs;
    int64_t first_ms = MIN(logs->options.initial_delay_ms, logs->options.retention_interval_ms);
    if (!log->configured || !log->has_dir || log_needs_recovery(log) ||
        log->kind == LOG_KIND_FUTURE)
        return;
    if (io_now_ms(logs->io) - logs->started_ms >= first_ms) log_retention_schedule(log);
}

/* ---- for the disk limit ---------------------------------------------------------------------- */

bool log_oldest_segment_deletable(const struct log *log)
{
    if (!log_job_may_start(log, LOG_JOB_RETENTION) || !log->configured || log->retention.failed)
        return false;
    if (log->kind == LOG_KIND_METADATA || log->kind == LOG_KIND_FUTURE) return false;
    /* Without its records, nobody would find the remote segments of any topic. */
    if (log->segment_count < 2 || view_is(log->topic, "__remote_log_metadata")) return false;
    bool copied = retention_below(log, 1, log->remote_end) > 0;
    if (log->config.remote_storage ? !copied : !log->config.cleanup_delete) return false;
    const struct segment *first = log->segments[0];
    return retention_allows(log, 0) && first->sealed && !first->sealing;
}

bool log_delete_oldest_segment(struct log *log)
{
    assert(log_oldest_segment_deletable(log));
    return retention_delete(log, 1, LOG_REMOVAL_DISK_LIMIT);
}

/* ---- the periodic check ---------------------------------------------------------------------- */

#define RETENTION_LOGS_MAX 128u /* Checked in one event-loop iteration. */

/* How long retention waits for one log before it moves that log to the end of the queue. */
#define RETENTION_WAIT_MS 1000

/* Close a log that only a periodic task has used. */
static void close_if_unused(struct log *log)
{
    bool used = !log->background || log->modified || log->holds > 0 || !list_empty(&log->watches) ||
                !list_empty(&log->queries);
    if (logs_counts_space(log->logs) || !log->has_dir || !log_job_may_start(log, LOG_JOB_CLOSE))
        return;
    if (used || log->config.cleanup_compact) return; /* The cleaner would open it again. */
    log_checkpoint_remember(log);
    log->checkpoint.recovery_point = log->flushed;
    log_close(log);
}

static void retention_visit(void *context, struct map_node *node)
{
    (void)context;
    struct log *log = container_of(node, struct log, node);
    bool idle = (log->state == LOG_CLOSED && !log->has_dir) || log->kind == LOG_KIND_FUTURE ||
                !log->configured;
    /* Recovery opens logs in groups, which is much faster. */
    if (!idle && log_needs_recovery(log)) (void)retention_postpone(log);
    if (idle || log_needs_recovery(log)) return;
    log_retention_reseal(log);
    log_retention_schedule(log);
}

/* Check the logs that are due, one after the other. Returns whether more can be done now. */
static bool retention_step(struct logs *logs, int64_t now_ms)
{
    bool more = log_sweep_step(&logs->retention->sweep, &logs->map, retention_visit, logs);
    for (uint32_t count = 0; !list_empty(&logs->retention->due); count++) {
        if (count == RETENTION_LOGS_MAX) return true;
        struct log *log = container_of(logs->retention->due.next, struct log, retention.link);
        bool background = log->state == LOG_CLOSED || log->background;
        int result = log_retention_run(log);
        log->background = background;
        if (result == LOG_LATER) {
            if (logs->retention->wait_ms == 0)
                logs->retention->wait_ms = now_ms + RETENTION_WAIT_MS;
            if (now_ms < logs->retention->wait_ms) break; /* Its event starts a turn. */
        }
        logs->retention->wait_ms = 0;
        list_remove(&log->retention.link);
        if (result == LOG_LATER)
            log_retention_schedule(log);
        else
            close_if_unused(log);
    }
    return more;
}

void log_retention_init(struct logs *logs)
{
    const struct logs_options *options = &logs->options;
    list_init(&logs->retention->due);
    rounds_join(logs_rounds(logs, BACKGROUND_RETENTION), &logs->retention->round);
    logs->retention->next_ms = log_after_ms(
        logs->started_ms, MIN(options->retention_interval_ms, options->initial_delay_ms));
}

int64_t logs_retention_turn(struct logs *logs, int64_t now_ms)
{
    struct log_retention *retention = logs->retention;
    struct rounds *rounds = logs_rounds(logs, BACKGROUND_RETENTION);
    if (retention->awaits_clock && !is_clock_pending(logs)) {
        retention->awaits_clock = false;
        retention->next_ms = now_ms;
    }
    if (now_ms >= retention->next_ms && !retention->sweep.active) {
        retention->next_ms = log_after_ms(now_ms, logs->options.retention_interval_ms);
        retention->sweep = LOG_SWEEP_START;
        rounds_begin_pass(rounds, &retention->round);
    }

    int64_t next_ms =
        retention_step(logs, now_ms) ? MIN(now_ms, retention->next_ms) : retention->next_ms;
    if (!retention->sweep.active && list_empty(&retention->due) && !retention->awaits_clock)
        rounds_end_pass(rounds, &retention->round);
    return list_empty(&retention->due) ? next_ms : MIN(next_ms, retention->wait_ms);
}
