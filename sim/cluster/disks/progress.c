/* progress.c - see progress.h. */
#include "sim/cluster/disks/progress.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "log/partition/partition_dir.h"
#include "sim/clients/calls.h"
#include "sim/cluster/inspect.h"

#define BATCH_BYTES_MAX 1500U /* Of values; the last one may exceed it. */

/* Sends one batch at a time to each of the partitions in `waiting`, in turn. */
struct prober {
    struct actor actor;
    uint32_t number;  /* As a producer of the history. */
    uint32_t waiting; /* Bit i: partition i has not acknowledged enough in this round. */
    uint32_t round, batch_round;
    uint32_t missing_bytes[HISTORY_PARTITIONS_MAX]; /* Of values, in this round. */
    uint32_t batch_bytes;
    bool stays; /* The last write was acknowledged, so the same partition goes on. */
    uint32_t sequences[HISTORY_PARTITIONS_MAX];
    uint32_t next;  /* The partition to try. */
    bool looked_up; /* The last step asked for its leader. */
    struct calls_batch batch;
};

static void make_batch(struct prober *prober, uint32_t log)
{
    prober->batch = (struct calls_batch){.log = log, .producer_id = -1};
    prober->batch.first = (struct history_value){prober->number, prober->sequences[log]};
    prober->batch_bytes = 0;
    while (prober->batch_bytes < MIN(prober->missing_bytes[log], BATCH_BYTES_MAX)) {
        uint8_t bytes[HISTORY_VALUE_MAX];
        struct history_value value = {prober->number, prober->sequences[log]++};
        prober->batch_bytes += history_value_bytes(value, bytes);
        prober->batch.count++;
    }
}

static void step(struct actor *actor)
{
    struct prober *prober = container_of(actor, struct prober, actor);
    actor->finished = prober->waiting == 0;
    if (actor->finished) return;
    /* A partition gets one lookup of its leader, and then the next has its turn. */
    if (!prober->looked_up && !prober->stays)
        prober->next = (prober->next + 1) % HISTORY_PARTITIONS_MAX;
    prober->stays = false;
    while ((prober->waiting & 1U << prober->next) == 0)
        prober->next = (prober->next + 1) % HISTORY_PARTITIONS_MAX;
    make_batch(prober, prober->next);
    prober->batch_round = prober->round;
    prober->looked_up = !calls_produce(actor, &prober->batch) && !prober->looked_up;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct prober *prober = container_of(actor, struct prober, actor);
    assert(api == API_PRODUCE);
    if (!actor_succeeded(actor, calls_produced(actor, &prober->batch, response)) ||
        prober->batch_round != prober->round)
        return;
    uint32_t *missing_bytes = &prober->missing_bytes[prober->batch.log];
    *missing_bytes -= MIN(*missing_bytes, prober->batch_bytes);
    if (*missing_bytes == 0) prober->waiting &= ~(1U << prober->batch.log);
    prober->stays = true;
}

static struct prober *begin_round(struct world *world,
                                  struct progress *progress,
                                  uint32_t size_bytes)
{
    static const struct actor_kind kind = {.name = "prober",
                                           .size_bytes = sizeof(struct prober),
                                           .step = step,
                                           .response = on_response};
    if (progress->prober == NULL) {
        assert(world->producer_count < HISTORY_PRODUCERS_MAX);
        progress->prober = actor_new(world, &kind);
        progress->prober->number = world->producer_count++;
    }
    struct prober *prober = progress->prober;
    prober->round++;
    for (uint32_t i = 0; i < HISTORY_PARTITIONS_MAX; i++)
        prober->missing_bytes[i] = size_bytes;
    prober->waiting = (1U << world_data_partitions(world)) - 1;
    prober->actor.finished = false;
    io_wake(world->client_io);
    return prober;
}

void progress_write_to(struct world *world, struct progress *progress, uint32_t partitions)
{
    begin_round(world, progress, 1)->waiting &= partitions;
}

const struct replica *progress_replica(const struct world *world,
                                       uint32_t server,
                                       uint32_t partition)
{
    const struct process *process = world->servers[server].base.node;
    struct uuid topic_id = world->history.topics[WORLD_DATA_TOPIC].id;
    if (process == NULL || process->state != PROCESS_SERVING) return NULL;
    for (uint32_t shard = 0; shard < process->shard_count; shard++) {
        const struct replica *replica =
            replica_find(process->peers[shard], topic_id, (int32_t)partition);
        if (replica != NULL && replica->log != NULL) return replica;
    }
    return NULL;
}

static enum disk_condition condition_of(const struct progress_server *server, const struct log *log)
{
    return (server->directories & 1U << log_directory(log)) != 0 ? server->condition : DISK_HEALTHY;
}

/* A new log gets its directory only after that of the replaced log has been renamed. On a full
 * disk, that waits only for the journal, whose header the fault does not let be written either. */
static enum disk_condition condition_of_replaced(const struct progress_server *server,
                                                 const struct log *log)
{
    struct map_node *node = log->has_dir ? NULL : map_find(&log->logs->deleted, log->node.key);
    if (node == NULL) return DISK_HEALTHY;
    const struct log *replaced = container_of(node, struct log, node);
    enum disk_condition condition = condition_of(server, replaced);
    bool blocks =
        condition == DISK_HUNG || (condition == DISK_FULL && replaced->journaled_segments > 0);
    return blocks ? condition : DISK_HEALTHY;
}

enum disk_condition progress_condition(const struct progress *progress,
                                       const struct replica *replica)
{
    const struct progress_server *server = &progress->servers[replica->node->options.node_id - 1];
    enum disk_condition own = condition_of(server, replica->log);
    enum disk_condition replaced = condition_of_replaced(server, replica->log);
    return MAX(own, replaced);
}

static bool must_take_writes(struct world *world, const struct progress *progress, uint32_t index)
{
    const struct world_partition *partition =
        container_of(inspect_ledger(world, index), struct world_partition, ledger);
    int64_t working_count = 0, min_insync = 1;
    bool has_records = false;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        if (progress->servers[i].cut_off) continue;
        const struct replica *replica = progress_replica(world, i, index);
        has_records |= ((partition->isr | partition->elr) & 2U << i) != 0;
        if (replica == NULL) continue;
        bool works = progress_condition(progress, replica) <= DISK_SLOW;
        if (!works && condition_of(&progress->servers[i], replica->log) <= DISK_SLOW)
            excuse(world, EXCUSE_REPLACED_LOG_WAITS);
        working_count += works;
        min_insync =
            topic_setting_number(replica->node, log_topic(replica->log), "min.insync.replicas");
    }
    return has_records && working_count >= MIN(min_insync, world->replication_factor);
}

void progress_require_writes(struct world *world, struct progress *progress)
{
    struct prober *prober = begin_round(world, progress, 1);
    int64_t deadline_us = sim_now_us(world->sim) + PROGRESS_BOUND_US;
    for (uint32_t i = 0; i < world_data_partitions(world); i++)
        while (!history_violated(&world->history) && (prober->waiting & 1U << i) != 0 &&
               must_take_writes(world, progress, i)) {
            if (sim_now_us(world->sim) >= deadline_us)
                history_violation(&world->history,
                                  "I23: %s takes no writes although enough of its replicas work",
                                  inspect_ledger(world, i)->name);
            world_tick(world);
        }
    prober->waiting = 0;
}

uint32_t progress_find_unavailable(struct world *world, struct progress *progress, int64_t limit_us)
{
    struct prober *prober =
        begin_round(world, progress, world->unsynced ? PROGRESS_SEGMENT_BYTES + 1 : 1);
    int64_t deadline_us = sim_now_us(world->sim) + limit_us;
    while (!history_violated(&world->history) && prober->waiting != 0 &&
           sim_now_us(world->sim) < deadline_us)
        world_tick(world);
    uint32_t unavailable = prober->waiting;
    prober->waiting = 0;
    return unavailable;
}
