/* demote.c - see demote.h.
 *
 * Producers can write until a topic is read-only. So the records are checked for the plan, after
 * the confirmation, and after they were saved. */
#include "copy/mirror/demote.h"

#include "admin/tasks/topic_guard.h"
#include "copy/cluster/cluster_source.h"
#include "copy/mirror/own_state.h"
#include "copy/mirror/probe.h"
#include "copy/mirror/set_aside.h"
#include "copy/mirror/standby/leftovers.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/mirror/standby/stored_options.h"
#include "copy/mirror/standby/takeover.h"
#include "copy/mirror/tails.h"
#include "copy/restore/restore.h"
#include "core/protected_topics.h"
#include "core/replication/tail_order.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

/* Whether the source has all records of the local partition. */
static bool source_continues(const struct mirror_topic *topic, uint32_t index)
{
    if (index >= topic->source->partitions.count) return false;
    const struct backup_partition *source = &topic->source->partitions.items[index];
    const struct backup_partition *local = &topic->local->partitions.items[index];
    return source->stop == BACKUP_RUNNING &&
           (topic->partitions[index].equal_ms >= 0 ||
            (MAX(local->start, topic->partitions[index].common_end) == local->end &&
             local->end <= source->start));
}

int64_t demote_first_diverged(const struct mirror_topic *topic, uint32_t index)
{
    return source_continues(topic, index) ? topic->local->partitions.items[index].end
                                          : topic->partitions[index].common_end;
}

static void classify(const struct mirror *mirror, struct mirror_topic *topic)
{
    struct tail_order order;
    if (tail_order_parse(backup_config(topic->local, RESTORE_CONFIG), &order))
        topic->state = MIRROR_DEMOTING;
    for (uint32_t i = 0; i < topic->local->partitions.count; i++) {
        if (!source_continues(topic, i)) topic->state = MIRROR_DEMOTING;
        topic->partitions[i].checked_end = demote_first_diverged(topic, i);
    }
    backup_foreach (partition, topic->source->partitions) {
        int64_t equal_ms = topic->partitions[backup_index(topic->source, partition)].equal_ms;
        partition->since_ms =
            equal_ms < 0 ? copy_wall_ms(mirror->job) : MIN(equal_ms, copy_wall_ms(mirror->job));
    }
}

/* Sets `*found` if compaction has removed a record of the source after the local end. */
static enum copy_result find_gap(struct mirror *mirror,
                                 const struct backup_topic *topic,
                                 const struct backup_partition *partition,
                                 bool *found)
{
    struct probe probe = {.topic = topic->name, .partition = backup_index(topic, partition)};
    int64_t offset = partition->destination.position;
    *found = partition->start > offset;
    while (!*found && offset < partition->source.goal) {
        enum copy_result result = probe_advance(&mirror->from, &probe, offset);
        if (result != COPY_OK) return mirror_of_source(mirror, result);
        *found = probe.header.base_offset > offset ||
                 probe.header.record_count <= probe.header.last_offset_delta;
        offset = batch_last_offset(&probe.header) + 1;
    }
    return COPY_OK;
}

/* A mirror would stop at such a gap, because the copy could keep a key that the source has deleted.
 * So the topic is set aside, and copied whole. */
static enum copy_result check_tombstones(struct mirror *mirror, struct mirror_topic *topic)
{
    if (!backup_has_policy(topic->source, "compact")) return COPY_OK;
    backup_foreach (partition, topic->source->partitions) {
        int32_t index = backup_index(topic->source, partition);
        struct mirror_partition *known = &topic->partitions[index];
        if (known->equal_ms < 0 ||
            !cluster_source_outlived_tombstones(mirror->job, topic->source, partition->since_ms))
            continue;
        enum copy_result result =
            find_gap(mirror, topic->source, partition, &known->lacks_tombstones);
        if (result != COPY_OK) return result;
        if (known->lacks_tombstones) topic->state = MIRROR_DEMOTING;
    }
    return COPY_OK;
}

static bool can_demote(const struct mirror_topic *topic)
{
    if (topic->state == MIRROR_DEMOTING) return topic->source != NULL;
    return topic->state == MIRROR_CONFLICT && backup_config(topic->local, RESTORE_CONFIG).size == 0;
}

/* Only Dohle's controller knows the config. An empty value would change nothing. */
static enum copy_result check_destination(struct mirror *mirror, const struct mirror_topic *topic)
{
    struct incremental_alter_configs_request_alterable_config config = {
        VIEW(RESTORE_CONFIG), CONFIGS_SET, .value = VIEW_EMPTY};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        BROKERS_RESOURCE_TOPIC, topic->name, .configs.items = &config, .configs.count = 1};
    struct incremental_alter_configs_request request = {
        .resources.items = &resource, .resources.count = 1, .validate_only = true};
    const struct incremental_alter_configs_response *response =
        brokers_ask(&mirror->to, -1, &wire_incremental_alter_configs_request, &request, 1);
    if (response == NULL || response->responses.count != 1) return COPY_RETRY;
    if (response->responses.items->error_code != KAFKA_INVALID_CONFIG) return COPY_OK;
    (void)copy_fail(
        mirror->job,
        "nothing was demoted: -b names a cluster of Apache Kafka, which has no mirror topics");
    copy_hint(
        mirror->job,
        "to go back to Kafka, replace the nodes of the Dohle cluster in place; see docs/migration.md");
    return COPY_FAILED;
}

static int check_protection(struct mirror *mirror)
{
    struct view list = topic_guard_protected_topics(&mirror->to.talk);
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_DEMOTING && topic->removal == REMOVAL_RECREATE && !list.null &&
            protected_topics_include(list, topic->name))
            return copy_fail(
                mirror->job,
                "nothing was demoted: topic \"%.*s\" must be recreated, but " PROTECTED_TOPICS
                " lists it; run `dohle cluster set " PROTECTED_TOPICS
                "=LIST` without it, or use --exclude-topic",
                VIEW_ARG(topic->name));
    return JOB_OK;
}

struct plan {
    struct mirror *mirror;
    backup_pairs options; /* Of the source's mirror of this cluster. There are none if unknown. */
};

/* A topic that the earlier mirror has left out only shares its name with the source's. */
static bool is_selected(const struct plan *plan, const struct mirror_topic *topic)
{
    struct mirror *mirror = plan->mirror;
    if (topic->state == MIRROR_DEMOTING || mirror->named_topics.count > 0 ||
        selection_covers(&plan->options, topic->name) ||
        takeover_of_topic(mirror, topic->source).by == TAKEOVER_BY_SOURCE)
        return true;
    copy_warn(
        mirror->job,
        "the earlier mirror did not select topic \"%.*s\", so it stays writable here; --topic includes it",
        VIEW_ARG(topic->name));
    return false;
}

/* Compares the writable topics as if they were mirrors, and forgets the others. */
static enum copy_result compare(void *context)
{
    const struct plan *plan = context;
    struct mirror *mirror = plan->mirror;
    enum copy_result result = mirror_survey(mirror);
    if (result != COPY_OK) return result;
    uint32_t kept = 0;
    backup_foreach (topic, mirror->topics)
        if (can_demote(topic) && is_selected(plan, topic)) mirror->topics.items[kept++] = *topic;
    mirror->topics.count = kept;
    if (kept > 0) result = check_destination(mirror, mirror->topics.items);
    if (result == COPY_OK) result = takeover_check_demotion(mirror);
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics) {
        topic->state = MIRROR_FOLLOWING;
        topic->source->partitions.count =
            MIN(topic->source->partitions.count, topic->local->partitions.count);
        memset(topic->partitions, 0, topic->local->partitions.count * sizeof(*topic->partitions));
    }
    result = mirror_compare(mirror);
    mirror_take_reverse_checkpoints(mirror);
    if (result == COPY_OK && kept > 0) result = leftovers_mark_groups(mirror);
    if (result == COPY_OK) result = mirror_find_common(mirror);
    backup_foreach (topic, mirror->topics) {
        if (result != COPY_OK) return result;
        classify(mirror, topic);
        own_state_decide(mirror, topic, &plan->options);
        result = check_tombstones(mirror, topic);
        if (result == COPY_OK && topic->state == MIRROR_DEMOTING)
            result = tails_plan(mirror, topic);
    }
    return result == COPY_OK ? takeover_check_stopped(mirror) : result;
}

static enum copy_result demote(void *context)
{
    struct mirror *mirror = context;
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0; i < topic->local->partitions.count; i++)
            topic->partitions[i].stored.end = -1; /* Replaces that of an earlier mirror. */
    enum copy_result result = mirror_write_checkpoints(mirror);
    backup_foreach (topic, mirror->topics) {
        struct backup_state one = {.topics.items = topic->local, .topics.count = 1};
        if (result == COPY_OK && topic->state == MIRROR_FOLLOWING)
            result = brokers_set_restore_id(&mirror->to, &one,
                                            backup_config(topic->source, RESTORE_CONFIG));
    }
    return result;
}

static void warn_about_own_topics(const struct mirror *mirror)
{
    backup_foreach (local, mirror->local.topics) {
        bool is_own = backup_config(local, RESTORE_CONFIG).size == 0;
        backup_foreach (source, mirror->source.topics)
            is_own = is_own && !view_equal(source->target, local->name);
        if (is_own)
            copy_warn(mirror->job,
                      "the source does not list topic \"%.*s\", so it stays writable here",
                      VIEW_ARG(local->name));
    }
}

int demote_plan(struct mirror *mirror)
{
    struct copy_job *job = mirror->job;
    struct plan plan = {.mirror = mirror};
    mirror->operation = MIRROR_DEMOTE;
    if (!brokers_retry(&mirror->to, restore_check_administrator, &mirror->to) ||
        stored_options_reverse(mirror, &plan.options) != JOB_OK ||
        !brokers_retry(&mirror->to, compare, &plan))
        return JOB_FAILED;
    const char *unmatched = selection_unmatched_topic(job, &mirror->source);
    if (unmatched != NULL)
        return copy_fail(job, "--topic %s matches no topic of the source", unmatched);
    if (mirror->topics.count == 0) {
        (void)copy_fail(job, "no topic is writable in both clusters; see `%s`",
                        remedies_mirror(mirror, REMEDY_FORWARD, "status"));
        copy_hint(job, "after an interrupted demotion, `dohle mirror run` copies what is missing");
        if (!takeover_is_mirrored_by_source(mirror))
            copy_hint(job, "to start it, run `%s`", remedies_run(mirror));
        return JOB_FAILED;
    }
    warn_about_own_topics(mirror);
    stored_options_for_way_back(mirror, &plan.options);
    return JOB_OK;
}

int demote_check(struct mirror *mirror)
{
    return brokers_retry(&mirror->to, takeover_check_records, mirror) ? JOB_OK : JOB_FAILED;
}

static int begin(struct mirror *mirror)
{
    if (brokers_retry(&mirror->to, demote, mirror)) return JOB_OK;
    return copy_fail(mirror->job, "the demotion is not complete; the same command continues it");
}

int demote_execute(struct mirror *mirror, struct archive *archive)
{
    backup_foreach (topic, mirror->topics)
        assert(topic->state == MIRROR_FOLLOWING || archive != NULL);
    if ((archive != NULL && check_protection(mirror) != JOB_OK) || demote_check(mirror) != JOB_OK)
        return JOB_FAILED;
    return archive == NULL ? begin(mirror) : set_aside_topics(mirror, archive, begin);
}
