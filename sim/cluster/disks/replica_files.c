/* replica_files.c - see replica_files.h. */
#include "sim/cluster/disks/replica_files.h"

#include <stdio.h>

#include "io/sim/sim_files.h"
#include "log/format/checkpoint.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/log_heal.h"

#define FAR_OFFSET_BYTES 3U /* No gap of `large-offsets` is as wide as one of their bits. */

int64_t replica_files_segment_base(const char *path)
{
    int64_t base = -1;
    const char *suffix = names_parse_segment_file(strrchr(path, '/') + 1, &base);
    return suffix != NULL && strcmp(suffix, ".log") == 0 ? base : -1;
}

struct offset_range replica_files_offsets_of(struct view segment,
                                             int64_t base,
                                             const struct sim_flaw *flaw)
{
    struct offset_range range = {base, base};
    struct batch_scan scan = batch_scan_of(segment);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch) && batch.data < segment.data + flaw->end_bytes) {
        range.end = batch_last_offset(&header) + 1;
        if (batch.data + batch.size <= segment.data + flaw->at_bytes) range.start = range.end;
    }
    return range;
}

enum replica_flaw_kind replica_files_kind_of(struct view segment, const struct sim_flaw *flaw)
{
    struct batch_scan scan = batch_scan_of(segment);
    struct batch_header header;
    struct view batch;
    while (flaw->flipped != 0 && batch_next(&scan, &header, &batch)) {
        if (flaw->at_bytes >= scan.at) continue;
        uint32_t place = flaw->at_bytes - (uint32_t)(batch.data - segment.data);
        if (place < FAR_OFFSET_BYTES) return REPLICA_FLAW_FAR_OFFSET;
        if (place < BATCH_AT_LENGTH) return REPLICA_FLAW_NEAR_OFFSET;
        if (place >= BATCH_AT_LEADER_EPOCH && place < BATCH_AT_MAGIC) return REPLICA_FLAW_EPOCH;
        break;
    }
    return REPLICA_FLAW_CHECKED;
}

bool replica_files_flips_header(const char *path, struct view content, const struct sim_flaw *flaw)
{
    const char *name = strrchr(path, '/') + 1;
    return (strstr(name, ".log") != NULL || strstr(name, ".checkpoint") != NULL) &&
           replica_files_kind_of(content, flaw) != REPLICA_FLAW_CHECKED;
}

bool replica_files_is_placeholder(const struct batch_header *header, struct view batch)
{
    return log_heal_is_filler(header) && !batch_crc_valid(header, batch);
}

int32_t replica_files_unflipped_epoch(const struct ledger *ledger,
                                      const struct batch_header *header)
{
    for (uint32_t i = 0; i < ledger->count; i++) {
        const struct ledger_entry *entry = &ledger->entries[i];
        if (entry->base_offset == header->base_offset && entry->crc == header->crc &&
            __builtin_popcount((uint32_t)(entry->leader_epoch ^ header->leader_epoch)) == 1)
            return entry->leader_epoch;
    }
    return header->leader_epoch;
}

static bool is_future(const char *path)
{
    return strstr(path, "-future/") != NULL;
}

const struct world_partition *replica_files_owner(const struct world *world,
                                                  const struct server *server,
                                                  const char *path)
{
    const char *directory = strchr(path + 1, '/');
    const char *file = strrchr(path, '/');
    if (file == directory) return NULL;
    char metadata[DISK_PATH_MAX];
    (void)snprintf(metadata, sizeof(metadata), "%.*s/" PARTITION_METADATA_NAME, (int)(file - path),
                   path);
    struct uuid id;
    if (!partition_metadata_parse(sim_node_peek(server->base.machine, metadata), &id)) return NULL;
    for (uint32_t i = 0; i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        size_t size = strlen(partition->ledger.name);
        if (!uuid_equal(partition->topic_id, id) ||
            strncmp(directory + 1, partition->ledger.name, size) != 0)
            continue;
        const char *rest = directory + 1 + size;
        if (rest == file || (*rest == '.' && is_future(path))) return partition;
    }
    return NULL;
}

struct reading {
    const struct world *world;
    const struct server *server;
    const struct world_partition *partition;
    const char *log_dir;
    struct replica_files *out;
};

static int64_t stored_recovery_point(const struct reading *reading)
{
    struct sim_node *machine = reading->server->base.machine;
    struct disk_path path = disk_join(reading->log_dir, CHECKPOINT_RECOVERY);
    if (sim_flaws_of(machine, path.text).count > 0) return 0;
    struct checkpoint_reader reader = checkpoint_read(sim_node_peek(machine, path.text), true);
    for (struct checkpoint_entry entry; checkpoint_next(&reader, &entry);) {
        char name[DISK_PATH_MAX];
        (void)snprintf(name, sizeof(name), "%.*s-%d", (int)entry.topic.size,
                       (const char *)entry.topic.data, entry.number);
        if (strcmp(name, reading->partition->ledger.name) == 0) return entry.offset;
    }
    return 0;
}

static struct replica_flaw *new_flaw(struct replica_files *files, const char *path)
{
    assert(files->flaw_count < REPLICA_FILES_FLAWS_MAX);
    struct replica_flaw *flaw = &files->flaws[files->flaw_count++];
    (void)snprintf(flaw->path.text, sizeof(flaw->path.text), "%s", path);
    return flaw;
}

static void note_flaws(const struct reading *reading, const struct sim_entry *entry, int64_t base)
{
    struct replica_files *out = reading->out;
    struct sim_flaws flaws = sim_flaws_of(reading->server->base.machine, entry->path);
    for (uint32_t i = 0; i < flaws.count; i++) {
        struct replica_flaw *flaw = new_flaw(out, entry->path);
        flaw->at_bytes = flaws.items[i].at_bytes;
        flaw->kind = replica_files_kind_of(entry->content, &flaws.items[i]);
        flaw->offsets = replica_files_offsets_of(entry->content, base, &flaws.items[i]);
    }
}

static void read_segment(void *context, const struct sim_entry *entry)
{
    const struct reading *reading = context;
    struct replica_files *out = reading->out;
    int64_t base = replica_files_segment_base(entry->path);
    if (base < 0 || strstr(entry->path, reading->partition->ledger.name) == NULL ||
        replica_files_owner(reading->world, reading->server, entry->path) != reading->partition)
        return;
    note_flaws(reading, entry, base);
    if (is_future(entry->path)) return;

    if (out->start == INT64_MAX) out->recovery_point = stored_recovery_point(reading);
    out->start = MIN(out->start, base);
    /* Without syncs, a node loses power only once no partition needs it. The journal has the bytes
     * that a segment has not synced. */
    bool keeps_all = reading->world->unsynced || reading->world->features[FEATURE_JOURNAL];
    uint32_t kept_bytes = keeps_all ? entry->content.size : entry->synced.size;
    struct batch_scan scan = batch_scan_of(entry->content);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        out->transactional |= (header.attributes & BATCH_TRANSACTIONAL) != 0;
        out->last_start = header.base_offset;
        if (replica_files_is_placeholder(&header, batch)) {
            struct replica_flaw *flaw = new_flaw(out, entry->path);
            flaw->kind = REPLICA_FLAW_PLACEHOLDER;
            flaw->offsets =
                (struct offset_range){header.base_offset, batch_last_offset(&header) + 1};
        }
        if (batch.data + batch.size <= entry->content.data + kept_bytes)
            out->end = batch_last_offset(&header) + 1;
    }
}

void replica_files_read(const struct world *world,
                        const struct server *server,
                        const struct world_partition *partition,
                        struct replica_files *out)
{
    out->start = INT64_MAX;
    out->end = out->last_start = out->recovery_point = 0;
    out->transactional = false;
    out->flaw_count = 0;
    for (uint32_t i = 0; i < server->base.shape.log_dir_count; i++) {
        struct reading reading = {world, server, partition, cluster_log_dirs[i], out};
        sim_files_walk(server->base.machine, reading.log_dir, read_segment, &reading);
    }
}

bool replica_files_have_flaw(const struct replica_files *files, struct offset_range offsets)
{
    for (uint32_t i = 0; i < files->flaw_count; i++)
        if (files->flaws[i].offsets.start < offsets.end &&
            files->flaws[i].offsets.end > offsets.start)
            return true;
    return false;
}
