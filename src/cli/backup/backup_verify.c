/* backup_verify.c - `dohle backup verify`: reads the archive once, and checks every restore point.
 */
#include "cli/backup/backup_verify.h"

#include "base/map.h"
#include "cli/client/progress.h"

/* The latest run of intact chunks without a gap. */
struct range {
    int64_t start, end;
};

struct generation {
    struct map_node node;
    int64_t number;
    struct range range;
};

struct verify {
    struct archive *archive;
    struct arena arena, scratch;
    const struct backup_state *oldest; /* After a prune: it says which earlier chunks remain. */
    struct map generations;
    struct client_progress progress;
    enum archive_result worst;
    uint32_t point_count, broken_count;
    int64_t latest_intact;
    int64_t first; /* Manifests below this sequence number count as pruned. */
};

static bool succeeded(struct verify *verify, enum archive_result result)
{
    verify->worst = MAX(verify->worst, result);
    return result == ARCHIVE_OK;
}

static struct range *range_of(struct verify *verify, int64_t generation)
{
    struct map_node *node =
        map_find(&verify->generations, view_of(&generation, sizeof(generation)));
    if (node != NULL) return &container_of(node, struct generation, node)->range;
    struct generation *added = backup_get(&verify->arena, sizeof(*added));
    added->number = generation;
    added->node.key = view_of(&added->number, sizeof(added->number));
    if (!map_insert(&verify->generations, &added->node)) backup_out_of_memory();
    return &added->range;
}

static void check_object(struct verify *verify,
                         struct backup_object *object,
                         const struct backup_state *filter)
{
    struct arena arena;
    uint8_t *bytes = NULL;
    uint32_t kept = 0;
    backup_foreach (chunk, object->chunks)
        if (filter == NULL || backup_chunk_owner(filter, chunk) != NULL)
            object->chunks.items[kept++] = *chunk;
    object->chunks.count = kept;
    arena_init(&arena, verify->arena.mem, 0);
    bool intact = succeeded(verify, archive_read_chunks(verify->archive, object, &arena, &bytes));
    arena_free(&arena);
    if (!intact) return;
    backup_foreach (chunk, object->chunks) {
        struct range *range = range_of(verify, chunk->generation);
        *range =
            (struct range){range->end == chunk->start ? range->start : chunk->start, chunk->end};
        verify->progress.records += (uint64_t)chunk->records;
        verify->progress.bytes += (uint64_t)chunk->size;
    }
    client_progress_tell(&verify->progress);
}

static bool is_complete(struct verify *verify, int64_t point, const struct backup_state *state)
{
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions) {
            const struct range *range = range_of(verify, partition->generation);
            if (partition->start == partition->end ||
                (range->start <= partition->start && range->end == partition->end))
                continue;
            (void)cli_fail(verify->archive->cli, CLI_FAILED,
                           "restore point %lld needs a damaged or missing object for %.*s-%d",
                           (long long)point, BACKUP_TEXT(topic->name),
                           backup_index(topic, partition));
            return succeeded(verify, ARCHIVE_DAMAGED);
        }
    return true;
}

static bool check_manifest(struct verify *verify, const struct archive_entry *entry)
{
    struct archive *archive = verify->archive;
    struct backup_manifest manifest;
    struct backup_state state;
    bool pruned = entry->sequence < verify->first;
    arena_reset(&verify->scratch);
    if (!succeeded(verify,
                   archive_read_manifest(archive, entry->name, &verify->scratch, &manifest)))
        return false;
    if (entry->sequence > verify->first &&
        !view_equal(manifest.parent,
                    entry == archive->entries.items ? VIEW_EMPTY : entry[-1].name)) {
        (void)cli_fail(archive->cli, CLI_FAILED, "the archive is damaged: %.*s is missing",
                       BACKUP_TEXT(manifest.parent));
        (void)succeeded(verify, ARCHIVE_DAMAGED);
    }
    backup_foreach (object, manifest.objects)
        if (verify->worst != ARCHIVE_FAILED)
            check_object(verify, object, pruned ? verify->oldest : NULL);
    if (pruned || verify->worst == ARCHIVE_FAILED ||
        !succeeded(verify, archive_read_state(archive, &manifest, &verify->scratch, &state)))
        return false;
    return entry->is_point && is_complete(verify, entry->sequence, &state);
}

static int report(const struct verify *verify)
{
    struct cli *cli = verify->archive->cli;
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    if (verify->worst == ARCHIVE_OK) {
        out_format(&cli->out, "the archive is intact: restore points %u, records %s (%s)\n",
                   verify->point_count, client_count_text(verify->progress.records, records),
                   client_bytes_text(verify->progress.bytes, bytes));
        return CLI_OK;
    }
    if (verify->worst == ARCHIVE_FAILED) return CLI_FAILED;
    (void)cli_fail(cli, CLI_FAILED, "the damage affects %u of %u restore points",
                   verify->broken_count, verify->point_count);
    if (verify->latest_intact > 0)
        cli_hint(cli, "the latest intact restore point is %lld", (long long)verify->latest_intact);
    cli_hint(cli,
             "`dohle backup create %s --full` adds a restore point that needs no earlier object",
             verify->archive->location);
    return CLI_FAILED;
}

static void check_archive(struct verify *verify)
{
    struct archive *archive = verify->archive;
    struct backup_state oldest;
    const struct archive_entry *first = archive_point(archive, verify->first);
    arena_init(&verify->arena, archive->cli->mem, 0);
    arena_init(&verify->scratch, archive->cli->mem, 0);
    map_init(&verify->generations, archive->cli->mem, io_random(archive->io, IO_RANDOM_IDS));
    client_progress_begin(&verify->progress);
    if (first != NULL &&
        succeeded(verify, archive_read_point(archive, first, &verify->arena, &oldest)))
        verify->oldest = &oldest;
    backup_foreach (entry, archive->entries) {
        if (verify->worst == ARCHIVE_FAILED || entry->is_unneeded) continue;
        bool restorable = check_manifest(verify, entry);
        if (!entry->is_point || entry->sequence < verify->first) continue;
        verify->point_count++;
        verify->broken_count += !restorable;
        if (restorable) verify->latest_intact = entry->sequence;
    }
    verify->oldest = NULL;
    client_progress_end(&verify->progress);
    map_free(&verify->generations);
    arena_free(&verify->arena);
    arena_free(&verify->scratch);
}

bool backup_verify_from(struct archive *archive, const struct archive_entry *oldest)
{
    struct verify verify = {.archive = archive, .first = oldest->sequence};
    check_archive(&verify);
    return verify.worst == ARCHIVE_OK || report(&verify) == CLI_OK;
}

static int run_on(struct archive *archive)
{
    struct verify verify = {.archive = archive, .first = archive->pruned};
    check_archive(&verify);
    return report(&verify);
}

static int run(struct cli *cli)
{
    return archive_run(cli, ARCHIVE_EXISTING, run_on);
}

static const struct cli_option options[] = {ARCHIVE_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_backup_verify;
const struct cli_command command_backup_verify = {
    .name = "backup verify",
    .summary = "check every checksum and restore point of an archive",
    .arguments = "ARCHIVE",
    .about =
        "Reads the whole archive, and names each damaged or missing object. It needs no cluster.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "dohle backup verify /srv/backup",
};
