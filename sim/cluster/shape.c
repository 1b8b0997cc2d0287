/* shape.c - what a seed of the cluster world consists of. Timeouts and segments are scaled down, so
 * that a few simulated seconds hold several failovers. */
#include <stdio.h>

#include "sim/clients/actor.h"
#include "sim/clients/workload.h"
#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/disks/progress.h"
#include "sim/cluster/disks/sick_disk.h"
#include "sim/cluster/false_alarms/false_alarms.h"
#include "sim/cluster/single.h"

/* A setting has one of two values, the same on all nodes. */
static const struct setting {
    const char *name;
    uint32_t values[2];
} settings[] = {
    {"broker.heartbeat.interval.ms",                                {200, 200}      },
    {"broker.session.timeout.ms",                                   {600, 1000}     },
    {"controller.quorum.election.backoff.max.ms",                   {200, 200}      },
    {"controller.quorum.election.timeout.ms",                       {200, 300}      },
    {"controller.quorum.fetch.snapshot.max.bytes",                  {700, 1048576}  },
    {"controller.quorum.fetch.max.bytes",                           {300, 1048576}  },
    {"controller.quorum.fetch.timeout.ms",                          {600, 900}      },
    {"controller.quorum.request.timeout.ms",                        {600, 600}      },
    {"controller.quorum.retry.backoff.ms",                          {50, 50}        },
    {"controller.socket.timeout.ms",                                {800, 800}      },
    {"leader.imbalance.check.interval.seconds",                     {2, 300}        },
    {"log.cleaner.backoff.ms",                                      {150, 500}      },
    {"log.cleaner.dedupe.buffer.size",                              {400, 134217728}},
    {"log.flush.offset.checkpoint.interval.ms",                     {900, 60000}    },
    {"log.index.interval.bytes",                                    {128, 4096}     },
    {"log.retention.check.interval.ms",                             {200, 700}      },
    {"log.segment.bytes",                                           {4096, 65536}   },
    {"metadata.log.max.record.bytes.between.snapshots",             {1500, 1000000} },
    {"metadata.log.segment.ms",                                     {500, 1000000}  },
    {"metadata.max.idle.interval.ms",                               {0, 1000}       },
    {"metadata.max.retention.bytes",                                {1, 1}          },
    {"min.insync.replicas",                                         {1, 2}          },
    {"offsets.commit.timeout.ms",                                   {600, 600}      },
    {"offsets.topic.num.partitions",                                {1, 2}          },
    {"replica.fetch.backoff.ms",                                    {50, 150}       },
    {"replica.fetch.max.bytes",                                     {400, 1048576}  },
    {"replica.fetch.wait.max.ms",                                   {300, 300}      },
    {"replica.high.watermark.checkpoint.interval.ms",               {600, 5000}     },
    {"replica.lag.time.max.ms",                                     {450, 1000}     },
    {"replica.socket.timeout.ms",                                   {800, 800}      },
    {"request.timeout.ms",                                          {800, 800}      },
    {"socket.connection.setup.timeout.max.ms",                      {800, 800}      },
    {"socket.connection.setup.timeout.ms",                          {500, 500}      },
    {"transaction.abort.timed.out.transaction.cleanup.interval.ms", {300, 300}      },
    {"transaction.state.log.num.partitions",                        {1, 1}          },
    /* No record reaches this delivery limit, so one that is never accepted is lost. */
    {"group.share.delivery.count.limit",                            {1000, 1000}    },
    {"group.share.assignment.interval.ms",                          {0, 0}          },
    {"group.share.partition.max.record.locks",                      {20, 2000}      },
    {"group.share.record.lock.duration.ms",                         {1000, 1000}    },
    {"share.coordinator.cold.partition.snapshot.interval.ms",       {700, 300000}   },
    {"share.coordinator.snapshot.update.records.per.snapshot",      {3, 500}        },
    {"share.coordinator.state.topic.num.partitions",                {1, 1}          },
    {"share.coordinator.state.topic.prune.interval.ms",             {500, 500}      },
    {"share.coordinator.write.timeout.ms",                          {600, 600}      },
};

static void choose_roles(struct world *world,
                         struct chance *chance,
                         const struct run_options *options)
{
    static const struct layout {
        uint32_t nodes, controllers, first_broker;
    } layouts[] = {
        {3, 1, 0},
        {4, 1, 1},
        {4, 1, 1},
        {5, 1, 1},
        {3, 3, 0},
        {3, 3, 0},
        {4, 3, 0},
        {5, 3, 2},
        {5, 3, 3},
        {5, 5, 0},
        {5, 5, 2}
    };
    const struct layout *layout;
    uint32_t voters = options->voters;
    bool needs_equal_voters = world->features[FEATURE_FALSE_ALARMS]; /* All or none are brokers. */
    if (voters == 0 && world->features[FEATURE_RESTORED_CONTROLLER]) voters = 1;
    if (voters == 0 && world->features[FEATURE_LOST_METADATA_SEGMENTS]) voters = 3;
    do
        layout = &layouts[chance_below(chance, ARRAY_SIZE(layouts))];
    while ((voters != 0 && layout->controllers != voters) ||
           (needs_equal_voters && layout->first_broker % layout->controllers != 0));
    static const struct layout single = {1, 1, 0};
    if (options->world == RUN_SINGLE) layout = &single;
    struct layout planned;
    if (world->plan != NULL) {
        planned = (struct layout){world->plan->nodes, world->plan->controllers, 0};
        layout = &planned;
    }
    world->server_count = layout->nodes;
    world->controller_count = layout->controllers;
    world->first_broker = layout->first_broker;
    world->replication_factor = (int16_t)MIN(layout->nodes - layout->first_broker, 3U);
    if (world->plan != NULL) world->replication_factor = world->plan->replication_factor;
    world->log_dir_count = world->features[FEATURE_LOG_DIRS] ? 2 + chance_percent(chance, 25) : 1;
    world->dynamic_quorum = world->features[FEATURE_DYNAMIC_QUORUM];
    world->removes_voters = world->features[FEATURE_VOTER_REMOVAL];
    world->unclean = world->features[FEATURE_UNCLEAN_ELECTIONS];
    world->unsynced = world->features[FEATURE_REPLICATED_DURABILITY];
}

static void choose_transaction_version(struct world *world)
{
    world->transaction_version = (struct node_feature){VIEW("transaction.version"), 2};
    if (world->features[FEATURE_TRANSACTION_VERSION_1]) world->transaction_version.level = 1;
    if (world->features[FEATURE_TRANSACTION_VERSION_0]) world->transaction_version.level = 0;
    world->format.features = &world->transaction_version;
    world->format.feature_count = 1;
    world->first_start = world->format;
    world->first_start.new_cluster = true;
}

static void add_server(struct world *world, uint32_t index, uint32_t shards, bool lax)
{
    struct server *server = &world->servers[index];
    server->id = (int32_t)index + 1;
    (void)snprintf(server->name, sizeof(server->name), "%s%u",
                   world->plan != NULL ? world->plan->name : "node", index + 1);
    server->base.print = world->trace;
    server->base.shape = (struct cluster_shape){
        .name = server->name,
        .cluster_id = world->plan != NULL ? world->plan->cluster_id : NULL,
        .node_id = server->id,
        .shards = shards,
        .log_dir_count = index < world->first_broker ? 1 : world->log_dir_count,
        .lax = lax || world->unsynced,
        .controller = index < world->controller_count,
        .alone = index < world->first_broker,
        .broker_only = index >= world->controller_count,
        .format = &world->first_start,
        .quorum = world->dynamic_quorum ? NODE_QUORUM_JOIN : NODE_QUORUM_STATIC};
    if (world_is_single(world)) {
        server->base.shape.quorum = NODE_QUORUM_STANDALONE;
        server->base.shape.controller = false; /* It has no controller listener. */
    }
    cluster_init(&server->base, world->sim, &world->history);
}

/* Controllers that are not among the initial voters of a dynamic quorum are added under load. */
static void choose_initial_voters(struct world *world, struct chance *chance)
{
    bool grows = world->removes_voters && chance_percent(chance, 30);
    world->format.voters = world->voters;
    world->format.voter_count = grows ? 1 : world->controller_count;
    for (uint32_t i = 0; i < world->format.voter_count; i++) {
        struct cluster *base = &world->servers[i].base;
        world->endpoints[i] = (struct quorum_endpoint){VIEW("CONTROLLER"),
                                                       view_of_string(sim_node_host(base->machine)),
                                                       CLUSTER_CONTROLLER_PORT};
        world->voters[i] = (struct quorum_voter){.id = (int32_t)i + 1,
                                                 .endpoints = &world->endpoints[i],
                                                 .endpoint_count = 1,
                                                 .kraft_max = 1};
        memset(&world->voters[i].directory, (int)i + 1, sizeof(struct uuid));
        base->shape.quorum = NODE_QUORUM_INITIAL;
        base->shape.format = &world->format;
    }
}

static void configure_quorum(const struct world *world, struct cluster *base)
{
    char list[CLUSTER_VALUE_BYTES];
    size_t size = 0;
    for (uint32_t i = 0; i < world->controller_count; i++) {
        const char id[] = {(char)('1' + i), '@', '\0'};
        size += (size_t)snprintf(list + size, sizeof(list) - size, "%s%s%s:%d", i > 0 ? "," : "",
                                 world->dynamic_quorum ? "" : id,
                                 sim_node_host(world->servers[i].base.machine),
                                 CLUSTER_CONTROLLER_PORT);
    }
    cluster_set_text(base,
                     world->dynamic_quorum ? "controller.quorum.bootstrap.servers"
                                           : "controller.quorum.voters",
                     list);
    cluster_set_text(base, "controller.listener.names", "CONTROLLER");
}

static void configure(const struct world *world, struct cluster *base)
{
    struct chance choices = chance_of(world->seed, 3);
    if (world_is_single(world))
        single_configure(world, base);
    else
        configure_quorum(world, base);
    if (world->features[FEATURE_FALSE_ALARMS]) {
        false_alarms_configure(world, base);
        return;
    }
    cluster_set(base, "share.coordinator.state.topic.replication.factor",
                (uint32_t)world->replication_factor);
    cluster_set(base, "offsets.topic.replication.factor", (uint32_t)world->replication_factor);
    cluster_set(base, "transaction.state.log.replication.factor",
                (uint32_t)world->replication_factor);
    sick_disk_configure(world, base);
    if (world->features[FEATURE_REGISTRY]) /* Only `dohle start` would listen there. */
        cluster_set_text(base, "dohle.registry.listener", "127.0.0.1:8081");
    if (world->features[FEATURE_JOURNAL] && !world->unsynced) {
        /* In half of the seeds each run begins without a journal, and creates it under load. */
        sim_world_set_journaled(world->sim);
        cluster_set_text(base, "dohle.journal.enable", world->seed / 4 % 2 == 0 ? "true" : "auto");
        cluster_set(base, "dohle.journal.auto.syncs.per.second", 1);
        /* The small ring is often full, and the large one has long replays. */
        cluster_set(base, "dohle.journal.bytes", world->seed / 2 % 2 == 0 ? 32768 : 524288);
    }
    if (world->features[FEATURE_INTERNAL_COMPACTION]) {
        cluster_set(base, "log.roll.ms", 300);
        cluster_set(base, "log.cleaner.delete.retention.ms", 500);
        cluster_set_text(base, "log.cleaner.min.cleanable.ratio", "0.01");
    }
    for (uint32_t i = 0; i < ARRAY_SIZE(settings); i++) {
        uint32_t value = settings[i].values[chance_below(&choices, 2)];
        if (world_is_single(world) && !single_uses_setting(settings[i].name)) continue;
        /* With small fetches, a follower on a slow disk never catches up. */
        if (world->features[FEATURE_SEVERAL_SICK_DISKS] &&
            strcmp(settings[i].name, "replica.fetch.max.bytes") == 0)
            value = settings[i].values[1];
        if (world->features[FEATURE_SEVERAL_SICK_DISKS] && world->unsynced &&
            strcmp(settings[i].name, "log.segment.bytes") == 0)
            value = PROGRESS_SEGMENT_BYTES;
        cluster_set(base, settings[i].name, value);
        if (base->shape.node_id == 1) world_trace(world, "%s=%u", settings[i].name, value);
    }
}

/* Half of the kinds are off in a seed, because some bugs need calm. */
static void choose_faults(struct world *world, struct chance *chance)
{
    for (uint32_t fault = COUNT_FIRST_FAULT; fault < world_faults_end(world); fault++)
        world->enabled[fault] = chance_percent(chance, 50);
    /* Errors destroy data that is written but not synced. */
    if (world->unsynced && world->enabled[FAULT_DISK_ERROR] &&
        excuse(world, EXCUSE_UNSYNCED_DATA_SPARED))
        world->enabled[FAULT_DISK_ERROR] = false;
    if (world->unsynced || world->log_dir_count == 1) world->enabled[FAULT_DIRECTORY] = false;
    world->enabled[FAULT_SICK_DISK] = world->features[FEATURE_SICK_DISKS];
    world->enabled[FAULT_ABSENCE] = false; /* It is a feature, and happens once. */
    /* The operator's repairs assume that a node only fails because of a mistake. */
    static const enum count not_with_mistakes[] = {
        FAULT_WIPE,      FAULT_DAMAGE,    FAULT_LOST_INDEXES, FAULT_DISK_ERROR,
        FAULT_DIRECTORY, FAULT_DISK_FULL, FAULT_NO_MEMORY,    FAULT_CLONE};
    for (uint32_t i = 0; i < ARRAY_SIZE(not_with_mistakes); i++)
        if (world->features[FEATURE_MISTAKES]) world->enabled[not_with_mistakes[i]] = false;
    world->fault_interval_ms = 150 + chance_below(chance, 500);
    if (world_is_single(world)) single_choose_faults(world, chance);
}

static void trace_choices(const struct world *world)
{
    for (uint32_t i = 0; i < FEATURES; i++)
        if (world->features[i]) world_trace(world, "feature: %s", features_name(i));
    for (uint32_t i = COUNT_FIRST_FAULT; i < COUNTS; i++)
        if (world->enabled[i]) world_trace(world, "possible fault: %s", counts_name(i));
}

void shape_world(struct world *world, const struct run_options *options)
{
    struct chance chance = chance_of(world->seed, 1);
    if (world->plan != NULL)
        memcpy(world->features, world->plan->features, sizeof(world->features));
    else
        features_draw(world->features, options);
    choose_roles(world, &chance, options);
    choose_transaction_version(world);
    bool sharded = world->features[FEATURE_SHARDS];
    for (uint32_t i = 0; i < world->server_count; i++) {
        uint32_t shards = sharded ? 1 + chance_below(&chance, CLUSTER_SHARDS_DRAWN) : 1;
        if (options->world == RUN_SINGLE) shards = world->seed % 2 == 0 ? CLUSTER_SHARDS_DRAWN : 1;
        add_server(world, i, options->shards != 0 ? options->shards : shards, options->lax);
    }
    if (world->dynamic_quorum) choose_initial_voters(world, &chance);
    world_trace(world, "controllers 1-%u (%s), brokers %u-%u, durability %s",
                world->controller_count, world->dynamic_quorum ? "dynamic" : "static",
                world->first_broker + 1, world->server_count,
                world->unsynced ? "replicated" : "sync");
    if (world->features[FEATURE_MISTAKES]) mistakes_configure(world);
    tiered_configure(world);
    bit_rot_configure(world);
    for (uint32_t i = 0; i < world->server_count; i++) {
        if (world->features[FEATURE_POLICY_CHANGES] && world->bit_rot == NULL)
            cluster_set(&world->servers[i].base, "dohle.scrub.interval.ms", 2000);
        configure(world, &world->servers[i].base);
    }
    world->client_io = sim_node_start(sim_node_new(world->sim, "clients"));
    if (options->no_clients || world->features[FEATURE_FALSE_ALARMS]) return;
    if (world->features[FEATURE_MISTAKES]) {
        mistakes_add_clients(world);
    } else if (world->plan == NULL) {
        workload_add(world);
        keyed_plan(world);
        if (world->keyed.exists || world->log_dir_count > 1) actor_storage_add(world);
        heavy_io_configure(world);
    }
    choose_faults(world, &chance);
    trace_choices(world);
}
