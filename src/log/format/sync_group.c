/* sync_group.c - see sync_group.h. */
#include "log/format/sync_group.h"

#include "log/format/disk.h"

void sync_group_init(struct sync_group *group, struct mem *mem, uint32_t capacity)
{
    assert(capacity > 0);
    group->parts = mem_get(mem, capacity * sizeof(group->parts[0]));
    group->capacity = group->parts == NULL ? 0 : capacity;
    group->added = 0;
}

void sync_group_free(struct sync_group *group, struct mem *mem)
{
    assert(group->added == 0);
    group->parts = mem_put(mem, group->parts, group->capacity * sizeof(group->parts[0]));
}

static bool try_add(struct sync_group *group, struct io_sync part)
{
    if (group == NULL) return false;
    uint32_t slot = group->added++;
    if (slot >= group->capacity) return false;
    group->parts[slot] = part;
    return true;
}

int sync_group_add_file(struct sync_group *group, struct io *io, struct io_file *file)
{
    if (try_add(group, (struct io_sync){.file = file})) return 0;
    int error = io_disk_sync(io, file);
    io_disk_close(io, file);
    return error;
}

int sync_group_add_directory(struct sync_group *group, struct io *io, const char *path)
{
    if (try_add(group, (struct io_sync){.folder = path, .gone_ok = true})) return 0;
    return io_disk_sync_dir(io, path);
}

int sync_group_write(struct sync_group *group, struct io *io, const char *path, struct view bytes)
{
    struct io_file *file;
    int error = disk_write_unsynced(io, path, bytes, &file);
    return error < 0 ? error : sync_group_add_file(group, io, file);
}

int sync_group_flush(struct sync_group *group, struct io *io)
{
    uint32_t added = group->added;
    uint32_t count = MIN(added, group->capacity);
    int error = io_disk_sync_all(io, group->parts, count);
    for (uint32_t i = 0; i < count; i++)
        io_disk_close(io, group->parts[i].file);
    group->added = 0;
    return error;
}
