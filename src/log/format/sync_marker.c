/* sync_marker.c - see sync_marker.h. */
#include "log/format/sync_marker.h"

/* Every checkpoint syncs the directory, so a new marker needs no sync of its own. */
int sync_marker_take(struct io *io, const char *path, bool wanted, bool *was_there)
{
    struct disk_path marker = disk_join(path, SYNC_MARKER_NAME);
    struct io_stat stat;
    int error = io_disk_stat(io, marker.text, &stat);
    *was_there = error == 0;
    if (error < 0 && !disk_is_bad_path(error)) return error;
    if (wanted == *was_there) return 0;
    if (!wanted) {
        error = sync_marker_remove(io, path);
        return error < 0 ? error : io_disk_sync_dir(io, path);
    }
    struct io_file *file = NULL;
    error = disk_create(io, marker.text, 0, &file);
    if (error == 0) io_disk_close(io, file);
    return disk_is_full(error) || disk_is_bad_path(error) ? 0 : error;
}

int sync_marker_remove(struct io *io, const char *path)
{
    return disk_unlink_if_there(io, disk_join(path, SYNC_MARKER_NAME).text);
}
