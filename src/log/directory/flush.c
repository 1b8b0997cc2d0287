/* flush.c - see flush.h. */
#include "log/directory/flush.h"

#include "log/directory/presence.h"
#include "log/format/creation_marker.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/damage.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/roll.h"
#include "log/partition/update.h"
#include "log/recovery/recovery.h"
#include "log/replica/move.h"
#include "log/segment/file_cache.h"

/* Logs for which one sweep starts a job. */
#define FLUSHES_MAX 256u

/* Creation markers that one sweep removes. Each takes memory until then. */
#define UNMARKED_MAX 4096U

/* Store what holds the recovery point back. */
static void flush_log(struct log *log)
{
    int32_t latest = epochs_latest(&log->epochs);
    bool used = latest >= 0 && log->epochs.entries[log->epochs.count - 1].start < log->end;
    log_missing_head_store(log); /* Before the epochs lose the former start. */
    if (log_unaccepted_is_unstored(log)) (void)log_state_store(log);
    if (log->epochs.dirty && used) log_epochs_flush(log);
    log_seal_remaining(log);
}

/* A directory that is due can still wait for its turn, or be freed in steps. */
static bool may_have_deleted_directories(const struct log_removals *removals, int64_t now_ms)
{
    if (now_ms <= removals->directories_due_ms) return true;
    return !list_empty(&removals->delayed) &&
           container_of(removals->delayed.next, struct removal, link)->at_ms <=
               removals->directories_due_ms;
}

/* The checkpoint files take over from the creation marker. Beside a -delete directory of the same
 * name they cannot, because a line may then be the deleted partition's. */
static void unmark_new(struct log *log)
{
    struct log_flusher *flusher = log->logs->flusher;
    if (!log->marked_new || !flusher->timed || flusher->unmarked >= UNMARKED_MAX) return;
    if (may_have_deleted_directories(&log->directory->removals, io_now_ms(log->logs->io))) return;
    flusher->unmarked++;
    log->marked_new = !log_removal_add_file(log->directory,
                                            creation_marker_name(log->topic, log->partition).text);
}

static void flush_visit(void *context, struct map_node *node)
{
    struct logs *logs = context;
    struct log *log = container_of(node, struct log, node);
    if (!log_job_may_start(log, LOG_JOB_RESEAL) || !log->has_dir || log->directory->error != 0)
        return;
    /* The end of a move renames both directories and frees the future replica. */
    if (log->kind == LOG_KIND_FUTURE && !log_move_is_filling(log)) return;
    unmark_new(log);
    if (logs->flusher->started >= FLUSHES_MAX) return;
    bool was_idle = !log_job_is_running(log, LOG_JOB_QUEUED);
    if (logs->flusher->timed) flush_log(log);
    (void)log_resume_write(log, logs->flusher->timed);
    logs->flusher->started += was_idle && log_job_is_running(log, LOG_JOB_QUEUED);
}

static void checkpoints_due(struct logs *logs, enum checkpoint_kind kind, bool *moved)
{
    if (!*moved) return;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        logs->directories[i].checkpoints.due[kind] = true;
    *moved = false;
}

bool logs_flush_turn(struct logs *logs, int64_t now_ms)
{
    bool due = now_ms >= logs->flusher->next_checkpoint_ms;
    if ((due || logs->flusher->resume_points_wanted) && !logs->flusher->sweep.active) {
        logs->flusher->sweep = LOG_SWEEP_START;
        logs->flusher->timed = due;
        logs->flusher->started = logs->flusher->unmarked = 0;
        logs->flusher->resume_points_wanted = false;
        if (due) {
            logs->flusher->next_checkpoint_ms =
                log_after_ms(now_ms, logs->options.checkpoint_interval_ms);
            logs->changed.recovery_points = logs->changed.start_offsets = true;
            log_files_resize(logs);
            logs_presence_request(logs, PRESENCE_ALL);
            rounds_begin_pass(logs_rounds(logs, BACKGROUND_CHECKPOINT), &logs->flusher->round);
        }
    }
    checkpoints_due(logs, CHECKPOINT_OF_RECOVERY, &logs->changed.recovery_points);
    checkpoints_due(logs, CHECKPOINT_OF_STARTS, &logs->changed.start_offsets);
    checkpoints_due(logs, CHECKPOINT_OF_CLEANER, &logs->changed.cleaner_offsets);
    if (now_ms >= logs->flusher->next_watermark_ms) {
        logs->flusher->next_watermark_ms =
            log_after_ms(now_ms, logs->options.high_watermark_interval_ms);
        if (logs->changed.high_watermarks) logs_presence_request(logs, PRESENCE_WRITTEN);
        checkpoints_due(logs, CHECKPOINT_OF_WATERMARKS, &logs->changed.high_watermarks);
    }
    if (!logs->flusher->sweep.active) return false;
    if (log_sweep_step(&logs->flusher->sweep, &logs->map, flush_visit, logs)) return true;
    rounds_end_pass(logs_rounds(logs, BACKGROUND_CHECKPOINT), &logs->flusher->round);
    return false;
}

void logs_flush_init(struct logs *logs)
{
    rounds_join(logs_rounds(logs, BACKGROUND_CHECKPOINT), &logs->flusher->round);
    logs->flusher->next_checkpoint_ms =
        log_after_ms(logs->started_ms, logs->options.checkpoint_interval_ms);
    logs->flusher->next_watermark_ms =
        log_after_ms(logs->started_ms, logs->options.high_watermark_interval_ms);
}
