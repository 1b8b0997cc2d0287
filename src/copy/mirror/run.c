/* run.c - see run.h.
 *
 * A full round reads the topics, configs and groups. Between those, it only watches for new
 * records. */
#include "copy/mirror/run.h"

#include "copy/mirror/watch.h"

#define POLL_MS 250

struct run {
    struct mirror *mirror;
    int64_t interval_ms;
    int64_t full_ms; /* When the next full round is due; monotonic. */
    struct watch watch;
    mirror_observer *observer;
    void *context;
    bool is_cancelled;
    uint32_t problem_count; /* That were last printed. */
    uint64_t round_count;   /* Full ones that have succeeded. */
};

static bool has_own_retention(const struct copy_job *job)
{
    backup_foreach (text, job->options.topic_config)
        if (strncmp(*text, "retention.", strlen("retention.")) == 0) return true;
    return false;
}

static enum copy_result full_round(void *context)
{
    struct run *run = context;
    struct mirror *mirror = run->mirror;
    int64_t began_ms = copy_wall_ms(mirror->job);
    run->full_ms = 0;
    enum copy_result result = copy_is_stopping(mirror->job) ? COPY_FAILED : mirror_survey(mirror);
    if (result != COPY_OK) return result;
    result = mirror_update_configs(mirror);
    result = copier_worse(result, mirror_sync(mirror));
    if (!has_own_retention(mirror->job))
        result = copier_worse(result, mirror_follow_log_starts(mirror));
    uint32_t problem_count = mirror_count_problems(mirror);
    if (problem_count != run->problem_count) mirror_print_problems(mirror);
    run->problem_count = problem_count;
    if (result != COPY_OK) return result;
    run->full_ms = copy_now_ms(mirror->job) + run->interval_ms;
    watch_reset(&run->watch, &mirror->copy);
    run->is_cancelled = !run->observer(
        run->context, mirror, &(struct mirror_round){++run->round_count, began_ms, problem_count});
    return run->is_cancelled ? COPY_FAILED : COPY_OK;
}

/* False: a full round is needed. */
static bool copy_new_records(struct run *run)
{
    int64_t began_ms = copy_wall_ms(run->mirror->job);
    return copy_now_ms(run->mirror->job) < run->full_ms && watch_poll(&run->watch) &&
           (run->watch.changed.count == 0 ||
            mirror_copy_records(run->mirror, &run->watch.changed, began_ms) == COPY_OK);
}

static int follow(struct run *run)
{
    struct mirror *mirror = run->mirror;
    for (;;) {
        int64_t next_ms = copy_now_ms(mirror->job) + POLL_MS;
        if (!copy_new_records(run) && !brokers_retry(&mirror->to, full_round, run))
            next_ms = copy_now_ms(mirror->job) + run->interval_ms;
        if (run->is_cancelled) return JOB_FAILED;
        if (!copy_sleep(mirror->job, next_ms - copy_now_ms(mirror->job))) return JOB_OK;
    }
}

int mirror_run(struct mirror *mirror, int64_t interval_ms, mirror_observer *observer, void *context)
{
    struct run run = {mirror, interval_ms, .observer = observer, .context = context};
    int code = JOB_OK;
    watch_init(&mirror->from, &run.watch);
    if (interval_ms > 0)
        code = follow(&run);
    else if (!brokers_retry(&mirror->to, full_round, &run) || run.problem_count > 0 ||
             selection_unmatched_topic(mirror->job, &mirror->source) != NULL)
        code = copy_fail(mirror->job, "the mirror is not complete");
    watch_free(&run.watch);
    return code;
}
