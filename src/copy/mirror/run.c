/* run.c - see run.h.
 *
 * The streams copy the records. This loop surveys both clusters at each interval and after a
 * failure, and reads the groups more often. */
#include "copy/mirror/run.h"

#include "copy/cluster/freshness.h"
#include "copy/mirror/standby/leftovers.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/mirror/standby/takeover.h"
#include "text/view_text.h"

#define RETRY_MIN_MS       50
#define RETRY_MAX_MS       2000
#define WARN_AFTER_MS      10000
#define GROUP_READS        10 /* In an interval, at most. */
#define GROUP_PAUSE_MIN_MS 1000
#define GROUP_PAUSE_FACTOR                                                                         \
    2 /* Times the duration of a read, which shares the link with the records. */

/* Times are monotonic, unless they belong to a round. */
struct run {
    struct mirror *mirror;
    int64_t interval_ms;
    mirror_observer *observer;
    void *context;
    bool has_survey;              /* `mirror->copy` is valid. */
    int64_t survey_ms, groups_ms; /* When these are due. */
    int64_t retry_pause_ms;
    int64_t failing_ms, failed_ms; /* The first and the last of a series of failures, or 0. */
    struct stream_round surveyed;  /* Of the last survey. */
    struct stream_round awaited;   /* For the observer; its number is 0 if there is none. */
    uint32_t problem_count;        /* That were last printed. */
    uint64_t leftovers_hash;       /* The same. */
    uint64_t observed_count;
    int64_t ready_ms; /* When all that is selected was last up to date; wall clock. 0: unknown. */
};

static enum copy_result survey(struct run *run, enum copy_result (*copy)(struct mirror *mirror))
{
    struct mirror *mirror = run->mirror;
    enum copy_result result = mirror_survey(mirror);
    if (result == COPY_OK) result = takeover_check_mirror(mirror);
    if (result != COPY_OK) return result;
    run->has_survey = true;
    mirror->synced_ms = run->surveyed.wall_ms;
    result = copy(mirror);
    enum copy_result starts = mirror_follow_log_starts(mirror);
    uint32_t problem_count = mirror_count_problems(mirror);
    if (problem_count != run->problem_count) mirror_print_problems(mirror);
    run->problem_count = problem_count;
    uint64_t hash = leftovers_hash(mirror);
    if (hash != run->leftovers_hash && result != COPY_RETRY) remedies_print_leftovers(mirror);
    if (result != COPY_RETRY) run->leftovers_hash = hash;
    return result == COPY_OK ? starts : result;
}

static bool notify(struct run *run, struct stream_round round)
{
    uint32_t problem_count = mirror_count_problems(run->mirror) +
                             streams_lag(&run->mirror->streams, round.number).refused;
    struct readiness readiness = mirror_readiness(run->mirror);
    struct readiness_verdict verdict = readiness_decide(&readiness, 0);
    int64_t ready_ms = round.wall_ms;
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
        if (verdict.copied_ms[part] != MIRROR_LEFT_OUT)
            ready_ms = MIN(ready_ms, verdict.copied_ms[part]);
    for (uint32_t i = 0; i < readiness.count; i++)
        if (readiness.topics[i].condition == CONDITION_SOURCE_DELETED ||
            (readiness.topics[i].condition > CONDITION_PENDING &&
             readiness_is_copying(readiness.topics[i].condition)))
            ready_ms = 0;
    if (ready_ms > 0) run->ready_ms = ready_ms;
    return run->observer(
        run->context, run->mirror,
        &(struct mirror_round){++run->observed_count, run->ready_ms, problem_count});
}

/* What an unconfirmed leader has is still worth copying. */
static enum copy_result sync_confirmed(struct mirror *mirror)
{
    enum copy_result confirmed = mirror_of_source(
        mirror, freshness_confirm(&mirror->from,
                                  view_string(view_format(
                                      &mirror->arena, "fail over with `%s`",
                                      remedies_here(mirror, "mirror promote --without-source")))));
    return copier_worse(confirmed, mirror_sync(mirror));
}

static enum copy_result copy_once(void *context)
{
    return survey(context, sync_confirmed);
}

/* ---- following ------------------------------------------------------------------------------- */

/* Schedules a survey. The problem is printed when it has lasted, as brokers_retry() does. */
static void retry(struct run *run, const char *problem)
{
    struct copy_job *job = run->mirror->job;
    int64_t now_ms = copy_now_ms(job);
    if (run->failing_ms == 0) {
        run->failing_ms = run->failed_ms = now_ms;
        run->retry_pause_ms = RETRY_MIN_MS;
    }
    if (now_ms - run->failing_ms >= job->options.retry_ms) {
        (void)copy_fail(job, "%s", problem);
        run->failing_ms = now_ms;
    } else if (now_ms - run->failing_ms >= WARN_AFTER_MS &&
               run->failed_ms - run->failing_ms < WARN_AFTER_MS) {
        copy_warn(job, "%s; trying again", problem);
    }
    run->failed_ms = now_ms;
    run->survey_ms = MIN(run->survey_ms, now_ms + run->retry_pause_ms);
}

static bool succeeded(struct run *run, enum copy_result result)
{
    if (result == COPY_RETRY) retry(run, run->mirror->to.problem);
    return result == COPY_OK;
}

/* A read of changed groups also loads the metadata, so each partition adds a millisecond. */
static void schedule_groups(struct run *run, int64_t duration_ms)
{
    int64_t pause_ms = GROUP_PAUSE_FACTOR * duration_ms;
    backup_foreach (topic, run->mirror->copy.topics)
        pause_ms += topic->partitions.count;
    run->groups_ms = copy_now_ms(run->mirror->job) +
                     MAX(pause_ms, MAX(run->interval_ms / GROUP_READS, GROUP_PAUSE_MIN_MS));
}

static void begin_survey(struct run *run)
{
    struct mirror *mirror = run->mirror;
    if (copy_now_ms(mirror->job) - run->failed_ms > 2 * RETRY_MAX_MS) run->failing_ms = 0;
    run->has_survey = false;
    enum copy_result result =
        brokers_renew(&mirror->to) ? survey(run, mirror_start_streams) : COPY_RETRY;
    run->survey_ms = copy_now_ms(mirror->job) + run->interval_ms;
    run->retry_pause_ms = MIN(2 * run->retry_pause_ms, RETRY_MAX_MS);
    schedule_groups(run, 0);
    if (run->has_survey) run->surveyed = mirror->streams.round;
    if (!succeeded(run, result))
        run->awaited.number = 0;
    else if (run->awaited.number == 0)
        run->awaited = run->surveyed;
}

static void read_groups(struct run *run)
{
    struct mirror *mirror = run->mirror;
    int64_t began_ms = copy_now_ms(mirror->job);
    enum copy_result result = mirror_read_groups(mirror);
    streams_begin_round(&mirror->streams);
    schedule_groups(run, copy_now_ms(mirror->job) - began_ms);
    if (!succeeded(run, result)) run->groups_ms = INT64_MAX;
}

/* False: the observer has ended the run. */
static bool finish_rounds(struct run *run)
{
    struct mirror *mirror = run->mirror;
    struct stream_round round = run->awaited;
    struct streams_lag lag =
        round.number == 0 ? (struct streams_lag){0} : streams_lag(&mirror->streams, round.number);
    if (!succeeded(run, mirror_commit_groups(mirror))) {
        run->groups_ms = INT64_MAX;
        run->awaited.number = 0;
    }
    if (run->awaited.number == 0 || lag.running + lag.unchecked > 0) return true;
    run->awaited = round.number < run->surveyed.number ? run->surveyed : (struct stream_round){0};
    mirror->synced_ms = MAX(mirror->synced_ms, round.wall_ms);
    mirror_take_progress(mirror);
    return !succeeded(run, mirror_write_checkpoints(mirror)) || notify(run, round);
}

static int follow(struct run *run)
{
    struct mirror *mirror = run->mirror;
    mirror->streams.mode = STREAMS_FOLLOW;
    while (!copy_is_stopping(mirror->job)) {
        int64_t now_ms = copy_now_ms(mirror->job);
        int64_t groups_ms = run->has_survey ? run->groups_ms : INT64_MAX;
        if (now_ms >= run->survey_ms)
            begin_survey(run);
        else if (now_ms >= groups_ms)
            read_groups(run);
        else
            talk_wait(&mirror->to.talk, MIN(run->survey_ms, groups_ms));
        if (run->has_survey && !finish_rounds(run)) return JOB_FAILED;
        if (mirror->streams.needs_retry) retry(run, mirror->streams.problem);
        mirror->streams.needs_retry = false;
    }
    return JOB_OK;
}

int mirror_run(struct mirror *mirror, int64_t interval_ms, mirror_observer *observer, void *context)
{
    struct run run = {mirror, interval_ms, observer, .context = context};
    mirror->report.interval_ms = interval_ms;
    mirror->operation = MIRROR_RUN;
    if (interval_ms > 0) return follow(&run);
    if (brokers_retry(&mirror->to, copy_once, &run) && notify(&run, mirror->streams.round) &&
        run.problem_count == 0 && selection_unmatched_topic(mirror->job, &mirror->source) == NULL)
        return JOB_OK;
    return copy_fail(mirror->job, "the mirror is not complete");
}
