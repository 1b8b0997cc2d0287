/* archive_source.c - see archive_source.h. */
#include "copy/archive/archive_source.h"

#include <stdlib.h>

static int compare_sequence(const void *key, const void *entry)
{
    int64_t a = *(const int64_t *)key;
    int64_t b = ((const struct archive_entry *)entry)->sequence;
    return (a > b) - (a < b);
}

/* False: there is no such manifest. */
static bool mark_needed(struct archive *archive, int64_t sequence)
{
    struct archive_entry *entry = bsearch(&sequence, archive->entries.items, archive->entries.count,
                                          sizeof(*entry), compare_sequence);
    if (entry != NULL) entry->is_unneeded = false;
    return entry != NULL;
}

static enum archive_result mark_previous(struct archive_source *from,
                                         struct view name,
                                         struct arena *scratch)
{
    struct backup_manifest manifest;
    arena_reset(scratch);
    enum archive_result result = archive_read_manifest(from->archive, name, scratch, &manifest);
    if (result != ARCHIVE_OK) return result;
    backup_foreach (object, manifest.objects)
        backup_foreach (chunk, object->chunks) {
            const struct backup_partition *partition = backup_chunk_owner(from->state, chunk);
            if (partition != NULL && chunk->start > partition->start &&
                !mark_needed(from->archive, chunk->previous_manifest))
                return ARCHIVE_DAMAGED;
        }
    return ARCHIVE_OK;
}

/* If a link is missing, all manifests are read. */
bool archive_source_select(struct archive_source *from)
{
    struct archive *archive = from->archive;
    enum archive_result result = ARCHIVE_OK;
    struct arena scratch;
    arena_init(&scratch, archive->job->mem, 0);
    backup_foreach (entry, archive->entries)
        entry->is_unneeded = true;
    backup_foreach (topic, from->state->topics)
        backup_foreach (partition, topic->partitions)
            if (partition->start < partition->end &&
                !mark_needed(archive, partition->last_manifest))
                result = ARCHIVE_DAMAGED;
    for (uint32_t count = archive->entries.count; count > 0; count--) {
        struct archive_entry *entry = &archive->entries.items[count - 1];
        if (result != ARCHIVE_OK)
            entry->is_unneeded = false;
        else if (!entry->is_unneeded)
            result = mark_previous(from, entry->name, &scratch);
    }
    arena_free(&scratch);
    return result != ARCHIVE_FAILED;
}

static enum copy_result report_hole(struct archive_source *from, struct backup_missing hole)
{
    (void)copy_fail(from->archive->job,
                    "the archive is damaged: no manifest has offsets %lld to %lld of %.*s-%d",
                    (long long)hole.start, (long long)hole.end - 1, BACKUP_TEXT(hole.topic),
                    (int)hole.partition);
    copy_hint(from->archive->job,
              "`dohle backup verify %s` names the restore points that are affected",
              from->archive->location);
    return COPY_FAILED;
}

/* Removes the chunks that are not needed. */
static enum copy_result select_chunks(struct archive_source *from, struct backup_object *object)
{
    uint32_t kept = 0;
    backup_foreach (chunk, object->chunks) {
        struct backup_partition *partition = backup_chunk_owner(from->state, chunk);
        if (partition == NULL || chunk->start >= partition->end) continue;
        if (chunk->start > partition->archive.covered)
            return report_hole(from,
                               (struct backup_missing){chunk->topic, chunk->partition,
                                                       partition->archive.covered, chunk->start});
        partition->archive.covered = chunk->end;
        if (chunk->end <= partition->destination.position) continue;
        from->size_bytes += (uint64_t)chunk->size;
        object->chunks.items[kept++] = *chunk;
    }
    object->chunks.count = kept;
    return COPY_OK;
}

static enum copy_result copy_object(struct archive_source *from,
                                    struct backup_object *object,
                                    struct copier *copier)
{
    struct arena arena;
    uint8_t *bytes = NULL;
    enum copy_result result = select_chunks(from, object);
    if (result != COPY_OK || copier == NULL) return result;
    arena_init(&arena, from->archive->job->mem, 0);
    if (archive_read_chunks(from->archive, object, &arena, &bytes) != ARCHIVE_OK)
        result = COPY_FAILED;
    backup_foreach (chunk, object->chunks)
        if (result == COPY_OK)
            result =
                copier_pass(copier, chunk, view_of(bytes + chunk->position, (uint32_t)chunk->size));
    arena_free(&arena);
    return result;
}

/* A damaged manifest matters only if it leaves a hole. */
static enum copy_result copy_manifest(struct archive_source *from,
                                      struct view name,
                                      struct copier *copier)
{
    struct arena arena;
    struct backup_manifest manifest;
    arena_init(&arena, from->archive->job->mem, 0);
    enum archive_result read = archive_read_manifest(from->archive, name, &arena, &manifest);
    enum copy_result result = read == ARCHIVE_FAILED ? COPY_FAILED : COPY_OK;
    for (uint32_t i = 0; read == ARCHIVE_OK && result == COPY_OK && i < manifest.objects.count; i++)
        result = copy_object(from, &manifest.objects.items[i], copier);
    arena_free(&arena);
    return result;
}

enum copy_result archive_source_copy(struct archive_source *from, struct copier *copier)
{
    int64_t offsets = 0;
    from->size_bytes = 0;
    backup_foreach (topic, from->state->topics)
        backup_foreach (partition, topic->partitions) {
            partition->archive.covered = partition->start;
            offsets += partition->end - MAX(partition->start, partition->destination.position);
        }
    if (copier != NULL) copier->offsets_total = copier->offsets_done + offsets;
    for (const struct archive_entry *entry = from->archive->entries.items; entry <= from->point;
         entry++) {
        enum copy_result result =
            entry->is_unneeded ? COPY_OK : copy_manifest(from, entry->name, copier);
        if (result != COPY_OK) return result;
    }
    backup_foreach (topic, from->state->topics)
        backup_foreach (partition, topic->partitions)
            if (partition->archive.covered < partition->end)
                return report_hole(
                    from, (struct backup_missing){topic->name, backup_index(topic, partition),
                                                  partition->archive.covered, partition->end});
    return COPY_OK;
}
