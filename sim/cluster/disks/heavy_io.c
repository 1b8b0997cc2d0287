/* heavy_io.c - see heavy_io.h. */
#include "sim/cluster/disks/heavy_io.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "io/device.h"
#include "log/partition/journaling.h"
#include "log/partition/segment_list.h"
#include "record/batch_build.h"
#include "sim/clients/actor.h"

#define HEAVY_IO_STREAM 0x4ea7 /* Of random numbers. */

#define PARTITIONS    48
#define JOURNAL_BYTES (6U << 20U) /* Its large commits have up to 768 KiB. */
#define SLOW_MS       25U /* Of each sync during a large burst, so that its writes pile up. */
#define BURSTS_MAX    10U

/* A journal takes the first write to a segment only after a sync. Bursts of the second size
 * overflow an ordinary commit, and those of the third are worth a sync for each partition. */
#define SMALL_BYTES  100U
#define MEDIUM_BYTES 15000U
#define LARGE_BYTES  31000U

/* ---- the topic ------------------------------------------------------------------------------- */

static void create_topic(struct actor *actor)
{
    struct world *world = actor->world;
    struct create_topics_request_creatable_replica_assignment assignments[PARTITIONS];
    for (int32_t i = 0; i < PARTITIONS; i++)
        assignments[i] = (struct create_topics_request_creatable_replica_assignment){
            .partition_index = i,
            .broker_ids.items = &world->heavy_io.broker_id,
            .broker_ids.count = 1};
    struct create_topics_request_creatable_topic_config config = {.name = VIEW("segment.bytes"),
                                                                  .value = VIEW("1048576")};
    struct create_topics_request_creatable_topic topic = {.name = VIEW(HEAVY_IO_TOPIC),
                                                          .num_partitions = -1,
                                                          .replication_factor = -1,
                                                          .assignments.items = assignments,
                                                          .assignments.count = PARTITIONS,
                                                          .configs.items = &config,
                                                          .configs.count = 1};
    struct create_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    actor_send(actor, world_any_broker(world, &actor->chance), API_CREATE_TOPICS, 7, &request);
}

static void on_created(struct actor *actor, int16_t api, const void *response)
{
    (void)api;
    const struct create_topics_response *in = response;
    int16_t error = in->topics.items[0].error_code;
    if (error == KAFKA_INVALID_REPLICA_ASSIGNMENT) /* The broker is unknown or fenced. */
        actor_retry(actor, error);
    else
        actor->finished = error == KAFKA_TOPIC_ALREADY_EXISTS || actor_succeeded(actor, error);
}

void heavy_io_configure(struct world *world)
{
    static const struct actor_kind creator = {"bulk", sizeof(struct actor), create_topic,
                                              on_created, NULL};
    struct heavy_io *heavy = &world->heavy_io;
    heavy->chance = chance_of(world->seed, HEAVY_IO_STREAM);
    if (world->features[FEATURE_STEPWISE_FREEING]) {
        sim_world_set_shrink_unit(world->sim, 64U << chance_below(&heavy->chance, 4));
        uint32_t delay_ms = 100 * chance_below(&heavy->chance, 3);
        for (uint32_t i = 0; i < world->server_count; i++)
            cluster_set(&world->servers[i].base, "log.segment.delete.delay.ms", delay_ms);
    }
    if (!world->features[FEATURE_SATURATED_JOURNAL]) return;
    heavy->broker_id = world_any_broker(world, &heavy->chance);
    struct cluster *base = &world->servers[heavy->broker_id - 1].base;
    sim_world_set_journaled(world->sim);
    cluster_set_text(base, "dohle.journal.enable", "true");
    cluster_set(base, "dohle.journal.bytes", JOURNAL_BYTES);
    (void)actor_new(world, &creator);
}

/* ---- bursts ---------------------------------------------------------------------------------- */

/* Opens its log, as a request does. */
static bool takes_bursts(struct replica *replica)
{
    return replica->log != NULL && view_is(replica->log->topic, HEAVY_IO_TOPIC) &&
           replica_open(replica) == LOG_OK && replica_leads(replica);
}

static void append(struct world *world, const struct replica *replica)
{
    uint8_t value[LARGE_BYTES];
    memset(value, 'a' + (int)world->heavy_io.bursts, world->heavy_io.value_bytes);
    int64_t wall_ms = io_wall_ms(replica->node->io);
    struct sink sink;
    struct batch_build build;
    struct view batch;
    sink_init(&sink, io_mem(world->client_io), 2 * LARGE_BYTES);
    batch_build_begin(&build, NULL, &sink, &batch_build_plain);
    batch_build_add(&build,
                    &(struct record_input){.timestamp_ms = wall_ms,
                                           .key = VIEW_NULL,
                                           .value = view_of(value, world->heavy_io.value_bytes)});
    enum record_fault fault = batch_build_finish(&build, -1, &batch);
    assert(fault == RECORD_OK);
    struct log_append in = {.buf = buf_new(replica->node->mem, batch.size),
                            .size_bytes = batch.size,
                            .leader_epoch = partition_leader_epoch(replica->state),
                            .wall_ms = wall_ms,
                            .origin = LOG_CLIENT,
                            .produce_version = INT16_MAX};
    if (in.buf != NULL) {
        struct log_appended appended;
        memcpy(in.buf->data, batch.data, batch.size);
        (void)log_append(replica->log, &in, &appended); /* A refused batch is not retried. */
        buf_release(in.buf);
    }
    sink_free(&sink);
}

/* A burst is small while most logs are not ready for the journal, as after a restart. */
static void plan_burst(struct world *world, const struct node *node)
{
    struct heavy_io *heavy = &world->heavy_io;
    uint32_t leaders = 0, ready = 0;
    list_foreach (at, &node->replicas->all) {
        struct replica *replica = container_of(at, struct replica, link);
        if (!takes_bursts(replica)) continue;
        leaders++;
        ready += log_journal_suits(log_active(replica->log), LARGE_BYTES);
    }
    heavy->next_burst_us = sim_now_us(world->sim) + 30000 + chance_below(&heavy->chance, 150000);
    if (leaders == 0) return;
    heavy->due_shards = UINT32_MAX;
    heavy->value_bytes = SMALL_BYTES;
    if (2 * ready < leaders) return;
    bool is_large = chance_percent(&heavy->chance, heavy->bursts < 3 ? 15 : 60);
    heavy->value_bytes = is_large ? LARGE_BYTES : MEDIUM_BYTES;
    heavy->bursts++;
    if (world_is_single(world)) heavy->next_burst_us += chance_below(&heavy->chance, 1000000);
    world_trace(world, HEAVY_IO_TOPIC ": a burst of %u bytes for each partition",
                heavy->value_bytes);
    for (uint32_t i = 0; i < node->process->shard_count; i++)
        io_wake(node->process->peers[i]->io);
}

bool heavy_io_has_begun(struct world *world, bool required)
{
    if (required)
        history_violation(&world->history, "I23: the topic " HEAVY_IO_TOPIC " takes no records");
    return world->heavy_io.bursts > 0;
}

/* ---- counts ---------------------------------------------------------------------------------- */

static void count_commits(struct world *world, const struct process *process)
{
    struct heavy_io *heavy = &world->heavy_io;
    uint64_t bypassed = 0;
    for (uint32_t shard = 0; shard < process->shard_count; shard++) {
        const struct log_journal *journal = process->peers[shard]->logs->directories[0].journal;
        if (journal == NULL) continue;
        bypassed += journal->bypassed_commits;
        const struct journal_progress *progress = &journal->member.ring->progress;
        if (progress->head - progress->durable <= JOURNAL_COMMIT_SECTORS_MAX) continue;
        world->counts[COUNT_LARGE_COMMITS] += progress->head != heavy->large_head;
        heavy->large_head = progress->head;
    }
    world->counts[COUNT_BYPASSED_COMMITS] += bypassed - MIN(bypassed, heavy->bypassed_commits);
    heavy->bypassed_commits = bypassed;
}

void heavy_io_observe(struct world *world, const struct sim_trace *event)
{
    if (!world->features[FEATURE_STEPWISE_FREEING] || strcmp(event->kind, "truncate") != 0) return;
    world->counts[COUNT_FREEING_STEPS] +=
        event->result == 0 && strstr(event->name, "delete") != NULL;
}

void heavy_io_turn(struct world *world, const struct server *server, uint32_t shard)
{
    struct heavy_io *heavy = &world->heavy_io;
    if (server->id != heavy->broker_id) return;
    const struct node *node = server->base.node->peers[shard];
    node->logs->directories[0].device->scarce_until_ms = INT64_MAX;
    count_commits(world, server->base.node);
    bool is_due = sim_now_us(world->sim) >= heavy->next_burst_us;
    if (is_due && heavy->bursts < BURSTS_MAX && world->storm) plan_burst(world, node);
    bool is_slow =
        heavy->value_bytes == LARGE_BYTES && sim_now_us(world->sim) < heavy->next_burst_us;
    sim_node_slow_disk(server->base.machine, 0, is_slow ? SLOW_MS : 0);
    if (!world->storm || server->stopping) return;
    if ((heavy->due_shards & 1U << shard) == 0) return;
    heavy->due_shards &= ~(1U << shard);
    list_foreach (at, &node->replicas->all) {
        struct replica *replica = container_of(at, struct replica, link);
        if (takes_bursts(replica)) append(world, replica);
    }
}
