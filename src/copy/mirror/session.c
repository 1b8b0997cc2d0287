/* session.c - the connections to both clusters. See mirror.h. */
#include "base/copy_ranges.h"
#include "copy/cluster/capabilities.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/restore/restore.h"

static int check_destination(struct mirror *mirror)
{
    if (!capabilities_is_kafka(&mirror->to)) return JOB_OK;
    (void)copy_fail(
        mirror->job,
        "%s is not a Dohle cluster, so it can neither have mirror topics nor be demoted; a mirror cannot copy back to Apache Kafka",
        mirror->to.talk.config.bootstrap);
    if (mirror->job->options.from != NULL)
        copy_hint(mirror->job, "to copy from that cluster instead, run `%s`",
                  remedies_mirror(mirror, REMEDY_BACKWARD, "run"));
    return JOB_FAILED;
}

int mirror_open(struct copy_job *job, struct mirror *out)
{
    *out = (struct mirror){.job = job, .named_topics = job->options.topic};
    arena_init(&out->arena, job->mem, 0);
    arena_init(&out->groups.arena, job->mem, 0);
    arena_init(&out->groups.read.arena, job->mem, 0);
    copier_init(job, &out->copier);
    int code = rename_check(job);
    if (code == JOB_OK) code = brokers_open(job, BROKERS_DESTINATION, &out->to);
    if (code == JOB_OK) code = check_destination(out);
    if (code != JOB_OK || job->options.from == NULL) return code;
    code = brokers_open(job, BROKERS_SOURCE, &out->from);
    out->from.skips_denied = true;
    if (code == JOB_OK) streams_open(&out->from, &out->to, &out->copier, &out->streams);
    return code;
}

void mirror_close(struct mirror *mirror)
{
    streams_close(&mirror->streams);
    brokers_close(&mirror->from);
    brokers_close(&mirror->to);
    arena_free(&mirror->arena);
    arena_free(&mirror->groups.arena);
    arena_free(&mirror->groups.read.arena);
}

int mirror_prepare_copy(struct mirror *mirror)
{
    if (mirror_check_access_options(mirror->job) != JOB_OK ||
        restore_configure_topic(mirror->job, &mirror->arena, &(struct backup_topic){0}) != JOB_OK)
        return JOB_INVALID;
    return brokers_retry(&mirror->to, restore_check_administrator, &mirror->to) ? JOB_OK
                                                                                : JOB_FAILED;
}

int32_t mirror_range_of(const struct brokers *brokers, struct view topic)
{
    const partition_metadata *metadata = talk_find_partition(&brokers->talk, topic, 0);
    return metadata == NULL ? 0 : copy_range_of(metadata->leader_epoch);
}

enum copy_result mirror_list_offsets(struct brokers *brokers,
                                     const struct backup_state *state,
                                     struct offset_rows *out)
{
    *out = brokers_rows(brokers, state);
    brokers_list_offsets(brokers, out, OFFSETS_START);
    brokers_list_offsets(brokers, out, OFFSETS_END);
    return brokers_check_rows(brokers, out);
}

enum copy_result mirror_of_source(struct mirror *mirror, enum copy_result result)
{
    return result == COPY_RETRY
               ? brokers_later(&mirror->to, "source cluster: %s", mirror->from.problem)
               : result;
}

enum copy_result mirror_renew_source(struct mirror *mirror)
{
    return mirror_of_source(mirror, brokers_renew(&mirror->from) ? COPY_OK : COPY_RETRY);
}
