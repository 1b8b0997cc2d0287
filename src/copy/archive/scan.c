/* scan.c - see scan.h. */
#include "copy/archive/scan.h"

#define PARSED_BYTES (8U << 20) /* For the manifests in the window. */

struct slot {
    struct arena arena;
    struct backup_manifest manifest; /* Zeroed if it is damaged. */
    uint32_t prefetched;             /* Of its objects. */
};

struct window {
    struct archive_scan *scan;
    const archive_entries *entries;
    uint32_t finished, parsed, prefetched; /* Counts of entries, in ascending order. */
    uint32_t objects_ahead;                /* With chunks, prefetched and not yet read. */
    size_t parsed_bytes;
    struct slot slots[ARCHIVE_READ_AHEAD];
};

static bool parse_next(struct window *window)
{
    struct archive_scan *scan = window->scan;
    const archive_entries *entries = window->entries;
    while (window->prefetched < MIN(entries->count, window->parsed + ARCHIVE_READ_AHEAD))
        (void)archive_prefetch_manifest(scan->archive, entries->items[window->prefetched++]);
    const struct archive_entry *entry = entries->items[window->parsed];
    struct slot *slot = &window->slots[window->parsed++ % ARCHIVE_READ_AHEAD];
    enum archive_result result =
        archive_read_manifest(scan->archive, entry, &slot->arena, &slot->manifest);
    slot->prefetched = 0;
    window->parsed_bytes += slot->arena.used_bytes;
    if (result == ARCHIVE_OK)
        return scan->select == NULL || scan->select(scan, entry, &slot->manifest);
    slot->manifest = (struct backup_manifest){0};
    return result == ARCHIVE_DAMAGED;
}

/* The next object to be read counts as prefetched, even if the store has no room for it. */
static void prefetch_objects(struct window *window)
{
    for (uint32_t i = window->finished; i < window->parsed; i++) {
        struct slot *slot = &window->slots[i % ARCHIVE_READ_AHEAD];
        for (; slot->prefetched < slot->manifest.objects.count; slot->prefetched++) {
            const struct backup_object *object = &slot->manifest.objects.items[slot->prefetched];
            if (window->objects_ahead == ARCHIVE_READ_AHEAD ||
                (!archive_prefetch_chunks(window->scan->archive, object) &&
                 window->objects_ahead > 0))
                return;
            window->objects_ahead += object->chunks.count > 0;
        }
    }
}

static bool finish_next(struct window *window)
{
    struct archive_scan *scan = window->scan;
    struct slot *slot = &window->slots[window->finished % ARCHIVE_READ_AHEAD];
    backup_foreach (object, slot->manifest.objects) {
        if (scan->take_object == NULL || object->chunks.count == 0) continue;
        prefetch_objects(window);
        assert(window->objects_ahead > 0);
        window->objects_ahead--;
        if (archive_read_chunks(scan->archive, object) == ARCHIVE_FAILED ||
            !scan->take_object(scan, object))
            return false;
    }
    const struct archive_entry *entry = window->entries->items[window->finished++];
    if (scan->finish != NULL &&
        !scan->finish(scan, entry, slot->manifest.name.size > 0 ? &slot->manifest : NULL))
        return false;
    window->parsed_bytes -= slot->arena.used_bytes;
    arena_free(&slot->arena);
    return true;
}

bool archive_scan_run(struct archive_scan *scan, const archive_entries *entries)
{
    struct window window = {scan, .entries = entries};
    bool continues = true;
    for (uint32_t i = 0; i < ARCHIVE_READ_AHEAD; i++)
        arena_init(&window.slots[i].arena, scan->archive->job->mem, 0);
    while (continues && window.finished < entries->count) {
        bool has_room = window.parsed < MIN(entries->count, window.finished + ARCHIVE_READ_AHEAD) &&
                        window.parsed_bytes < PARSED_BYTES;
        assert(has_room || window.parsed > window.finished);
        continues = has_room ? parse_next(&window) : finish_next(&window);
    }
    archive_store_drop_prefetched(&scan->archive->store);
    for (uint32_t i = 0; i < ARCHIVE_READ_AHEAD; i++)
        arena_free(&window.slots[i].arena);
    return continues;
}
