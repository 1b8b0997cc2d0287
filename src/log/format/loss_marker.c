/* loss_marker.c - see loss_marker.h. */
#include "log/format/loss_marker.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "log/format/names.h"

#define MARKER_BYTES_MAX 48U

struct tail_search {
    struct io *io;
    const char *folder;
    struct log_tail *tail;
    int error;
};

/* Names are sorted, and so are the base offsets in them. */
static bool note_segment(void *context, const char *name)
{
    struct tail_search *search = context;
    int64_t base = 0;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix == NULL || strcmp(suffix, ".log") != 0) return true;
    struct io_stat stat;
    int error = io_disk_stat(search->io, disk_join(search->folder, name).text, &stat);
    if (error == 0 && stat.size_bytes > 0) *search->tail = (struct log_tail){base, stat.size_bytes};
    if (error < 0 && !disk_is_bad_path(error)) search->error = error;
    return search->error == 0;
}

int log_tail_find(struct io *io, const char *folder, struct log_tail *out)
{
    struct tail_search search = {.io = io, .folder = folder, .tail = out};
    *out = (struct log_tail){0};
    int error = io_disk_list(io, folder, note_segment, &search);
    return error < 0 ? error : search.error;
}

int loss_marker_write(struct io *io, const char *folder, struct log_tail tail)
{
    char text[MARKER_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%lld %llu\n", (long long)tail.base,
                   (unsigned long long)tail.size_bytes);
    int error =
        disk_write_synced(io, disk_join(folder, LOSS_MARKER_NAME).text, view_of_string(text));
    return error < 0 ? error : io_disk_sync_dir(io, folder);
}

int loss_marker_remove(struct io *io, const char *folder)
{
    int error = disk_unlink_if_there(io, disk_join(folder, LOSS_MARKER_NAME).text);
    return error < 0 ? error : io_disk_sync_dir(io, folder);
}

static bool marker_parse(const struct disk_bytes *bytes, struct log_tail *out)
{
    char text[MARKER_BYTES_MAX + 1] = {0};
    if (bytes->size_bytes > 0) memcpy(text, bytes->data, bytes->size_bytes);
    char *end = NULL;
    out->base = strtoll(text, &end, 10);
    if (end == text || *end != ' ') return false;
    out->size_bytes = strtoull(end, &end, 10);
    return *end == '\n';
}

int loss_marker_applies(struct io *io, struct mem *mem, const char *folder, struct log_tail now)
{
    struct disk_bytes bytes;
    struct disk_path path = disk_join(folder, LOSS_MARKER_NAME);
    int error = disk_read_whole(io, mem, path.text, MARKER_BYTES_MAX, &bytes);
    if (error == -ENOENT) return 0;
    if (error < 0)
        return disk_is_bad_path(error) || disk_is_unreadable(error) || error == -EFBIG ? 1 : error;
    struct log_tail marked;
    bool valid = marker_parse(&bytes, &marked);
    disk_free(mem, &bytes);
    if (!valid) return 1;
    return now.base < marked.base ||
           (now.base == marked.base && now.size_bytes <= marked.size_bytes);
}
