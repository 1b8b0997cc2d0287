/* creation_marker.c - see creation_marker.h. */
#include "log/format/creation_marker.h"

#include <stdio.h>
#include <string.h>

#define PREFIX ".+"

struct dir_name_text creation_marker_name(struct view topic, int32_t partition)
{
    struct dir_name_text name;
    int size = snprintf(name.text, sizeof(name.text), PREFIX "%.*s-%d", (int)topic.size,
                        (const char *)topic.data, partition);
    if (size < 0 || (size_t)size >= sizeof(name.text)) name.text[0] = '\0';
    return name;
}

struct dir_name creation_marker_parse(const char *name)
{
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0) return (struct dir_name){.kind = NAMES_BAD};
    return names_parse(name + strlen(PREFIX));
}

int creation_marker_write(struct io *io, const char *path, const char *name)
{
    if (name[0] == '\0') return 0;
    struct io_file *file = NULL;
    int error = io_disk_open(io, disk_join(path, name).text,
                             IO_OPEN_WRITE | IO_OPEN_CREATE | IO_OPEN_EXCLUSIVE, &file);
    if (error == 0) io_disk_close(io, file);
    return disk_is_full(error) || disk_is_bad_path(error) ? 0 : error;
}

int creation_marker_remove(struct io *io, const char *path, const char *name)
{
    int error = name[0] == '\0' ? 0 : io_disk_unlink(io, disk_join(path, name).text);
    return disk_is_bad_path(error) ? 0 : error;
}

struct walk {
    struct io *io;
    const char *path;
    int error;
};

static bool remove_if_marker(void *context, const char *name)
{
    struct walk *walk = context;
    if (creation_marker_parse(name).kind == NAMES_PARTITION)
        walk->error = creation_marker_remove(walk->io, walk->path, name);
    return walk->error == 0;
}

int creation_markers_remove_all(struct io *io, const char *path)
{
    struct walk walk = {.io = io, .path = path};
    int error = io_disk_list(io, path, remove_if_marker, &walk);
    return error < 0 ? error : walk.error;
}
