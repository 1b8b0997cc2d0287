/* streams_topics.c - see streams_topics.h. */
#include "broker/group/streams_topics.h"

#include <stdio.h>

#include "broker/group/group_coordinator.h"
#include "broker/metadata/metadata.h"
#include "broker/security/auth.h"
#include "core/join.h"
#include "core/restore.h"
#include "core/streams_group/streams_topology.h"
#include "gen/create_topics_request.h"
#include "gen/streams_group_describe_response.h"
#include "gen/streams_group_heartbeat_request.h"
#include "gen/streams_group_heartbeat_response.h"

#define CREATIONS_MAX 500u /* For one heartbeat; later ones create the rest. */

/* The topics of a subtopology of a request or of a description, by index; null past the last. */
#define DEFINE_TOPIC_AT(function, type)                                                            \
    static struct view function(const struct type *sub, int32_t i)                                 \
    {                                                                                              \
        if (i < sub->source_topics.count) return sub->source_topics.items[i];                      \
        i -= sub->source_topics.count;                                                             \
        if (i < sub->repartition_sink_topics.count) return sub->repartition_sink_topics.items[i];  \
        i -= sub->repartition_sink_topics.count;                                                   \
        if (i < sub->state_changelog_topics.count)                                                 \
            return sub->state_changelog_topics.items[i].name;                                      \
        i -= sub->state_changelog_topics.count;                                                    \
        if (i >= sub->repartition_source_topics.count) return VIEW_NULL;                           \
        return sub->repartition_source_topics.items[i].name;                                       \
    }

DEFINE_TOPIC_AT(requested_topic, streams_group_heartbeat_request_subtopology)
DEFINE_TOPIC_AT(described_topic, streams_group_describe_response_subtopology)

/* Null, or why the topology is invalid. */
static struct view check_topology(struct request *request,
                                  const struct streams_group_heartbeat_request_topology *topology,
                                  bool *allowed)
{
    struct view too_large = VIEW("The topology has too many subtopologies and topics."), name;
    int32_t items = topology->subtopologies.count;
    if (items > STREAMS_TOPOLOGY_ITEMS_MAX) return too_large;
    for (int32_t s = 0; s < topology->subtopologies.count; s++)
        for (int32_t i = 0; !(name = requested_topic(&topology->subtopologies.items[s], i)).null;
             i++) {
            if (++items > STREAMS_TOPOLOGY_ITEMS_MAX) return too_large;
            if (topic_is_internal(name) || !topic_name_valid(name))
                return JOIN(&request->arena,
                            VIEW("The topology names an invalid or reserved topic: "), name);
            *allowed = *allowed && auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, name);
        }
    return VIEW_NULL;
}

void streams_topics_check(struct request *request, struct engine_heartbeat *heartbeat)
{
    const struct streams_group_heartbeat_request *in = request->message;
    bool allowed = true;
    if (in->topology == NULL) return;
    heartbeat->error_message = check_topology(request, in->topology, &allowed);
    if (!allowed) heartbeat->error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (!heartbeat->error_message.null) heartbeat->error = KAFKA_STREAMS_INVALID_TOPOLOGY;
    if (request->arena.failed) heartbeat->error = KAFKA_COORDINATOR_NOT_AVAILABLE;
}

bool streams_topics_visible(struct request *request,
                            const struct streams_group_describe_response_described_group *group)
{
    struct view name;
    for (int32_t s = 0; group->topology != NULL && s < group->topology->subtopologies.count; s++)
        for (int32_t i = 0;
             !(name = described_topic(&group->topology->subtopologies.items[s], i)).null; i++)
            if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, name)) return false;
    return true;
}

/* ---- creation -------------------------------------------------------------------------------- */

static void creation_failed(struct node *node, struct view topic, struct view message)
{
    if (group_coordinator(node) == NULL) return;
    struct streams_failures *failures = group_coordinator_streams_failures(node);
    struct streams_failure *failure = &failures->items[failures->next++ % STREAMS_FAILURES_MAX];
    failure->topic_hash = map_hash(0, topic);
    failure->at_ms = io_now_ms(node->io);
    (void)snprintf(failure->message, sizeof(failure->message), "%.*s", (int)message.size,
                   (const char *)message.data);
}

static const char *recent_failure(struct node *node, struct view topic, int64_t age_max_ms)
{
    const struct streams_failures *failures = group_coordinator_streams_failures(node);
    uint64_t hash = map_hash(0, topic);
    for (size_t i = 0; i < STREAMS_FAILURES_MAX; i++)
        if (failures->items[i].topic_hash == hash &&
            io_now_ms(node->io) - failures->items[i].at_ms < age_max_ms)
            return failures->items[i].message;
    return NULL;
}

static void create_topic(struct request *request, const struct streams_topic *topic)
{
    const struct streams_group_topology_value_topic_info *info = topic->internal;
    struct create_topics_request_creatable_topic wanted = {
        .name = topic->name,
        .num_partitions = topic->wanted,
        .replication_factor =
            (int16_t)(info->replication_factor == 0 ? -1 : info->replication_factor),
        .configs.count = info->topic_configs.count,
    };
    wanted.configs.items =
        broker_array(request, (size_t)wanted.configs.count + 1, sizeof(*wanted.configs.items));
    if (wanted.configs.items == NULL) return;
    for (int32_t i = 0; i < wanted.configs.count; i++) {
        wanted.configs.items[i].name = info->topic_configs.items[i].key;
        wanted.configs.items[i].value = info->topic_configs.items[i].value;
    }
    metadata_auto_create_reporting(node_of(request->shard), &wanted, request, creation_failed);
}

/* The broker authorizes an automatic creation, so it also makes the controller's check of a copy.
 * NULL: the client may set these configs. */
static const char *config_denial(const struct request *request, const struct streams_topic *topic)
{
    const struct streams_group_topology_value_topic_info *info = topic->internal;
    for (int32_t i = 0; i < info->topic_configs.count; i++)
        if (view_is(info->topic_configs.items[i].key, RESTORE_CONFIG) &&
            !auth_allows(request, AUTH_ALTER, AUTH_CLUSTER, AUTH_CLUSTER_NAME))
            return RESTORE_CONFIG " needs the permission Alter on the cluster";
    return NULL;
}

/* Returns the text to append to the status. A failed creation is retried after `backoff_ms`. */
static struct view create_missing(struct request *request,
                                  const struct streams_topology *topology,
                                  int64_t backoff_ms)
{
    struct arena *arena = &request->arena;
    struct view *names = broker_array(request, topology->topic_names.size, sizeof(*names));
    bool may_create_all = auth_probe(request, AUTH_CREATE, AUTH_CLUSTER, VIEW("kafka-cluster"));
    uint32_t count = 0, started = 0;
    if (names == NULL) return VIEW_EMPTY;
    for (uint32_t i = 0; !may_create_all && i < topology->topic_names.size; i++)
        if (topology->topics[i].existing == 0 &&
            !auth_allows(request, AUTH_CREATE, AUTH_TOPIC, topology->topics[i].name))
            names[count++] = topology->topics[i].name;
    if (count > 0)
        return JOIN(arena, VIEW("; Unauthorized to CREATE on topics "),
                    streams_topology_summary(arena, names, count), VIEW("."));
    for (uint32_t i = 0; i < topology->topic_names.size; i++) {
        const struct streams_topic *topic = &topology->topics[i];
        if (topic->existing > 0) continue;
        const char *failure = recent_failure(node_of(request->shard), topic->name, backoff_ms);
        if (failure == NULL) failure = config_denial(request, topic);
        if (failure != NULL)
            names[count++] =
                JOIN(arena, topic->name, VIEW(" ("), view_of_string(failure), VIEW(")"));
        else if (started++ < CREATIONS_MAX)
            create_topic(request, topic);
    }
    if (count == 0) return VIEW_EMPTY;
    return JOIN(arena, VIEW("; Creation failed: "), streams_topology_summary(arena, names, count),
                VIEW("."));
}

void streams_topics_create(struct request *request, const struct engine_heartbeat *heartbeat)
{
    struct streams_group_heartbeat_response *out = heartbeat->response;
    for (int32_t i = 0; i < out->status.count; i++) {
        struct streams_group_heartbeat_response_status *status = &out->status.items[i];
        if (status->status_code != STREAMS_MISSING_INTERNAL_TOPICS) continue;
        struct view more =
            create_missing(request, heartbeat->topology, 2 * (int64_t)out->heartbeat_interval_ms);
        struct view detail = JOIN(&request->arena, status->status_detail, more);
        if (!detail.null) status->status_detail = detail;
    }
}
