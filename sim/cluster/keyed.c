/* keyed.c - see keyed.h. */
#include "sim/cluster/keyed.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "log/compaction/deletions.h"
#include "record/batch_build.h"
#include "sim/clients/actor.h"
#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/operator/operator_tools.h"

#define JUMP_INTERVAL_US  2000000
#define LONG_RETENTION_MS 3600000

/* Unless the feature is off, a topic config has one of four values. NULL is the default. Eager
 * compaction takes the second value of each compaction and roll config. */
static const struct choice {
    enum feature feature;
    const char *name;
    const char *values[4];
} choices[] = {
    {FEATURE_KEYED_TOPIC,    "leader.replication.throttled.replicas",   {"*", "*", NULL, NULL}             },
    {FEATURE_KEYED_TOPIC,    "follower.replication.throttled.replicas", {"*", "*", NULL, NULL}             },
    {FEATURE_KEYED_TOPIC,    "file.delete.delay.ms",                    {"0", "300", NULL, NULL}           },
    {FEATURE_KEYED_TOPIC,    "message.timestamp.type",                  {"LogAppendTime", NULL, NULL, NULL}},
    {FEATURE_KEYED_TOPIC,    "segment.index.bytes",                     {"36", NULL, NULL, NULL}           },
    {FEATURE_TIME_ROLLS,     "segment.ms",                              {"50", "150", "300", "700"}        },
    {FEATURE_TIME_ROLLS,     "segment.jitter.ms",                       {"40", NULL, NULL, NULL}           },
    {FEATURE_TIME_RETENTION, "retention.ms",                            {"200", "600", "1200", "2000"}     },
    {FEATURE_SIZE_RETENTION, "retention.bytes",                         {"0", "500", "1500", "4000"}       },
    {FEATURE_COMPACTION,     "min.cleanable.dirty.ratio",               {"0.01", "0.01", "0.5", "0.99"}    },
    {FEATURE_COMPACTION,     "max.compaction.lag.ms",                   {"300", "3000", NULL, NULL}        },
    {FEATURE_COMPACTION,     "min.compaction.lag.ms",                   {"200", NULL, NULL, NULL}          },
    {FEATURE_COMPRESSION,    "compression.type",                        {"lz4", "uncompressed", NULL, NULL}},
};

static void add_config(struct world *world, const char *name, const char *value)
{
    struct keyed *keyed = &world->keyed;
    assert(keyed->config_count < KEYED_CONFIGS_MAX);
    keyed->configs[keyed->config_count++] = (struct keyed_config){name, value};
    world_trace(world, KEYED_NAME ": %s=%s", name, value);
}

static void choose_configs(struct world *world)
{
    struct keyed *keyed = &world->keyed;
    const bool *features = world->features;
    keyed->compacted = features[FEATURE_COMPACTION];
    keyed->deletes = !keyed->compacted || features[FEATURE_EAGER_DELETION] ||
                     features[FEATURE_POLICY_CHANGES] || chance_percent(&keyed->chance, 40);
    if (keyed->compacted)
        add_config(world, "cleanup.policy", keyed->deletes ? "compact,delete" : "compact");
    static const char *const tombstone_ms[] = {"100", "500", "86400000", "9223372036854775807"};
    bool eager = features[FEATURE_EAGER_COMPACTION];
    uint32_t pick = eager ? 0 : chance_below(&keyed->chance, 4);
    keyed->keeps_tombstones = pick >= 2;
    if (keyed->compacted) add_config(world, "delete.retention.ms", tombstone_ms[pick]);
    const char *small = chance_percent(&keyed->chance, 50) ? "1024" : "2048";
    add_config(world, "internal.segment.bytes", features[FEATURE_LARGE_BATCHES] ? "32768" : small);
    for (uint32_t i = 0; i < ARRAY_SIZE(choices); i++) {
        const char *value = choices[i].values[chance_below(&keyed->chance, 4)];
        if (eager &&
            (choices[i].feature == FEATURE_COMPACTION || choices[i].feature == FEATURE_TIME_ROLLS))
            value = choices[i].values[1];
        if (features[choices[i].feature] && value != NULL)
            add_config(world, choices[i].name, value);
    }
}

struct keyed_config keyed_draw_change(struct world *world)
{
    const struct choice *choice;
    do
        choice = &choices[chance_below(&world->keyed.chance, ARRAY_SIZE(choices))];
    while (!world->features[choice->feature]);
    return (struct keyed_config){choice->name,
                                 choice->values[chance_below(&world->keyed.chance, 4)]};
}

/* An idle partition starts late, stops early, or both, and then may never get a record. */
static void plan_partition(struct world *world, struct keyed_partition *partition)
{
    struct chance *chance = &world->keyed.chance;
    bool idle = world->features[FEATURE_IDLE_PARTITIONS];
    bool jumps = world->features[FEATURE_LARGE_OFFSETS] && world->keyed.compacted;
    *partition = (struct keyed_partition){.busy_until_us = INT64_MAX, .jump_us = INT64_MAX};
    if (idle && chance_percent(chance, 60)) partition->busy_from_us = chance_below(chance, 1500000);
    if (idle && chance_percent(chance, 60))
        partition->busy_until_us = chance_below(chance, 2000000);
    if (jumps)
        partition->jump_us =
            chance_percent(chance, 50) ? 0 : chance_below(chance, JUMP_INTERVAL_US);
}

void keyed_plan(struct world *world)
{
    struct keyed *keyed = &world->keyed;
    keyed->exists = world->features[FEATURE_KEYED_TOPIC];
    if (!keyed->exists) return;
    keyed->chance = chance_of(world->seed, 4);
    keyed->partition_count = 1 + chance_below(&keyed->chance, KEYED_PARTITIONS);
    world->history.topics[KEYED_TOPIC] =
        (struct history_topic){.name = KEYED_NAME, .partitions = (int32_t)keyed->partition_count};
    choose_configs(world);
    for (uint32_t i = 0; i < keyed->partition_count; i++)
        plan_partition(world, &keyed->partitions[i]);
    actor_keyed_producer_add(world, KEYED_PLAIN);
    if (chance_percent(&keyed->chance, 30)) actor_keyed_producer_add(world, KEYED_IDEMPOTENT);
    if (world->features[FEATURE_KEYED_TRANSACTIONS])
        actor_keyed_producer_add(world, KEYED_TRANSACTIONAL);
    actor_keyed_reader_add(world);
}

struct world_partition *keyed_partition(struct world *world, uint32_t index)
{
    for (uint32_t i = 0; i < world->partition_count; i++)
        if (world->partitions[i].keyed && world->partitions[i].index == (int32_t)index)
            return &world->partitions[i];
    return NULL;
}

bool keyed_is_busy(const struct world *world, uint32_t index)
{
    const struct keyed_partition *partition = &world->keyed.partitions[index];
    int64_t age_us = sim_now_us(world->sim) - world->keyed.created_us;
    return world->keyed.created_us != 0 && age_us >= partition->busy_from_us &&
           age_us < partition->busy_until_us;
}

/* ---- large offsets --------------------------------------------------------------------------- */

/* No request can skip offsets, so the batch is appended as if it had been fetched. */
static bool append_at(struct world *world, struct replica *replica, int64_t offset)
{
    struct batch_build_options options = batch_build_plain;
    options.base_offset = offset;
    options.leader_epoch = partition_leader_epoch(replica->state);
    int64_t wall_ms = io_wall_ms(replica->node->io);
    struct sink sink;
    struct batch_build build;
    struct view batch;
    sink_init(&sink, io_mem(world->client_io), 1024);
    batch_build_begin(&build, NULL, &sink, &options);
    batch_build_add(&build, &(struct record_input){
                                .timestamp_ms = wall_ms, .key = VIEW("0"), .value = VIEW("")});
    enum record_fault fault = batch_build_finish(&build, -1, &batch);
    assert(fault == RECORD_OK);
    struct log_append in = {.buf = buf_new(replica->node->mem, batch.size),
                            .size_bytes = batch.size,
                            .leader_epoch = options.leader_epoch,
                            .wall_ms = wall_ms,
                            .origin = LOG_FOLLOWER,
                            .produce_version = INT16_MAX};
    int result = LOG_E_MEMORY;
    if (in.buf != NULL) {
        struct log_appended appended;
        memcpy(in.buf->data, batch.data, batch.size);
        result = log_append(replica->log, &in, &appended);
        buf_release(in.buf);
    }
    sink_free(&sink);
    return result == LOG_OK;
}

/* A follower takes a gap for part of the epoch before it. That is wrong if the gap never commits,
 * because a replica with more records of that epoch is elected. Real gaps are committed. */
static bool may_elect_longer_epoch(const struct world *world,
                                   const struct world_partition *partition,
                                   const struct replica *replica)
{
    int64_t end = log_end_assigned(replica->log);
    /* If the log is empty, any earlier epoch may go on in another replica. */
    int32_t last_epoch = MAX(log_epoch_at(replica->log, end - 1), 0);
    if (last_epoch == partition_leader_epoch(replica->state)) return false;
    bool may_not_commit = partition->isr == 1U << replica->node->options.node_id;
    for (uint32_t i = 0; i < world->server_count; i++)
        may_not_commit |= (partition->isr & 2U << i) && world->servers[i].repair_us != 0;
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct world_replica *other = &partition->replicas[i];
        const struct replica *running =
            operator_replica(&world->servers[i], partition->topic_id, partition->index);
        bool may_append = running != NULL && running != replica && replica_leads(running);
        if ((partition->isr | partition->elr) & 2U << i &&
            (other->directory == NULL || other->end > end || may_append))
            return true;
        /* If the gap stays uncommitted until a crash, the comparison of logs may elect any replica.
         */
        if (may_not_commit && ((other->directory != NULL && other->end > end) || may_append))
            return true;
    }
    return partition->elr != 0;
}

static void jump(struct world *world, struct world_partition *partition, struct replica *replica)
{
    struct chance *chance = &world->keyed.chance;
    int64_t from = log_end_assigned(replica->log);
    /* Real gaps lie below the high watermark. One above it must not make a follower that is joining
     * the ISR suspect expired tombstones, and discard its log. */
    if (from > 0 && log_config_of(replica->log)->delete_retention_ms < LONG_RETENTION_MS) return;
    if (may_elect_longer_epoch(world, partition, replica)) return;
    /* Just below the limit of a segment's relative offsets, or well beyond it. */
    int64_t to = from + INT32_MAX - chance_below(chance, 20);
    if (chance_percent(chance, 60)) to += chance_below(chance, UINT32_MAX);
    if (!append_at(world, replica, to)) return;
    ledger_allow_gap(&partition->ledger, from, to);
    world->counts[COUNT_OFFSET_JUMPS]++;
    world_trace(world, "%s jumps from offset %lld to %lld", partition->ledger.name, (long long)from,
                (long long)to);
    world->keyed.partitions[partition->index].jump_us =
        sim_now_us(world->sim) + JUMP_INTERVAL_US / 4 + chance_below(chance, 2 * JUMP_INTERVAL_US);
}

/* A crash can keep the new segment and lose its batch. Followers cannot reach the end of such a log
 * before the next append, and compaction never leaves one. */
static void complete_jump(struct world *world, const struct ledger *ledger, struct replica *replica)
{
    for (uint32_t i = 0; i < ledger->gap_count; i++)
        if (ledger->gaps[i].to == log_end_assigned(replica->log))
            (void)append_at(world, replica, ledger->gaps[i].to);
}

/* A jump then hides where the new epoch began, as the compaction of its first records does. */
static bool replaces_absent_leader(const struct world *world, const struct replica *replica)
{
    int32_t last_epoch = log_epoch_at(replica->log, log_end_assigned(replica->log) - 1);
    return world->features[FEATURE_RETURNING_LEADER] && world->counts[FAULT_ABSENCE] > 0 &&
           last_epoch >= 0 && last_epoch != partition_leader_epoch(replica->state);
}

void keyed_jump(struct world *world, struct server *server, uint32_t shard)
{
    for (uint32_t i = 0; i < world->keyed.partition_count; i++) {
        int64_t jump_us = world->keyed.partitions[i].jump_us;
        struct world_partition *partition = jump_us == INT64_MAX ? NULL : keyed_partition(world, i);
        if (partition == NULL || server->base.node->state != PROCESS_SERVING) continue;
        struct replica *replica =
            replica_find(server->base.node->peers[shard], partition->topic_id, partition->index);
        if (replica == NULL || !replica_leads(replica) || replica->log == NULL ||
            !log_is_ready(replica->log) || partition_role(replica->state) != PARTITION_LEADER)
            continue;
        complete_jump(world, &partition->ledger, replica);
        bool due = jump_us <= sim_now_us(world->sim) || replaces_absent_leader(world, replica);
        if (!world->storm || !due || partition->ledger.gap_count == LEDGER_GAPS_MAX) continue;
        if (bit_rot_has_flaw(world, server, partition))
            excuse(world, EXCUSE_GAP_AFTER_DAMAGE_SPARED);
        else
            jump(world, partition, replica);
    }
}
