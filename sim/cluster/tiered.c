/* tiered.c - see tiered.h. */
#include "sim/cluster/tiered.h"

#include <errno.h>
#include <stdio.h>

#include "broker/tier/tier_inside.h"
#include "core/tier/remote_record.h"
#include "io/sim/sim_files.h"
#include "io/sim/sim_object.h"
#include "log/log_remote.h"
#include "sim/cluster/world.h"
#include "sys/memory.h"
#include "tier/marker.h"

#define CHANCE_STREAM 33

void tiered_configure(struct world *world)
{
    struct tiered *tiered = &world->tiered;
    if (!world->features[FEATURE_TIERED_STORAGE]) return;
    struct chance *chance = &tiered->chance;
    *chance = chance_of(world->seed, CHANCE_STREAM);
    tiered->options = (struct tier_options){
        .store.backend = IO_OBJECT_FOLDER,
        .store.root = "/bucket",
        .format.prefix = "",
        .cache_bytes = 4U << 20,
        .metadata_replication = world->replication_factor,
        .metadata_min_isr = 1,
        .metadata_retention_ms = -1,
    };
    tiered->options.format.layout =
        chance_percent(chance, 30) ? TIER_LAYOUT_LOCAL : TIER_LAYOUT_AIVEN;
    tiered->options.format.chunk_bytes = chance_percent(chance, 50) ? 1000 : TIER_CHUNK_BYTES;
    tiered->options.metadata_partitions = 1 + (int32_t)chance_below(chance, 2);
    tiered->options.verifies_contents = world->mistakes.risks.flips_bits;
    uint32_t interval_ms = chance_percent(chance, 50) ? 100 : 300;
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct cluster *base = &world->servers[i].base;
        if (!base->shape.alone) base->shape.tier = &tiered->options;
        cluster_set_text(base, "remote.log.storage.system.enable", "true");
        cluster_set(base, "remote.log.manager.task.interval.ms", interval_ms);
        cluster_set(base, "remote.fetch.max.wait.ms", 200);
        cluster_set(base, "remote.list.offsets.request.timeout.ms", 500);
        cluster_set(base, "log.segment.bytes", 4096);
        cluster_set(base, "log.retention.check.interval.ms", 100);
        if (world->features[FEATURE_LAST_TIERED_OFFSET])
            cluster_set_text(base, "follower.fetch.last.tiered.offset.enable", "true");
    }
}

int32_t tiered_topic_configs(struct world *world,
                             uint32_t number,
                             struct create_topics_request_creatable_topic_config *out)
{
    static const char *const retentions[][2] = {
        {"local.retention.bytes", "0"   },
        {"local.retention.bytes", "0"   },
        {"local.retention.bytes", "1500"},
        {"local.retention.ms",    "200" },
    };
    if (!world->features[FEATURE_TIERED_STORAGE] ||
        (number == WORLD_SCRATCH_TOPIC && !world->unclean))
        return 0;
    const char *const *retention =
        retentions[chance_mixed(world->seed + number) % ARRAY_SIZE(retentions)];
    static const char *const longer[] = {"local.retention.bytes", "8000"};
    bool mistakes = world->features[FEATURE_MISTAKES];
    if (mistakes && world->features[FEATURE_DAMAGED_OBJECTS]) retention = longer;
    out[0] = (struct create_topics_request_creatable_topic_config){
        .name = VIEW("remote.storage.enable"), .value = VIEW("true")};
    out[1] = (struct create_topics_request_creatable_topic_config){
        .name = view_of_string(retention[0]), .value = view_of_string(retention[1])};
    struct remote_limits total = world->mistakes.risks.retention;
    if (!mistakes || MAX(total.ms, total.bytes) < 0) return 2;
    (void)snprintf(world->tiered.retention, sizeof(world->tiered.retention), "%lld",
                   (long long)MAX(total.ms, total.bytes));
    out[2] = (struct create_topics_request_creatable_topic_config){
        .name = total.ms >= 0 ? VIEW("retention.ms") : VIEW("retention.bytes"),
        .value = view_of_string(world->tiered.retention)};
    return 3;
}

/* ---- faults ---------------------------------------------------------------------------------- */

static void repair(struct world *world)
{
    if (!world->tiered.faulty) return;
    world->tiered.faulty = false;
    sim_object_set_faults(world->sim, NULL);
    for (uint32_t i = 0; i < world->server_count; i++)
        sim_object_link(world->servers[i].base.machine, true);
    world_trace(world, "the object store is repaired");
}

static void inject(struct world *world)
{
    static const struct {
        const char *name;
        struct sim_object_faults faults;
    } kinds[] = {
        {"fails",                     {.error = -EIO}             },
        {"hangs",                     {.hangs = true}             },
        {"is slow",                   {.delay = {50000, 300000}}  },
        {"fails at times",            {.fail_per_million = 300000}},
        {"loses responses",           {.lost_per_million = 300000}},
        {"applies failed calls late", {.late_per_million = 300000}},
    };
    uint32_t pick = chance_below(&world->tiered.chance, ARRAY_SIZE(kinds) + 1);
    world->tiered.faulty = true;
    world->counts[COUNT_STORE_FAULTS]++;
    if (pick < ARRAY_SIZE(kinds)) {
        sim_object_set_faults(world->sim, &kinds[pick].faults);
        world_trace(world, "fault: the object store %s", kinds[pick].name);
        return;
    }
    struct server *server = &world->servers[world_any_broker(world, &world->tiered.chance) - 1];
    sim_object_link(server->base.machine, false);
    world_trace(world, "fault: %s cannot reach the object store", server->name);
}

void tiered_tick(struct world *world)
{
    struct tiered *tiered = &world->tiered;
    if (!world->features[FEATURE_TIERED_STORAGE] || !world->features[FEATURE_STORE_FAULTS]) return;
    if (!world->storm) repair(world);
    if (!world->storm || sim_now_us(world->sim) < tiered->next_fault_us) return;
    tiered->next_fault_us = sim_now_us(world->sim) + chance_below(&tiered->chance, 800000);
    if (tiered->faulty)
        repair(world);
    else if (world->next_fault_us != INT64_MAX && chance_percent(&tiered->chance, 70))
        inject(world);
}

/* ---- the store's contents -------------------------------------------------------------------- */

struct state_search {
    struct uuid segment_id;
    struct arena arena;
    bool recorded[REMOTE_DELETE_FINISHED + 1]; /* By state. */
};

static void find_recorded_states(void *context, const struct sim_entry *entry)
{
    struct state_search *search = context;
    if (strstr(entry->path, REMOTE_METADATA_TOPIC) == NULL || strstr(entry->path, ".log") == NULL)
        return;
    struct batch_scan scan = batch_scan_of(entry->content);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch) && batch_crc_valid(&header, batch)) {
        struct record_iter iter;
        struct record record;
        struct remote_record remote;
        record_iter_begin(&iter, NULL, &header, batch);
        while (record_next(&iter, &record))
            if (remote_record_decode(record.value, &search->arena, &remote) &&
                uuid_equal(remote.segment.id, search->segment_id))
                search->recorded[remote.segment.state] = true;
    }
}

/* Whether the brokers' disks record the start of this object's copy, but not its end. A broker that
 * misses such an object cannot tell that it was ever written, so it identifies no store. */
static bool is_unfinished_copy(struct world *world, const char *key)
{
    const struct tier_format *format = &world->tiered.options.format;
    struct tier_parsed_key parsed;
    if (format->prefix == NULL || !tier_format_parse_key(format, key, &parsed)) return false;
    struct mem mem;
    struct state_search search = {.segment_id = parsed.segment_id};
    memory_init(&mem, 0);
    arena_init(&search.arena, &mem, 0);
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        for (uint32_t k = 0; k < world->servers[i].base.shape.log_dir_count; k++)
            sim_files_walk(world->servers[i].base.machine, cluster_log_dirs[k],
                           find_recorded_states, &search);
    arena_free(&search.arena);
    return search.recorded[REMOTE_COPY_STARTED] && !search.recorded[REMOTE_COPY_FINISHED];
}

bool tiered_store_is_unused(struct world *world)
{
    for (uint32_t i = 0; i < sim_object_count(world->sim); i++) {
        const char *key = sim_object_key(world->sim, i);
        if (strstr(key, TIER_PROPOSAL_NAME) == NULL && !is_unfinished_copy(world, key))
            return false;
    }
    return true;
}

/* The batches of object `index`, if it is the partition's and its segment has all its objects. */
static struct view complete_segment(struct world *world,
                                    const struct world_partition *partition,
                                    uint32_t index)
{
    const struct tier_format *format = &world->tiered.options.format;
    const char *key = sim_object_key(world->sim, index);
    struct tier_parsed_key parsed;
    if (!tier_format_parse_key(format, key, &parsed) || parsed.object != TIER_OBJECT_LOG ||
        !uuid_equal(parsed.partition.topic_id, partition->topic_id) ||
        parsed.partition.partition != partition->index)
        return VIEW_EMPTY;
    struct remote_segment segment = {
        .id = parsed.segment_id, .offset_first = parsed.offset_first, .custom_metadata = VIEW_NULL};
    for (uint32_t object = 0; object < TIER_OBJECT_FIRST_INDEX + TIER_INDEX_TXN; object++) {
        char other[IO_OBJECT_KEY_BYTES];
        if (!tier_format_has(format, object)) continue;
        tier_format_key(format, &parsed.partition, &segment, object, other);
        if (sim_object_peek(world->sim, other).null) return VIEW_EMPTY;
    }
    return sim_object_peek(world->sim, key);
}

void tiered_verify(struct world *world,
                   const struct server *server,
                   struct world_partition *partition,
                   const struct log *log,
                   int64_t end)
{
    struct ledger *ledger = &partition->ledger;
    int64_t *verified = &partition->replicas[server->id - 1].verified;
    end = MIN(end, log_local_start(log));
    if (*verified >= end) return;
    if (ledger->log >= 0) /* The leader may have deleted those, although this replica lags. */
        *verified = MAX(*verified, MIN(world->history.logs[ledger->log].deletable, end));
    /* The keyed topic is never tiered. After a crash, its log start offset may come from an old
     * checkpoint, until the broker has found that there are no remote segments. */
    if (partition->keyed && log_holds_remote(log))
        *verified = MAX(*verified, MIN(partition->start, end));
    /* Keys sort by base offset, and a segment begins at or below the end of its predecessor. */
    for (uint32_t i = 0; i < sim_object_count(world->sim) && *verified < end; i++) {
        struct batch_scan scan = batch_scan_of(complete_segment(world, partition, i));
        struct batch_header header;
        struct view batch;
        while (*verified < end && batch_next(&scan, &header, &batch) &&
               header.base_offset <= *verified) {
            if (batch_last_offset(&header) < *verified) continue;
            if (header.leader_epoch != log_epoch_at(log, *verified)) break;
            ledger_batch(ledger, "the object store", &header, batch);
            world->counts[COUNT_REMOTE_COMPARED]++;
            *verified = batch_last_offset(&header) + 1;
        }
    }
    if (*verified < end)
        history_violation(&world->history,
                          "I4: %s: offset %lld, epoch %d, is neither on %s nor in the object store",
                          ledger->name, (long long)*verified, log_epoch_at(log, *verified),
                          server->name);
}

/* ---- after the faults ------------------------------------------------------------------------ */

/* An unfinished copy that has a log object stays if the leader cannot tell which records those are.
 */
static bool may_stay(struct world *world,
                     const struct tier_partition *p,
                     const struct remote_segment *segment)
{
    char key[IO_OBJECT_KEY_BYTES];
    tier_format_key(&world->tiered.options.format, &p->name, segment, TIER_OBJECT_LOG, key);
    return remote_index_evidence(segment).objects == REMOTE_OBJECTS_INCOMPLETE &&
           !remote_index_permits(segment, REMOTE_USE_DELETE_COPY) &&
           !sim_object_peek(world->sim, key).null && excuse(world, EXCUSE_UNFINISHED_COPY_STAYS);
}

static const char *leader_problem(struct world *world, const struct replica *replica)
{
    struct log *log = replica->log;
    const struct tier_partition *p =
        tier_partition_find(replica->node->tier, replica->topic_id, replica->partition);
    int64_t active_base = 0, modified_ms;
    if (p == NULL || !log_is_ready(log) ||
        !log_segment_age(log, log_segments(log) - 1, &active_base, &modified_ms))
        return "it is not tracked";
    if (MAX(log_remote_end(log), log_start(log)) < active_base)
        return "a closed segment is not copied";
    for (uint32_t i = 0; i < remote_index_count(&p->index); i++) {
        const struct remote_segment *segment = remote_index_at(&p->index, i);
        /* An unfinished copy stays until others have its records, which for an abandoned branch
         * they never do. If its deletion has started, the log must still have them. */
        int64_t last = segment->offset_end - 1;
        bool log_has_it = last < log_end_assigned(log) &&
                          remote_segment_epoch_at(segment, last) == log_epoch_at(log, last);
        if ((segment->state == REMOTE_DELETE_STARTED &&
             (log_has_it || remote_index_was_finished(segment))) ||
            (segment->state == REMOTE_COPY_STARTED && last < log_remote_end(log) && log_has_it &&
             !may_stay(world, p, segment)))
            return "an unfinished segment stays";
        if (segment->offset_end <= log_start(log)) return "a segment below the log start stays";
    }
    return NULL;
}

static bool shard_settled(struct world *world, const struct node *node, bool required)
{
    list_foreach (at, &node->replicas->all) {
        const struct replica *replica = container_of(at, struct replica, link);
        if (replica->log == NULL || !replica_leads(replica) || !log_is_tiered(replica->log))
            continue;
        const char *problem = leader_problem(world, replica);
        if (problem == NULL) continue;
        struct view topic = log_topic(replica->log);
        if (required)
            history_violation(
                &world->history, "I23: tiered storage of %.*s-%d does not recover: %s",
                (int)topic.size, (const char *)topic.data, replica->partition, problem);
        return false;
    }
    return true;
}

bool tiered_settled(struct world *world, bool required)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct process *process = world->servers[i].base.node;
        if (process == NULL || process->state != PROCESS_SERVING) continue;
        for (uint32_t shard = 0; shard < process->shard_count; shard++)
            if (!shard_settled(world, process->peers[shard], required)) return false;
    }
    return true;
}
