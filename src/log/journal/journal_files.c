/* journal_files.c - see journal_files.h. */
#include "log/journal/journal_files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STEM "dohle-journal"

/* Earlier releases first remove the files whose names begin with an offset. */
#define GUARD_FILE "00000000000000000000.guard"

enum file_kind { FILE_JOURNAL, FILE_TEMPORARY, FILE_GUARD, FILE_NOTICE, FILE_KINDS };

struct file_name {
    char text[80];
};

static struct file_name name_of(enum file_kind kind, uint32_t index)
{
    static const char *const suffixes[FILE_KINDS] = {
        "", ".tmp", ".00000000000000000000000000000000-delete", ".in-use"};
    struct file_name name;
    (void)snprintf(name.text, sizeof(name.text), "%s" STEM "%c%u%s", kind == FILE_NOTICE ? "" : ".",
                   kind == FILE_GUARD ? '-' : '.', index, suffixes[kind]);
    return name;
}

static struct disk_path path_of(const char *directory, enum file_kind kind, uint32_t index)
{
    return disk_join(directory, name_of(kind, index).text);
}

struct disk_path journal_path(const char *directory, uint32_t index)
{
    return path_of(directory, FILE_JOURNAL, index);
}

bool journal_set_add(struct journal_set *set, const char *name)
{
    const char *stem = name + (name[0] == '.');
    size_t length = strlen(STEM);
    if (strncmp(stem, STEM, length) != 0 || stem[length] == '\0') return false;
    unsigned long index = strtoul(stem + length + 1, NULL, 10);
    for (int kind = 0; kind < FILE_KINDS && index < JOURNAL_INDEXES_MAX; kind++) {
        if (strcmp(name, name_of((enum file_kind)kind, (uint32_t)index).text) != 0) continue;
        set->bits[index / 8] |= (uint8_t)(1U << (index % 8));
        return true;
    }
    return false;
}

static bool list_name(void *context, const char *name)
{
    (void)journal_set_add(context, name);
    return true;
}

int journal_set_list(struct io *io, const char *directory, struct journal_set *out)
{
    *out = (struct journal_set){{0}};
    return io_disk_list(io, directory, list_name, out);
}

/* ---- the guard ------------------------------------------------------------------------------- */

struct guard_listing {
    struct io *io;
    struct disk_path path;
    uint32_t own, foreign; /* Entries. */
    int error;
};

static bool guard_count(void *context, const char *name)
{
    struct guard_listing *listing = context;
    if (strcmp(name, GUARD_FILE) == 0)
        listing->own++;
    else
        listing->foreign++;
    return true;
}

int journal_guard_check(struct io *io, const char *directory, uint32_t index)
{
    struct guard_listing listing = {.path = path_of(directory, FILE_GUARD, index)};
    int error = io_disk_list(io, listing.path.text, guard_count, &listing);
    if (error < 0) return error == -ENOENT || error == -ENOTDIR ? JOURNAL_GUARD_GONE : error;
    return listing.own == 1 && listing.foreign == 0 ? JOURNAL_GUARD_INTACT : JOURNAL_GUARD_CHANGED;
}

int journal_has_notice(struct io *io, const char *directory, uint32_t index)
{
    struct io_stat stat;
    int error = io_disk_stat(io, path_of(directory, FILE_NOTICE, index).text, &stat);
    return error == 0 || disk_is_bad_path(error) ? error == 0 : error;
}

/* And the notice. */
static int guard_create(struct io *io, const char *directory, uint32_t index)
{
    struct disk_path guard = path_of(directory, FILE_GUARD, index);
    struct io_file *file = NULL;
    int error = disk_create(io, path_of(directory, FILE_NOTICE, index).text, 0, &file);
    if (error < 0) return error;
    io_disk_close(io, file);
    error = io_disk_mkdir(io, guard.text);
    if (error == 0)
        error = disk_write_unsynced(io, disk_join(guard.text, GUARD_FILE).text, VIEW_EMPTY, &file);
    if (error < 0) return error;
    const struct io_sync parts[] = {{.file = file}, {.folder = guard.text}, {.folder = directory}};
    error = io_disk_sync_all(io, parts, ARRAY_SIZE(parts));
    io_disk_close(io, file);
    return error;
}

static bool guard_unlink(void *context, const char *name)
{
    struct guard_listing *listing = context;
    listing->error = io_disk_unlink(listing->io, disk_join(listing->path.text, name).text);
    return listing->error == 0;
}

/* Durably remove its own file, so that it is no longer intact, and the notice. */
static int guard_change(struct io *io, const char *directory, uint32_t index)
{
    struct disk_path guard = path_of(directory, FILE_GUARD, index);
    struct io_stat stat;
    int error = io_disk_stat(io, guard.text, &stat) == 0 && !stat.is_directory
                    ? disk_set_aside(io, guard.text)
                    : disk_unlink_if_there(io, disk_join(guard.text, GUARD_FILE).text);
    if (error == 0) error = disk_unlink_if_there(io, path_of(directory, FILE_NOTICE, index).text);
    const struct io_sync parts[] = {
        {.folder = guard.text, .gone_ok = true},
        {.folder = directory}
    };
    return error < 0 ? error : io_disk_sync_all(io, parts, ARRAY_SIZE(parts));
}

static int guard_remove(struct io *io, const char *directory, uint32_t index)
{
    struct guard_listing listing = {.io = io, .path = path_of(directory, FILE_GUARD, index)};
    int error = io_disk_list(io, listing.path.text, guard_unlink, &listing);
    if (error == 0) error = listing.error;
    if (error == 0) error = io_disk_rmdir(io, listing.path.text);
    return error == -ENOENT ? 0 : error;
}

/* ---- the journal ----------------------------------------------------------------------------- */

int journal_create(struct io *io, const char *directory, uint32_t index, struct io_file **out)
{
    assert(index < JOURNAL_INDEXES_MAX);
    return disk_create(io, path_of(directory, FILE_TEMPORARY, index).text, IO_OPEN_TRUNCATE, out);
}

int journal_install(struct io *io, const char *directory, uint32_t index)
{
    int error = io_disk_rename(io, path_of(directory, FILE_TEMPORARY, index).text,
                               journal_path(directory, index).text);
    if (error == 0) error = io_disk_sync_dir(io, directory);
    return error < 0 ? error : guard_create(io, directory, index);
}

/* Unlike disk_set_aside(), this does not run out of names. */
int journal_stray_path(struct io *io, const char *directory, uint32_t index, struct disk_path *out)
{
    int error = 0;
    for (uint32_t i = 0; error == 0 || error == -ELOOP; i++) {
        char name[sizeof(struct file_name) + 16];
        (void)snprintf(name, sizeof(name), "%s.stray%.0u", name_of(FILE_JOURNAL, index).text, i);
        *out = disk_join(directory, name);
        struct io_stat stat;
        error = io_disk_stat(io, out->text, &stat);
    }
    return error == -ENOENT ? 0 : error;
}

static int set_aside(struct io *io, const char *directory, uint32_t index)
{
    struct disk_path to;
    int error = journal_stray_path(io, directory, index, &to);
    if (error == 0) error = io_disk_rename(io, journal_path(directory, index).text, to.text);
    return error == -ENOENT ? 0 : error;
}

int journal_remove(struct io *io, const char *directory, uint32_t index, bool keep)
{
    struct disk_path path = journal_path(directory, index);
    int error = guard_change(io, directory, index);
    if (error == 0)
        error = disk_unlink_if_there(io, path_of(directory, FILE_TEMPORARY, index).text);
    if (error == 0)
        error = keep ? set_aside(io, directory, index) : disk_unlink_if_there(io, path.text);
    if (error == 0) error = io_disk_sync_dir(io, directory);
    if (error == 0) error = guard_remove(io, directory, index);
    return error < 0 ? error : io_disk_sync_dir(io, directory);
}
