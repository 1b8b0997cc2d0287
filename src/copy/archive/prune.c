/* prune.c - see prune.h.
 *
 * A partition's start never falls, and a generation never returns. So of the earlier objects, the
 * later restore points need only those that the oldest remaining one needs. */
#include "copy/archive/prune.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/sort.h"
#include "copy/archive/archive_source.h"
#include "copy/archive/verify.h"

static int compare_names(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

static void keep(struct prune *prune, struct view name)
{
    name = backup_copy(&prune->arena, name);
    *BACKUP_ADD(&prune->arena, prune->needed) = name;
}

static void keep_data(struct prune *prune,
                      const struct backup_state *state,
                      const struct backup_manifest *manifest)
{
    uint32_t before = prune->needed.count;
    backup_foreach (object, manifest->objects)
        backup_foreach (chunk, object->chunks) {
            if (backup_chunk_owner(state, chunk) == NULL) continue;
            keep(prune, object->name);
            break;
        }
    if (prune->needed.count > before) keep(prune, manifest->name);
}

/* Fails unless the manifests that stay cover all of the oldest restore point. */
static bool find_needed(struct prune *prune)
{
    struct archive *archive = prune->archive;
    struct backup_manifest manifest;
    struct backup_state state;
    if (archive_read_manifest(archive, prune->oldest->name, &prune->scratch, &manifest) !=
            ARCHIVE_OK ||
        archive_read_state(archive, &manifest, &prune->arena, &state) != ARCHIVE_OK)
        return false;
    keep(prune, manifest.state);
    keep(prune, manifest.state_base);
    for (struct archive_entry *entry = archive->entries.items; entry < prune->oldest; entry++) {
        arena_reset(&prune->scratch);
        enum archive_result result =
            archive_read_manifest(archive, entry->name, &prune->scratch, &manifest);
        if (result == ARCHIVE_FAILED) return false;
        uint32_t before = prune->needed.count;
        if (result == ARCHIVE_OK) keep_data(prune, &state, &manifest);
        entry->is_unneeded = prune->needed.count == before;
    }
    sort_items(prune->needed.items, prune->needed.count, sizeof(struct view), compare_names);
    return archive_source_copy(&(struct archive_source){archive, prune->oldest, .state = &state},
                               NULL) == COPY_OK;
}

static bool find_unneeded(struct prune *prune)
{
    static const char *const directories[] = {"manifests/", "states/", "data/", "pruned/"};
    struct archive_listing *listing = &prune->unneeded;
    uint32_t count = 0;
    listing->arena = &prune->arena;
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++)
        if (!archive_list(prune->archive, directories[i], 0, listing)) return false;
    backup_foreach (object, listing->objects) {
        int64_t sequence = archive_sequence(object->name);
        if (sequence < 0 || sequence >= prune->oldest->sequence ||
            bsearch(&object->name, prune->needed.items, prune->needed.count, sizeof(struct view),
                    compare_names) != NULL)
            continue;
        prune->size_bytes += object->size_bytes;
        listing->objects.items[count++] = *object;
    }
    listing->objects.count = count;
    return true;
}

static int compare_entry(const void *name, const void *entry)
{
    return view_compare(*(const struct view *)name, ((const struct archive_entry *)entry)->name);
}

static bool is_current(const struct archive *archive, struct view name)
{
    return bsearch(&name, archive->entries.items, archive->entries.count,
                   sizeof(struct archive_entry), compare_entry) != NULL;
}

/* The mark comes first, so that an interrupted prune leaves no incomplete restore point. Current
 * manifests come last, so that a superseded one never takes the place of one of them. */
static bool delete_unneeded(struct prune *prune)
{
    struct archive *archive = prune->archive;
    char mark[ARCHIVE_NAME_BYTES];
    (void)snprintf(mark, sizeof(mark), "pruned/%012lld-%016llx", (long long)prune->oldest->sequence,
                   (unsigned long long)io_random(archive->io, IO_RANDOM_IDS));
    if (prune->oldest->sequence > archive->pruned &&
        !archive_put(archive, view_of_string(mark), VIEW("\n")))
        return false;
    backup_foreach (object, prune->unneeded.objects)
        if (!is_current(archive, object->name) && !archive_delete(archive, object->name))
            return false;
    backup_foreach (object, prune->unneeded.objects)
        if (is_current(archive, object->name) && !archive_delete(archive, object->name))
            return false;
    return true;
}

int prune_plan(struct archive *archive, int64_t time_ms, struct prune *out)
{
    *out = (struct prune){.archive = archive};
    arena_init(&out->arena, archive->job->mem, 0);
    arena_init(&out->scratch, archive->job->mem, 0);
    /* It stops at the first later point, in case a clock was wrong. */
    backup_foreach (entry, archive->entries) {
        if (!entry->is_point) continue;
        if (out->oldest == NULL || entry->time_ms <= time_ms) out->oldest = entry;
        if (entry->time_ms > time_ms) break;
    }
    assert(out->oldest != NULL);
    if (!find_needed(out) || !find_unneeded(out))
        return copy_fail(archive->job, "nothing was deleted");
    backup_foreach (entry, archive->entries)
        out->point_count += entry < out->oldest && entry->is_point;
    return JOB_OK;
}

int prune_execute(struct prune *prune, enum prune_check check)
{
    struct copy_job *job = prune->archive->job;
    if (check == PRUNE_VERIFY && !verify_from(prune->archive, prune->oldest))
        return copy_fail(
            job,
            "nothing was deleted; keep only intact points with a later --before, or use --no-verify");
    if (!delete_unneeded(prune))
        return copy_fail(job, "the prune is not complete; the same command continues it");
    return JOB_OK;
}

void prune_free(struct prune *prune)
{
    arena_free(&prune->arena);
    arena_free(&prune->scratch);
}
