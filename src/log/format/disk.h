/* disk.h - paths, and small files that are read or replaced as a whole.
 *
 * All I/O here blocks, so it is for jobs, startup and shutdown. */
#pragma once

#include <errno.h>

#include "base/mem.h"
#include "base/view.h"
#include "io/io.h"

/* Enough for a log directory, a partition directory and a file name. */
#define DISK_PATH_MAX 1024u

struct disk_path {
    char text[DISK_PATH_MAX];
};

/* Join two parts with a slash. Asserts that they fit: log directories are checked at startup. */
struct disk_path disk_join(const char *folder, const char *name);

/* A copy of `text`. */
struct disk_path disk_path_of(const char *text);

/* A file's contents. Free them with disk_free(). */
struct disk_bytes {
    uint8_t *data; /* NULL if empty. */
    uint32_t size_bytes;
};

/* Read a whole file. 0; -EFBIG if it exceeds `max_bytes`; another -errno. */
MUST_USE int disk_read_whole(struct io *io,
                             struct mem *mem,
                             const char *path,
                             uint32_t max_bytes,
                             struct disk_bytes *out);
void disk_free(struct mem *mem, struct disk_bytes *bytes);

/* Replace the file atomically: write NAME.tmp, sync it, rename it, and sync the directory. 0 or
 * -errno. The .tmp file is removed after a failure. */
MUST_USE int disk_replace(struct io *io, const char *folder, const char *name, struct view bytes);

/* Files and directories that must be durable before another file appears; at most
 * DISK_NEEDED_MAX. */
#define DISK_NEEDED_MAX 7u
struct disk_needed {
    const struct io_sync *parts;
    uint32_t count;
};

/* As disk_replace(), and sync `needed` before the rename. */
MUST_USE int disk_replace_after(struct io *io,
                                const char *folder,
                                const char *name,
                                struct view bytes,
                                struct disk_needed needed);

/* Create or overwrite a file and sync it. Its name is durable once its directory is synced. */
MUST_USE int disk_write_synced(struct io *io, const char *path, struct view bytes);

/* The same without the sync. 0: the caller owns `*out`; or -errno. */
MUST_USE int disk_write_unsynced(struct io *io,
                                 const char *path,
                                 struct view bytes,
                                 struct io_file **out);

/* The file system ignores case, and the path leads to an entry whose name is spelled differently.
 */
#define DISK_E_OTHER_CASE (-76) /* ENOTUNIQ */

/* For a path that exists: DISK_E_OTHER_CASE if its directory lists the name only in other case,
 * else 0 or -errno. O(entries of the directory). */
MUST_USE int disk_check_case(struct io *io, const char *path);

/* Rename something that occupies a name the log needs to NAME.stray or NAME.strayN. 0 or -errno. */
MUST_USE int disk_set_aside(struct io *io, const char *path);

/* Open for writing, with IO_OPEN_CREATE and `flags`, a file whose content can be rebuilt. A
 * directory, special file or inaccessible file of that name is set aside. 0 or -errno. */
MUST_USE int disk_create(struct io *io, const char *path, int flags, struct io_file **out);

/* Rename a file; a directory at `to` is set aside. 0 or -errno. */
MUST_USE int disk_rename(struct io *io, const char *from, const char *to);

/* Is `error` about one path (missing, wrong type, permissions) rather than about the disk? */
bool disk_is_bad_path(int64_t error);

/* Unlink a file if it exists; a directory is set aside. 0 or -errno. */
MUST_USE int disk_unlink_if_there(struct io *io, const char *path);

/* Whether `error` means that the disk is full rather than failing. */
static inline bool disk_is_full(int64_t error)
{
    return error == -ENOSPC || error == -EDQUOT;
}

/* Whether a read that failed with `error` has met bytes that the device or the file system cannot
 * return, as with a bad sector. XFS, btrfs and ZFS report a wrong checksum in the same way. */
static inline bool disk_is_unreadable(int64_t error)
{
    return error == -EIO || error == -EBADMSG || error == -ENODATA;
}

/* Read exactly `size` bytes. A failed read is repeated once, so that a passing fault is not taken
 * for a bad sector. 0, -EIO if the file is shorter, or another -errno. */
MUST_USE int disk_read_exactly(struct io *io,
                               struct io_file *file,
                               void *out,
                               size_t size,
                               uint64_t at);

/* The same, but unreadable pages become zeros. */
MUST_USE int disk_read_around_errors(struct io *io,
                                     struct io_file *file,
                                     uint8_t *out,
                                     size_t size,
                                     uint64_t at);

/* Can an operation that failed with `error` succeed later without a restart? */
static inline bool disk_is_temporary(int64_t error)
{
    return disk_is_full(error) || io_is_shortage(error);
}
