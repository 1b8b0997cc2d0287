/* restore_plan.c - chooses the restore point, and what of it is restored under which names. */
#include <stdio.h>

#include "copy/rename.h"
#include "copy/restore/restore_inside.h"
#include "copy/selection.h"
#include "core/config.h"
#include "core/restore.h"
#include "record/crc.h"
#include "text/view_text.h"

/* A cluster counts its producer ids from 0, and never gets this far. */
#define PRODUCER_ID_SHIFT (1ULL << 48)

/* With --accept-loss, the latest point before it replaces one whose state is damaged. */
static bool read_point(struct restore *restore)
{
    struct archive *archive = restore->from.archive;
    int64_t wanted = restore->point->sequence;
    enum archive_result result =
        archive_read_point(archive, restore->point, &restore->arena, &restore->state);
    if (result != ARCHIVE_DAMAGED) return result == ARCHIVE_OK;
    if (restore->choice.scope != RESTORE_EVERYTHING) {
        copy_hint(restore->job, "give an earlier --point");
        return false;
    }
    if (!restore->choice.accepts_loss) {
        copy_hint(
            restore->job,
            "--accept-loss restores the last readable point before this one, and the records that follow it");
        return false;
    }
    archive->store.hides_damage = true;
    while (restore->point != NULL &&
           (result = archive_read_point(archive, restore->point, &restore->arena,
                                        &restore->state)) == ARCHIVE_DAMAGED)
        restore->point = archive_point_before(archive, restore->point->sequence);
    archive->store.hides_damage = false;
    if (restore->point == NULL && !archive->lookup_failed)
        (void)copy_fail(
            restore->job,
            "no restore point up to %lld is readable; `dohle backup verify %s` names the latest intact one",
            (long long)wanted, archive->location);
    if (restore->point == NULL || result != ARCHIVE_OK) return false;
    if (restore->point->sequence != wanted) restore->unreadable_point = wanted;
    return true;
}

static void warn_about_unreadable(const struct restore *restore)
{
    char time[BACKUP_TIME_BYTES];
    copy_warn(
        restore->job,
        "restore point %lld is unreadable, so records and other changes after %s may be missing",
        (long long)restore->unreadable_point, backup_time_text(restore->point->time_ms, time));
}

static int choose_point(struct restore *restore)
{
    struct copy_job *job = restore->job;
    struct archive *archive = restore->from.archive;

    const char *at = restore->choice.at;
    long long number = restore->choice.point;
    int64_t time_ms = at != NULL ? restore->choice.at_ms : INT64_MAX;
    restore->point =
        number > 0 ? archive_point(archive, number) : archive_point_at(archive, time_ms);
    if (archive->lookup_failed) return JOB_FAILED;
    if (restore->point == NULL && at != NULL)
        return copy_fail(job, "there is no restore point for --at %s; see `dohle backup list %s`",
                         at, archive->location);
    if (restore->point == NULL)
        return copy_fail(job,
                         "there is no restore point for --point %lld; see `dohle backup list %s`",
                         number, archive->location);
    int64_t wanted_ms = restore->point->time_ms;
    if (!read_point(restore)) return JOB_FAILED;
    restore->from.point = restore->point;
    restore->time_ms = restore->point->time_ms;
    if (restore->unreadable_point > 0) time_ms = wanted_ms;
    bool has_later_records = (at != NULL || restore->unreadable_point > 0) &&
                             restore->choice.scope == RESTORE_EVERYTHING;
    if (has_later_records && restore_extend(restore, time_ms) != JOB_OK) return JOB_FAILED;
    if (restore->unreadable_point > 0) warn_about_unreadable(restore);
    bool extended = restore->from.point != restore->point;
    (void)snprintf(restore->option, sizeof(restore->option), "--%s %lld", extended ? "at" : "point",
                   (long long)(extended ? time_ms : restore->point->sequence));
    return JOB_OK;
}

static void warn_about_kept(struct restore *restore)
{
    char time[BACKUP_TIME_BYTES];
    backup_foreach (topic, restore->state.topics)
        if (topic->kept_ms > 0)
            copy_warn(restore->job, "restore point %lld %s topic \"%.*s\", and has it as of %s%s",
                      (long long)restore->point->sequence,
                      selection_covers(&restore->state.selection, topic->name)
                          ? "left out the read-only"
                          : "did not select",
                      VIEW_ARG(topic->name), backup_time_text(topic->kept_ms, time),
                      topic->is_unfinished ? ", with later records of an unfinished backup" : "");
}

static int select_topics(struct restore *restore)
{
    struct copy_job *job = restore->job;
    struct backup_state *state = &restore->state;
    const char *unmatched = selection_unmatched_topic(job, state);
    if (unmatched != NULL)
        (void)copy_fail(job, "restore point %lld has no topic \"%s\"",
                        (long long)restore->point->sequence, unmatched);
    restore_name_departed(restore);
    if (unmatched != NULL) return JOB_FAILED;
    selection_apply(job, state);
    warn_about_kept(restore);
    restore->access.acls = state->acls;
    if (job->options.topic.count > 0 || selection_skips(job, "acls")) state->acls.count = 0;
    if (job->options.topic.count > 0 || selection_skips(job, "quotas"))
        state->quotas.count = 0;
    else if (state->hides_quotas)
        copy_warn(
            job,
            "the restore point has no quotas, because they were not visible in the source's release of Kafka; if it had any, set them with `dohle quota set`");
    return JOB_OK;
}

static int rename_topics(struct restore *restore)
{
    struct copy_job *job = restore->job;
    if (rename_check(job) != JOB_OK) return JOB_INVALID;
    const char *unmatched = rename_unmatched(job, &restore->state);
    if (unmatched != NULL)
        return copy_invalid(job, "--rename %s applies to no restored topic", unmatched);
    return rename_apply(job, &restore->arena, &restore->state);
}

/* The throttled replicas name the brokers of the source. */
bool restore_config_applies(const struct backup_pair *config)
{
    return !config->value.null && config_find(CONFIG_TOPIC, config->name) != NULL &&
           !view_is(config->name, "leader.replication.throttled.replicas") &&
           !view_is(config->name, "follower.replication.throttled.replicas");
}

static void drop_foreign_configs(struct copy_job *job, struct backup_topic *topic)
{
    uint32_t kept = 0;
    backup_foreach (config, topic->configs) {
        if (restore_config_applies(config))
            topic->configs.items[kept++] = *config;
        else if (view_is(config->name, "message.timestamp.difference.max.ms"))
            copy_warn(
                job,
                "topic \"%.*s\" gets message.timestamp.before.max.ms and message.timestamp.after.max.ms in place of its config %.*s",
                VIEW_ARG(topic->name), VIEW_ARG(config->name));
        else
            copy_warn(
                job, "topic \"%.*s\" is created without its config %.*s, which does not apply here",
                VIEW_ARG(topic->name), VIEW_ARG(config->name));
    }
    topic->configs.count = kept;
}

/* The transactions of an extended point depend on the selected topics, so a resumed restore must
 * arrive at the same ones. */
static uint32_t crc_of_revoked(const struct restore *restore)
{
    uint32_t crc = 0;
    if (restore->from.point == restore->point) return 0;
    backup_foreach (topic, restore->state.topics)
        backup_foreach (partition, topic->partitions)
            backup_foreach (marker, partition->revoked)
                crc += crc_32c(marker, sizeof(*marker));
    return crc;
}

int restore_configure_topic(struct copy_job *job, struct arena *arena, struct backup_topic *topic)
{
    if (job->options.replication_factor > 0)
        topic->replication_factor = job->options.replication_factor;
    drop_foreign_configs(job, topic);
    backup_foreach (text, job->options.topic_config) {
        struct view value = view_of_string(*text);
        struct view name = view_until(&value, '=');
        if (strchr(*text, '=') == NULL || view_is(name, RESTORE_CONFIG))
            return copy_invalid(job, "invalid --topic-config %s: expected NAME=VALUE", *text);
        backup_set(arena, &topic->configs, name, value);
    }
    return JOB_OK;
}

static int configure_topics(struct restore *restore)
{
    const char *manifest = view_string(restore->point->name) + strlen("manifests/");
    uint32_t crc = crc_of_revoked(restore);
    backup_foreach (topic, restore->state.topics) {
        if (restore_configure_topic(restore->job, &restore->arena, topic) != JOB_OK)
            return JOB_INVALID;
        backup_foreach (partition, topic->partitions)
            partition->destination.producer_shift = PRODUCER_ID_SHIFT;
        backup_foreach (partition, topic->partitions)
            topic->source_epoch = MAX(topic->source_epoch, (int32_t)partition->leader_epoch);
        backup_set(&restore->arena, &topic->configs, VIEW(RESTORE_CONFIG),
                   view_format(&restore->arena, "%s/%s/%x/%.*s", restore->option, manifest, crc,
                               VIEW_ARG(topic->name)));
    }
    return JOB_OK;
}

/* Offsets get their topic's new name. None stays beyond the restored records. */
static void select_offsets(const struct backup_state *state, struct backup_group *group)
{
    uint32_t kept = 0;
    backup_foreach (offset, group->offsets) {
        const struct backup_topic *topic = backup_find_topic(state, offset->topic);
        if (topic == NULL || offset->partition >= topic->partitions.count) continue;
        offset->topic = topic->target;
        offset->offset = MIN(offset->offset, topic->partitions.items[offset->partition].end);
        group->offsets.items[kept++] = *offset;
    }
    group->offsets.count = kept;
}

static int select_groups(struct restore *restore)
{
    struct backup_state *state = &restore->state;
    uint32_t kept = 0;
    backup_foreach (group, state->groups) {
        select_offsets(state, group);
        if (group->offsets.count > 0 && selection_has_group(restore->job, group->id))
            state->groups.items[kept++] = *group;
    }
    state->groups.count = kept;
    const char *unmatched = selection_unmatched_group(restore->job, state);
    if (unmatched != NULL)
        (void)copy_fail(restore->job,
                        "--group %s matches no group with offsets in the restored topics",
                        unmatched);
    else if (kept == 0 && restore->choice.scope != RESTORE_EVERYTHING)
        (void)copy_fail(restore->job, "restore point %lld has no group offsets for these topics",
                        (long long)restore->point->sequence);
    else
        return JOB_OK;
    copy_hint(
        restore->job,
        "--offsets-only --dry-run without --group shows a point's groups; for a group that was deleted earlier, give a --point from `dohle backup list %s`",
        restore->from.archive->location);
    return JOB_FAILED;
}

int restore_plan(struct restore *restore)
{
    int code = choose_point(restore);
    if (code == JOB_OK) code = select_topics(restore);
    if (code == JOB_OK) code = rename_topics(restore);
    if (restore->choice.scope != RESTORE_EVERYTHING)
        return code == JOB_OK ? select_groups(restore) : code;
    if (code == JOB_OK) code = configure_topics(restore);
    if (code == JOB_OK) code = select_groups(restore);
    if (code == JOB_OK && !restore_survey(restore)) code = JOB_FAILED;
    return code;
}
