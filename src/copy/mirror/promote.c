/* promote.c - see promote.h.
 *
 * It fences running mirrors, aborts the open transactions, and opens the topics. It cannot fence
 * the source's producers, so it checks before and after that the source does not grow. */
#include "copy/mirror/promote.h"

#include "copy/cluster/freshness.h"

#define QUIET_MS 1000

/* Sets each row's `stable` and then its `end`. */
static enum copy_result list_ends(struct brokers *brokers,
                                  const struct backup_state *state,
                                  struct offset_rows *out)
{
    *out = brokers_rows(brokers, state);
    brokers_list_offsets(brokers, out, OFFSETS_STABLE);
    brokers_list_offsets(brokers, out, OFFSETS_END);
    return brokers_check_rows(brokers, out);
}

static enum copy_result check_source_ends(void *context)
{
    struct mirror *mirror = context;
    struct offset_rows rows;
    enum copy_result result = mirror_renew_source(mirror);
    if (result == COPY_OK)
        result = mirror_of_source(mirror, list_ends(&mirror->from, &mirror->copy, &rows));
    if (result != COPY_OK) return result;
    backup_foreach (row, rows) {
        int64_t end = backup_find_topic(&mirror->copy, row->topic)
                          ->partitions.items[row->partition]
                          .destination.position;
        if (row->end != end)
            (void)copy_fail(
                mirror->job,
                "the source still gets records: %.*s-%d ends at offset %lld there, and was copied up to %lld",
                BACKUP_TEXT(row->topic), row->partition, (long long)row->end, (long long)end);
        else if (row->stable != end)
            (void)copy_fail(
                mirror->job,
                "%.*s-%d has an open transaction in the source; see `dohle txn list` there",
                BACKUP_TEXT(row->topic), row->partition);
        if (row->end != end || row->stable != end) result = COPY_FAILED;
    }
    return result;
}

static enum copy_result survey(void *context)
{
    return mirror_survey(context);
}

static enum copy_result catch_up(void *context)
{
    struct mirror *mirror = context;
    enum copy_result result = mirror_survey(mirror);
    if (result == COPY_OK)
        result = mirror_of_source(
            mirror, freshness_confirm(&mirror->from, "accept a loss with --without-source"));
    return result == COPY_OK ? mirror_sync(mirror) : result;
}

/* With a source, the mirrors of other clusters are left alone. */
bool promote_is_chosen(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (topic->local == NULL || topic->state == MIRROR_CONFLICT) return false;
    return topic->state != MIRROR_NO_SOURCE || mirror->job->options.from == NULL ||
           mirror_is_of_source(mirror, topic);
}

static int choose(struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    promotion->chosen = (struct backup_state){0};
    backup_foreach (topic, mirror->topics)
        if (promote_is_chosen(mirror, topic))
            *BACKUP_ADD(&mirror->arena, promotion->chosen.topics) = *topic->local;
    struct backup_state sources = {0};
    backup_foreach (topic, promotion->chosen.topics) {
        struct view name = rename_source(mirror->job, topic->name, &mirror->arena);
        BACKUP_ADD(&mirror->arena, sources.topics)->name = name;
    }
    const char *unmatched = selection_unmatched_topic(mirror->job, &sources);
    if (unmatched != NULL)
        return copy_fail(mirror->job,
                         "--topic %s matches no mirror topic; see `dohle mirror status`",
                         unmatched);
    return promotion->chosen.topics.count > 0
               ? JOB_OK
               : copy_fail(mirror->job, "there is no mirror topic; see `dohle mirror status`");
}

/* A mirror copies group offsets while a topic is stopped. Without the source, only an older
 * checkpoint shows that a topic was recreated or hidden there. */
void promote_warn_about_groups(const struct mirror *mirror)
{
    int64_t earliest_ms = INT64_MAX;
    int64_t latest_ms = 0;
    uint32_t stopped_count = 0;
    backup_foreach (topic, mirror->topics) {
        if (!promote_is_chosen(mirror, topic)) continue;
        earliest_ms = MIN(earliest_ms, mirror_synced_ms(topic));
        latest_ms = MAX(latest_ms, mirror_synced_ms(topic));
        if (mirror_count_stopped(topic) == 0) continue;
        stopped_count++;
        copy_warn(mirror->job, "topic \"%.*s\" has stopped partitions", BACKUP_TEXT(topic->name));
    }
    if (stopped_count == 0 && earliest_ms >= latest_ms) return;
    copy_warn(
        mirror->job,
        "group offsets may be newer than the records of some topics, so an application can skip input whose output is missing");
    copy_hint(
        mirror->job,
        "before you start an application, run `dohle group reset-offsets GROUP --to-time TIME` to process that input again");
}

static int copy_the_rest(struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    bool complete = brokers_retry(&mirror->to, catch_up, mirror);
    copy_hide_progress(mirror->job);
    if (complete) mirror_print_problems(mirror);
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_RECREATED || topic->state == MIRROR_DEMOTING ||
            topic->state == MIRROR_HIDDEN ||
            (topic->state == MIRROR_CHAINED && topic->local != NULL) ||
            (topic->state == MIRROR_FOLLOWING && mirror_count_stopped(topic) > 0))
            complete = false;
    if (complete && copy_sleep(mirror->job, QUIET_MS) &&
        brokers_retry(&mirror->to, check_source_ends, mirror))
        return choose(promotion);
    return copy_fail(
        mirror->job,
        "nothing was promoted; stop the source's producers and repeat the command, or accept a loss with --without-source");
}

static enum copy_result fence(void *context)
{
    struct promotion *promotion = context;
    backup_foreach (topic, promotion->chosen.topics)
        backup_set(&promotion->mirror->arena, &topic->configs, VIEW(RESTORE_CONFIG),
                   VIEW(MIRROR_PROMOTING_ID));
    return brokers_set_restore_id(&promotion->mirror->to, &promotion->chosen,
                                  VIEW(MIRROR_PROMOTING_ID));
}

static enum copy_result abort_transactions(void *context)
{
    struct promotion *promotion = context;
    struct brokers *to = &promotion->mirror->to;
    struct offset_rows rows;
    enum copy_result result = list_ends(to, &promotion->chosen, &rows);
    if (result != COPY_OK) return result;
    backup_foreach (topic, promotion->chosen.topics)
        backup_foreach (partition, topic->partitions) {
            const struct offset_row *row =
                offsets_row_of(&rows, topic->name, backup_index(topic, partition));
            partition->end = row->end;
            result = mirror_abort_open(promotion->mirror, topic, partition, INT64_MAX);
            if (result != COPY_OK) return result;
            promotion->abort_count += partition->open.count;
            if (partition->open.count == 0 && row->stable != row->end)
                return brokers_later(to,
                                     "the transaction markers of %.*s-%d are not replicated yet",
                                     BACKUP_TEXT(row->topic), row->partition);
        }
    return COPY_OK;
}

static enum copy_result open_topics(void *context)
{
    struct promotion *promotion = context;
    return brokers_set_restore_id(&promotion->mirror->to, &promotion->chosen, VIEW_NULL);
}

int promote_plan(struct mirror *mirror, struct promotion *out)
{
    *out = (struct promotion){.mirror = mirror};
    int code = mirror_prepare_copy(mirror);
    if (code != JOB_OK) return code;
    return brokers_retry(&mirror->to, survey, mirror) ? choose(out) : JOB_FAILED;
}

int promote_execute(struct promotion *promotion)
{
    static enum copy_result (*const steps[])(void *) = {fence, abort_transactions, open_topics};
    struct mirror *mirror = promotion->mirror;
    struct copy_job *job = mirror->job;
    if (job->options.from != NULL && copy_the_rest(promotion) != JOB_OK) return JOB_FAILED;
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
        if (!brokers_retry(&mirror->to, steps[i], promotion))
            return copy_fail(job, "the promotion is not complete; the same command continues it");
    promotion->is_writable = true;
    if (job->options.from == NULL || brokers_retry(&mirror->to, check_source_ends, mirror))
        return JOB_OK;
    return copy_fail(
        job, "the topics are writable, but may lack what the source got during the promotion");
}
