/* bit_rot_start.c - damage that a node meets when it starts, and what its operator does about it;
 * see bit_rot.h.
 *
 * Some damage costs a replica its end or its whole log. If no other replica has the whole log, the
 * product needs an operator to give records up, so such damage is undone before the start. */
#include "io/sim/sim_files.h"
#include "sim/cluster/disks/bit_rot_inside.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/operator/operator_tools.h"
#include "sim/cluster/operator/provisioning.h"
#include "sim/cluster/operator/repairs.h"
#include "sim/cluster/servers.h"

#define REPAIR_PAUSE_US 500000

static bool *cut_of(const struct world *world,
                    const struct server *server,
                    const struct world_partition *partition)
{
    assert(partition != &world->metadata);
    return &world->bit_rot->cut[partition - world->partitions][server->id - 1];
}

bool bit_rot_has_cut(const struct world *world,
                     const struct server *server,
                     const struct world_partition *partition)
{
    return world->bit_rot != NULL && partition != &world->metadata &&
           *cut_of(world, server, partition);
}

void bit_rot_note_complete(struct world *world,
                           const struct server *server,
                           const struct world_partition *partition)
{
    if (world->bit_rot != NULL) *cut_of(world, server, partition) = false;
}

static bool has_other_whole_log(struct world *world,
                                const struct server *server,
                                const struct world_partition *partition)
{
    struct replica_files *files = &world->bit_rot->other;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct server *other = &world->servers[i];
        if (other == server || !bit_rot_is_in_isr(partition, other) ||
            bit_rot_has_cut(world, other, partition))
            continue;
        replica_files_read(world, other, partition, files);
        if (files->flaw_count == 0 && files->end >= partition->ledger.end) return true;
    }
    return false;
}

static void undo(struct world *world,
                 const struct server *server,
                 const char *path,
                 uint32_t at_bytes)
{
    sim_flaws_remove(server->base.machine, path, at_bytes);
    world_trace(world, "%s: byte %u of %s is intact again", server->name, at_bytes, path);
}

/* ---- segments -------------------------------------------------------------------------------- */

/* A gap after a damaged batch can reach beyond the recovery point. */
static bool may_stop_recovery(const struct ledger *ledger,
                              const struct replica_files *files,
                              const struct replica_flaw *flaw)
{
    return files->transactional || ledger->compacted || ledger->gap_count > 0 ||
           flaw->offsets.end > MIN(files->recovery_point, files->last_start);
}

/* Nothing follows the last batch that could contradict its offset. */
static bool passes_recovery_unnoticed(const struct replica_files *files,
                                      const struct replica_flaw *flaw)
{
    return flaw->kind == REPLICA_FLAW_EPOCH ||
           (flaw->kind == REPLICA_FLAW_NEAR_OFFSET && flaw->offsets.end > files->last_start);
}

/* With `any_may_stop`, the journal's replay has met some of the flaws. */
static void prepare_recovery(struct world *world,
                             const struct server *server,
                             const struct world_partition *partition,
                             bool any_may_stop)
{
    struct replica_files *files = &world->bit_rot->own;
    replica_files_read(world, server, partition, files);
    for (uint32_t i = 0; i < files->flaw_count; i++) {
        const struct replica_flaw *flaw = &files->flaws[i];
        bool unnoticed = passes_recovery_unnoticed(files, flaw);
        if (!unnoticed && !any_may_stop && !may_stop_recovery(&partition->ledger, files, flaw))
            continue;
        if (flaw->kind == REPLICA_FLAW_PLACEHOLDER ||
            (!unnoticed && has_other_whole_log(world, server, partition))) {
            *cut_of(world, server, partition) = true;
            continue;
        }
        if (!unnoticed)
            excuse(world, EXCUSE_LAST_WHOLE_LOG_RESTORED);
        else
            excuse(world, flaw->kind == REPLICA_FLAW_EPOCH ? EXCUSE_UNCHECKED_EPOCH_SPARED
                                                           : EXCUSE_OFFSET_IN_GAP_SPARED);
        undo(world, server, flaw->path.text, flaw->at_bytes);
    }
}

/* ---- the node's own files -------------------------------------------------------------------- */

static bool has_flaw(const struct world *world, const struct server *server, enum feature kind)
{
    struct bit_rot_files files;
    bit_rot_find(world, server, kind, &files);
    return files.count > 0;
}

static void undo_files(struct world *world,
                       const struct server *server,
                       const struct bit_rot_files *files)
{
    for (uint32_t i = 0; i < files->count; i++) {
        struct sim_flaws flaws = sim_flaws_of(server->base.machine, files->paths[i].text);
        for (uint32_t k = 0; k < flaws.count; k++)
            undo(world, server, files->paths[i].text, flaws.items[k].at_bytes);
    }
}

/* Damage to such a file can cost every replica of the node. */
static void prepare_files(struct world *world, const struct server *server, enum feature kind)
{
    struct bit_rot_files files;
    bit_rot_find(world, server, kind, &files);
    bool needed = false;
    for (uint32_t i = 0; files.count > 0 && i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        replica_files_read(world, server, partition, &world->bit_rot->own);
        needed |= world->bit_rot->own.start != INT64_MAX &&
                  !has_other_whole_log(world, server, partition);
    }
    for (uint32_t i = 0; !needed && files.count > 0 && i < world->partition_count; i++)
        *cut_of(world, server, &world->partitions[i]) = true;
    if (needed && excuse(world, EXCUSE_LAST_WHOLE_LOG_RESTORED)) undo_files(world, server, &files);
}

static bool may_refuse_journal(const struct world *world, const struct server *server)
{
    return world->bit_rot->had_meta_flaw[server->id - 1] ||
           has_flaw(world, server, FEATURE_ROT_JOURNAL) ||
           has_flaw(world, server, FEATURE_ROT_SEGMENTS) ||
           has_flaw(world, server, FEATURE_ROT_PARTITION_FILES);
}

/* "A corrupt or missing journal". */
static void prepare_journals(struct world *world, struct server *server)
{
    prepare_files(world, server, FEATURE_ROT_JOURNAL);
    if (!may_refuse_journal(world, server) || !servers_journal_is_refused(server)) return;
    for (uint32_t i = 0; i < world->partition_count; i++)
        prepare_recovery(world, server, &world->partitions[i], true);
    prepare_files(world, server, FEATURE_ROT_PARTITION_FILES);
    if (!servers_journal_is_refused(server)) return;
    world->counts[COUNT_REPAIRS]++;
    excuse(world, EXCUSE_JOURNAL_REPAIRED);
    if (!operator_replay(world, server, true, false))
        (void)operator_replay(world, server, false, true);
}

/* "meta-properties-invalid". */
static void restore_meta_properties(struct world *world, struct server *server)
{
    struct bit_rot_files files;
    bit_rot_find(world, server, FEATURE_ROT_META_PROPERTIES, &files);
    for (uint32_t i = 0; i < files.count; i++)
        (void)sim_files_remove(server->base.machine, files.paths[i].text);
    provisioning_restore_meta(world, server);
}

/* Otherwise the formatted voter could elect one that lacks committed records. */
static bool other_voters_have_no_lag(const struct world *world, const struct server *server)
{
    if (inspect_quorum(world) == NULL) return false;
    int64_t end = world->metadata.replicas[world->metadata.leader - 1].end;
    for (uint32_t i = 0; i < world->controller_count; i++)
        if (&world->servers[i] != server && !inspect_has_applied(world, world->servers[i].id, end))
            return false;
    return true;
}

/* False: the manual says to wait. */
static bool repair_node(struct world *world, struct server *server)
{
    struct bit_rot *rot = world->bit_rot;
    if (has_flaw(world, server, FEATURE_ROT_META_PROPERTIES)) {
        restore_meta_properties(world, server);
    } else if (server == rot->metadata_victim) { /* "metadata-log-damaged". */
        if (!other_voters_have_no_lag(world, server)) return false;
        provisioning_format(world, server);
        if (rot->formats++ > 0) { /* That has not helped, as with an unreadable quorum-state. */
            provisioning_replace_metadata(world, server, NULL);
            provisioning_format(world, server);
        }
    }
    world->counts[COUNT_REPAIRS]++;
    return excuse(world, EXCUSE_NODE_FILES_REPAIRED);
}

bool bit_rot_before_start(struct world *world, struct server *server)
{
    if (world->bit_rot == NULL) return true;
    bool *needs_operator = &world->bit_rot->needs_operator[server->id - 1];
    if (*needs_operator && (server->repair_us != 0 || !repair_node(world, server))) return false;
    *needs_operator = false;
    prepare_files(world, server, FEATURE_ROT_META_PROPERTIES);
    for (uint32_t i = 0; i < world->partition_count; i++)
        prepare_recovery(world, server, &world->partitions[i], false);
    if (!world->features[FEATURE_JOURNAL] || world->unsynced) return true;
    if (server->repair_us != 0) /* An operator's command needs a disk that works. */
        return !may_refuse_journal(world, server);
    if (!has_flaw(world, server, FEATURE_ROT_META_PROPERTIES)) prepare_journals(world, server);
    return true;
}

static bool has_said(const struct server *server, const char *words)
{
    for (uint32_t i = 0; i < CLUSTER_SAID_MAX; i++)
        if (strstr(server->base.said[i], words) != NULL) return true;
    return false;
}

/* A start may have removed the flaw before it fails. */
bool bit_rot_explains_exit(struct world *world, const struct server *server)
{
    struct bit_rot *rot = world->bit_rot;
    if (rot == NULL) return false;
    bool explains =
        has_flaw(world, server, FEATURE_ROT_META_PROPERTIES) ||
        (rot->had_meta_flaw[server->id - 1] && has_said(server, "log-directory-offline")) ||
        (server == rot->metadata_victim && has_said(server, "metadata"));
    rot->needs_operator[server->id - 1] |= explains;
    return explains;
}

bool bit_rot_explains_offline_directory(const struct world *world, const struct server *server)
{
    return world->bit_rot != NULL && world->bit_rot->had_meta_flaw[server->id - 1];
}

void bit_rot_operate(struct world *world)
{
    struct bit_rot *rot = world->bit_rot;
    if (rot == NULL || world->closing || sim_now_us(world->sim) < rot->next_repair_us) return;
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        /* "log-directory-offline". */
        rot->needs_operator[i] |= has_flaw(world, server, FEATURE_ROT_META_PROPERTIES) ||
                                  (rot->had_meta_flaw[i] && repairs_has_failed(server));
        /* "quorum-diverged": a flipped bit has changed the leader's id in quorum-state. */
        if (server == rot->metadata_victim && has_said(server, "a second leader of this epoch")) {
            memset(server->base.said, 0, sizeof(server->base.said));
            rot->needs_operator[i] = true;
            rot->formats++;
        }
        if (rot->needs_operator[i]) servers_stop(world, server);
    }
    world->counts[COUNT_REPAIRS] +=
        repairs_offline_partition(world) || repairs_damaged_range(world);
    rot->next_repair_us = sim_now_us(world->sim) + REPAIR_PAUSE_US;
}
