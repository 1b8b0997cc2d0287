/* loss.c - see loss.h. A crash before the marker is removed only repeats the warning. */
#include "log/partition/loss.h"

#include "gen/problems.h"
#include "log/format/loss_marker.h"
#include "log/log_missing_head.h"
#include "log/log_repair.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"

void log_report_hole(struct log *log)
{
    if (log->hole.end == 0 || log->hole.reported) return;
    log->hole.reported = true;
    if (log->config.cleanup_compact) {
        log->hole.start = log->hole.end = 0;
        return;
    }
    log_report(
        log,
        "is missing segments between offsets %lld and %lld in \"%s\"; unless the topic was "
        "compacted once, consumers skip records there; see `dohle repair`" SEE_REPLICA_DAMAGED,
        (long long)log->hole.start, (long long)log->hole.end - 1, log_dir_path(log).text);
}

/* Retention or a truncation may have removed the hole since the log was loaded. */
static bool has_hole(const struct log *log)
{
    uint32_t after = log_segment_floor(log, log->hole.end);
    return log->hole.end > log->start && after != UINT32_MAX && after > 0 &&
           log->segments[after]->base == log->hole.end;
}

struct log_survey log_survey(const struct log *log)
{
    if (log->damage.corrupt)
        return (struct log_survey){
            .start = log->damage.start,
            .local_start = log->damage.start,
            .end = log->damage.end,
            .last_epoch = log->damage.last_epoch,
            .known_start = log->damage.known_start,
            .known_end = MAX(log->checkpoint.recovery_point, log->checkpoint.watermark),
        };
    struct log_survey survey = {.start = log->start,
                                .local_start = log->local_start,
                                .end = log->end,
                                .last_epoch = log_epoch_at(log, log->end - 1),
                                .known_start = log_known_start(log),
                                .known_end = log->end};
    if (has_hole(log)) {
        survey.hole_start = MAX(log->hole.start, log->start);
        survey.hole_end = log->hole.end;
    }
    if (log->state != LOG_OFFLINE) return survey;
    /* log_require_complete() remembers any loss by a recovery point just above the end. */
    bool lost_older = survey.known_start < survey.start || survey.hole_end > 0;
    if (log->lost_end > log->end + lost_older) survey.known_end = log->lost_end;
    if (survey.hole_end == log->end && survey.hole_end > 0) {
        survey.end = MAX(log->hole.tail_start, log->start);
        survey.last_epoch = log_epoch_at(log, survey.end - 1);
        survey.hole_end = log->hole.inner_end > log->start ? log->hole.inner_end : 0;
        if (survey.hole_end == 0) survey.hole_start = 0;
    }
    if (log->lost_epochs) survey.start = log->local_start;
    return survey;
}

void log_accept_hole(struct log *log)
{
    log->hole.start = log->hole.end = 0;
}

struct log_survey logs_survey_missing(const struct logs *logs, struct view topic, int32_t partition)
{
    return (struct log_survey){.last_epoch = -1,
                               .known_end = log_missing_end(logs, topic, partition)};
}

int log_require_complete(struct log *log)
{
    /* With no record after a hole, no follower could ever reach the log end offset. */
    if (log->hole.end == log->end && has_hole(log)) log->lost_end = MAX(log->lost_end, log->end);
    if (log->lost_end == 0 && !log->marked_lost) return LOG_OK;
    log_report(log, "is offline until it is fetched again from another replica; if none leads it, "
                    "see `dohle repair`");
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
