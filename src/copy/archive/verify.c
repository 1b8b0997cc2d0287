/* verify.c - see verify.h. */
#include "copy/archive/verify.h"

#include "base/map.h"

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
    struct copy_progress progress;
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
    copy_show_progress(verify->archive->job, &verify->progress);
}

static bool is_complete(struct verify *verify, int64_t point, const struct backup_state *state)
{
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions) {
            const struct range *range = range_of(verify, partition->generation);
            if (partition->start == partition->end ||
                (range->start <= partition->start && range->end == partition->end))
                continue;
            (void)copy_fail(verify->archive->job,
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
        (void)copy_fail(archive->job, "the archive is damaged: %.*s is missing",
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
    struct copy_job *job = verify->archive->job;
    if (verify->worst == ARCHIVE_OK) return JOB_OK;
    if (verify->worst == ARCHIVE_FAILED) return JOB_FAILED;
    (void)copy_fail(job, "the damage affects %u of %u restore points", verify->broken_count,
                    verify->point_count);
    if (verify->latest_intact > 0)
        copy_hint(job, "the latest intact restore point is %lld", (long long)verify->latest_intact);
    copy_hint(job,
              "`dohle backup create %s --full` adds a restore point that needs no earlier object",
              verify->archive->location);
    return JOB_FAILED;
}

static void check_archive(struct verify *verify)
{
    struct archive *archive = verify->archive;
    struct backup_state oldest;
    const struct archive_entry *first = archive_point(archive, verify->first);
    arena_init(&verify->arena, archive->job->mem, 0);
    arena_init(&verify->scratch, archive->job->mem, 0);
    map_init(&verify->generations, archive->job->mem, io_random(archive->io, IO_RANDOM_IDS));
    copy_begin_progress(archive->job, &verify->progress);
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
    copy_hide_progress(archive->job);
    map_free(&verify->generations);
    arena_free(&verify->arena);
    arena_free(&verify->scratch);
}

bool verify_from(struct archive *archive, const struct archive_entry *oldest)
{
    struct verify verify = {.archive = archive, .first = oldest->sequence};
    check_archive(&verify);
    return report(&verify) == JOB_OK;
}

int verify_archive(struct archive *archive, struct verify_totals *out)
{
    struct verify verify = {.archive = archive, .first = archive->pruned};
    check_archive(&verify);
    *out =
        (struct verify_totals){verify.point_count, verify.progress.records, verify.progress.bytes};
    return report(&verify);
}
