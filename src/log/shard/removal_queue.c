/* removal_queue.c - see removal_queue.h. */
#include "log/shard/removal_queue.h"

#include <string.h>

#include "log/shard/shard.h"

void log_removal_count(struct log_directory *directory, int64_t bytes)
{
    if (bytes == 0 || !logs_counts_space(directory->logs) || directory->logs->stopping) return;
    log_directory_shared(directory)->removals.bytes += (uint64_t)bytes;
    if (bytes < 0) budget_wake_others(&directory->logs->space.account);
}

bool log_removal_holds_room(const struct log_directory *directory)
{
    uint64_t bytes = log_directory_shared(directory)->removals.bytes;
    return bytes > 0 && logs_space_used(directory->logs) + bytes >= directory->logs->space.max;
}

static bool removal_add(struct log_directory *directory,
                        const char *path,
                        const struct removal *fields)
{
    size_t size = strlen(path) + 1;
    directory->records_removed |= !fields->is_file;
    struct removal *removal = mem_get(directory->logs->mem, sizeof(*removal) + size);
    if (removal == NULL) return false;
    *removal = *fields;
    removal->directory = directory;
    memcpy(removal->path, path, size);
    struct list *head =
        removal->emptied ? &directory->removals.emptied : &directory->removals.delayed;
    struct list *place = head;
    while (!removal->emptied && place->previous != head &&
           container_of(place->previous, struct removal, link)->at_ms > removal->at_ms)
        place = place->previous;
    list_add_before(place, &removal->link);
    log_removal_count(directory, (int64_t)removal->bytes);
    return true;
}

void removal_free(struct removal *removal)
{
    list_remove(&removal->link);
    mem_put(removal->directory->logs->mem, removal, sizeof(*removal) + strlen(removal->path) + 1);
}

bool log_removal_add(struct log_directory *directory,
                     const char *name,
                     int64_t at_ms,
                     uint64_t bytes)
{
    struct removal fields = {
        .at_ms = at_ms, .base = -1, .barrier = log_checkpoint_barrier(directory), .bytes = bytes};
    directory->removals.directories_due_ms = MAX(directory->removals.directories_due_ms, at_ms);
    return removal_add(directory, disk_join(directory->path, name).text, &fields);
}

bool log_removal_add_file(struct log_directory *directory, const char *name)
{
    struct removal fields = {
        .base = -1, .barrier = log_checkpoint_barrier(directory), .emptied = true, .is_file = true};
    return removal_add(directory, disk_join(directory->path, name).text, &fields);
}

bool log_removal_add_segment(struct log_directory *directory,
                             const char *path,
                             int64_t base,
                             int64_t at_ms,
                             uint64_t bytes)
{
    return removal_add(directory, path,
                       &(struct removal){.at_ms = at_ms, .base = base, .bytes = bytes});
}

void log_removal_free(struct log_directory *directory)
{
    io_disk_close(directory->logs->io, directory->removals.freeing.file);
    list_foreach (node, &directory->removals.delayed)
        removal_free(container_of(node, struct removal, link));
    list_foreach (node, &directory->removals.emptied)
        removal_free(container_of(node, struct removal, link));
}
