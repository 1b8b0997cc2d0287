/* bit_rot.c - chooses files and damages them; see bit_rot.h. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "io/sim/sim_files.h"
#include "log/format/checkpoint.h"
#include "log/format/names.h"
#include "log/journal/journal_format.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/segment/file_cache.h"
#include "sim/cluster/disks/bit_rot_inside.h"
#include "sim/cluster/operator/operator_tools.h"

#define CHANCE_STREAM 0xb17f
#define FLAWS_MAX     48U /* In one seed. */

void bit_rot_configure(struct world *world)
{
    static const uint32_t scrub_intervals_ms[] = {300, 1000, 3000};
    if (!world->features[FEATURE_BIT_ROT]) return;
    struct bit_rot *rot = calloc(1, sizeof(*rot));
    if (rot == NULL) abort();
    world->bit_rot = rot;
    rot->chance = chance_of(world->seed, CHANCE_STREAM);
    rot->interval_us = 40000U << chance_below(&rot->chance, 4);
    uint32_t scrub_ms =
        scrub_intervals_ms[chance_below(&rot->chance, ARRAY_SIZE(scrub_intervals_ms))];
    world_trace(world, "dohle.scrub.interval.ms=%u", scrub_ms);
    for (uint32_t i = 0; i < world->server_count; i++)
        cluster_set(&world->servers[i].base, "dohle.scrub.interval.ms", scrub_ms);
}

void bit_rot_free(struct world *world)
{
    free(world->bit_rot);
}

/* ---- which copies remain --------------------------------------------------------------------- */

/* Whether another in-sync replica keeps the offsets intact. A reassignment can leave any two
 * replicas before the damage is known, so with that feature all others must be intact there. */
static bool has_other_copy(struct world *world,
                           const struct server *server,
                           const struct world_partition *partition,
                           struct offset_range offsets)
{
    struct replica_files *files = &world->bit_rot->other;
    bool found = false;
    if (offsets.end > partition->ledger.end) return false;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct server *other = &world->servers[i];
        if (other == server) continue;
        replica_files_read(world, other, partition, files);
        bool flawed = replica_files_have_flaw(files, offsets) ||
                      (bit_rot_has_cut(world, other, partition) && files->end < offsets.end);
        if (flawed && world->features[FEATURE_REASSIGNMENTS] &&
            excuse(world, EXCUSE_SECOND_COPY_SPARED))
            return false;
        found |= !flawed && bit_rot_is_in_isr(partition, other) && other->loss_us == 0 &&
                 !bit_rot_has_cut(world, other, partition) && files->start <= offsets.start &&
                 files->end >= offsets.end;
    }
    return found;
}

static bool are_all_damaged(struct world *world, const struct world_partition *partition)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        if (!bit_rot_is_in_isr(partition, &world->servers[i])) continue;
        replica_files_read(world, &world->servers[i], partition, &world->bit_rot->other);
        if (world->bit_rot->other.flaw_count == 0) return false;
    }
    return true;
}

/* ---- choosing a file ------------------------------------------------------------------------- */

struct choice {
    struct world *world;
    const struct server *server;
    enum feature kind;
    const struct world_partition *partition; /* NULL: any. */
    uint32_t seen;
    struct disk_path path;
    uint32_t size_bytes; /* Synced. */
};

enum feature bit_rot_kind_of(const struct world *world,
                             const struct server *server,
                             const char *path)
{
    const char *name = strrchr(path, '/') + 1;
    int64_t base = 0;
    if (strncmp(path, BIT_ROT_METADATA_DIR, strlen(BIT_ROT_METADATA_DIR)) == 0)
        return FEATURE_ROT_METADATA_LOG;
    if (strchr(path + 1, '/') + 1 == name) {
        if (strstr(name, "journal") != NULL) return FEATURE_ROT_JOURNAL;
        if (strcmp(name, "meta.properties") == 0) return FEATURE_ROT_META_PROPERTIES;
        return strstr(name, "bootstrap") != NULL ? FEATURE_ROT_METADATA_LOG
                                                 : FEATURE_ROT_CHECKPOINTS;
    }
    if (replica_files_owner(world, server, path) == NULL) return FEATURES;
    if (replica_files_segment_base(path) >= 0) return FEATURE_ROT_SEGMENTS;
    return names_parse_segment_file(name, &base) != NULL ? FEATURE_ROT_INDEXES
                                                         : FEATURE_ROT_PARTITION_FILES;
}

struct finding {
    const struct world *world;
    const struct server *server;
    enum feature kind;
    struct bit_rot_files *out;
};

static void note_if_flawed(void *context, const struct sim_entry *entry)
{
    const struct finding *finding = context;
    struct bit_rot_files *out = finding->out;
    if (out->count < ARRAY_SIZE(out->paths) &&
        sim_flaws_of(finding->server->base.machine, entry->path).count > 0 &&
        bit_rot_kind_of(finding->world, finding->server, entry->path) == finding->kind)
        (void)snprintf(out->paths[out->count++].text, DISK_PATH_MAX, "%s", entry->path);
}

void bit_rot_find(const struct world *world,
                  const struct server *server,
                  enum feature kind,
                  struct bit_rot_files *out)
{
    struct finding finding = {world, server, kind, out};
    out->count = 0;
    for (uint32_t i = 0; i < server->base.shape.log_dir_count; i++)
        sim_files_walk(server->base.machine, cluster_log_dirs[i], note_if_flawed, &finding);
}

/* After an unclean election, the replicas of the scratch topic are no copies of each other. */
static bool is_candidate(const struct choice *choice, const char *path)
{
    if (bit_rot_kind_of(choice->world, choice->server, path) != choice->kind) return false;
    const struct world_partition *owner = replica_files_owner(choice->world, choice->server, path);
    return owner == NULL || (!(owner->scratch && choice->world->unclean) &&
                             (choice->partition == NULL || owner == choice->partition));
}

static void consider(void *context, const struct sim_entry *entry)
{
    struct choice *choice = context;
    uint32_t size_bytes = MIN(entry->synced.size, entry->content.size);
    if (size_bytes == 0 || !is_candidate(choice, entry->path) ||
        chance_below(&choice->world->bit_rot->chance, ++choice->seen) != 0)
        return;
    (void)snprintf(choice->path.text, sizeof(choice->path.text), "%s", entry->path);
    choice->size_bytes = size_bytes;
}

/* ---- damaging it ----------------------------------------------------------------------------- */

/* No CRC covers the fields before the attributes, so half of the bytes are among those. */
static uint32_t any_byte_of_segment(struct chance *chance, struct view segment)
{
    uint32_t at_bytes = chance_below(chance, segment.size);
    if (chance_percent(chance, 50)) return at_bytes;
    struct batch_scan scan = batch_scan_of(segment);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        uint32_t start_bytes = (uint32_t)(batch.data - segment.data);
        /* The low bytes of a number give the most plausible wrong values. */
        static const uint32_t low_bytes[] = {BATCH_AT_LENGTH - 1, BATCH_AT_LENGTH + 3,
                                             BATCH_AT_MAGIC - 1};
        if (start_bytes + batch.size <= at_bytes) continue;
        return start_bytes + (chance_percent(chance, 50)
                                  ? low_bytes[chance_below(chance, ARRAY_SIZE(low_bytes))]
                                  : chance_below(chance, BATCH_AT_ATTRIBUTES));
    }
    return at_bytes;
}

static bool add_flaw(struct world *world,
                     const struct server *server,
                     const char *path,
                     struct sim_flaw flaw)
{
    if (!sim_flaws_add(server->base.machine, path, flaw)) return false;
    world->bit_rot->flaw_count++;
    world->bit_rot->had_flaw[server->id - 1] = true;
    world->counts[flaw.flipped != 0 ? COUNT_BITS_FLIPPED : COUNT_SECTORS_LOST]++;
    if (flaw.flipped != 0)
        world_trace(world, "fault: %s flips bit 0x%02x of byte %u of %s", server->name,
                    flaw.flipped, flaw.at_bytes, path);
    else
        world_trace(world, "fault: %s cannot read bytes %u to %u of %s", server->name,
                    flaw.at_bytes, flaw.end_bytes - 1, path);
    return true;
}

/* The log of a running node, if it is loaded. */
static const struct log *loaded_log(const struct server *server,
                                    const struct world_partition *partition)
{
    const struct replica *replica = operator_replica(server, partition->topic_id, partition->index);
    return replica != NULL && replica->log != NULL && log_is_ready(replica->log) ? replica->log
                                                                                 : NULL;
}

/* NULL if the log is not loaded, or the file belongs to a move's copy. */
static const struct segment *segment_of(const struct log *log, const char *path)
{
    int64_t base = replica_files_segment_base(path);
    uint32_t at = log == NULL ? UINT32_MAX : log_segment_floor(log, base);
    bool found = at != UINT32_MAX && log->segments[at]->base == base &&
                 strcmp(path, log_path(log, names_segment_file(base, ".log").text).text) == 0;
    return found ? log->segments[at] : NULL;
}

/* Whether the broker may send the byte without checking it. The simulated disk has no page cache
 * that would keep the right value meanwhile. `segment` may be NULL. */
static bool is_trusted(const struct segment *segment, uint32_t at_bytes)
{
    const struct log_file *file = segment == NULL ? NULL : segment->file;
    if (file == NULL) return false;
    for (uint32_t i = 0; file->trust.checks != NULL && i < TRUST_JOBS; i++)
        if (file->trust.checks->jobs[i] != NULL) return true;
    return file->ranges > 0 ||
           trust_around(&file->trust, at_bytes, io_now_ms(file->logs->io)).to_bytes > at_bytes;
}

/* Whether the broker might not find such a flaw. `log` may be NULL. */
static bool is_spared(struct world *world,
                      const struct world_partition *partition,
                      const struct log *log,
                      const char *path,
                      enum replica_flaw_kind kind)
{
    const struct segment *segment = segment_of(log, path);
    if (kind == REPLICA_FLAW_EPOCH && (segment == NULL || segment->epochs != SEGMENT_EPOCHS_AGREE))
        return excuse(world, EXCUSE_UNCHECKED_EPOCH_SPARED);
    return kind == REPLICA_FLAW_NEAR_OFFSET &&
           (partition->ledger.compacted || partition->ledger.gap_count > 0) &&
           excuse(world, EXCUSE_OFFSET_IN_GAP_SPARED);
}

static void damage_segment(struct world *world, const struct choice *choice, bool loses_sector)
{
    struct bit_rot *rot = world->bit_rot;
    const char *path = choice->path.text;
    const struct world_partition *partition = replica_files_owner(world, choice->server, path);
    struct view segment = sim_node_peek(choice->server->base.machine, path);
    uint32_t at_bytes =
        any_byte_of_segment(&rot->chance, view_of(segment.data, choice->size_bytes));
    struct sim_flaw flaw = loses_sector ? sim_flaw_of_sector(at_bytes, segment.size)
                                        : sim_flaw_of_bit(at_bytes, chance_below(&rot->chance, 8));
    struct offset_range offsets =
        replica_files_offsets_of(segment, replica_files_segment_base(path), &flaw);
    if (offsets.start == offsets.end) return;
    /* bit_rot_before_start() must see all that a recovery will meet. */
    const struct log *log = loaded_log(choice->server, partition);
    if (log == NULL && choice->server->base.io != NULL) return;
    enum replica_flaw_kind kind = replica_files_kind_of(segment, &flaw);
    if (kind != REPLICA_FLAW_CHECKED && !world->features[FEATURE_ROT_HEADERS]) return;
    if (is_spared(world, partition, log, path, kind)) return;
    if (!loses_sector && is_trusted(segment_of(log, path), at_bytes) &&
        excuse(world, EXCUSE_TRUSTED_BYTES_SPARED))
        return;
    /* The page that takes appends stays in the page cache. */
    replica_files_read(world, choice->server, partition, &rot->own);
    if (loses_sector && offsets.end > rot->own.last_start) return;
    if (!has_other_copy(world, choice->server, partition, offsets) ||
        !add_flaw(world, choice->server, path, flaw))
        return;
    world->counts[COUNT_HEADERS_FLIPPED] += kind != REPLICA_FLAW_CHECKED;
    world_trace(world, "that damages offsets %lld to %lld", (long long)offsets.start,
                (long long)offsets.end - 1);
    rot->last_damaged = partition;
    world->counts[COUNT_REPLICAS_ALL_DAMAGED] += are_all_damaged(world, partition);
}

/* The manual restores meta.properties from the node's metadata log, and that log from the other
 * voters. The simulated operator does not replace a voter of a dynamic quorum. */
static bool may_damage(struct world *world, const struct server *server, enum feature kind)
{
    const struct server *victim = world->bit_rot->metadata_victim;
    struct bit_rot_files meta;
    if (kind == FEATURE_ROT_META_PROPERTIES)
        return server != victim && operator_image_of(server) != NULL &&
               node_not_ready(server->base.node) == NULL;
    if (kind != FEATURE_ROT_METADATA_LOG) return true;
    bit_rot_find(world, server, FEATURE_ROT_META_PROPERTIES, &meta);
    if (meta.count > 0 || (victim != NULL && victim != server)) return false;
    bool replaceable =
        !server->base.shape.controller || (!world->dynamic_quorum && world->controller_count >= 3);
    if (!replaceable) excuse(world, EXCUSE_VOTER_METADATA_SPARED);
    return replaceable;
}

/* The checksum corrects one bit. */
static bool is_second_checkpoint_flaw(const struct choice *choice)
{
    const char *path = choice->path.text, *name = strrchr(path, '/') + 1;
    return (strcmp(name, CHECKPOINT_START) == 0 || strcmp(name, CHECKPOINT_WATERMARK) == 0) &&
           sim_flaws_of(choice->server->base.machine, path).count > 0;
}

static void damage_any_file(struct world *world)
{
    static const enum feature kinds[] = {
        FEATURE_ROT_SEGMENTS,        FEATURE_ROT_SEGMENTS,    FEATURE_ROT_SEGMENTS,
        FEATURE_ROT_SEGMENTS,        FEATURE_ROT_INDEXES,     FEATURE_ROT_INDEXES,
        FEATURE_ROT_PARTITION_FILES, FEATURE_ROT_CHECKPOINTS, FEATURE_ROT_JOURNAL,
        FEATURE_ROT_META_PROPERTIES, FEATURE_ROT_METADATA_LOG};
    struct bit_rot *rot = world->bit_rot;
    struct chance *chance = &rot->chance;
    struct choice choice = {.world = world};
    choice.server = &world->servers[chance_below(chance, world->server_count)];
    choice.kind = kinds[chance_below(chance, ARRAY_SIZE(kinds))];
    choice.partition = chance_percent(chance, 50) ? rot->last_damaged : NULL;
    if (!world->features[choice.kind] || !may_damage(world, choice.server, choice.kind)) return;
    for (uint32_t i = 0; i < choice.server->base.shape.log_dir_count; i++)
        sim_files_walk(choice.server->base.machine, cluster_log_dirs[i], consider, &choice);
    if (choice.seen == 0 ||
        (is_second_checkpoint_flaw(&choice) && excuse(world, EXCUSE_SECOND_CHECKPOINT_FLAW_SPARED)))
        return;

    bool loses_sector = world->features[FEATURE_UNREADABLE_SECTORS] && chance_percent(chance, 30);
    if (choice.kind == FEATURE_ROT_SEGMENTS) {
        damage_segment(world, &choice, loses_sector);
        return;
    }
    rot->had_meta_flaw[choice.server->id - 1] |= choice.kind == FEATURE_ROT_META_PROPERTIES;
    if (choice.kind == FEATURE_ROT_METADATA_LOG) rot->metadata_victim = choice.server;
    uint32_t at_bytes = chance_below(chance, choice.size_bytes);
    if (choice.kind == FEATURE_ROT_JOURNAL && chance_percent(chance, 70)) {
        struct view journal = sim_node_peek(choice.server->base.machine, choice.path.text);
        uint32_t sector = copies_journal_sector(world, journal);
        if (sector != 0) at_bytes = sector + chance_below(chance, JOURNAL_SECTOR_BYTES);
    }
    if (at_bytes >= choice.size_bytes) return;
    struct sim_flaw flaw = loses_sector ? sim_flaw_of_sector(at_bytes, choice.size_bytes)
                                        : sim_flaw_of_bit(at_bytes, chance_below(chance, 8));
    struct view content = sim_node_peek(choice.server->base.machine, choice.path.text);
    if (!world->features[FEATURE_ROT_HEADERS] &&
        replica_files_flips_header(choice.path.text, content, &flaw))
        return;
    (void)add_flaw(world, choice.server, choice.path.text, flaw);
}

void bit_rot_tick(struct world *world)
{
    struct bit_rot *rot = world->bit_rot;
    int64_t now_us = sim_now_us(world->sim);
    if (rot == NULL || !world->storm || world->next_fault_us == INT64_MAX ||
        now_us < rot->next_us || rot->flaw_count == FLAWS_MAX)
        return;
    rot->next_us = now_us + chance_below(&rot->chance, rot->interval_us);
    damage_any_file(world);
}
