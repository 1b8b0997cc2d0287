/* actor_admin.c - creates the topics, then reassigns partitions, cancels and throttles
 * reassignments, elects preferred leaders, refetches replicas, sets min.insync.replicas, deletes
 * records, and deletes and recreates the scratch topic. */
#include "core/metadata/image.h"
#include "core/replication/repair_report.h"
#include "gen/alter_partition_reassignments_request.h"
#include "gen/alter_partition_reassignments_response.h"
#include "gen/alter_replica_log_dirs_request.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/delete_records_request.h"
#include "gen/delete_records_response.h"
#include "gen/delete_topics_request.h"
#include "gen/delete_topics_response.h"
#include "gen/elect_leaders_request.h"
#include "gen/elect_leaders_response.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "sim/clients/calls.h"
#include "sim/cluster/failover.h"
#include "sim/cluster/inspect.h"

struct admin {
    struct actor actor;
    uint32_t created;       /* Topics that exist. */
    uint32_t log, restarts; /* Of the DeleteRecords in flight; of the history when it was sent. */
    uint32_t refetched;     /* An index of world.partitions, */
    uint32_t refetchers;    /* and a bit for each broker that is yet to be asked to refetch it. */
};

static void send_to_any(struct actor *actor, int16_t api, int16_t version, const void *request)
{
    actor_send(actor, world_any_broker(actor->world, &actor->chance), api, version, request);
}

static void create_topic(struct actor *actor, uint32_t number)
{
    const struct history_topic *wanted = &actor->world->history.topics[number];
    struct create_topics_request_creatable_topic_config configs[3 + TIERED_CONFIGS_MAX] = {
        {.name = VIEW("leader.replication.throttled.replicas"),   .value = VIEW("*")      },
        {.name = VIEW("follower.replication.throttled.replicas"), .value = VIEW("*")      },
        {.name = VIEW("cleanup.policy"),                          .value = VIEW("compact")},
    };
    if (actor->world->unclean) {
        configs[2].name = VIEW("unclean.leader.election.enable");
        configs[2].value = VIEW("true");
    }
    int32_t count = number == WORLD_SCRATCH_TOPIC ? 3 : 2;
    count += tiered_topic_configs(actor->world, number, configs + count);
    struct create_topics_request_creatable_topic topic = {.name = view_of_string(wanted->name),
                                                          .num_partitions = wanted->partitions,
                                                          .replication_factor =
                                                              actor->world->replication_factor,
                                                          .configs.items = configs,
                                                          .configs.count = count};
    struct create_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    send_to_any(actor, API_CREATE_TOPICS, 7, &request);
}

static void delete_topic(struct actor *actor)
{
    struct world *world = actor->world;
    if (world->history.topic_count < WORLD_TOPICS || world->counts[COUNT_TOPIC_DELETIONS] >= 3)
        return;
    struct view name = view_of_string(world->history.topics[WORLD_SCRATCH_TOPIC].name);
    struct delete_topics_request request = {
        .topic_names.items = &name, .topic_names.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    send_to_any(actor, API_DELETE_TOPICS, 5, &request);
}

/* Any partition, those of internal topics too, to two or three brokers. */
static void reassign(struct actor *actor)
{
    struct world *world = actor->world;
    if (world->partition_count == 0) return;
    const struct world_partition *chosen =
        &world->partitions[chance_below(&actor->chance, world->partition_count)];
    if (world->features[FEATURE_POLICY_CHANGES] && keyed_partition(world, 0) != NULL)
        chosen = keyed_partition(world, 0);
    int32_t replicas[WORLD_SERVERS_MAX];
    int32_t wanted = chance_percent(&actor->chance, 35) ? 2 : world->replication_factor;
    uint32_t used = 0;
    for (int32_t count = 0; count < wanted;) {
        int32_t id = world_any_broker(world, &actor->chance);
        if ((used & 1U << id) == 0) replicas[count++] = id;
        used |= 1U << id;
    }
    struct alter_partition_reassignments_request_reassignable_partition partition = {
        .partition_index = chosen->index,
        .replicas.items = replicas,
        .replicas.count = chance_percent(&actor->chance, 20) ? -1 : wanted};
    struct alter_partition_reassignments_request_reassignable_topic topic = {
        .name = view_of(chosen->ledger.name, (uint32_t)strcspn(chosen->ledger.name, "-")),
        .partitions.items = &partition,
        .partitions.count = 1};
    struct alter_partition_reassignments_request request = {
        .timeout_ms = ACTOR_TIMEOUT_MS, .topics.items = &topic, .topics.count = 1};
    send_to_any(actor, API_ALTER_PARTITION_REASSIGNMENTS, 0, &request);
}

static void throttle(struct actor *actor)
{
    struct incremental_alter_configs_request_alterable_config config = {
        .name = chance_percent(&actor->chance, 50) ? VIEW("leader.replication.throttled.rate")
                                                   : VIEW("follower.replication.throttled.rate"),
        .value = VIEW("8000")};
    int32_t id = world_any_broker(actor->world, &actor->chance);
    char name = (char)('0' + id);
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = IMAGE_RESOURCE_BROKER,
        .resource_name = view_of(&name, 1),
        .configs.items = &config,
        .configs.count = 1};
    struct incremental_alter_configs_request request = {.resources.items = &resource,
                                                        .resources.count = 1};
    actor_send(actor, id, API_INCREMENTAL_ALTER_CONFIGS, 1, &request);
}

static void set_min_insync(struct actor *actor)
{
    struct failover_min_isr request;
    failover_min_isr(actor->world, &actor->chance, &request);
    send_to_any(actor, API_INCREMENTAL_ALTER_CONFIGS, 1, &request.message);
}

static void elect_leaders(struct actor *actor)
{
    struct elect_leaders_request request = {.topic_partitions.count = -1,
                                            .timeout_ms = ACTOR_TIMEOUT_MS};
    send_to_any(actor, API_ELECT_LEADERS, 2, &request);
}

static void delete_records(struct actor *actor)
{
    struct admin *admin = container_of(actor, struct admin, actor);
    uint32_t log = admin->log = world_any_log(actor->world, &actor->chance);
    int32_t leader = actor_leader(actor, log);
    if (leader == 0) return;
    int64_t offset = ledger_deletable(inspect_ledger(actor->world, log));
    offset -= chance_below(&actor->chance, 4); /* Also inside a batch. */
    /* Without followers, nobody has to rebuild the producers' state from the remaining records. */
    if (world_is_single(actor->world))
        offset = chance_below(&actor->chance, (uint32_t)inspect_ledger(actor->world, log)->end + 1);
    if (offset <= 0) return;
    admin->restarts = actor->world->history.restarts;
    struct delete_records_request_delete_records_partition partition = {
        .partition_index = (int32_t)(log % HISTORY_PARTITIONS_MAX), .offset = offset};
    struct delete_records_request_delete_records_topic topic = {
        .name = calls_topic_of(actor, log), .partitions.items = &partition, .partitions.count = 1};
    struct delete_records_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    history_delete_asked(&actor->world->history, log, offset);
    actor_send(actor, leader, API_DELETE_RECORDS, actor_version(actor, 1, 2), &request);
}

/* `dohle repair --refetch` for every in-sync replica of a partition, without a pause. */
static void refetch(struct admin *admin)
{
    struct actor *actor = &admin->actor;
    if (admin->refetchers == 0 && actor->world->partition_count > 0) {
        admin->refetched = chance_below(&actor->chance, actor->world->partition_count);
        admin->refetchers = actor->world->partitions[admin->refetched].isr;
    }
    if (admin->refetchers == 0) return;
    const struct world_partition *chosen = &actor->world->partitions[admin->refetched];
    int32_t id = __builtin_ctz(admin->refetchers), index = chosen->index;
    admin->refetchers &= ~(1U << id);
    uint8_t tags[REPAIR_ACTION_TAGS_BYTES];
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {
        .name = view_of(chosen->ledger.name, (uint32_t)strcspn(chosen->ledger.name, "-")),
        .partitions.items = &index,
        .partitions.count = 1};
    struct alter_replica_log_dirs_request_alter_replica_log_dir directory = {
        .path = VIEW_EMPTY, .topics.items = &topic, .topics.count = 1};
    struct alter_replica_log_dirs_request request = {
        .dirs.items = &directory,
        .dirs.count = 1,
        .tags = repair_action_write(REPAIR_ACTION_REFETCH, tags)};
    actor_send(actor, id, API_ALTER_REPLICA_LOG_DIRS, 2, &request);
}

static void step(struct actor *actor)
{
    static const struct {
        enum feature feature;
        void (*send)(struct actor *actor);
    } operations[] = {
        {FEATURE_REASSIGNMENTS,       reassign      },
        {FEATURE_REASSIGNMENTS,       reassign      },
        {FEATURE_PREFERRED_ELECTIONS, elect_leaders },
        {FEATURE_DELETE_RECORDS,      delete_records},
        {FEATURE_TOPIC_DELETION,      delete_topic  },
        {FEATURE_THROTTLES,           throttle      },
    };
    struct admin *admin = container_of(actor, struct admin, actor);
    if (admin->created < actor->world->history.topic_count) {
        create_topic(actor, admin->created);
        return;
    }
    if (actor->world->storm && actor->world->features[FEATURE_REFETCHES] &&
        (admin->refetchers != 0 || chance_percent(&actor->chance, 15))) {
        refetch(admin);
        if (admin->refetchers == 0) actor_pause(actor, 300);
        return;
    }
    uint32_t pick = chance_below(&actor->chance, ARRAY_SIZE(operations));
    actor->finished = !actor->world->storm;
    if (!actor->finished && actor->world->features[operations[pick].feature])
        operations[pick].send(actor);
    else if (!actor->finished && actor->world->features[FEATURE_MIN_ISR_CHANGES])
        set_min_insync(actor);
    actor_pause(actor, 300);
}

static void on_create(struct admin *admin, const struct create_topics_response *in)
{
    admin->created += calls_created(&admin->actor, in);
}

static void on_reassign(struct actor *actor,
                        const struct alter_partition_reassignments_response *in)
{
    if (!actor_succeeded(actor, in->error_code)) return;
    int16_t error = in->responses.items[0].partitions.items[0].error_code;
    /* The second: an unregistered broker, or a cancellation that would need an unclean election. */
    if (error != KAFKA_NO_REASSIGNMENT_IN_PROGRESS && error != KAFKA_INVALID_REPLICA_ASSIGNMENT)
        actor->world->counts[COUNT_REASSIGNMENTS] += actor_succeeded(actor, error);
}

static void on_config(struct actor *actor, const struct incremental_alter_configs_response *in)
{
    const struct incremental_alter_configs_response_alter_configs_resource_response *result =
        in->responses.items;
    bool throttle =
        result->resource_type == IMAGE_RESOURCE_BROKER && result->resource_name.size > 0;
    actor->world->counts[throttle ? COUNT_THROTTLES : COUNT_MIN_ISR_CHANGES] +=
        actor_succeeded(actor, result->error_code);
}

static void on_elect(struct actor *actor, const struct elect_leaders_response *in)
{
    if (!actor_succeeded(actor, in->error_code)) return;
    for (int32_t i = 0; i < in->replica_election_results.count; i++) {
        const struct elect_leaders_response_replica_election_result *topic =
            &in->replica_election_results.items[i];
        for (int32_t k = 0; k < topic->partition_result.count; k++)
            actor->world->counts[COUNT_ELECTIONS] +=
                topic->partition_result.items[k].error_code == KAFKA_NONE;
    }
}

static void on_delete_records(struct admin *admin, const struct delete_records_response *in)
{
    struct world *world = admin->actor.world;
    const struct delete_records_response_delete_records_partition_result *result =
        in->topics.items[0].partitions.items;
    if (result->error_code == KAFKA_OFFSET_OUT_OF_RANGE && !world_is_single(world) &&
        excuse(world, EXCUSE_NEW_LEADER_WATERMARK))
        return;
    if (!actor_succeeded(&admin->actor, result->error_code)) return;
    history_log_start(&world->history, admin->log, result->low_watermark, admin->restarts);
    if (world_is_single(world))
        history_deleted(&world->history, admin->log, result->low_watermark, admin->restarts);
    world->counts[COUNT_RECORD_DELETIONS]++;
}

static void on_delete_topic(struct admin *admin, const struct delete_topics_response *in)
{
    admin->created = WORLD_SCRATCH_TOPIC;
    admin->actor.world->counts[COUNT_TOPIC_DELETIONS] +=
        actor_succeeded(&admin->actor, in->responses.items[0].error_code);
}

static void on_refetch(struct actor *actor, const struct alter_replica_log_dirs_response *in)
{
    actor->world->counts[COUNT_REFETCHES] +=
        in->results.count == 1 && in->results.items[0].partitions.items[0].error_code == KAFKA_NONE;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct admin *admin = container_of(actor, struct admin, actor);
    switch (api) {
    case API_CREATE_TOPICS: on_create(admin, response); break;
    case API_ALTER_PARTITION_REASSIGNMENTS: on_reassign(actor, response); break;
    case API_INCREMENTAL_ALTER_CONFIGS: on_config(actor, response); break;
    case API_ELECT_LEADERS: on_elect(actor, response); break;
    case API_ALTER_REPLICA_LOG_DIRS: on_refetch(actor, response); break;
    case API_DELETE_RECORDS: on_delete_records(admin, response); break;
    default: on_delete_topic(admin, response); break;
    }
}

void actor_admin_add(struct world *world)
{
    static const struct actor_kind kind = {"admin", sizeof(struct admin), step, on_response, NULL};
    (void)actor_new(world, &kind);
}
