/* chain.c - see chain.h.
 *
 * Following one link after another would wait for the store each time. So the search also reads
 * manifests that it probably needs: each chunk's anchor, and those just below a short link. If a
 * link is broken, it reads all manifests. */
#include "copy/archive/chain.h"

#include "base/map.h"
#include "base/sort.h"

#define SHORT_LINK 4 /* Sequence numbers. */

struct candidate {
    struct map_node node;
    const struct archive_entry *entry;
    enum { UNREAD, NEEDED, UNNEEDED, DAMAGED } state;
    bool is_linked;
};

struct search {
    struct chain *chain;
    struct arena arena, scratch;
    struct map known;
    BACKUP_LIST(struct candidate *) queue;
    uint32_t read_count, prefetched_count, needed_count;
    bool is_broken;
};

/* Accepts and then returns NULL. */
static struct candidate *enqueue(struct search *search, const struct archive_entry *entry)
{
    if (entry == NULL || entry->sequence > search->chain->sequence) return NULL;
    struct view key = view_of(&entry->sequence, sizeof(entry->sequence));
    struct map_node *node = map_find(&search->known, key);
    if (node != NULL) return container_of(node, struct candidate, node);
    struct candidate *added = backup_get(&search->arena, sizeof(*added));
    *added = (struct candidate){.node.key = key, .entry = entry};
    if (!map_insert(&search->known, &added->node)) backup_out_of_memory();
    *BACKUP_ADD(&search->arena, search->queue) = added;
    return added;
}

static void follow(struct search *search, int64_t sequence)
{
    struct candidate *linked = enqueue(search, archive_find(search->chain->archive, sequence));
    if (linked == NULL)
        search->is_broken = true;
    else
        linked->is_linked = true;
}

/* Guesses no more manifests than it has needed so far, and none from before `since_ms`. */
static void guess_below(struct search *search, int64_t sequence, int64_t since_ms)
{
    int64_t count = MIN(search->needed_count + 2, ARCHIVE_READ_AHEAD);
    for (int64_t guess = sequence - 1; guess > 0 && guess >= sequence - count; guess--) {
        const struct archive_entry *entry = archive_find(search->chain->archive, guess);
        if (entry != NULL && entry->time_ms < since_ms) break;
        (void)enqueue(search, entry);
    }
}

/* False: the state needs none of its chunks. */
static bool follow_links(struct search *search,
                         int64_t sequence,
                         const struct backup_manifest *manifest)
{
    bool needed = false;
    int64_t since_ms = INT64_MAX; /* Of the oldest generation with a short link. */
    backup_foreach (object, manifest->objects)
        backup_foreach (chunk, object->chunks) {
            const struct backup_partition *owner = backup_chunk_owner(search->chain->state, chunk);
            needed |= owner != NULL;
            if (owner == NULL || chunk->previous_manifest == sequence ||
                chunk->start <= (chunk->generation == owner->generation ? owner->start
                                                                        : owner->successor.start))
                continue;
            if (chunk->anchor_manifest > 0)
                (void)enqueue(search, archive_find(search->chain->archive, chunk->anchor_manifest));
            follow(search, chunk->previous_manifest);
            if (sequence - chunk->previous_manifest <= SHORT_LINK)
                since_ms = MIN(since_ms, owner->since_ms);
        }
    if (since_ms < INT64_MAX) guess_below(search, sequence, since_ms);
    return needed;
}

static bool read_queue(struct search *search)
{
    struct archive *archive = search->chain->archive;
    while (search->read_count < search->queue.count) {
        struct backup_manifest manifest;
        uint32_t end = MIN(search->queue.count, search->read_count + ARCHIVE_READ_AHEAD);
        while (search->prefetched_count < end)
            (void)archive_prefetch_manifest(archive,
                                            search->queue.items[search->prefetched_count++]->entry);
        struct candidate *next = search->queue.items[search->read_count++];
        arena_reset(&search->scratch);
        archive->store.hides_damage = true;
        enum archive_result result =
            archive_read_manifest(archive, next->entry, &search->scratch, &manifest);
        archive->store.hides_damage = false;
        if (result == ARCHIVE_FAILED || copy_is_stopping(archive->job)) return false;
        next->state = result == ARCHIVE_OK ? UNNEEDED : DAMAGED;
        if (result != ARCHIVE_OK || !follow_links(search, next->entry->sequence, &manifest))
            continue;
        next->state = NEEDED;
        search->needed_count++;
        if (search->chain->visit != NULL) search->chain->visit(search->chain, &manifest);
    }
    return !archive->lookup_failed;
}

static bool search_all(struct search *search)
{
    archive_entries all = {0};
    backup_foreach (topic, search->chain->state->topics)
        backup_foreach (partition, topic->partitions) {
            bool is_renewed = partition->successor.generation > 0;
            if (partition->start < (is_renewed ? partition->successor.start : partition->end))
                follow(search, partition->last_manifest);
            if (is_renewed && partition->successor.start < partition->end)
                follow(search, partition->successor.last_manifest);
        }
    if (!read_queue(search)) return false;
    backup_foreach (each, search->queue)
        search->is_broken |= (*each)->is_linked && (*each)->state != NEEDED;
    if (!search->is_broken) return true;
    if (!archive_entries_from(search->chain->archive, 0, &search->arena, &all)) return false;
    backup_foreach (entry, all)
        (void)enqueue(search, *entry);
    return read_queue(search);
}

static int compare_entries(const void *first, const void *second)
{
    int64_t a = (*(const struct archive_entry *const *)first)->sequence;
    int64_t b = (*(const struct archive_entry *const *)second)->sequence;
    return (a > b) - (a < b);
}

bool chain_find(struct chain *chain, struct arena *arena, archive_entries *out)
{
    struct search search = {.chain = chain};
    *out = (archive_entries){0};
    arena_init(&search.arena, arena->mem, 0);
    arena_init(&search.scratch, arena->mem, 0);
    map_init(&search.known, arena->mem, 0);
    bool found = search_all(&search);
    archive_store_drop_prefetched(&chain->archive->store);
    backup_foreach (each, search.queue)
        if ((*each)->state == NEEDED || ((*each)->state == DAMAGED && (*each)->is_linked))
            *BACKUP_ADD(arena, *out) = (*each)->entry;
    sort_items(out->items, out->count, sizeof(void *), compare_entries);
    map_free(&search.known);
    arena_free(&search.arena);
    arena_free(&search.scratch);
    return found;
}
