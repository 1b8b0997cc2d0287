/* set_aside.c - see set_aside.h. */
#include "copy/mirror/set_aside.h"

#include "base/sort.h"
#include "copy/archive/archive_destination.h"
#include "copy/archive/verify.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/cluster_source.h"
#include "copy/mirror/probe.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/mirror/standby/takeover.h"
#include "copy/mirror/tails.h"
#include "copy/restore/restore.h"
#include "copy/transactions.h"
#include "gen/delete_topics_request.h"
#include "gen/delete_topics_response.h"
#include "text/view_text.h"

struct set_aside {
    struct mirror *mirror;
    struct backup_state point;      /* The archive's latest restore point. */
    struct backup_state saved;      /* The local topics, as the archive has them. */
    struct backup_state successors; /* Of those that are recreated. */
    struct archive *archive;
    int64_t saved_ms; /* Wall clock. */
};

/* ---- saving ---------------------------------------------------------------------------------- */

static int compare_topics(const void *a, const void *b)
{
    return view_compare(((const struct mirror_topic *)a)->name,
                        ((const struct mirror_topic *)b)->name);
}

static void add_saved(struct set_aside *aside, const struct mirror_topic *diverged)
{
    const struct backup_topic *local = diverged->local;
    struct arena *arena = &aside->mirror->arena;
    struct backup_topic *topic = BACKUP_ADD(arena, aside->saved.topics);
    *topic = (struct backup_topic){local->name, local->id, local->replication_factor,
                                   .defaults = local->defaults, .target = local->name};
    backup_foreach (config, local->configs)
        if (!view_is(config->name, RESTORE_CONFIG)) *BACKUP_ADD(arena, topic->configs) = *config;
    for (uint32_t i = 0; i < local->partitions.count; i++) {
        struct backup_partition *partition = BACKUP_ADD(arena, topic->partitions);
        if (diverged->removal == REMOVAL_TRUNCATE)
            partition->source.floor = diverged->partitions[i].saved_start;
        cluster_source_new_generation(aside->mirror->job, &aside->saved, partition);
    }
}

static enum copy_result copy_to_archive(void *context)
{
    struct set_aside *aside = context;
    struct mirror *mirror = aside->mirror;
    struct cluster_source from = {&mirror->to, &mirror->copier, &aside->saved,
                                  .arena = &mirror->arena};
    if (!capture_has_same_ids(&mirror->to, &aside->saved))
        return brokers_later(&mirror->to, "a diverged topic has been deleted");
    enum copy_result result =
        brokers_set_restore_id(&mirror->to, &aside->saved, VIEW(RESTORE_DEMOTING_ID));
    if (result == COPY_OK)
        result = capture_group_offsets(&mirror->to, &mirror->arena, &aside->saved);
    if (result == COPY_OK) result = cluster_source_copy(&from);
    if (result == COPY_OK) result = takeover_check_records(mirror);
    if (result == COPY_OK) transactions_decide(&aside->saved, &mirror->arena);
    aside->saved_ms = from.goal_ms;
    return result;
}

/* Sets `*lacks` if the topic has been recreated or truncated since it was saved. A batch of the
 * same offset and leader epoch shows that a log has not. */
static enum copy_result check_earlier(struct mirror *mirror,
                                      const struct backup_topic *earlier,
                                      bool *lacks)
{
    const struct backup_topic *local = backup_find_topic(&mirror->local, earlier->name);
    *lacks = !uuid_equal(local->id, earlier->id);
    backup_foreach (partition, earlier->partitions) {
        struct probe probe = {.topic = earlier->name,
                              .partition = backup_index(earlier, partition)};
        if (*lacks || partition->start == partition->end) continue;
        const struct backup_partition *now = &local->partitions.items[probe.partition];
        *lacks = now->end < partition->end;
        if (*lacks || now->start >= partition->end) continue;
        enum copy_result result = probe_advance(&mirror->to, &probe, partition->end - 1);
        if (result != COPY_OK) return result;
        *lacks = probe.header.base_offset < partition->end &&
                 probe.header.leader_epoch != partition->last_epoch;
    }
    return COPY_OK;
}

/* The archive may have the only copy of a topic's earlier records. */
static enum copy_result check_earlier_topics(void *context)
{
    struct set_aside *aside = context;
    backup_foreach (topic, aside->point.topics) {
        bool lacks = false;
        if (backup_find_topic(&aside->saved, topic->name) == NULL) continue;
        enum copy_result result = check_earlier(aside->mirror, topic, &lacks);
        if (result != COPY_OK) return result;
        if (!lacks) continue;
        (void)copy_fail(
            aside->mirror->job,
            "%s holds an earlier topic \"%.*s\"; give --set-aside a new directory or prefix",
            aside->archive->location, VIEW_ARG(topic->name));
        return COPY_FAILED;
    }
    return COPY_OK;
}

/* Leaves out the topics that are saved again. False: the reason was printed. */
static bool read_earlier_topics(struct set_aside *aside)
{
    struct archive *archive = aside->archive;
    const struct archive_entry *latest = archive_point_at(archive, INT64_MAX);
    uint32_t count = 0;
    if (archive->lookup_failed) return false;
    if (latest == NULL) return true;
    if (archive_read_point(archive, latest, &aside->mirror->arena, &aside->point) != ARCHIVE_OK ||
        !brokers_retry(&aside->mirror->to, check_earlier_topics, aside))
        return false;
    backup_foreach (topic, aside->point.topics)
        if (backup_find_topic(&aside->saved, topic->name) == NULL)
            aside->point.topics.items[count++] = *topic;
    aside->point.topics.count = count;
    return true;
}

/* The new point also has the topics of earlier runs, so a restore finds them and a prune keeps
 * them. */
static bool add_point(struct set_aside *aside, struct archive_destination *to)
{
    backup_drop_foreign_offsets(&aside->point, &aside->mirror->arena);
    to->kept = &aside->point;
    return archive_destination_add_point(to, aside->saved_ms);
}

/* Chooses what to save, and refuses an archive that cannot take it. */
static int prepare(struct set_aside *aside, struct archive_destination *to)
{
    struct mirror *mirror = aside->mirror;
    struct archive *archive = aside->archive;
    struct view id = view_format(&mirror->arena, BACKUP_DIVERGED_PREFIX "%.*s",
                                 VIEW_ARG(mirror->local.cluster_id));
    if (to->sequence > 0 && !view_equal(aside->saved.cluster_id, id))
        return copy_fail(mirror->job,
                         "%s holds another backup; give --set-aside a new directory or prefix",
                         archive->location);
    archive_destination_start_over(to);
    aside->saved = (struct backup_state){id, .next_generation = aside->saved.next_generation};
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_DEMOTING && topic->removal != REMOVAL_ORDERED)
            add_saved(aside, topic);
    return aside->saved.topics.count == 0 || read_earlier_topics(aside) ? JOB_OK : JOB_FAILED;
}

static int save(struct set_aside *aside, struct archive_destination *to)
{
    struct mirror *mirror = aside->mirror;
    struct archive *archive = aside->archive;
    if (aside->saved.topics.count == 0) return JOB_OK;
    mirror->copier.destination = &to->base;
    const struct archive_entry *point =
        brokers_retry(&mirror->to, copy_to_archive, aside) && add_point(aside, to)
            ? archive_point(archive, to->sequence)
            : NULL;
    mirror->copier.destination = NULL;
    copy_hide_progress(mirror->job);
    if (point == NULL || !verify_from(archive, point))
        return copy_fail(
            mirror->job,
            "nothing was deleted; repeat the command (with a new archive if this one is damaged), or make the topics writable with `%s`",
            remedies_here(mirror, "mirror promote --without-source"));
    copy_print(mirror->job, "set aside and verified: topics %u, as restore point %lld of %s",
               aside->saved.topics.count, (long long)to->sequence, archive->location);
    return JOB_OK;
}

/* ---- replacing ------------------------------------------------------------------------------- */

static void add_successor(struct set_aside *aside, const struct mirror_topic *topic)
{
    struct arena *arena = &aside->mirror->arena;
    const struct backup_topic *saved = backup_find_topic(&aside->saved, topic->name);
    struct backup_topic *successor = BACKUP_ADD(arena, aside->successors.topics);
    *successor =
        (struct backup_topic){saved->name, .replication_factor = saved->replication_factor,
                              .partitions = topic->source->partitions, .target = saved->name,
                              .source_epoch = topic->source->source_epoch};
    backup_foreach (config, saved->configs)
        if (restore_config_applies(config)) *BACKUP_ADD(arena, successor->configs) = *config;
    backup_set(arena, &successor->configs, VIEW(RESTORE_CONFIG),
               backup_config(topic->source, RESTORE_CONFIG));
}

/* With a replica out of sync, the leader may have records above its high watermark. */
static enum copy_result check_unchanged(struct brokers *to,
                                        struct backup_topic *saved,
                                        const topic_metadata *metadata)
{
    struct backup_state one = {.topics.items = saved, .topics.count = 1};
    struct offset_rows rows;
    struct view id = VIEW_NULL;
    backup_foreach (partition, metadata->partitions)
        if (partition->isr_nodes.count < partition->replica_nodes.count)
            return brokers_later(
                to, "a replica of topic \"%.*s\" is not in sync; see `dohle cluster health`",
                VIEW_ARG(saved->name));
    enum copy_result result = mirror_list_offsets(to, &one, &rows);
    if (result == COPY_OK) result = brokers_read_restore_id(to, saved, &id);
    if (result != COPY_OK) return result;
    bool unchanged =
        view_is(id, RESTORE_DEMOTING_ID) && (uint32_t)metadata->partitions.count == rows.count;
    backup_foreach (row, rows)
        unchanged = unchanged && row->end == saved->partitions.items[row->partition].end;
    return unchanged ? COPY_OK
                     : brokers_later(to, "topic \"%.*s\" has changed since it was saved",
                                     VIEW_ARG(saved->name));
}

static enum copy_result delete_by_id(struct brokers *to, const struct backup_topic *topic)
{
    struct delete_topics_request_delete_topic_state wanted = {VIEW_NULL, .topic_id = topic->id};
    struct delete_topics_request request = {
        .topics.items = &wanted, .topics.count = 1, .timeout_ms = to->talk.timeout_ms / 10 * 9};
    const struct delete_topics_response *response =
        brokers_ask(to, -1, &wire_delete_topics_request, &request, 6);
    if (response == NULL || response->responses.count != 1) return COPY_RETRY;
    return brokers_check(to, response->responses.items->error_code,
                         response->responses.items->error_message, "delete topic \"%.*s\"",
                         VIEW_ARG(topic->name));
}

/* A running mirror, or a client, may have created the topic first. */
static enum copy_result check_successor(struct brokers *to, struct backup_topic *successor)
{
    struct backup_state one = {.topics.items = successor, .topics.count = 1};
    struct view id = VIEW_NULL;
    enum copy_result result = brokers_read_restore_id(to, successor, &id);
    if (result != COPY_OK) return result;
    if (view_equal(
            id, backup_config(successor, RESTORE_CONFIG))) /* This waits for the other brokers. */
        return brokers_set_restore_id(to, &one, backup_config(successor, RESTORE_CONFIG));
    (void)copy_fail(to->job,
                    "a client has created topic \"%.*s\" again; stop this cluster's applications",
                    VIEW_ARG(successor->name));
    return COPY_FAILED;
}

/* Sets `exists`. COPY_OK: the metadata has the successor. */
static enum copy_result replace_topic(struct mirror *mirror,
                                      struct backup_topic *saved,
                                      struct backup_topic *successor)
{
    struct brokers *to = &mirror->to;
    const topic_metadata *metadata = talk_find_topic(&to->talk, saved->name);
    enum copy_result result = COPY_OK;
    if (metadata != NULL && !uuid_equal(metadata->topic_id, saved->id))
        return check_successor(to, successor);
    if (metadata != NULL && !successor->exists) {
        result = check_unchanged(to, saved, metadata);
        if (result == COPY_OK) result = delete_by_id(to, saved);
    }
    if (result == COPY_OK && !successor->exists)
        result = restore_create_topic(to, &mirror->arena, successor);
    return result != COPY_OK ? result
                             : brokers_later(to, "the new topic \"%.*s\" is not listed yet",
                                             VIEW_ARG(successor->name));
}

static enum copy_result replace_topics(void *context)
{
    struct set_aside *aside = context;
    enum copy_result worst = COPY_OK;
    for (uint32_t i = 0; i < aside->successors.topics.count; i++) {
        struct backup_topic *successor = &aside->successors.topics.items[i];
        enum copy_result result = replace_topic(
            aside->mirror, backup_find_topic(&aside->saved, successor->name), successor);
        if (result == COPY_FAILED || (result == COPY_RETRY && !successor->exists)) return result;
        worst = copier_worse(worst, result);
    }
    return worst;
}

static enum copy_result remove_tails(void *context)
{
    struct set_aside *aside = context;
    return tails_remove(aside->mirror, &aside->saved);
}

int set_aside_topics(struct mirror *mirror, struct archive *archive, int (*begin)(struct mirror *))
{
    struct set_aside aside = {.mirror = mirror, .archive = archive};
    struct archive_destination to;
    sort_items(mirror->topics.items, mirror->topics.count, sizeof(struct mirror_topic),
               compare_topics);
    int code = archive_destination_open(archive, &mirror->arena, &aside.saved, &to)
                   ? prepare(&aside, &to)
                   : JOB_FAILED;
    if (code == JOB_OK) code = begin(mirror);
    if (code == JOB_OK) code = save(&aside, &to);
    archive_destination_close(&to);
    if (code != JOB_OK) return code;
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_DEMOTING && topic->removal == REMOVAL_RECREATE)
            add_successor(&aside, topic);
    if (!brokers_retry(&mirror->to, remove_tails, &aside) ||
        !brokers_retry(&mirror->to, replace_topics, &aside))
        return copy_fail(mirror->job,
                         "the demotion is not complete; the same command continues it");
    return JOB_OK;
}
