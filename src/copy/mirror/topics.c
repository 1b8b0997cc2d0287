/* topics.c - pairs the topics of both clusters, and follows the source's partitions and configs. */
#include "admin/zookeeper_mode.h"
#include "base/uuid.h"
#include "copy/cluster/capture.h"
#include "copy/mirror/differences.h"
#include "copy/mirror/own_state.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/mirror/standby/stored_options.h"
#include "copy/mirror/standby/takeover.h"
#include "copy/restore/restore.h"
#include "text/view_text.h"

static enum mirror_state state_of(const struct backup_topic *source,
                                  const struct backup_topic *local)
{
    if (local == NULL) return source == NULL ? MIRROR_CHAINED : MIRROR_NEW;
    struct view id = backup_config(local, RESTORE_CONFIG);
    struct view rest = id;
    if (!view_skip(&rest, RESTORE_MIRROR_PREFIX)) return MIRROR_CONFLICT;
    if (view_is(id, RESTORE_PROMOTING_ID)) return MIRROR_PROMOTING;
    if (view_is(view_until(&rest, '/'), "demoting")) return MIRROR_DEMOTING;
    if (source == NULL) return MIRROR_NO_SOURCE;
    if (!view_equal(id, backup_config(source, RESTORE_CONFIG))) return MIRROR_RECREATED;
    return local->partitions.count < source->partitions.count ? MIRROR_NEW : MIRROR_FOLLOWING;
}

struct view mirror_source_of(const struct backup_topic *topic)
{
    struct view id = backup_config(topic, RESTORE_CONFIG);
    if (!view_skip(&id, RESTORE_MIRROR_PREFIX)) return VIEW_EMPTY;
    struct view cluster = view_until(&id, '/');
    return id.null || view_is(cluster, "demoting") ? VIEW_EMPTY : cluster;
}

bool mirror_is_of_source(const struct mirror *mirror, const struct mirror_topic *topic)
{
    struct view cluster = mirror_source_of(topic->local);
    return cluster.size > 0 && view_equal(cluster, mirror->source.cluster_id);
}

/* A source without ids is identified by its name, unless the copy has the same one. */
static struct view restore_id_of(struct mirror *mirror,
                                 const struct backup_topic *source,
                                 bool is_renamed)
{
    char id[UUID_BASE64_BYTES + 1] = "";
    uuid_to_base64(source->id, id);
    struct view topic = is_renamed && uuid_is_zero(source->id)
                            ? view_format(&mirror->arena, "name:%.*s", VIEW_ARG(source->name))
                            : view_of_string(id);
    return view_format(&mirror->arena, RESTORE_MIRROR_PREFIX "%.*s/%.*s",
                       VIEW_ARG(mirror->source.cluster_id), VIEW_ARG(topic));
}

static void add_topic(struct mirror *mirror, struct view name, struct backup_topic *source)
{
    struct arena *arena = &mirror->arena;
    struct mirror_topic topic = {name, .source = source,
                                 .local = backup_find_topic(&mirror->local, name)};
    if (topic.source != NULL && backup_config(topic.source, RESTORE_CONFIG).size > 0)
        topic.source = NULL;
    if (topic.source != NULL) {
        struct view id = restore_id_of(mirror, topic.source, !view_equal(name, topic.source->name));
        struct view stored = topic.local == NULL ? VIEW_EMPTY : own_state_source_id(topic.local);
        /* Release 0.6.0 stores no name. */
        if (stored.size > 0 && (view_equal(stored, id) ||
                                view_equal(stored, restore_id_of(mirror, topic.source, false))))
            id = backup_config(topic.local, RESTORE_CONFIG);
        backup_set(arena, &topic.source->configs, VIEW(RESTORE_CONFIG), id);
        if (arena->failed) backup_out_of_memory();
    }
    topic.state = state_of(topic.source, topic.local);
    if (topic.state == MIRROR_NO_SOURCE && source != NULL && mirror_is_of_source(mirror, &topic))
        topic.state = MIRROR_CHAINED;
    if (source != NULL && source->problem != NULL &&
        (topic.state == MIRROR_NEW || topic.state == MIRROR_FOLLOWING))
        topic.state = MIRROR_HIDDEN;
    if (topic.state == MIRROR_NEW && topic.local != NULL)
        topic.missing_partitions = topic.source->partitions.count - topic.local->partitions.count;
    mirror->promoted_count +=
        source != NULL && (topic.state == MIRROR_CONFLICT || topic.state == MIRROR_PROMOTING);
    if (topic.state == MIRROR_CONFLICT && topic.source == NULL) return;
    if (topic.local != NULL) BACKUP_ARRAY(arena, topic.partitions, topic.local->partitions.count);
    *BACKUP_ADD(arena, mirror->topics) = topic;
}

static void forget_survey(struct mirror *mirror)
{
    arena_free(&mirror->arena);
    mirror->source = mirror->local = mirror->copy = (struct backup_state){0};
    mirror->checkpoints = mirror->reverse = (struct mirror_checkpoints){0};
    mirror->leftovers = (struct leftovers){0};
    mirror->surveyed_ms = copy_wall_ms(mirror->job);
    mirror->synced_ms = 0;
    mirror->promoted_count = 0;
    mirror->has_deleted_acls = false;
    memset(&mirror->topics, 0, sizeof(mirror->topics));
}

static bool pair_topics(struct mirror *mirror)
{
    bool *paired = backup_get(&mirror->arena, mirror->local.topics.count * sizeof(*paired));
    backup_foreach (topic, mirror->source.topics) {
        const topic_metadata *same = talk_find_topic(&mirror->to.talk, topic->name);
        const struct backup_topic *local = backup_find_topic(&mirror->local, topic->target);
        if (same != NULL && !uuid_is_zero(topic->id) && uuid_equal(same->topic_id, topic->id)) {
            (void)copy_fail(
                mirror->job,
                "--from and --bootstrap name the same cluster, or copies of one cluster's files");
            return false;
        }
        if (local != NULL) paired[local - mirror->local.topics.items] = true;
        add_topic(mirror, topic->target, topic);
    }
    backup_foreach (topic, mirror->local.topics)
        if (!paired[topic - mirror->local.topics.items]) add_topic(mirror, topic->name, NULL);
    return true;
}

/* The source's topic of a copy that was made with another --rename, or NULL. */
static struct mirror_topic *find_original(const struct mirror *mirror,
                                          const struct mirror_topic *copy)
{
    if (copy->state != MIRROR_NO_SOURCE) return NULL;
    struct view id = own_state_source_id(copy->local);
    struct view name = id;
    (void)view_until(&name, ':');
    backup_foreach (topic, mirror->topics)
        if (topic->source != NULL &&
            (uuid_is_zero(topic->source->id)
                 ? view_equal(name, topic->source->name) && mirror_is_of_source(mirror, copy)
                 : view_equal(id, own_state_source_id(topic->source))))
            return topic;
    return NULL;
}

/* Such a copy must not be taken for that of a deleted topic. Beside a mirror with the right name it
 * belongs to another command, such as a drill. Otherwise the option was probably forgotten. */
static void sort_out_renamed(struct mirror *mirror)
{
    for (uint32_t i = mirror->topics.count; i-- > 0;) {
        struct mirror_topic *copy = &mirror->topics.items[i];
        struct mirror_topic *original = find_original(mirror, copy);
        if (original == NULL) continue;
        if (original->local != NULL && mirror_is_of_source(mirror, original)) {
            memmove(copy, copy + 1, (--mirror->topics.count - i) * sizeof(*copy));
            continue;
        }
        original->state = MIRROR_HIDDEN;
        original->local = NULL;
        original->source->problem = view_string(view_format(
            &mirror->arena, "it is already mirrored as \"%.*s\"; give the same --rename as before",
            VIEW_ARG(copy->name)));
    }
}

static bool has_same_source(struct mirror *mirror)
{
    struct view id = mirror->source.cluster_id;
    if (id.size == 0) return true;
    if (mirror->source_id.size == 0) mirror->source_id = backup_copy(&mirror->job->arena, id);
    if (view_equal(mirror->source_id, id)) return true;
    (void)copy_fail(mirror->job,
                    "%s is now another cluster; to mirror that one, start `dohle mirror run` again",
                    mirror->job->options.from);
    return false;
}

static enum copy_result find_hidden(struct mirror *mirror)
{
    struct backup_state unlisted = {0};
    if (mirror->job->options.from == NULL) return COPY_OK;
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_NO_SOURCE || !mirror_is_of_source(mirror, topic)) continue;
        struct view name = rename_source(mirror->job, topic->name, &mirror->arena);
        *BACKUP_ADD(&mirror->arena, unlisted.topics) =
            (struct backup_topic){name, .target = topic->name};
    }
    enum copy_result result = capture_keep_hidden(&mirror->from, &unlisted);
    backup_foreach (hidden, unlisted.topics)
        backup_foreach (topic, mirror->topics)
            if (view_equal(topic->name, hidden->target)) topic->state = MIRROR_HIDDEN;
    return mirror_of_source(mirror, result);
}

/* Without the source, the checkpoints have its last known leader epochs. */
static void note_source_epoch(struct mirror *mirror, const struct mirror_topic *topic)
{
    int32_t epoch = 0;
    for (uint32_t i = 0; topic->local != NULL && i < topic->local->partitions.count; i++)
        epoch = MAX(epoch, (int32_t)topic->partitions[i].stored.leader_epoch);
    if (topic->source != NULL) {
        const topic_metadata *metadata = talk_find_topic(&mirror->from.talk, topic->source->name);
        for (int32_t i = 0; metadata != NULL && i < metadata->partitions.count; i++)
            epoch = MAX(epoch, metadata->partitions.items[i].leader_epoch);
        topic->source->source_epoch = epoch;
    }
    if (topic->local != NULL) topic->local->source_epoch = epoch;
}

/* Whether the source may have a promotion that concerns a writable topic here. A cluster without
 * copies is not asked, because that would create its offsets topic. */
static bool needs_reverse(const struct mirror *mirror)
{
    bool has_writable = false;
    bool had_copy = false;
    backup_foreach (topic, mirror->local.topics)
        has_writable |= mirror_source_of(topic).size == 0;
    backup_foreach (topic, mirror->source.topics)
        had_copy |= has_writable && mirror_range_of(&mirror->from, topic->name) > 0;
    return mirror->operation == MIRROR_DEMOTE || (had_copy && mirror->operation != MIRROR_DRY_RUN);
}

/* A topic never loses a partition. One that was only added to the copy has no records. The
 * stored condition outlasts the checkpoints, which expire. */
static bool has_lost_partitions(const struct mirror_topic *topic)
{
    for (uint32_t i = topic->source->partitions.count; i < topic->local->partitions.count; i++)
        if (topic->partitions[i].stored.end > 0 || topic->stored.condition == CONDITION_RECREATED)
            return true;
    return false;
}

enum copy_result mirror_survey(struct mirror *mirror)
{
    forget_survey(mirror);
    enum copy_result result = capture_all_topics(&mirror->to, &mirror->arena, &mirror->local);
    if (result == COPY_OK && mirror->job->options.from != NULL) {
        result = mirror_renew_source(mirror);
        if (result == COPY_OK)
            result = mirror_of_source(
                mirror, capture_all_topics(&mirror->from, &mirror->arena, &mirror->source));
    }
    if (result != COPY_OK) return result;
    if (!has_same_source(mirror) ||
        rename_apply(mirror->job, &mirror->arena, &mirror->source) != JOB_OK ||
        !pair_topics(mirror))
        return COPY_FAILED;
    sort_out_renamed(mirror);
    result = find_hidden(mirror);
    bool may_read = mirror->operation != MIRROR_DRY_RUN ||
                    talk_find_topic(&mirror->to.talk, VIEW("__consumer_offsets")) != NULL;
    if (result == COPY_OK && mirror->topics.count > 0 && may_read)
        result = mirror_read_checkpoints(mirror);
    if (result == COPY_OK && needs_reverse(mirror)) {
        result = mirror_of_source(
            mirror, mirror_peek_checkpoints(&mirror->from, &mirror->arena, &mirror->reverse));
        if (mirror->operation == MIRROR_RUN)
            result = COPY_OK; /* The records must not wait for it. */
    }
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics) {
        if (mirror_lacks_id(topic) && has_lost_partitions(topic)) topic->state = MIRROR_RECREATED;
        note_source_epoch(mirror, topic);
        differences_begin(mirror, topic);
    }
    return COPY_OK;
}

/* The source's topic with the options applied. Only a new one warns of configs that are left out.
 */
static struct backup_topic wanted_topic(struct mirror *mirror, const struct mirror_topic *topic)
{
    struct backup_topic wanted = *topic->source;
    wanted.configs = (backup_pairs){0};
    backup_foreach (config, topic->source->configs)
        if ((topic->local == NULL && mirror->operation != MIRROR_DRY_RUN) ||
            restore_config_applies(config))
            *BACKUP_ADD(&mirror->arena, wanted.configs) = *config;
    int code = restore_configure_topic(mirror->job, &mirror->arena, &wanted);
    assert(code == JOB_OK); /* mirror_prepare_copy() has checked the options. */
    return wanted;
}

static enum copy_result await_partitions(struct mirror *mirror, const struct mirror_topic *topic)
{
    return brokers_later(&mirror->to, "topic \"%.*s\" does not have all its partitions yet",
                         VIEW_ARG(topic->name));
}

static enum copy_result update_configs(struct mirror *mirror, struct mirror_topic *topic);

/* A record may arrive until the topic is read-only, and the source's retention would delete it. So
 * the topic first gets an id that no mirror follows, and keeps it unless it is still empty. */
static enum copy_result adopt(struct mirror *mirror, struct mirror_topic *topic)
{
    struct view id = backup_config(topic->source, RESTORE_CONFIG);
    struct backup_state one = {.topics.items = topic->local, .topics.count = 1};
    struct offset_rows rows = {0};
    enum copy_result result = brokers_set_restore_id(&mirror->to, &one, VIEW(RESTORE_DEMOTING_ID));
    if (result == COPY_OK) result = mirror_list_offsets(&mirror->to, &one, &rows);
    if (result != COPY_OK) return result;
    backup_foreach (row, rows) {
        if (row->end == 0) continue;
        copy_warn(
            mirror->job,
            "topic \"%.*s\" got records while it became read-only; to make it writable again, run `%s`",
            VIEW_ARG(topic->name),
            remedies_here(mirror, "mirror promote --without-source --topic %.*s",
                          VIEW_ARG(topic->name)));
        return COPY_OK;
    }
    result = brokers_set_restore_id(&mirror->to, &one, id);
    if (result != COPY_OK) return result;
    copy_warn(
        mirror->job,
        "topic \"%.*s\" was empty here, and is now a read-only mirror; it keeps its replication factor",
        VIEW_ARG(topic->name));
    backup_set(&mirror->arena, &topic->local->configs, VIEW(RESTORE_CONFIG), id);
    return update_configs(mirror, topic);
}

static enum copy_result create_topic(struct mirror *mirror, struct mirror_topic *topic)
{
    if (topic->local != NULL) return adopt(mirror, topic);
    struct backup_topic wanted = wanted_topic(mirror, topic);
    return restore_create_topic(&mirror->to, &mirror->arena, &wanted);
}

enum copy_result mirror_validate_topic(struct mirror *mirror, struct mirror_topic *topic)
{
    assert(mirror->to.only_validates);
    if (topic->local != NULL) {
        backup_set(&mirror->arena, &topic->local->configs, VIEW(RESTORE_CONFIG),
                   backup_config(topic->source, RESTORE_CONFIG));
        return update_configs(mirror, topic);
    }
    struct backup_topic wanted = wanted_topic(mirror, topic);
    return restore_validate_topic(&mirror->to, &mirror->arena, &wanted);
}

enum copy_result mirror_create_topics(struct mirror *mirror)
{
    enum copy_result worst = COPY_OK;
    bool is_forgotten =
        mirror_is_forgotten(mirror) && takeover_of_cluster(mirror).by == TAKEOVER_BY_LOCAL;
    backup_foreach (topic, mirror->topics) {
        if (topic->state != MIRROR_NEW || topic->obstacle == CONDITION_NO_ACLS) continue;
        if (is_forgotten && topic->local == NULL) {
            topic->state = MIRROR_HIDDEN;
            topic->source->problem =
                "this cluster has taken over, and may have deleted it; to copy it anyway, name it with --topic";
            continue;
        }
        enum copy_result result = create_topic(mirror, topic);
        if (result == COPY_FAILED) {
            topic->obstacle = CONDITION_REFUSED;
            topic->state = MIRROR_HIDDEN;
            topic->source->problem =
                "this cluster has refused to create it; see the error above, and change the topic in the source, or use --exclude-topic";
            continue;
        }
        if (result == COPY_RETRY) return result; /* Each would wait as long. */
        worst = await_partitions(mirror, topic);
    }
    return worst;
}

void mirror_follow_existing(struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics) {
        if (topic->missing_partitions == 0) continue;
        topic->state = MIRROR_FOLLOWING;
        topic->source->partitions.count = topic->local->partitions.count;
    }
}

/* --topic-config also overrides the configs that a demoted topic has kept. */
static bool overrides(const struct copy_job *job, struct view name)
{
    backup_foreach (text, job->options.topic_config) {
        struct view rest = view_of_string(*text);
        if (view_equal(view_until(&rest, '='), name)) return true;
    }
    return false;
}

static bool keeps_config(const struct mirror *mirror,
                         const struct mirror_topic *topic,
                         struct view name)
{
    return !overrides(mirror->job, name) && own_state_keeps_config(topic, name);
}

backup_pairs mirror_config_changes(struct mirror *mirror, const struct mirror_topic *topic)
{
    struct backup_topic wanted = wanted_topic(mirror, topic);
    backup_pairs changes = {0};
    backup_foreach (config, wanted.defaults)
        if (!config->value.null && backup_value(&wanted.configs, config->name).null)
            *BACKUP_ADD(&mirror->arena, wanted.configs) = *config;
    backup_foreach (config, wanted.configs)
        if (!view_equal(config->value, backup_config(topic->local, view_string(config->name))) ||
            backup_config(topic->local, view_string(config->name)).null)
            *BACKUP_ADD(&mirror->arena, changes) = *config;
    backup_foreach (config, topic->local->configs)
        if (restore_config_applies(config) && backup_value(&wanted.configs, config->name).null)
            backup_set(&mirror->arena, &changes, config->name, VIEW_NULL);
    uint32_t count = 0;
    backup_foreach (change, changes)
        if (!keeps_config(mirror, topic, change->name)) changes.items[count++] = *change;
    changes.count = count;
    return changes;
}

static int64_t configs_hash_of(const struct backup_topic *source)
{
    const backup_pairs *lists[] = {&source->configs, &source->defaults};
    uint64_t hash = 0;
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        backup_foreach (config, *lists[i])
            if (!config->value.null && !view_is(config->name, RESTORE_CONFIG))
                hash += map_hash(map_hash(0, config->name), config->value);
    return (int64_t)(hash & INT64_MAX) | 1;
}

/* A command inherits only the --topic-config on which all mirrors of its source agree. */
static bool knows_overrides(struct mirror *mirror, const struct mirror_topic *topic)
{
    backup_pairs options = stored_options_decode(
        &mirror->arena,
        mirror_checkpoints_report(&mirror->checkpoints, topic->stored.mirror_id).options);
    backup_foreach (option, options) {
        struct view value = option->value;
        if (view_is(option->name, "topic-config") &&
            !overrides(mirror->job, view_until(&value, '=')))
            return false;
    }
    return true;
}

/* A topic that no mirror has followed yet was just demoted. Earlier releases store no hash. */
static bool has_outdated_configs(struct mirror *mirror, const struct mirror_topic *topic)
{
    if ((topic->stored.differences & 1U << DIFFERENCE_CONFIGS) != 0) return false;
    if (topic->configs_hash == 0)
        return topic->stored.mirror_id == 0 && mirror_synced_ms(topic) == 0 &&
               mirror_range_of(&mirror->from, topic->source->name) > 0;
    return mirror->options.size > 0 && topic->configs_hash != configs_hash_of(topic->source) &&
           knows_overrides(mirror, topic);
}

void mirror_warn_about_configs(struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics) {
        if (topic->local == NULL ||
            (topic->state != MIRROR_FOLLOWING && topic->state != MIRROR_NEW))
            continue;
        if (topic->local->partitions.count > topic->source->partitions.count)
            copy_warn(
                mirror->job,
                "topic \"%.*s\" has more partitions than in the source, so new records of a key may go to another one",
                VIEW_ARG(topic->name));
        backup_pairs changes = mirror_config_changes(mirror, topic);
        backup_foreach (change, changes)
            if (has_outdated_configs(mirror, topic))
                copy_warn(mirror->job, "topic \"%.*s\" gets the source's new value of %.*s",
                          VIEW_ARG(topic->name), VIEW_ARG(change->name));
            else
                copy_warn(
                    mirror->job,
                    "topic \"%.*s\" keeps its own value of %.*s; to update it, first run `%s --once`",
                    VIEW_ARG(topic->name), VIEW_ARG(change->name), remedies_run(mirror));
    }
}

/* One refused config must not make the copy delete records that the source keeps. */
static enum copy_result raise_retention(struct mirror *mirror,
                                        const struct mirror_topic *topic,
                                        const backup_pairs *changes)
{
    backup_pairs longer = {0};
    backup_foreach (change, *changes)
        if (!change->value.null && differences_raises_retention(topic->local, *change))
            *BACKUP_ADD(&mirror->arena, longer) = *change;
    if (longer.count == 0 || longer.count == changes->count) return COPY_OK;
    return brokers_alter(&mirror->to, topic->local, 1, &longer);
}

static enum copy_result update_configs(struct mirror *mirror, struct mirror_topic *topic)
{
    backup_pairs changes = mirror_config_changes(mirror, topic);
    enum copy_result result =
        changes.count == 0 ? COPY_OK : brokers_alter(&mirror->to, topic->local, 1, &changes);
    if (result == COPY_RETRY) return result;
    differences_set(topic, DIFFERENCE_CONFIGS, result == COPY_FAILED);
    if (result == COPY_OK) topic->configs_hash = configs_hash_of(topic->source);
    return result == COPY_OK ? result
                             : copier_worse(result, raise_retention(mirror, topic, &changes));
}

/* DescribeConfigs takes a name, so only a later Metadata response shows whose configs it gave. */
static enum copy_result reload_before_changes(struct mirror *mirror)
{
    bool has_changes = false;
    backup_foreach (topic, mirror->topics)
        has_changes = has_changes || (topic->state == MIRROR_FOLLOWING &&
                                      mirror_config_changes(mirror, topic).count > 0);
    if (!has_changes || talk_try_metadata(&mirror->from.talk)) return COPY_OK;
    return brokers_later(&mirror->to, "source cluster: %s", mirror->from.talk.problem);
}

/* With ZooKeeper, a broker that lags can still list a deleted topic, and then gives the defaults as
 * its configs. And a topic without an id may be a new one. Only the leaders' logs rule that out. */
static bool is_confirmed(const struct mirror *mirror, const struct mirror_topic *topic)
{
    const struct backup_state one = {.topics.items = topic->source, .topics.count = 1};
    if (!capture_has_same_ids(&mirror->from, &one)) return false;
    if (!zookeeper_mode(&mirror->from.talk) && !mirror_lacks_id(topic)) return true;
    backup_foreach (partition, topic->source->partitions)
        if (partition->stop != BACKUP_RUNNING || partition->source.goal < 0) return false;
    return true;
}

static enum copy_result update_topic(struct mirror *mirror, struct mirror_topic *topic)
{
    enum copy_result result = COPY_OK;
    if (mirror_is_run(mirror) || has_outdated_configs(mirror, topic))
        result = update_configs(mirror, topic);
    if (result == COPY_FAILED && !mirror_is_run(mirror)) result = COPY_OK; /* It is a difference. */
    if (result == COPY_RETRY || topic->missing_partitions == 0) return result;
    struct backup_topic grown = *topic->local;
    grown.partitions.count += topic->missing_partitions;
    enum copy_result added = restore_add_partitions(&mirror->to, &grown);
    if (added == COPY_FAILED) topic->obstacle = CONDITION_REFUSED;
    return added == COPY_RETRY ? added : result;
}

enum copy_result mirror_update_topics(struct mirror *mirror)
{
    enum copy_result worst = reload_before_changes(mirror);
    backup_foreach (topic, mirror->topics) {
        /* A promotion's report replaces the mirror's, so a repetition would not know. */
        if (!mirror_is_run(mirror) && !knows_overrides(mirror, topic)) topic->configs_hash = 0;
        if (topic->state == MIRROR_FOLLOWING && worst != COPY_RETRY && is_confirmed(mirror, topic))
            worst = copier_worse(worst, update_topic(mirror, topic));
    }
    if (worst == COPY_RETRY) return worst;
    if (!capture_has_same_ids(&mirror->from, &mirror->copy))
        return brokers_later(&mirror->to, "the source has just deleted a topic");
    backup_foreach (topic, mirror->topics)
        if (topic->missing_partitions > 0 && topic->obstacle != CONDITION_REFUSED &&
            is_confirmed(mirror, topic))
            return await_partitions(mirror, topic);
    return worst;
}
