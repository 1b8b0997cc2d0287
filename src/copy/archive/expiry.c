/* expiry.c - see expiry.h. */
#include "copy/archive/expiry.h"

#include <stdio.h>
#include <stdlib.h>

#include "copy/archive/chain.h"
#include "copy/archive/scan.h"

struct search {
    struct archive_scan scan;
    const struct backup_state *state;
    struct arena arena; /* Of `data`. */
    struct archive_listing data;
    char oldest[ARCHIVE_NAME_BYTES];
};

static int compare_name(const void *name, const void *object)
{
    return view_compare(*(const struct view *)name, ((const struct archive_object *)object)->name);
}

static bool reaches(const struct archive_listing *listing, struct view name)
{
    uint32_t count = listing->objects.count;
    return listing->is_complete ||
           (count > 0 && compare_name(&name, &listing->objects.items[count - 1]) <= 0);
}

/* A listing also shows an object in a storage class that cannot be read at once. It skips the pages
 * between two needed objects. */
static enum archive_result find_data(struct search *search, struct view name)
{
    struct archive_listing *data = &search->data;
    int64_t sequence = archive_sequence(name);
    if (data->arena == NULL || sequence < data->from ||
        (sequence > data->from && !reaches(data, name))) {
        arena_reset(&search->arena);
        *data = (struct archive_listing){&search->arena, "data/", .from = sequence};
    }
    while (!reaches(data, name))
        if (!archive_store_list_page(&search->scan.archive->store, data, 1)) return ARCHIVE_FAILED;
    bool exists =
        data->objects.count > 0 && bsearch(&name, data->objects.items, data->objects.count,
                                           sizeof(struct archive_object), compare_name) != NULL;
    return exists ? ARCHIVE_OK : ARCHIVE_DAMAGED;
}

/* A partition's `archive.covered` stops at its first missing chunk. */
static bool cover_chunks(struct archive_scan *scan,
                         const struct archive_entry *entry,
                         struct backup_manifest *manifest)
{
    struct search *search = container_of(scan, struct search, scan);
    backup_foreach (object, manifest->objects)
        backup_foreach (chunk, object->chunks) {
            struct backup_partition *owner = backup_chunk_owner(search->state, chunk);
            if (owner == NULL || chunk->start >= owner->end) continue;
            enum archive_result found =
                chunk->size > 0 ? find_data(search, object->name) : ARCHIVE_OK;
            if (found == ARCHIVE_FAILED) return false;
            if (found == ARCHIVE_DAMAGED || chunk->start > owner->archive.covered) continue;
            owner->archive.covered = chunk->end;
            if (search->oldest[0] == '\0' && chunk->size > 0)
                (void)snprintf(search->oldest, sizeof(search->oldest), "%.*s",
                               VIEW_ARG(object->name));
        }
    return true;
}

static enum archive_result check_all(struct search *search, int64_t sequence)
{
    struct archive *archive = search->scan.archive;
    struct chain chain = {archive, search->state, .sequence = sequence};
    archive_entries manifests;
    struct arena arena;
    backup_foreach (topic, search->state->topics)
        backup_foreach (partition, topic->partitions)
            partition->archive.covered = partition->start;
    arena_init(&arena, archive->job->mem, 0);
    bool scanned = chain_find(&chain, &arena, &manifests);
    archive->store.hides_damage = true;
    scanned = scanned && archive_scan_run(&search->scan, &manifests);
    archive->store.hides_damage = false;
    arena_free(&arena);
    if (!scanned) return ARCHIVE_FAILED;
    enum archive_result result = ARCHIVE_OK;
    backup_foreach (topic, search->state->topics)
        backup_foreach (partition, topic->partitions) {
            if (partition->archive.covered >= partition->end) continue;
            partition->archive.is_damaged = true;
            result = ARCHIVE_DAMAGED;
        }
    return result;
}

static enum archive_result check_oldest(struct search *search, struct view name)
{
    struct archive *archive = search->scan.archive;
    enum archive_result result = find_data(search, name);
    if (result != ARCHIVE_OK || archive_find(archive, archive_sequence(name)) != NULL)
        return result;
    return archive->lookup_failed ? ARCHIVE_FAILED : ARCHIVE_DAMAGED;
}

enum archive_result expiry_check(struct archive *archive,
                                 const struct backup_state *state,
                                 int64_t sequence,
                                 char oldest[ARCHIVE_NAME_BYTES])
{
    struct search search = {.scan.archive = archive, .scan.select = cover_chunks, .state = state};
    arena_init(&search.arena, archive->job->mem, 0);
    enum archive_result result =
        oldest[0] == '\0' ? ARCHIVE_DAMAGED : check_oldest(&search, view_of_string(oldest));
    if (result == ARCHIVE_DAMAGED) {
        result = check_all(&search, sequence);
        memcpy(oldest, search.oldest, sizeof(search.oldest));
    }
    arena_free(&search.arena);
    return result;
}

void expiry_hint(const struct archive *archive)
{
    copy_hint(
        archive->job,
        "if a lifecycle rule deletes objects of %s, remove the rule, and use `dohle backup prune` instead",
        archive->location);
}
