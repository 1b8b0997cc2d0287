/* backup.c - see backup.h.
 *
 * It first catches up, which may take hours. Then it reads the groups and copies the little that is
 * new, so that a restore point describes a short span of time. While a followed cluster is idle,
 * there is nothing to catch up with. */
#include "copy/backup/backup.h"

#include "copy/cluster/capture.h"
#include "copy/cluster/cluster_source.h"
#include "copy/selection.h"
#include "copy/transactions.h"

static enum copy_result catch_up(void *context)
{
    struct backup *backup = context;
    struct copy_job *job = backup->archive->job;
    enum copy_result result = capture_topics(&backup->brokers, &backup->arena, &backup->state);
    if (result != COPY_OK) return result;
    const char *unmatched = selection_unmatched_topic(job, &backup->state);
    if (unmatched == NULL || backup->to.sequence > 0) return cluster_source_copy(&backup->from);
    (void)copy_fail(job, "--topic %s matches no topic that can be copied; see `dohle topic list`",
                    unmatched);
    return COPY_FAILED;
}

static enum copy_result reach_point(void *context)
{
    struct backup *backup = context;
    struct brokers *brokers = &backup->brokers;
    uint64_t fingerprint = capture_fingerprint(brokers);
    enum copy_result result = capture_topics(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = capture_acls(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = capture_quotas(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = capture_groups(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = cluster_source_copy(&backup->from);
    if (result != COPY_OK) return result;
    if (backup->from.met_compaction)
        return brokers_later(brokers, "compaction keeps overtaking the backup");
    if (!talk_try_metadata(&brokers->talk))
        return brokers_later(brokers, "%s", brokers->talk.problem);
    if (capture_fingerprint(brokers) != fingerprint)
        return brokers_later(
            brokers,
            "topics or group coordinators keep changing; --exclude-topic leaves out short-lived topics");
    return COPY_OK;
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
    return true;
}

/* Each restore point begins with what the archive has, so a failure leaves nothing to undo. */
bool backup_add_point(struct backup *backup, enum backup_kind kind)
{
    copy_begin_progress(backup->archive->job, &backup->copier.progress);
    backup->copier.offsets_done = 0;
    arena_free(&backup->arena);
    bool added =
        archive_destination_open(backup->archive, &backup->arena, &backup->state, &backup->to);
    if (kind == BACKUP_FULL) archive_destination_start_over(&backup->to);
    backup->from =
        (struct cluster_source){&backup->brokers, &backup->copier, &backup->state, &backup->arena,
                                .point_ms = kind == BACKUP_FULL ? 0 : backup->to.point_ms};
    added = added && copy_cluster(backup) &&
            archive_destination_add_point(&backup->to, backup->from.goal_ms);
    copy_hide_progress(backup->archive->job);
    backup->point_count += added;
    backup->was_idle = added && backup->copier.offsets_done == 0;
    archive_destination_close(&backup->to);
    return added;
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
