/* restore.c - copies from an archive to a running cluster. See restore.h. */
#include "copy/restore/restore.h"

#include "copy/cluster/cluster_destination.h"
#include "copy/restore/restore_inside.h"

static enum copy_result copy_records(void *context)
{
    struct restore *restore = context;
    struct cluster_destination to;
    enum copy_result result = cluster_destination_open(&restore->brokers, &restore->state, &to);
    if (result == COPY_OK) result = restore_copy_intact(restore, &to.base);
    if (result == COPY_OK) result = cluster_destination_finish(&to, restore->time_ms);
    cluster_destination_close(&to);
    copy_hide_progress(restore->job);
    return result;
}

int restore_open(struct archive *archive, struct restore_choice choice, struct restore *out)
{
    static enum copy_result (*const checks[])(void *) = {restore_check_access, restore_check_topics,
                                                         restore_check_groups, restore_check_room};
    *out = (struct restore){.job = archive->job, .choice = choice, .from.archive = archive};
    out->from.state = &out->state;
    arena_init(&out->arena, out->job->mem, 0);
    copier_init(out->job, &out->copier);
    int code = restore_plan(out);
    if (code == JOB_OK) code = brokers_open(out->job, BROKERS_DESTINATION, &out->brokers);
    if (code == JOB_OK && choice.scope != RESTORE_EVERYTHING)
        return brokers_retry(&out->brokers, restore_check_offsets, out) ? JOB_OK : JOB_FAILED;
    for (size_t i = 0; i < ARRAY_SIZE(checks) && code == JOB_OK; i++)
        if (!brokers_retry(&out->brokers, checks[i], out)) code = JOB_FAILED;
    return code == JOB_OK && !restore_check_retention(out) ? JOB_FAILED : code;
}

static bool has_read_only_topics(const struct restore *restore)
{
    backup_foreach (topic, restore->state.topics)
        if (topic->exists || restore_adoption_of(restore, topic)->state == ADOPTION_LOCKED)
            return true;
    return false;
}

static int execute_offsets(struct restore *restore)
{
    if (brokers_retry(&restore->brokers, restore_offsets, restore)) return JOB_OK;
    return copy_fail(restore->job,
                     "the restore is not complete; to resume it, repeat the command with %s",
                     restore->option);
}

int restore_execute(struct restore *restore)
{
    /* Each broker applies the metadata in order, so it has the ACLs of a topic that it knows. */
    static enum copy_result (*const steps[])(void *) = {
        restore_protect_topics, restore_acls,   restore_create_topics,   restore_await_topics,
        restore_check_room,     copy_records,   restore_check_followers, restore_compare,
        restore_groups,         restore_quotas, restore_open_topics};
    if (restore->choice.scope != RESTORE_EVERYTHING) return execute_offsets(restore);
    copy_begin_progress(restore->job, &restore->copier.progress);
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        if (brokers_retry(&restore->brokers, steps[i], restore)) continue;
        if (steps[i] == copy_records) restore_explain_room(restore);
        return copy_fail(
            restore->job,
            "the restore is not complete%s; to resume it, repeat the command with %s%s",
            has_read_only_topics(restore) ? ", and its topics refuse producers" : "",
            restore->option, restore->choice.accepts_loss ? " --accept-loss" : "");
    }
    return JOB_OK;
}

void restore_close(struct restore *restore)
{
    brokers_close(&restore->brokers);
    arena_free(&restore->arena);
}
