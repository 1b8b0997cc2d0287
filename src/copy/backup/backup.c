/* backup.c - see backup.h.
 *
 * It first catches up, which may take hours. Then it reads the groups and copies the little that is
 * new, so that a restore point describes a short span of time. While a followed cluster is idle,
 * there is nothing to catch up with. */
#include "copy/backup/backup.h"

#include "copy/archive/expiry.h"
#include "copy/backup/omissions.h"
#include "copy/backup/renewal.h"
#include "copy/backup/review.h"
#include "copy/backup/survey.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/cluster_source.h"
#include "copy/cluster/default_access.h"
#include "copy/cluster/freshness.h"
#include "copy/selection.h"
#include "copy/transactions.h"
#include "core/restore.h"

#define WARNING_POINTS 60 /* Between two warnings about a run without topics. */

static bool is_damaged(const struct backup_topic *topic)
{
    backup_foreach (partition, topic->partitions)
        if (partition->archive.is_damaged) return true;
    return false;
}

static void replace_damaged(struct backup *backup)
{
    struct copy_job *job = backup->archive->job;
    backup_foreach (topic, backup->state.topics)
        backup_foreach (partition, topic->partitions) {
            const struct backup_partition old = *partition;
            if (!old.archive.is_damaged) continue;
            copy_warn(
                job,
                "copying %.*s-%d again from its start, because its copy in the archive is damaged",
                VIEW_ARG(topic->name), backup_index(topic, partition));
            cluster_source_new_generation(job, &backup->state, partition);
            partition->copied_end = MAX(old.end, old.copied_end);
        }
    /* A kept topic stays damaged, so the next check must find that again. */
    backup_foreach (topic, backup->coverage.kept.topics)
        if (is_damaged(topic)) backup->to.oldest_data[0] = '\0';
}

/* False: the store has failed. */
static bool find_expired(struct backup *backup)
{
    struct archive_destination *to = &backup->to;
    struct backup_state all = backup->state;
    if (to->sequence == 0) return true;
    if (review_is_due(to)) to->oldest_data[0] = '\0';
    backup_merge(&all, &backup->coverage.kept, &backup->arena);
    enum archive_result result = expiry_check(backup->archive, &all, to->sequence, to->oldest_data);
    if (result != ARCHIVE_DAMAGED) return result == ARCHIVE_OK;
    copy_warn(backup->archive->job, "earlier restore points need objects that are missing");
    expiry_hint(backup->archive);
    return true;
}

static void apply_rules(struct backup *backup)
{
    renewal_check_links(&backup->state);
    backup_foreach (topic, backup->state.topics)
        if (backup_has_policy(topic, "compact"))
            backup_foreach (partition, topic->partitions)
                partition->source.is_due |=
                    renewal_outgrows_source(partition) || renewal_lacks_sizes(topic, partition);
    renewal_restrict(&backup->state, backup->to.sequence + 1);
}

/* False: the store has failed. */
static bool plan_renewals(struct backup *backup)
{
    backup->phase = BACKUP_PLANNED;
    if (backup->to.sequence > 0) {
        if (!backup->was_idle) survey_starts(&backup->brokers, &backup->state);
        survey_sizes(&backup->brokers, &backup->state);
        review_damage_marks(&backup->to);
    }
    apply_rules(backup);
    if (!find_expired(backup)) return false;
    if (review_is_due(&backup->to)) {
        review_chains(&backup->to);
        apply_rules(backup);
    }
    replace_damaged(backup);
    return true;
}

/* The new records may have taken a copy beyond retention.bytes. True: a renewal is due. */
static bool replan_renewals(struct backup *backup)
{
    backup->phase = BACKUP_REPLANNED;
    backup_foreach (topic, backup->state.topics)
        if (backup_has_policy(topic, "compact"))
            backup_foreach (partition, topic->partitions)
                partition->source.is_due |= renewal_outgrows_retention(topic, partition);
    renewal_restrict(&backup->state, backup->to.sequence + 1);
    return renewal_progress(&backup->state) >= 0;
}

/* Old records that the source cannot serve must not stop the backup of new ones. */
static enum copy_result copy_or_abandon(struct backup *backup)
{
    struct copy_job *job = backup->archive->job;
    int64_t before = renewal_progress(&backup->state);
    enum copy_result result = cluster_source_copy(&backup->from);
    int64_t after = renewal_progress(&backup->state);
    if (result == COPY_OK || after < 0 || (result == COPY_RETRY && after != before) ||
        backup->to.failed || copy_is_stopping(job))
        return result;
    backup->to.oldest_data[0] = '\0'; /* The earlier generations may have older objects. */
    backup_foreach (topic, backup->state.topics)
        backup_foreach (partition, topic->partitions)
            if (renewal_abandon(partition, backup->to.sequence))
                copy_warn(job, "could not copy %.*s-%d again, so its earlier copy is continued: %s",
                          VIEW_ARG(topic->name), backup_index(topic, partition),
                          result == COPY_RETRY ? backup->brokers.problem
                                               : "see `dohle cluster health`");
    return cluster_source_copy(&backup->from);
}

static enum copy_result copy_records(struct backup *backup)
{
    if (backup->kind == BACKUP_INCREMENTAL) coverage_update(&backup->coverage, &backup->state);
    if (backup->phase == BACKUP_UNPLANNED && !plan_renewals(backup)) return COPY_FAILED;
    enum copy_result result = survey_epochs(&backup->brokers, &backup->state);
    if (result == COPY_OK) result = copy_or_abandon(backup);
    if (result == COPY_OK && backup->phase == BACKUP_PLANNED && replan_renewals(backup))
        result = copy_or_abandon(backup);
    return result;
}

/* Updates the state's topics, without those that are being restored or mirrored. */
static enum copy_result capture_writable(struct backup *backup)
{
    struct copy_job *job = backup->archive->job;
    struct coverage *coverage = &backup->coverage;
    enum copy_result result = capture_all_topics(&backup->brokers, &backup->arena, &backup->state);
    backup_foreach (topic, backup->state.topics) {
        if (backup_config(topic, RESTORE_CONFIG).size == 0 ||
            backup_find_topic(&coverage->read_only, topic->name) != NULL)
            continue;
        /* This run may have changed the copy that it would have to keep. */
        if (backup->phase != BACKUP_UNPLANNED &&
            backup_find_topic(&coverage->point, topic->name) != NULL) {
            (void)copy_fail(job, "topic \"%.*s\" became read-only during the backup",
                            VIEW_ARG(topic->name));
            result = COPY_FAILED;
        } else {
            coverage_add_read_only(coverage, &backup->to, topic->name);
        }
    }
    coverage_drop_read_only(coverage, &backup->to);
    if (result != COPY_OK || backup->state.topics.count > 0 ||
        coverage->read_only.topics.count == 0)
        return result;
    (void)copy_fail(
        job,
        "no topic is left to back up, because all are being restored or mirrored; finish `dohle restore`, or run `dohle mirror promote`");
    return COPY_FAILED;
}

static enum copy_result catch_up(void *context)
{
    struct backup *backup = context;
    struct copy_job *job = backup->archive->job;
    enum copy_result result = capture_writable(backup);
    if (result != COPY_OK) return result;
    const char *unmatched = selection_unmatched_topic(job, &backup->state);
    if (unmatched == NULL || backup->to.sequence > 0) return copy_records(backup);
    (void)copy_fail(job, "--topic %s matches no topic that can be copied; see `dohle topic list`",
                    unmatched);
    return COPY_FAILED;
}

static enum copy_result capture_access(struct backup *backup)
{
    struct backup_state *state = &backup->state;
    struct default_access access = {.rule = DEFAULT_ACCESS_UNKNOWN};
    enum copy_result result = capture_acls(&backup->brokers, &backup->arena, state);
    if (result == COPY_OK && state->has_authorizer)
        result = default_access_read(&backup->brokers, &access);
    if (result != COPY_OK) return result;
    state->denies_by_default = access.rule == DEFAULT_ACCESS_DENY;
    state->allows_by_default = access.rule == DEFAULT_ACCESS_ALLOW;
    return COPY_OK;
}

static enum copy_result reach_point(void *context)
{
    struct backup *backup = context;
    struct brokers *brokers = &backup->brokers;
    uint64_t fingerprint = capture_fingerprint(brokers);
    enum copy_result result = capture_writable(backup);
    if (result == COPY_OK && !brokers->job->options.allow_stale)
        result = freshness_confirm(brokers, "back up what is there with --allow-stale");
    if (result == COPY_OK) result = capture_access(backup);
    if (result == COPY_OK)
        result = omissions_find(brokers, &backup->coverage, &backup->to, &backup->hidden);
    if (result == COPY_OK) result = capture_quotas(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = capture_groups(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = copy_records(backup);
    if (result != COPY_OK) return result;
    if (backup->from.met_compaction)
        return brokers_later(brokers, "compaction keeps overtaking the backup");
    if (!talk_try_metadata(&brokers->talk))
        return brokers_later(brokers, "%s", brokers->talk.problem);
    /* A leader that was replaced meanwhile may have lacked its part of a transaction. */
    if (capture_fingerprint(brokers) != fingerprint)
        return brokers_later(
            brokers,
            "topics, leaders or group coordinators keep changing; --exclude-topic leaves out short-lived topics");
    /* That metadata may come from the replaced leader itself. */
    return freshness_check(brokers);
}

static bool copy_cluster(struct backup *backup)
{
    struct brokers *brokers = &backup->brokers;
    enum copy_result result =
        backup->was_idle && brokers_renew(brokers) ? reach_point(backup) : COPY_RETRY;
    if (result == COPY_FAILED ||
        (result == COPY_RETRY && !brokers_retry(brokers, catch_up, backup)))
        return false;
    if ((result != COPY_OK || backup->copier.offsets_done > 0) &&
        !brokers_retry(brokers, reach_point, backup))
        return false;
    transactions_decide(&backup->state, &backup->arena);
    backup->renewed_count = renewal_finish(&backup->state, backup->to.sequence);
    coverage_finish(&backup->coverage, &backup->to, &backup->arena);
    return true;
}

/* Each restore point begins with what the archive has, so a failure leaves nothing to undo. */
bool backup_add_point(struct backup *backup, enum backup_kind kind)
{
    copy_begin_progress(backup->archive->job, &backup->copier.progress);
    backup->copier.offsets_done = 0;
    arena_free(&backup->arena);
    bool added =
        archive_destination_open(backup->archive, &backup->arena, &backup->state, &backup->to) &&
        coverage_begin(&backup->to, &backup->arena, &backup->coverage);
    backup->kind = backup->to.lost_state ? BACKUP_FULL : kind;
    backup->phase = BACKUP_UNPLANNED;
    if (backup->kind == BACKUP_FULL) archive_destination_start_over(&backup->to);
    backup->from = (struct cluster_source){&backup->brokers, &backup->copier, &backup->state,
                                           .arena = &backup->arena};
    added = added && copy_cluster(backup) &&
            archive_destination_add_point(&backup->to, backup->from.goal_ms);
    copy_hide_progress(backup->archive->job);
    backup->point_count += added;
    backup->was_idle = added && backup->copier.offsets_done == 0;
    archive_destination_close(&backup->to);
    return added;
}

void backup_warn_if_no_topic(struct backup *backup)
{
    bool had_topics = backup->coverage.point.topics.count > backup->coverage.kept.topics.count;
    bool is_due = backup->point_count % WARNING_POINTS == 1;
    if (backup->state.topics.count == 0 && (is_due || had_topics))
        copy_warn(
            backup->archive->job,
            "this run copied no topic; check the cluster's address, the selection and this user's permissions with `dohle topic list`");
}

static enum readiness_standing standing_of(bool is_chosen, bool is_hidden)
{
    if (is_hidden) return STANDING_HIDDEN;
    return is_chosen ? STANDING_CHOSEN : STANDING_EQUAL;
}

struct readiness_comparison backup_compare(const struct backup *backup)
{
    const struct copy_job *job = backup->archive->job;
    const struct copy_options *options = &job->options;
    const struct coverage *coverage = &backup->coverage;
    struct readiness_comparison found = {0};
    found.parts[READINESS_RECORDS] =
        standing_of(options->topic.count + options->exclude_topic.count > 0, backup->hidden.topics);
    if (coverage->read_only.topics.count > 0) found.parts[READINESS_RECORDS] = STANDING_MISSING;
    found.configs = found.parts[READINESS_RECORDS];
    found.parts[READINESS_GROUPS] = standing_of(
        selection_skips(job, "groups") || options->group.count + options->exclude_group.count > 0,
        backup->hidden.groups);
    found.parts[READINESS_ACLS] = standing_of(selection_skips(job, "acls"), false);
    if (backup_find_topic(&coverage->read_only, VIEW(SCHEMAS_TOPIC)) != NULL)
        found.parts[READINESS_SCHEMAS] = STANDING_MISSING;
    else if (!selection_has_topic(job, VIEW(SCHEMAS_TOPIC)))
        found.parts[READINESS_SCHEMAS] = STANDING_CHOSEN;
    else if (backup_find_topic(&backup->state, VIEW(SCHEMAS_TOPIC)) == NULL)
        found.parts[READINESS_SCHEMAS] = standing_of(false, backup->hidden.topics);
    return found;
}

bool backup_check_point(const struct backup *backup)
{
    struct copy_job *job = backup->archive->job;
    char time[BACKUP_TIME_BYTES];
    int damaged = JOB_OK;
    int outdated = JOB_OK;
    backup_foreach (topic, backup->coverage.kept.topics)
        if (is_damaged(topic))
            damaged = copy_fail(
                job, "the archive's copy of topic \"%.*s\" is damaged, and was not replaced",
                VIEW_ARG(topic->name));
    if (damaged != JOB_OK)
        copy_hint(job, "back it up with --topic TOPIC, or drop it with --forget-topic TOPIC");
    backup_foreach (topic, backup->coverage.kept.topics)
        if (backup_find_topic(&backup->coverage.read_only, topic->name) != NULL)
            outdated = copy_fail(
                job,
                "topic \"%.*s\" is being restored or mirrored, so the restore point has it as of %s",
                VIEW_ARG(topic->name), backup_time_text(topic->kept_ms, time));
    if (outdated != JOB_OK)
        copy_hint(
            job,
            "finish `dohle restore`, or back up the mirror's source to its own archive and give --exclude-topic TOPIC here");
    return omissions_check(job, &backup->state) && damaged == JOB_OK && outdated == JOB_OK;
}

int backup_open(struct archive *archive, struct backup *out)
{
    *out = (struct backup){.archive = archive};
    copier_init(archive->job, &out->copier);
    out->copier.destination = &out->to.base;
    arena_init(&out->arena, archive->job->mem, 0);
    return brokers_open(archive->job, BROKERS_SOURCE, &out->brokers);
}

void backup_close(struct backup *backup)
{
    brokers_close(&backup->brokers);
    arena_free(&backup->arena);
}
