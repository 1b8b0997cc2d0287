/* capture.c - topics, ACLs and quotas. See capture.h. */
#include "copy/cluster/capture.h"

#include "base/map.h"
#include "copy/cluster/capabilities.h"
#include "copy/cluster/cluster_source.h"
#include "copy/cluster/default_access.h"
#include "copy/cluster/foreign_values.h"
#include "copy/cluster/freshness.h"
#include "copy/rename.h"
#include "copy/selection.h"
#include "gen/describe_acls_request.h"
#include "gen/describe_acls_response.h"
#include "gen/describe_client_quotas_request.h"
#include "gen/describe_client_quotas_response.h"
#include "gen/metadata_request.h"

#define SOURCE_TOPIC_CONFIG 1
#define ACL_ANY             1
#define METADATA_NO_CREATE  4 /* An earlier version may create the topics that it names. */

static bool is_selected(struct brokers *brokers, const topic_metadata *topic)
{
    if (topic->is_internal) return false;
    return brokers->role == BROKERS_SOURCE
               ? selection_has_topic(brokers->job, topic->name)
               : !rename_source(brokers->job, topic->name, &brokers->talk.arena).null;
}

uint64_t capture_fingerprint(struct brokers *brokers)
{
    uint64_t hash = 0;
    backup_foreach (topic, brokers->talk.metadata->topics) {
        bool is_copied = is_selected(brokers, topic);
        if (is_copied)
            hash = map_hash(map_hash(hash + (uint64_t)topic->partitions.count, topic->name),
                            view_of(&topic->topic_id, sizeof(topic->topic_id)));
        if (!is_copied && !view_is(topic->name, "__consumer_offsets")) continue;
        backup_foreach (partition, topic->partitions)
            hash = map_hash(hash + (uint64_t)partition->leader_epoch,
                            view_of(&partition->leader_id, sizeof(partition->leader_id)));
    }
    return hash;
}

bool capture_has_same_ids(const struct brokers *brokers, const struct backup_state *state)
{
    backup_foreach (topic, state->topics) {
        const topic_metadata *found = talk_find_topic(&brokers->talk, topic->name);
        if (found == NULL || !uuid_equal(found->topic_id, topic->id)) return false;
    }
    return true;
}

/* These decide which records are accepted and kept, and how clients get them. Durability and the
 * layout of files are left to each cluster. */
static bool is_noticed_by_clients(struct view name)
{
    static const char *const names[] = {
        "cleanup.policy",
        "compression.type",
        "delete.retention.ms",
        "max.compaction.lag.ms",
        "max.message.bytes",
        "message.timestamp.after.max.ms",
        "message.timestamp.before.max.ms",
        "message.timestamp.type",
        "min.compaction.lag.ms",
        "retention.bytes",
        "retention.ms",
    };
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (view_is(name, names[i])) return true;
    return false;
}

/* Before Kafka 4.0, one config stands for each timestamp bound that is missing or unlimited. */
static void take_old_bound(struct arena *arena,
                           struct backup_topic *topic,
                           const topic_configs *in,
                           struct view name)
{
    struct view both = brokers_config(in, VIEW("message.timestamp.difference.max.ms"));
    struct view bound = brokers_config(in, name);
    if (!both.null && (bound.null || view_is(bound, "9223372036854775807")))
        backup_set(arena, &topic->defaults, name, both);
}

static void take_configs(void *arena, struct backup_topic *topic, const topic_configs *in)
{
    topic->configs.count = topic->defaults.count = 0;
    backup_foreach (config, in->configs) {
        /* Version 0 of the response has no source. */
        if (config->config_source == SOURCE_TOPIC_CONFIG ||
            (config->config_source < 0 && !config->is_default))
            backup_set(arena, &topic->configs, config->name, config->value);
        else if (is_noticed_by_clients(config->name))
            backup_set(arena, &topic->defaults, config->name, config->value);
    }
    take_old_bound(arena, topic, in, VIEW("message.timestamp.after.max.ms"));
    take_old_bound(arena, topic, in, VIEW("message.timestamp.before.max.ms"));
}

static struct backup_topic updated_topic(const struct copy_job *job,
                                         struct backup_state *state,
                                         struct arena *arena,
                                         const struct backup_topic *known,
                                         const topic_metadata *in)
{
    bool same = known != NULL && uuid_equal(known->id, in->topic_id) &&
                known->partitions.count <= (uint32_t)in->partitions.count;
    struct backup_topic topic =
        same ? *known : (struct backup_topic){backup_copy(arena, in->name), .id = in->topic_id};
    topic.target = topic.name;
    topic.replication_factor = INT16_MAX;
    /* A partition has more replicas while it is being reassigned. */
    backup_foreach (partition, in->partitions)
        topic.replication_factor =
            MIN(topic.replication_factor, MAX(partition->replica_nodes.count, 1));
    if (!same) {
        topic.partitions.capacity = (uint32_t)in->partitions.count;
        BACKUP_ARRAY(arena, topic.partitions.items, topic.partitions.capacity);
    }
    while (topic.partitions.count < (uint32_t)in->partitions.count)
        cluster_source_new_generation(job, state, BACKUP_ADD(arena, topic.partitions));
    return topic;
}

static enum copy_result check_metadata(struct brokers *brokers, const struct backup_state *state)
{
    const struct metadata_response *metadata = brokers->talk.metadata;
    if (state->cluster_id.size > 0 && !view_equal(state->cluster_id, metadata->cluster_id)) {
        (void)copy_fail(brokers->job,
                        "the archive belongs to cluster %.*s, but this is cluster %.*s",
                        VIEW_ARG(state->cluster_id), VIEW_ARG(metadata->cluster_id));
        copy_hint(
            brokers->job,
            "check the cluster's address, or run `dohle backup create` with a new directory or prefix");
        return COPY_FAILED;
    }
    if (metadata->brokers.count <= 0) return brokers_later(brokers, "the cluster lists no broker");
    backup_foreach (topic, metadata->topics)
        if (is_selected(brokers, topic) && topic->partitions.count <= 0)
            return brokers_later(brokers, "topic \"%.*s\" has no partitions (%s)",
                                 VIEW_ARG(topic->name), kafka_error_name(topic->error_code));
    return COPY_OK;
}

enum copy_result capture_keep_hidden(struct brokers *brokers, struct backup_state *unlisted)
{
    struct metadata_request request = {.allow_auto_topic_creation = false};
    const struct backup_state all = *unlisted;
    memset(&unlisted->topics, 0, sizeof(unlisted->topics));
    if (all.topics.count == 0 ||
        brokers->talk.apis[wire_metadata_request.api_key].max < METADATA_NO_CREATE)
        return COPY_OK;
    BACKUP_ARRAY(&brokers->talk.arena, request.topics.items, all.topics.count);
    backup_foreach (topic, all.topics)
        request.topics.items[request.topics.count++].name = topic->name;
    const struct metadata_response *response =
        brokers_ask(brokers, -1, &wire_metadata_request, &request, 9);
    if (response == NULL) return COPY_RETRY;
    backup_foreach (in, response->topics) {
        if (in->error_code != KAFKA_TOPIC_AUTHORIZATION_FAILED) continue;
        backup_foreach (topic, all.topics)
            if (view_equal(topic->name, in->name))
                *BACKUP_ADD(&brokers->talk.arena, unlisted->topics) = *topic;
    }
    return COPY_OK;
}

/* After a topic has left the state, a prune deletes its records. */
static enum copy_result check_deletions(struct brokers *brokers, const struct backup_state *state)
{
    struct backup_state unlisted = {0};
    backup_foreach (topic, state->topics)
        if (talk_find_topic(&brokers->talk, topic->name) == NULL &&
            selection_has_topic(brokers->job, topic->name))
            *BACKUP_ADD(&brokers->talk.arena, unlisted.topics) = *topic;
    enum copy_result result = capture_keep_hidden(brokers, &unlisted);
    backup_foreach (topic, unlisted.topics)
        (void)copy_fail(
            brokers->job,
            "this user may no longer describe topic \"%.*s\"; change its ACLs, or use --exclude-topic",
            VIEW_ARG(topic->name));
    return unlisted.topics.count > 0 ? COPY_FAILED : result;
}

enum copy_result capture_all_topics(struct brokers *brokers,
                                    struct arena *arena,
                                    struct backup_state *state)
{
    enum copy_result result = check_metadata(brokers, state);
    if (result == COPY_OK && brokers->role == BROKERS_SOURCE) result = freshness_check(brokers);
    if (result == COPY_OK) result = check_deletions(brokers, state);
    if (result != COPY_OK) return result;
    struct backup_state before = *state;
    BACKUP_ARRAY(&brokers->talk.arena, before.topics.items, before.topics.count);
    for (uint32_t i = 0; i < before.topics.count; i++)
        before.topics.items[i] = state->topics.items[i];
    state->cluster_id = backup_copy(arena, brokers->talk.metadata->cluster_id);
    state->topics.count = 0;
    backup_foreach (in, brokers->talk.metadata->topics) {
        if (!is_selected(brokers, in)) continue;
        struct backup_topic topic =
            updated_topic(brokers->job, state, arena, backup_find_topic(&before, in->name), in);
        *BACKUP_ADD(arena, state->topics) = topic;
    }
    result = brokers_describe(brokers, -1, state, take_configs, arena);
    backup_foreach (topic, state->topics)
        if (brokers->role == BROKERS_SOURCE) foreign_values_translate_topic(brokers, topic);
    return result;
}

const struct describe_acls_response *capture_describe_acls(struct brokers *brokers)
{
    struct describe_acls_request request = {
        ACL_ANY, VIEW_NULL, ACL_ANY, VIEW_NULL, VIEW_NULL, ACL_ANY, .permission_type = ACL_ANY};
    return brokers_ask(brokers, -1, &wire_describe_acls_request, &request, 3);
}

static enum copy_result note_group_denials(struct brokers *brokers, struct backup_state *state)
{
    backup_foreach (acl, state->acls) {
        if (acl->permission != ACL_DENY || !acl_groups_is_principal(acl->principal)) continue;
        struct default_access access;
        enum copy_result result = default_access_read(brokers, &access);
        state->denies_groups = access.group_readers != ACL_READERS_NONE;
        return result;
    }
    return COPY_OK;
}

enum copy_result capture_acls(struct brokers *brokers,
                              struct arena *arena,
                              struct backup_state *state)
{
    state->acls.count = 0;
    state->denies_groups = false;
    if (selection_skips(brokers->job, "acls") ||
        !talk_offers(&brokers->talk, &wire_describe_acls_request))
        return COPY_OK;
    const struct describe_acls_response *response = capture_describe_acls(brokers);
    if (response == NULL) return COPY_RETRY;
    if (response->error_code == KAFKA_SECURITY_DISABLED) return COPY_OK;
    state->has_authorizer = true;
    backup_foreach (resource, response->resources)
        backup_foreach (in, resource->acls) {
            struct backup_acl acl = {backup_copy(arena, resource->resource_name),
                                     backup_copy(arena, in->principal),
                                     backup_copy(arena, in->host),
                                     resource->resource_type,
                                     resource->pattern_type,
                                     in->operation,
                                     in->permission_type};
            if (brokers->role == BROKERS_SOURCE) foreign_values_translate_acl(brokers, &acl);
            *BACKUP_ADD(arena, state->acls) = acl;
        }
    if (response->error_code == KAFKA_NONE) return note_group_denials(brokers, state);
    return brokers_check(brokers, response->error_code, VIEW_NULL,
                         "read the ACLs (--skip acls leaves them out)");
}

enum copy_result capture_readable_acls(struct brokers *brokers,
                                       struct arena *arena,
                                       struct backup_state *state)
{
    if (!talk_offers(&brokers->talk, &wire_describe_acls_request)) return COPY_OK;
    const struct describe_acls_response *response = capture_describe_acls(brokers);
    if (response == NULL) return COPY_RETRY;
    return response->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED
               ? COPY_OK
               : capture_acls(brokers, arena, state);
}

enum copy_result capture_quotas(struct brokers *brokers,
                                struct arena *arena,
                                struct backup_state *state)
{
    struct describe_client_quotas_request request = {0};
    state->quotas.count = 0;
    state->hides_quotas = !capabilities_lists_quotas(brokers);
    if (state->hides_quotas || selection_skips(brokers->job, "quotas")) return COPY_OK;
    const struct describe_client_quotas_response *response =
        brokers_ask(brokers, -1, &wire_describe_client_quotas_request, &request, 1);
    if (response == NULL) return COPY_RETRY;
    backup_foreach (entry, response->entries) {
        backup_pairs entity = {0};
        backup_foreach (part, entry->entity)
            backup_set(arena, &entity, part->entity_type, part->entity_name);
        backup_foreach (value, entry->values) {
            struct backup_quota quota = {entity, backup_copy(arena, value->key), value->value};
            if (brokers->role == BROKERS_SOURCE) foreign_values_translate_quota(brokers, &quota);
            *BACKUP_ADD(arena, state->quotas) = quota;
        }
    }
    return brokers_check(brokers, response->error_code, response->error_message,
                         "read the quotas (--skip quotas leaves them out)");
}
