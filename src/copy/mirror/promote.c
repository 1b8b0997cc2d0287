/* promote.c - see promote.h.
 *
 * It fences running mirrors, stores the promotion, aborts the open transactions, and opens the
 * topics. It cannot fence the source's producers, so it checks before and after that the source
 * does not grow.
 *
 * Topics with an offline partition come last, so that the others do not wait for them. */
#include "copy/mirror/promote.h"

#include "copy/cluster/capabilities.h"
#include "copy/cluster/freshness.h"
#include "copy/mirror/standby/leftovers.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/mirror/standby/stored_options.h"

#define QUIET_MS    1000
#define STORE_MS    5000 /* How long a failover waits for the coordinator of the checkpoints. */
#define ACCEPT_LOSS "accept a loss with --without-source"

/* Sets each row's `stable` and then its `end`. */
static struct offset_rows list_ends(struct brokers *brokers, const struct backup_state *state)
{
    struct offset_rows rows = brokers_rows(brokers, state);
    brokers_list_offsets(brokers, &rows, OFFSETS_STABLE);
    brokers_list_offsets(brokers, &rows, OFFSETS_END);
    return rows;
}

static bool has_new_partitions(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->from.talk.metadata->topics) {
        if (topic->is_internal || !selection_has_topic(mirror->job, topic->name)) continue;
        const struct backup_topic *known = backup_find_topic(&mirror->source, topic->name);
        if (known != NULL && uuid_equal(known->id, topic->topic_id) &&
            (int32_t)known->partitions.count >= topic->partitions.count)
            continue;
        (void)copy_fail(mirror->job, "the source has just created or extended topic \"%.*s\"",
                        VIEW_ARG(topic->name));
        return true;
    }
    return false;
}

/* The logs of a leader that is cut off do not grow, so the leaders are confirmed first. `advice` is
 * that of freshness_confirm(). */
static enum copy_result check_source_ends(struct mirror *mirror, const char *advice)
{
    enum copy_result result = mirror_renew_source(mirror);
    if (result == COPY_OK)
        result = mirror_of_source(mirror, freshness_confirm(&mirror->from, advice));
    if (result != COPY_OK) return result;
    if (has_new_partitions(mirror)) return COPY_FAILED;
    struct offset_rows rows = list_ends(&mirror->from, &mirror->copy);
    result = mirror_of_source(mirror, brokers_check_rows(&mirror->from, &rows));
    if (result != COPY_OK) return result;
    backup_foreach (row, rows) {
        int64_t end = backup_find_topic(&mirror->copy, row->topic)
                          ->partitions.items[row->partition]
                          .destination.position;
        if (row->end != end)
            (void)copy_fail(
                mirror->job,
                "the source still gets records: %.*s-%d ends at offset %lld there, and was copied up to %lld",
                VIEW_ARG(row->topic), row->partition, (long long)row->end, (long long)end);
        else if (row->stable != end && !capabilities_lists_transactions(&mirror->from))
            (void)copy_fail(
                mirror->job,
                "%.*s-%d has an open transaction in the source, from offset %lld on; the source aborts it after its producer's transaction.timeout.ms",
                VIEW_ARG(row->topic), row->partition, (long long)row->stable);
        else if (row->stable != end)
            (void)copy_fail(mirror->job, "%.*s-%d has an open transaction in the source; see `%s`",
                            VIEW_ARG(row->topic), row->partition,
                            remedies_in_source(mirror, "txn list"));
        if (row->end != end || row->stable != end) result = COPY_FAILED;
    }
    return result;
}

static enum copy_result check_source_before(void *context)
{
    return check_source_ends(context, ACCEPT_LOSS);
}

static enum copy_result check_source_after(void *context)
{
    return check_source_ends(context, "accept a possible loss");
}

static enum copy_result survey(void *context)
{
    return mirror_survey(context);
}

static bool is_offline(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return topic->source != NULL && (readiness_is_offline(&mirror->to.talk, topic->name) ||
                                     readiness_is_offline(&mirror->from.talk, topic->source->name));
}

/* Excludes the offline topics if others can be promoted. Returns whether it did. */
static bool postpone_offline(struct mirror *mirror)
{
    struct copy_job *job = mirror->job;
    copy_strings excluded = {0};
    bool has_others = false;
    backup_foreach (topic, mirror->topics)
        has_others |= promote_is_chosen(mirror, topic) && !is_offline(mirror, topic);
    backup_foreach (topic, mirror->topics) {
        if (!has_others || !is_offline(mirror, topic)) continue;
        copy_warn(job, "topic \"%.*s\" has an offline partition, so the others are promoted first",
                  VIEW_ARG(topic->name));
        *BACKUP_ADD(&job->arena, excluded) =
            (const char *)backup_copy(&job->arena, topic->source->name).data;
    }
    if (excluded.count == 0) return false;
    backup_foreach (pattern, job->options.exclude_topic)
        *BACKUP_ADD(&job->arena, excluded) = *pattern;
    job->options.exclude_topic = excluded;
    return true;
}

static enum copy_result catch_up(void *context)
{
    struct mirror *mirror = context;
    enum copy_result result = mirror_survey(mirror);
    if (result == COPY_OK && postpone_offline(mirror)) result = mirror_survey(mirror);
    if (result == COPY_OK)
        result = mirror_of_source(mirror, freshness_confirm(&mirror->from, ACCEPT_LOSS));
    if (result == COPY_OK) result = mirror_sync(mirror);
    if (result == COPY_OK) result = mirror_follow_log_starts(mirror);
    return result == COPY_OK ? mirror_find_complete(mirror) : result;
}

static bool is_deleted(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return mirror_has_copy(topic) && mirror_condition_of(mirror, topic) == CONDITION_SOURCE_DELETED;
}

/* A prefix only repeats the mirror's selection. In an emergency, it may stand for many names. */
static bool is_named(const struct mirror *mirror, const struct mirror_topic *topic)
{
    struct view name = rename_source(mirror->job, topic->name, &mirror->job->arena);
    backup_foreach (pattern, mirror->named_topics)
        if (mirror->job->options.from == NULL || view_is(name, *pattern)) return true;
    return false;
}

bool promote_leaves_deleted(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (!is_deleted(mirror, topic) || is_named(mirror, topic)) return false;
    /* If the source has deleted every topic, that is the emergency. */
    backup_foreach (other, mirror->local.topics)
        if (mirror_was_promoted(mirror, other)) return true;
    backup_foreach (other, mirror->topics)
        if (mirror_has_copy(other) && !is_deleted(mirror, other)) return true;
    return mirror->job->options.from != NULL;
}

/* With a source, the mirrors of other clusters are left alone. */
bool promote_is_chosen(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (!mirror_has_copy(topic) || promote_leaves_deleted(mirror, topic)) return false;
    return topic->state != MIRROR_NO_SOURCE || mirror->job->options.from == NULL ||
           mirror_is_of_source(mirror, topic);
}

static void choose(struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    promotion->chosen = (struct backup_state){0};
    backup_foreach (topic, mirror->topics)
        if (promote_is_chosen(mirror, topic))
            *BACKUP_ADD(&mirror->arena, promotion->chosen.topics) = *topic->local;
}

static bool is_promoted_already(const struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics)
        if (mirror_has_copy(topic)) return false;
    backup_foreach (topic, mirror->local.topics)
        if (mirror_was_promoted(mirror, topic)) return true;
    return false;
}

/* A command that has promoted only some of its topics can be repeated. */
static int check_choice(const struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    struct backup_state sources = {0};
    backup_foreach (topic, mirror->local.topics) {
        bool is_chosen = promotion->chosen.topics.count > 0 && mirror_was_promoted(mirror, topic);
        backup_foreach (chosen, promotion->chosen.topics)
            is_chosen |= uuid_equal(chosen->id, topic->id);
        if (!is_chosen) continue;
        struct view name = rename_source(mirror->job, topic->name, &mirror->arena);
        BACKUP_ADD(&mirror->arena, sources.topics)->name = name;
    }
    const char *unmatched =
        mirror->named_topics.count > 0 ? selection_unmatched_topic(mirror->job, &sources) : NULL;
    const char *status = remedies_here(mirror, "mirror status");
    if (unmatched != NULL)
        return copy_fail(mirror->job, "--topic %s matches no mirror topic; see `%s`", unmatched,
                         status);
    if (promotion->chosen.topics.count > 0) return JOB_OK;
    if (is_promoted_already(mirror))
        return copy_fail(
            mirror->job,
            "there is no mirror topic to promote, because an earlier promotion has made them writable");
    return copy_fail(mirror->job, "there is no mirror topic to promote; see `%s`", status);
}

/* A mirror copies group offsets while a topic is missing, and until it notices that one has
 * stopped.
 */
void promote_warn_about_groups(struct mirror *mirror, const struct readiness *readiness)
{
    uint32_t count = readiness->count - mirror->topics.count + readiness->unnamed_count;
    backup_foreach (topic, mirror->topics) {
        count += mirror_count_stopped(topic) > 0 ||
                 topic->stored.condition == CONDITION_RECREATED ||
                 topic->stored.condition == CONDITION_REFUSED;
        if (mirror_count_stopped(topic) > 0)
            copy_warn(mirror->job, "topic \"%.*s\" has stopped partitions", VIEW_ARG(topic->name));
    }
    if (count == 0) return;
    copy_warn(
        mirror->job,
        "group offsets may be newer than the records of some topics, so an application can skip input whose output is missing");
    copy_hint(mirror->job, "before you start an application, run `%s` to process that input again",
              remedies_here(mirror, "group reset-offsets GROUP --to-time TIME"));
}

/* Whether the standby has all that the source had when the last survey began. */
static bool is_ready(struct mirror *mirror)
{
    struct readiness readiness = {&mirror->arena, .wall_ms = copy_wall_ms(mirror->job)};
    backup_foreach (topic, mirror->topics) {
        if (topic->is_complete || topic->state == MIRROR_NO_SOURCE) continue;
        struct readiness_topic found = mirror_readiness_of(mirror, topic);
        /* Nothing is missing, and the plan has warned about the partitions. */
        if (found.condition == CONDITION_EXTRA_PARTITIONS) found.condition = CONDITION_COPYING;
        found.differences &= ~LEFTOVER_DIFFERENCES;
        if (found.condition == CONDITION_DIFFERS && found.differences == 0)
            found.condition = CONDITION_COPYING;
        readiness_add(&readiness, found);
        if (topic->state == MIRROR_CONFLICT || topic->state == MIRROR_PROMOTING)
            (void)copy_fail(
                mirror->job,
                "topic \"%.*s\" lacks records of the source, and accepts no more copies; to go on without them, use --exclude-topic",
                VIEW_ARG(topic->name));
    }
    if (mirror->arena.failed) backup_out_of_memory();
    struct readiness_verdict verdict =
        readiness_decide(&readiness, MAX(readiness.wall_ms - mirror->surveyed_ms, 1));
    if (verdict.is_ready) return true;
    mirror_print_problems(mirror);
    (void)copy_fail(mirror->job, "not ready: %s", verdict.reason);
    if (verdict.failed_count == 0)
        copy_hint(mirror->job, "to copy the rest, run `%s --once`", remedies_run(mirror));
    return false;
}

static enum copy_result delete_copied_offsets(void *context)
{
    return leftovers_delete_copied_offsets(context);
}

static int copy_the_rest(struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    const char *remedy = "correct the problem above";
    bool has_copied = brokers_retry(&mirror->to, catch_up, mirror);
    copy_hide_progress(mirror->job);
    if (has_copied && is_ready(mirror)) {
        choose(promotion);
        if (copy_sleep(mirror->job, mirror->listed_ms + QUIET_MS - copy_now_ms(mirror->job)) &&
            brokers_retry(&mirror->to, check_source_before, mirror)) {
            remedies_print_leftovers(mirror);
            return brokers_retry(&mirror->to, delete_copied_offsets, mirror) ? JOB_OK : JOB_FAILED;
        }
        remedy = "stop the source's producers";
    }
    return copy_fail(mirror->job, "%s; %s and repeat the command, or " ACCEPT_LOSS,
                     promotion->topic_count == 0 ? "nothing was promoted"
                                                 : "the promotion is not complete",
                     remedy);
}

/* Without the stored promotion, a demotion is only more careful. So it must not stop a failover. */
static enum copy_result fence(void *context)
{
    struct promotion *promotion = context;
    struct mirror *mirror = promotion->mirror;
    enum copy_result result =
        brokers_set_restore_id(&mirror->to, &promotion->chosen, VIEW(RESTORE_PROMOTING_ID));
    if (result != COPY_OK) return result;
    int64_t now_ms = copy_now_ms(mirror->job);
    if (promotion->fenced_ms == 0) promotion->fenced_ms = now_ms;
    int16_t error = mirror_store_promotion(mirror, &promotion->chosen);
    if (error != KAFKA_NONE &&
        now_ms - promotion->fenced_ms < MIN(STORE_MS, mirror->to.retry_ms / 4))
        return brokers_later(&mirror->to, "could not store the promotion (%s)",
                             kafka_error_name(error));
    if (error != KAFKA_NONE)
        copy_warn(mirror->job,
                  "could not store the promotion in group " MIRROR_GROUP
                  " (%s), so `dohle mirror demote` may need --force",
                  kafka_error_name(error));
    backup_foreach (topic, promotion->chosen.topics)
        backup_set(&mirror->arena, &topic->configs, VIEW(RESTORE_CONFIG),
                   VIEW(RESTORE_PROMOTING_ID));
    return COPY_OK;
}

/* COPY_OK: the topic has no open transaction. */
static enum copy_result abort_transactions(struct promotion *promotion,
                                           const struct backup_topic *topic,
                                           struct offset_rows *rows)
{
    struct brokers *to = &promotion->mirror->to;
    backup_foreach (partition, topic->partitions) {
        const struct offset_row *row =
            offsets_row_of(rows, topic->name, backup_index(topic, partition));
        if (row == NULL)
            return brokers_later(to, "topic \"%.*s\" has an offline partition; see `dohle repair`",
                                 VIEW_ARG(topic->name));
        if (row->target < 0) return COPY_RETRY;
        if (row->target == 0 && row->stable == row->end) continue;
        partition->end = row->end;
        enum copy_result result = mirror_abort_open(promotion->mirror, topic, partition, INT64_MAX);
        if (result != COPY_OK) return result;
        promotion->abort_count += partition->open.count;
        if (partition->open.count == 0)
            return brokers_later(to, "the transaction markers of %.*s-%d are not replicated yet",
                                 VIEW_ARG(row->topic), row->partition);
    }
    return COPY_OK;
}

/* Topics that were opened are no longer touched, because their transactions are the clients' own.
 */
static enum copy_result open_aborted(struct promotion *promotion)
{
    enum copy_result result =
        brokers_set_restore_id(&promotion->mirror->to, &promotion->aborted, VIEW_NULL);
    if (result != COPY_OK) return result;
    promotion->topic_count += promotion->aborted.topics.count;
    promotion->aborted.topics.count = 0;
    return COPY_OK;
}

static enum copy_result open_topics(void *context)
{
    struct promotion *promotion = context;
    struct mirror *mirror = promotion->mirror;
    struct backup_state online = {0};
    uint32_t kept = 0;
    backup_foreach (topic, promotion->chosen.topics)
        if (!readiness_is_offline(&mirror->to.talk, topic->name))
            *BACKUP_ADD(&mirror->to.talk.arena, online.topics) = *topic;
    struct offset_rows rows = list_ends(&mirror->to, &online);
    enum copy_result worst = mirror_count_open(mirror, &rows);
    backup_foreach (topic, promotion->chosen.topics) {
        enum copy_result result = abort_transactions(promotion, topic, &rows);
        worst = copier_worse(worst, result);
        if (result == COPY_OK)
            *BACKUP_ADD(&mirror->arena, promotion->aborted.topics) = *topic;
        else
            promotion->chosen.topics.items[kept++] = *topic;
    }
    promotion->chosen.topics.count = kept;
    return copier_worse(worst, open_aborted(promotion));
}

int promote_plan(struct mirror *mirror, struct promotion *out)
{
    *out = (struct promotion){.mirror = mirror};
    mirror->operation = MIRROR_PROMOTE;
    int code = stored_options_inherit(mirror, STORED_FOR_PROMOTION);
    if (code == JOB_OK) code = mirror_prepare_copy(mirror);
    if (code != JOB_OK) return code;
    if (!brokers_retry(&mirror->to, survey, mirror)) return JOB_FAILED;
    choose(out);
    return check_choice(out);
}

static int promote_selected(struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    struct copy_job *job = mirror->job;
    promotion->aborted = (struct backup_state){0};
    promotion->fenced_ms = 0;
    if (job->options.from != NULL && copy_the_rest(promotion) != JOB_OK) return JOB_FAILED;
    if (!brokers_retry(&mirror->to, fence, promotion) ||
        !brokers_retry(&mirror->to, open_topics, promotion)) {
        backup_foreach (topic, promotion->chosen.topics)
            copy_warn(job, "topic \"%.*s\" was not promoted", VIEW_ARG(topic->name));
        return copy_fail(job, "the promotion is not complete; the same command continues it");
    }
    if (job->options.from == NULL || brokers_retry(&mirror->to, check_source_after, mirror))
        return JOB_OK;
    (void)copy_fail(
        job, "the topics are writable, but may lack what the source got during the promotion");
    copy_hint(job, "to save those records, stop the source's applications, and run `%s`",
              !capabilities_is_kafka(&mirror->from)
                  ? remedies_demote(mirror, REMEDY_BACKWARD, "--set-aside ARCHIVE")
                  : remedies_in_source(mirror, "backup create ARCHIVE"));
    return JOB_FAILED;
}

int promote_execute(struct promotion *promotion)
{
    copy_strings *excluded = &promotion->mirror->job->options.exclude_topic;
    const copy_strings given = *excluded;
    for (;;) {
        int code = promote_selected(promotion);
        bool has_postponed = excluded->count > given.count;
        *excluded = given;
        if (code != JOB_OK || !has_postponed) return code;
    }
}
