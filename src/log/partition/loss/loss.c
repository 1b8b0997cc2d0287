/* loss.c - see loss.h. A crash before the marker is removed only repeats the warning. */
#include "log/partition/loss/loss.h"

#include "gen/problems.h"
#include "log/format/loss_marker.h"
#include "log/log_missing_head.h"
#include "log/log_repair.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"

bool log_lacks_tail(const struct log *log)
{
    const struct log_loss *tail = log_loss_at(log, LOG_LOSS_TAIL);
    return tail != NULL && tail->state != LOG_LOSS_ACCEPTED;
}

int64_t log_lost_snapshot_at(const struct log *log)
{
    const struct log_loss *snapshot = log_loss_at(log, LOG_LOSS_SNAPSHOT);
    return snapshot != NULL && log->start < snapshot->end ? snapshot->end : 0;
}

/* Without the epochs, remote retention would take the remote segments for an abandoned branch. */
void log_confirm_losses(struct log *log)
{
    if (log->losses != NULL && log->losses->tail_only_if_compacted) {
        log->losses->tail_only_if_compacted = false;
        if (!log->config.cleanup_compact) log_loss_drop(log, LOG_LOSS_TAIL);
    }
    struct log_loss *snapshot = log_loss_at(log, LOG_LOSS_SNAPSHOT);
    if (log_lost_snapshot_at(log) > 0 && snapshot->state == LOG_LOSS_SUSPECTED) {
        snapshot->state = LOG_LOSS_CERTAIN;
        log_report(log,
                   "has no producer snapshot at offset %lld: until it is restored, transactions "
                   "below that offset may not be readable with read_committed",
                   (long long)snapshot->end);
    }
    if (log->start == log->local_start) log_loss_drop(log, LOG_LOSS_EPOCHS);
    struct log_loss *epochs = log_loss_at(log, LOG_LOSS_EPOCHS);
    if (epochs == NULL || log->state != LOG_READY) return;
    epochs->state = LOG_LOSS_CERTAIN;
    log_report(
        log,
        "is offline: \"%s\" is missing or incomplete, and offsets %lld to %lld cannot be found "
        "in remote storage without it",
        log_path(log, CHECKPOINT_EPOCHS).text, (long long)log->start,
        (long long)log->local_start - 1);
    log_fail(log, LOG_E_DAMAGED);
    /* The epochs may be restored, so a restart must still find a lost tail. */
    if (log_lacks_tail(log)) log->checkpoint.recovery_point = log_loss_at(log, LOG_LOSS_TAIL)->end;
}

/* A hole that no record follows, or NULL. No follower could ever reach the log end offset.
 */
static const struct log_loss *hole_at_end(const struct log *log)
{
    const struct log_loss *range = log_damage_from(log, log->end - 1);
    return range != NULL && range->place == LOG_LOSS_HOLE ? range : NULL;
}

/* Covers the corrupt ranges that loading has passed before `end`. */
static struct offset_span skipped_offsets(const struct log *log, int64_t end)
{
    struct offset_span span = {INT64_MAX, 0};
    for (uint32_t i = 0; i < log->losses->list.count; i++) {
        const struct log_loss *range = &log->losses->list.items[i];
        int64_t start = MAX(range->start, log->losses->intact_start);
        if (range->place != LOG_LOSS_CORRUPT || start >= MIN(range->end, end)) continue;
        span.start = MIN(span.start, start);
        span.end = MAX(span.end, MIN(range->end, end));
    }
    return span.end > 0 ? span : (struct offset_span){0};
}

struct log_survey log_survey(const struct log *log)
{
    const struct log_loss *corrupt = log_loss_at(log, LOG_LOSS_CORRUPT_TAIL);
    if (corrupt != NULL) {
        const struct log_loss *head = log_loss_at(log, LOG_LOSS_HEAD);
        int64_t start = log->losses->intact_start;
        struct offset_span skipped = skipped_offsets(log, corrupt->start);
        return (struct log_survey){
            .start = start,
            .local_start = start,
            .end = corrupt->start,
            .last_epoch = corrupt->epoch,
            .known_start = head != NULL && !head->sparse ? MIN(head->start, start) : start,
            .known_end = corrupt->end,
            .hole_start = skipped.start,
            .hole_end = skipped.end,
        };
    }
    const struct log_loss *last = log->state == LOG_OFFLINE ? hole_at_end(log) : NULL;
    struct log_survey survey = {.start = log->start,
                                .local_start = log->local_start,
                                .end = last == NULL ? log->end : MAX(last->start, log->start),
                                .known_start = log_known_start(log),
                                .known_end = log->end};
    survey.last_epoch = log_epoch_at(log, survey.end - 1);
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; (range = log_damaged_range(log, i)) != NULL && range != last; i++) {
        if (range->place == LOG_LOSS_HEADER) continue;
        if (survey.hole_end == 0) survey.hole_start = MAX(range->start, log->start);
        survey.hole_end = range->end;
    }
    if (log->state != LOG_OFFLINE) return survey;
    /* After a restart, any loss that log_await_copy() has remembered looks like one last record. */
    bool lost_older = survey.known_start < survey.start || survey.hole_end > 0 || last != NULL;
    const struct log_loss *tail = log_loss_at(log, LOG_LOSS_TAIL);
    if (log_lacks_tail(log) && tail->end > log->end + lost_older) survey.known_end = tail->end;
    if (log_loss_at(log, LOG_LOSS_EPOCHS) != NULL) survey.start = log->local_start;
    return survey;
}

struct log_survey logs_survey_missing(const struct logs *logs, struct view topic, int32_t partition)
{
    return (struct log_survey){.last_epoch = -1,
                               .known_end = log_missing_end(logs, topic, partition)};
}

static int go_offline(struct log *log)
{
    log_report(log, "is offline until it is fetched again from another replica; if none leads it, "
                    "see `dohle repair`");
    log_fail(log, LOG_E_DAMAGED);
    (void)log_checkpoint_barrier(log->directory);
    return LOG_E_DAMAGED;
}

/* Released versions remember a loss by a recovery point above the end, so this one does too. */
int log_await_copy(struct log *log)
{
    int result = go_offline(log);
    int64_t lost_end = log_lacks_tail(log) ? log_loss_at(log, LOG_LOSS_TAIL)->end : 0;
    log->checkpoint.recovery_point = MAX(lost_end, log->end + 1);
    return result;
}

int log_require_complete(struct log *log)
{
    const struct log_loss *tail = log_loss_at(log, LOG_LOSS_TAIL);
    const struct log_loss *snapshot = log_loss_at(log, LOG_LOSS_SNAPSHOT);
    if ((tail != NULL && tail->state == LOG_LOSS_CERTAIN) || hole_at_end(log) != NULL ||
        (snapshot != NULL && snapshot->state == LOG_LOSS_CERTAIN))
        return log_await_copy(log);
    return log_lacks_tail(log) ? go_offline(log) : LOG_OK; /* Its loss marker remembers that. */
}

bool log_may_reopen(const struct log *log)
{
    return log->holds == 0 && log->move == NULL && log_job_may_start(log, LOG_JOB_SHUTDOWN) &&
           !log_job_is_running(log, LOG_JOB_COMPACTION) && list_empty(&log->names);
}

void log_close_damaged(struct log *log)
{
    assert(log_failure(log) == LOG_E_DAMAGED && log_may_reopen(log));
    log_close(log);
    log_set_state(log, LOG_CLOSED);
    log->error = LOG_OK;
    log->modified = true;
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
    if (!log_lacks_tail(log)) return true;
    struct unmark_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return false;
    log_loss_at(log, LOG_LOSS_TAIL)->state = LOG_LOSS_ACCEPTED;
    job->folder = log_dir_path(log);
    job->work.kind = LOG_JOB_ACCEPT_LOSS;
    job->work.retry_shortage = true;
    job->work.run = unmark_run;
    job->work.finish = unmark_finish;
    log_work_add(log, &job->work);
    return true;
}
