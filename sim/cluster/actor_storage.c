/* actor_storage.c - an administrator of the logs. It creates the keyed topic, changes its configs
 * and deletes its records at any offset. It moves replicas of all topics between log directories,
 * throttles the moves, and removes the throttles when the faults end. */
#include "broker/broker.h"
#include "core/metadata/image.h"
#include "gen/alter_replica_log_dirs_request.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/delete_records_request.h"
#include "gen/delete_records_response.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "sim/clients/actor.h"

#define THROTTLE_CONFIG "replica.alter.log.dirs.io.max.bytes.per.second"

enum { CONFIG_SET, CONFIG_DELETE };

struct storage_admin {
    struct actor actor;
    uint32_t throttled;         /* Bit i: node id i may have a throttle. */
    uint32_t unconfirmed_count; /* Throttle changes without a successful response. */
    uint32_t pause_ms;          /* The longest, between operations. */
    bool removing;              /* The request in flight removes a throttle for good. */
};

static void create_topic(struct actor *actor)
{
    const struct keyed *keyed = &actor->world->keyed;
    struct create_topics_request_creatable_topic_config configs[KEYED_CONFIGS_MAX];
    for (uint32_t i = 0; i < keyed->config_count; i++)
        configs[i] = (struct create_topics_request_creatable_topic_config){
            .name = view_of_string(keyed->configs[i].name),
            .value = view_of_string(keyed->configs[i].value)};
    struct create_topics_request_creatable_topic topic = {
        .name = VIEW(KEYED_NAME),
        .num_partitions = (int32_t)keyed->partition_count,
        .replication_factor = actor->world->replication_factor,
        .configs.items = configs,
        .configs.count = (int32_t)keyed->config_count};
    struct create_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    actor_send(actor, world_any_broker(actor->world, &actor->chance), API_CREATE_TOPICS, 7,
               &request);
}

/* At the end, or at one of the last records: inside a batch or a transaction, or after a marker. */
static void delete_records(struct actor *actor)
{
    struct world *world = actor->world;
    if (!world->keyed.deletes) return;
    uint32_t index = chance_below(&actor->chance, world->keyed.partition_count);
    struct world_partition *chosen = keyed_partition(world, index);
    if (chosen == NULL || chosen->leader <= 0) return;
    const struct contents *contents = &chosen->contents;
    uint32_t kept = chance_percent(&actor->chance, 40) ? 0 : chance_below(&actor->chance, 16);
    int64_t offset = chosen->ledger.end;
    if (kept > 0 && kept <= contents->record_count)
        offset = contents->records[contents->record_count - kept].offset;
    chosen->deletable = MAX(chosen->deletable, offset);
    chosen->ledger.pruned = chosen->deletable;
    struct delete_records_request_delete_records_partition partition = {
        .partition_index = (int32_t)index, .offset = offset};
    struct delete_records_request_delete_records_topic topic = {
        .name = VIEW(KEYED_NAME), .partitions.items = &partition, .partitions.count = 1};
    struct delete_records_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = 100};
    world_trace(world, "%s: deletes %s below offset %lld", actor->name, chosen->ledger.name,
                (long long)offset);
    actor_send(actor, chosen->leader, API_DELETE_RECORDS, 2, &request);
}

static void send_move(struct actor *actor,
                      int32_t node_id,
                      struct world_partition *chosen,
                      const char *path)
{
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {
        .name = view_of(chosen->ledger.name, (uint32_t)strcspn(chosen->ledger.name, "-")),
        .partitions.items = &chosen->index,
        .partitions.count = 1};
    struct alter_replica_log_dirs_request_alter_replica_log_dir directory = {
        .path = view_of_string(path), .topics.items = &topic, .topics.count = 1};
    struct alter_replica_log_dirs_request request = {.dirs.items = &directory, .dirs.count = 1};
    world_trace(actor->world, "%s: moves %s to %s", actor->name, chosen->ledger.name, path);
    actor_send(actor, node_id, API_ALTER_REPLICA_LOG_DIRS, 2, &request);
}

/* The broker need not have a replica, and the directory may be the one that it is in. */
static void move_replica(struct actor *actor)
{
    struct world *world = actor->world;
    if (world->log_dir_count == 1 || world->partition_count == 0) return;
    struct world_partition *chosen =
        chance_percent(&actor->chance, 50)
            ? keyed_partition(world, chance_below(&actor->chance, KEYED_PARTITIONS))
            : NULL;
    if (chosen == NULL)
        chosen = &world->partitions[chance_below(&actor->chance, world->partition_count)];
    int32_t node_id = chosen->leader;
    if (node_id <= 0 || chance_percent(&actor->chance, 50))
        node_id = world_any_broker(world, &actor->chance);
    const char *path = cluster_log_dirs[chance_below(&actor->chance, world->log_dir_count)];
    send_move(actor, node_id, chosen, path);
}

static void send_config(struct actor *actor,
                        int32_t node_id,
                        int8_t resource_type,
                        struct view resource_name,
                        struct keyed_config change)
{
    struct incremental_alter_configs_request_alterable_config config = {
        .name = view_of_string(change.name),
        .config_operation = change.value != NULL ? CONFIG_SET : CONFIG_DELETE,
        .value = change.value != NULL ? view_of_string(change.value) : VIEW_NULL};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = resource_type,
        .resource_name = resource_name,
        .configs.items = &config,
        .configs.count = 1};
    struct incremental_alter_configs_request request = {.resources.items = &resource,
                                                        .resources.count = 1};
    world_trace(actor->world, "%s: sets %s=%s", actor->name, change.name,
                change.value != NULL ? change.value : "default");
    actor_send(actor, node_id, API_INCREMENTAL_ALTER_CONFIGS, 1, &request);
}

static void change_config(struct actor *actor)
{
    if (actor->world->keyed.exists)
        send_config(actor, world_any_broker(actor->world, &actor->chance), IMAGE_RESOURCE_TOPIC,
                    VIEW(KEYED_NAME), keyed_draw_change(actor->world));
}

/* The gaps of a compaction stay when it is turned off, and replicas copy them. */
static void change_policy(struct actor *actor)
{
    const char *policy = chance_percent(&actor->chance, 50) ? "delete" : "compact,delete";
    send_config(actor, world_any_broker(actor->world, &actor->chance), IMAGE_RESOURCE_TOPIC,
                VIEW(KEYED_NAME), (struct keyed_config){"cleanup.policy", policy});
}

/* `rate` is in bytes per second; NULL removes the throttle. */
static void send_throttle(struct actor *actor, int32_t node_id, const char *rate)
{
    char name = (char)('0' + node_id);
    send_config(actor, node_id, IMAGE_RESOURCE_BROKER, view_of(&name, 1),
                (struct keyed_config){THROTTLE_CONFIG, rate});
    container_of(actor, struct storage_admin, actor)->unconfirmed_count++;
}

static void throttle_moves(struct actor *actor)
{
    static const char *const rates[] = {"1", "2000", "10000", NULL};
    if (actor->world->log_dir_count == 1) return;
    int32_t node_id = world_any_broker(actor->world, &actor->chance);
    container_of(actor, struct storage_admin, actor)->throttled |= 1U << node_id;
    send_throttle(actor, node_id, rates[chance_below(&actor->chance, ARRAY_SIZE(rates))]);
}

/* On each broker, a replica's move copies one slice and then waits until the faults end. */
static void stall_move(struct storage_admin *self)
{
    struct actor *actor = &self->actor;
    struct world *world = actor->world;
    int32_t node_id = world_any_broker(world, &actor->chance);
    struct world_partition *chosen = keyed_partition(world, 0);
    actor_pause(actor, 100);
    if ((self->throttled & 1U << node_id) == 0) {
        self->throttled |= 1U << node_id;
        send_throttle(actor, node_id, "1");
    } else if (chosen != NULL && chosen->contents.record_count >= 10) {
        send_move(actor, node_id, chosen,
                  cluster_log_dirs[(uint32_t)node_id % world->log_dir_count]);
    }
}

static void describe_directories(struct actor *actor)
{
    struct describe_log_dirs_request request = {.topics.count = -1};
    actor_send(actor, world_any_broker(actor->world, &actor->chance), API_DESCRIBE_LOG_DIRS, 4,
               &request);
}

static void step(struct actor *actor)
{
    static const struct {
        enum feature feature;
        void (*send)(struct actor *actor);
    } operations[] = {
        {FEATURE_DELETE_RECORDS, delete_records      },
        {FEATURE_DELETE_RECORDS, delete_records      },
        {FEATURE_MOVES,          move_replica        },
        {FEATURE_MOVES,          move_replica        },
        {FEATURE_MOVES,          move_replica        },
        {FEATURE_MOVES,          move_replica        },
        {FEATURE_MOVE_THROTTLES, throttle_moves      },
        {FEATURE_CONFIG_CHANGES, change_config       },
        {FEATURE_CONFIG_CHANGES, change_config       },
        {FEATURE_LOG_DIRS,       describe_directories},
    };
    struct storage_admin *self = container_of(actor, struct storage_admin, actor);
    struct world *world = actor->world;
    if (world->keyed.exists && world->keyed.created_us == 0) {
        create_topic(actor);
    } else if (world->storm && world->features[FEATURE_POLICY_CHANGES] && world->keyed.compacted &&
               chance_percent(&actor->chance, 25)) {
        change_policy(actor);
        actor_pause(actor, self->pause_ms);
    } else if (world->storm && world->features[FEATURE_STALLED_MOVES]) {
        stall_move(self);
    } else if (world->storm) {
        uint32_t pick = chance_below(&actor->chance, ARRAY_SIZE(operations));
        if (world->features[FEATURE_EAGER_DELETION] && chance_percent(&actor->chance, 50)) pick = 0;
        if (world->features[operations[pick].feature]) operations[pick].send(actor);
        actor_pause(actor, self->pause_ms);
    } else if (self->throttled != 0) {
        self->removing = true;
        send_throttle(actor, __builtin_ctz(self->throttled), NULL);
    } else {
        actor->finished = true;
    }
}

static void on_create(struct actor *actor, const struct create_topics_response *in)
{
    int16_t error = in->topics.items[0].error_code;
    if (error == KAFKA_INVALID_REPLICATION_FACTOR) /* Not all brokers have registered yet. */
        actor_pause(actor, 100);
    else if (error == KAFKA_TOPIC_ALREADY_EXISTS || actor_succeeded(actor, error))
        actor->world->keyed.created_us = sim_now_us(actor->world->sim);
}

static void on_delete_records(struct actor *actor, const struct delete_records_response *in)
{
    int16_t error = in->topics.items[0].partitions.items[0].error_code;
    if (error == KAFKA_OFFSET_OUT_OF_RANGE)
        excuse(actor->world, EXCUSE_NEW_LEADER_WATERMARK);
    else
        actor->world->counts[COUNT_RECORD_DELETIONS] += actor_succeeded(actor, error);
}

static void on_move(struct actor *actor, const struct alter_replica_log_dirs_response *in)
{
    assert(in->results.count == 1 && in->results.items[0].partitions.count == 1);
    (void)actor_succeeded(actor, in->results.items[0].partitions.items[0].error_code);
}

static void on_config(struct storage_admin *self,
                      const struct incremental_alter_configs_response *in)
{
    struct actor *actor = &self->actor;
    if (!actor_succeeded(actor, in->responses.items[0].error_code)) return;
    bool of_topic = in->responses.items[0].resource_type == IMAGE_RESOURCE_TOPIC;
    actor->world->counts[of_topic ? COUNT_CONFIG_CHANGES : COUNT_MOVE_THROTTLES]++;
    if (!of_topic) self->unconfirmed_count--;
    if (self->removing) self->throttled &= ~(1U << actor->node_id);
}

static void on_describe(struct actor *actor, const struct describe_log_dirs_response *in)
{
    if (actor_succeeded(actor, in->error_code) &&
        in->results.count != (int32_t)actor->world->log_dir_count)
        history_violation(&actor->world->history, "I24: node%d describes %d log directories",
                          actor->node_id, in->results.count);
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    switch (api) {
    case API_CREATE_TOPICS: on_create(actor, response); break;
    case API_DELETE_RECORDS: on_delete_records(actor, response); break;
    case API_ALTER_REPLICA_LOG_DIRS: on_move(actor, response); break;
    case API_DESCRIBE_LOG_DIRS: on_describe(actor, response); break;
    default: on_config(container_of(actor, struct storage_admin, actor), response); break;
    }
}

static bool has_throttle(const struct server *server)
{
    const struct process *process = server->base.node;
    if (process == NULL || process->state != PROCESS_SERVING) return false;
    char name = (char)('0' + server->id);
    const struct image_configs *configs =
        image_configs(process->peers[0]->image, IMAGE_RESOURCE_BROKER, view_of(&name, 1));
    return !image_config(configs, VIEW(THROTTLE_CONFIG)).null;
}

void actor_storage_remove_late_throttles(struct world *world)
{
    for (uint32_t i = 0; i < world->actor_count; i++) {
        struct actor *actor = world->actors[i];
        if (actor->kind->step != step || !actor->finished) continue;
        struct storage_admin *self = container_of(actor, struct storage_admin, actor);
        if (self->unconfirmed_count == 0) continue;
        for (uint32_t k = world->first_broker; k < world->server_count; k++)
            if (has_throttle(&world->servers[k])) self->throttled |= 1U << world->servers[k].id;
        if (self->throttled == 0) continue;
        excuse(world, EXCUSE_LATE_REQUEST);
        actor->finished = false;
        io_wake(world->client_io);
    }
}

void actor_storage_add(struct world *world)
{
    static const struct actor_kind kind = {.name = "storage",
                                           .size_bytes = sizeof(struct storage_admin),
                                           .step = step,
                                           .response = on_response};
    struct storage_admin *self = actor_new(world, &kind);
    self->pause_ms = chance_percent(&self->actor.chance, 50) ? 100 : 300;
}
