/* storage.c - see storage.h. */
#include "sim/cluster/storage.h"

#include "broker/broker.h"
#include "broker/replica/directory.h"
#include "log/format/names.h"
#include "log/log_damage.h"
#include "log/log_heal.h"
#include "log/log_remote.h"
#include "log/log_unaccepted.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/replica/move.h"
#include "log/replica/replica.h"
#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/disks/bit_rot_tombstones.h"

struct view storage_peek_segment(struct sim_node *machine, const struct log *log, int64_t base)
{
    struct segment_name name = names_segment_file(base, ".log");
    struct view file = sim_node_peek(machine, log_path(log, name.text).text);
    if (file.size > 0 || log->state != LOG_SWAPPING) return file;
    return sim_node_peek(machine, disk_join(log_suffixed_path(log, "delete").text, name.text).text);
}

/* Whether a job is replacing the log's files, so that their names do not match its segments. */
static bool is_swapping(const struct log *log)
{
    for (uint32_t i = 0; i < log->segment_count; i++)
        if (log->segments[i]->swapping) return true;
    return false;
}

static void check_keys(struct world *world,
                       const struct server *server,
                       struct world_partition *partition,
                       const struct log *log)
{
    int64_t start = log->start;
    /* The start may come from an old checkpoint, as in tiered_verify(). */
    if (log_holds_remote(log)) start = MAX(start, MIN(partition->start, log_local_start(log)));
    contents_pass(&partition->contents);
    for (uint32_t i = 0; i < log->segment_count; i++) {
        struct view file = storage_peek_segment(server->base.machine, log, log->segments[i]->base);
        struct batch_scan scan = batch_scan_of(file);
        struct batch_header header;
        struct view batch;
        while (batch_next(&scan, &header, &batch) && header.base_offset < partition->ledger.end) {
            int64_t end = batch_last_offset(&header) + 1;
            if (end <= log->start) continue;
            /* An operator may give up damaged records that have expired on the other replicas. */
            if (log_heal_is_filler(&header) && end <= partition->start) start = end;
            contents_witness(&partition->contents, server->name, &header, batch);
        }
    }
    bit_rot_excuse_deleted_keys(world, partition);
    contents_check_replica(&partition->contents, server->name,
                           MAX(start, partition->ledger.given_up));
    world->counts[COUNT_COMPACTED_COMPARED]++;
}

static void check_last_stable(struct world *world,
                              const struct server *server,
                              const struct world_partition *partition,
                              const struct log *log)
{
    int64_t stable = producers_first_unstable(&log->producers);
    if (stable < 0 || partition->may_lose || log->watermark > partition->ledger.end) return;
    if (stable < contents_last_stable(&partition->contents, log->watermark))
        history_violation(
            &world->history,
            "I10: %s: a finished transaction holds the last stable offset of %s at %lld",
            partition->ledger.name, server->name, (long long)stable);
}

/* Retention by time goes on where that by size has stopped, so only the last record tells. */
static bool retention_explains_start(const struct world_partition *partition, const struct log *log)
{
    const struct contents *contents = &partition->contents;
    const struct log_config *config = &log->config;
    uint32_t at = contents_find(contents, log->start);
    if (at == 0 || contents->records[at - 1].offset < MAX(partition->start, partition->deletable))
        return true;
    if (!config->cleanup_delete) return false;
    if (config->retention_bytes >= 0 && log->size_bytes >= (uint64_t)config->retention_bytes)
        return true;
    const struct contents_record *last = &contents->records[at - 1];
    if (partition->ledger.compacted && contents_removable(contents, last)) return true;
    return config->retention_ms >= 0 &&
           io_wall_ms(log->logs->io) - last->timestamp_ms > config->retention_ms;
}

static void check_start(struct world *world,
                        const struct server *server,
                        struct world_partition *partition,
                        const struct log *log)
{
    if (log->start <= partition->start) return;
    if (!retention_explains_start(partition, log))
        history_violation(&world->history, "I20: %s: %s has deleted offset %lld too early",
                          partition->ledger.name, server->name, (long long)log->start - 1);
    world->counts[COUNT_RETENTIONS] += log->start > partition->deletable;
    partition->start = log->start;
}

static uint8_t offline_directories(const struct logs *logs)
{
    uint8_t mask = 0;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].error != 0) mask |= (uint8_t)(1U << i);
    return mask;
}

/* Where nothing was damaged, nothing is healed or reported as lost. Both begin with an entry in the
 * log's list. A failed read or sync of its own disk can make intact bytes look corrupt, but leaves
 * no hole. */
static void check_no_false_damage(struct world *world,
                                  const struct server *server,
                                  const struct world_partition *partition,
                                  const struct log *log)
{
    if (log->losses == NULL || world->bit_rot != NULL || world->features[FEATURE_MISTAKES] ||
        world->counts[FAULT_DAMAGE] > 0)
        return;
    if (log_unaccepted_exists(log) && server->wipes == 0)
        history_violation(&world->history, "%s: nothing was damaged, but %s reports lost records",
                          partition->ledger.name, server->name);
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; (range = log_damaged_range(log, i)) != NULL; i++)
        if (range->place != LOG_LOSS_CORRUPT || !server->had_disk_error)
            history_violation(
                &world->history, "%s: nothing was damaged, but %s lists offsets %lld to %lld as %s",
                partition->ledger.name, server->name, (long long)range->start,
                (long long)range->end - 1, range->place == LOG_LOSS_HOLE ? "missing" : "corrupt");
        else
            excuse(world, EXCUSE_DISK_ERROR_CORRUPT_RANGE);
}

void storage_inspect(struct world *world,
                     const struct server *server,
                     struct world_partition *partition,
                     const struct replica *replica)
{
    const struct log *log = replica->log;
    struct world_replica *known = &partition->replicas[server->id - 1];
    check_no_false_damage(world, server, partition, log);
    if (partition->keyed) check_start(world, server, partition, log);
    if (replica_leads(replica) && view_is(log_topic(log), "__share_group_state"))
        partition->ledger.pruned = MAX(partition->ledger.pruned, log->start);
    if (known->directory != NULL && known->directory != log->directory) {
        world->counts[COUNT_MOVES]++;
        known->keys_checked = false;
    }
    if (known->directory != log->directory && !replica->had_files &&
        (known->directory == NULL || known->directory->error != 0))
        partition->maybe_outdated[server->id - 1] |= offline_directories(log->logs);
    uint8_t *outdated = &partition->maybe_outdated[server->id - 1];
    if (log->move != NULL) *outdated |= (uint8_t)(1U << log->move->future->directory->index);
    *outdated &= (uint8_t)~(1U << log->directory->index);
    known->directory = log->directory;
    check_last_stable(world, server, partition, log);
    bool in_sync = (partition->isr & 1U << server->id) != 0 && !partition->may_lose &&
                   !bit_rot_may_lack_records(world, server, partition, replica);
    if (!in_sync || is_swapping(log) || log_damaged_range(log, 0) != NULL) {
        known->keys_checked = false;
        return;
    }
    /* A failed sync may have dropped written bytes before the log learns of it. */
    if (known->keys_checked || !partition->ledger.compacted || log->directory->error != 0 ||
        (server->impaired && log->durable < partition->ledger.end))
        return;
    check_keys(world, server, partition, log);
    known->keys_checked = true;
}

static const char *replica_problem(const struct replica *replica)
{
    const struct log *log = replica->log;
    const struct image_topic *topic = image_topic_by_id(replica->node->image, replica->topic_id);
    if (log == NULL || topic == NULL) return NULL;
    if (log->move != NULL) return "a move between log directories does not finish";
    if (!uuid_equal(directory_recorded(replica->node, topic, replica->partition),
                    log->directory->id))
        return "the metadata has another log directory for a replica";
    if (log_is_readable(log) && log_last_stable(log) < log->end)
        return "a last stable offset does not reach the end";
    return NULL;
}

const char *storage_problem(const struct server *server)
{
    const struct process *process = server->base.node;
    for (uint32_t i = 0; i < process->shard_count; i++) {
        list_foreach (at, &process->peers[i]->replicas->all) {
            const char *problem = replica_problem(container_of(at, struct replica, link));
            if (problem != NULL) return problem;
        }
    }
    return NULL;
}
