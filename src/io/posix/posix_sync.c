/* posix_sync.c - makes files and directories durable.
 *
 * A failed sync is never retried: the second may succeed although the pages are lost. EINTR is the
 * exception, because it consumes no write-back error. */
#include "io/posix/posix_inside.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/posix/thread_pool.h"

/* Callers retry a shortage, so a sync must not report one. */
static int sync_status(long returned)
{
    if (returned == 0) return 0;
    return io_is_shortage(-errno) ? -EIO : -errno;
}

static int sync_file(const struct io_file *file)
{
    return sync_status(platform_sync_file(file->fd));
}

/* The descriptor, or -errno. */
static int open_directory(const char *path)
{
    int fd = (int)PLATFORM_RETRY(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    return fd < 0 ? -errno : fd;
}

/* Some network and shared-folder file systems have no sync for directories. */
static int directory_status(long returned)
{
    int error = sync_status(returned);
    return error == -EINVAL || error == -EOPNOTSUPP ? 0 : error;
}

int posix_sync_directory(const char *path)
{
    int fd = open_directory(path);
    if (fd < 0) return fd;
    int error = directory_status(platform_sync_directory(fd));
    close(fd);
    return error;
}

static bool syncs_are_off(struct io *io)
{
    return container_of(io, struct posix, io)->no_sync;
}

int posix_sync(struct io *io, struct io_file *file)
{
    return syncs_are_off(io) ? 0 : sync_file(file);
}

int posix_sync_dir(struct io *io, const char *path)
{
    return syncs_are_off(io) ? 0 : posix_sync_directory(path);
}

enum io_filesystem posix_filesystem(struct io *io, const char *path)
{
    switch (syncs_are_off(io) ? PLATFORM_JOURNAL_UNKNOWN : platform_filesystem_journal(path)) {
    case PLATFORM_JOURNAL_PRESENT: return IO_FILESYSTEM_JOURNALED;
    case PLATFORM_JOURNAL_NONE: return IO_FILESYSTEM_PLAIN;
    default: return IO_FILESYSTEM_OTHER;
    }
}

static enum platform_sync_method method_of(const struct io_file *file)
{
    return platform_sync_method(file->fd, file->device);
}

/* ---- many syncs in parallel ------------------------------------------------------------------ */

#define THREADS_MAX 16u
_Static_assert(THREADS_MAX <= IO_SYNCS_AT_ONCE, "sync_each() has room for them");

/* One thread's work: every `step`-th item from `first` on. */
struct share {
    int (*sync)(const void *items, uint32_t index);
    const void *items;
    uint32_t first, step, count;
    int result;
};

static void share_run(void *argument)
{
    struct share *share = argument;
    for (uint32_t i = share->first; i < share->count; i += share->step)
        share->result = io_sync_result(share->result, share->sync(share->items, i));
}

/* The caller runs the first share, and any other whose thread cannot be created. */
static int sync_each(int (*sync)(const void *items, uint32_t index),
                     const void *items,
                     uint32_t count,
                     uint32_t thread_count)
{
    struct share shares[IO_SYNCS_AT_ONCE];
    struct thread_group group = THREAD_GROUP_INIT;
    uint32_t used = MIN(count, thread_count);
    for (uint32_t i = used; i-- > 0;) {
        shares[i] = (struct share){sync, items, i, used, count, 0};
        if (i == 0 || !thread_group_start(&group, share_run, &shares[i])) share_run(&shares[i]);
    }
    thread_group_join(&group);
    int result = 0;
    for (uint32_t i = 0; i < used; i++)
        result = io_sync_result(result, shares[i].result);
    return result;
}

static int sync_part_at(const void *parts, uint32_t index)
{
    const struct io_sync *part = (const struct io_sync *)parts + index;
    int error = part->file != NULL ? sync_file(part->file) : posix_sync_directory(part->folder);
    return error == -ENOENT && part->gone_ok ? 0 : error;
}

int posix_parallel(struct io *io,
                   int (*run)(const void *items, uint32_t index),
                   const void *items,
                   uint32_t count)
{
    return sync_each(run, items, count, syncs_are_off(io) ? 1 : THREADS_MAX);
}

/* ---- one flush of the device for many files -------------------------------------------------- */

/* Where platform_shares_flushes(), one file or directory is synced after the others have been
 * written to its device. Those on another device need their own sync. */

static int write_before_flush(const struct io_file *file, dev_t flushed)
{
    if (file->device != flushed) return sync_file(file);
    return sync_status(platform_write_to_device(file->fd));
}

static int write_other_file_at(const void *argument, uint32_t index)
{
    struct io_file *const *files = argument;
    return write_before_flush(files[index + 1], files[0]->device);
}

static int flush_files(struct io_file *const *files, uint32_t count)
{
    int error = sync_each(write_other_file_at, files, count - 1, POSIX_SYNC_THREADS);
    return io_sync_result(error, sync_file(files[0]));
}

struct shared_flush {
    const struct io_sync *parts;
    const struct io_sync *last; /* The part whose sync flushes `device`. */
    dev_t device;
};

static int write_part_at(const void *argument, uint32_t index)
{
    const struct shared_flush *flush = argument;
    const struct io_sync *part = &flush->parts[index];
    if (part == flush->last) return 0;
    if (part->file != NULL) return write_before_flush(part->file, flush->device);
    int fd = open_directory(part->folder);
    if (fd < 0) return fd == -ENOENT && part->gone_ok ? 0 : fd;
    struct stat info;
    bool covered = fstat(fd, &info) == 0 && info.st_dev == flush->device;
    int error =
        directory_status(covered ? platform_write_to_device(fd) : platform_sync_directory(fd));
    close(fd);
    return error;
}

/* The first directory stays open, so that its deletion cannot cancel the flush. Its descriptor
 * takes the place of one thread's. */
static int flush_directories(const struct io_sync *parts, uint32_t count, uint32_t threads)
{
    struct stat info;
    int fd = open_directory(parts[0].folder), error;
    if (fd >= 0 && fstat(fd, &info) == 0) {
        const struct shared_flush flush = {parts, &parts[0], info.st_dev};
        error = sync_each(write_part_at, &flush, count, threads - 1);
        error = io_sync_result(error, directory_status(platform_sync_directory(fd)));
    } else {
        error = sync_each(sync_part_at, parts, count, threads);
    }
    if (fd >= 0) close(fd);
    return error;
}

/* A file comes last if there is one, because the sync of a directory may be unsupported. */
static int flush_parts(const struct io_sync *parts, uint32_t count, uint32_t threads)
{
    for (uint32_t i = 0; i < count; i++) {
        if (parts[i].file == NULL) continue;
        const struct shared_flush flush = {parts, &parts[i], parts[i].file->device};
        int error = sync_each(write_part_at, &flush, count, threads);
        return io_sync_result(error, sync_file(parts[i].file));
    }
    return flush_directories(parts, count, threads);
}

/* ---- commits --------------------------------------------------------------------------------- */

struct commit_files {
    struct io_file *const *files;
    int64_t *sync_us; /* Gets the time of the first file's sync, which the caller's thread makes. */
};

static int sync_file_at(const void *argument, uint32_t index)
{
    const struct commit_files *commit = argument;
    if (index > 0) return sync_file(commit->files[index]);
    int64_t began_us = posix_monotonic_us();
    int error = sync_file(commit->files[0]);
    *commit->sync_us = posix_monotonic_us() - began_us;
    return error;
}

/* Collects the write-back error of a file that syncfs has written, without a device flush. */
static int writeback_status(const struct io_file *file)
{
    int error = sync_status(platform_await_writeback(file->fd));
    return error == -ENOSYS ? sync_file(file) : error;
}

/* One syncfs for the file system of the first file. Its success alone is not proof:
 * - a symbolic link or a mount may have put a partition on another file system;
 * - it omits an error that another caller saw before this descriptor was opened;
 * - it may return 0 once the file system is shut down or read-only, where fdatasync fails. */
static int sync_filesystem(const struct commit_files *commit, uint32_t count)
{
    struct io_file *const *files = commit->files;
    int error = sync_status(platform_sync_filesystem(files[0]->fd));
    if (error == -ENOSYS) return sync_each(sync_file_at, commit, count, POSIX_SYNC_THREADS);
    for (uint32_t i = 1; i < count && error == 0; i++)
        error =
            files[i]->device == files[0]->device ? writeback_status(files[i]) : sync_file(files[i]);
    return error != 0 ? error : sync_file_at(commit, 0);
}

int64_t posix_durable(struct io_file **files,
                      uint32_t count,
                      enum io_durable_mode mode,
                      int64_t *sync_us)
{
    const struct commit_files commit = {files, sync_us};
    if (count == 1) return sync_file_at(&commit, 0);
    if (count > 1 && platform_shares_flushes()) return flush_files(files, count);
    bool slow = *sync_us >= POSIX_SLOW_SYNC_US;
    bool many = count > (slow || mode != IO_DURABLE_PLAIN ? IO_SYNCS_AT_ONCE : POSIX_SYNCFS_FILES);
    enum platform_sync_method method = many ? method_of(files[0]) : PLATFORM_SYNC_EACH_FILE;
    if (method == PLATFORM_SYNC_FILESYSTEM && mode != IO_DURABLE_EACH)
        return sync_filesystem(&commit, count);
    if (method == PLATFORM_SYNC_IN_MEMORY) return sync_each(sync_file_at, &commit, count, 1);
    if (slow && !many) return sync_each(sync_file_at, &commit, count, count);
    /* Only a hint that starts all write-back together; it consumes no error. */
    for (uint32_t i = 0; i < count; i++)
        platform_start_writeback(files[i]->fd, 0, 0);
    uint32_t threads = count > POSIX_SYNCFS_FILES ? POSIX_SYNC_THREADS : 1;
    return sync_each(sync_file_at, &commit, count, slow ? IO_SYNCS_AT_ONCE : threads);
}

/* ---- files that were closed ------------------------------------------------------------------ */

/* Files that are opened at once; within DESCRIPTORS_PER_JOB. */
#define REOPENED_MAX 8u

static enum platform_sync_method witness_method(struct io_file *witness)
{
    if (witness->method == 0) {
        enum platform_sync_method method = method_of(witness);
        /* Once a file is closed, it is too late to sync it by itself. */
        if (method != PLATFORM_SYNC_EACH_FILE && !platform_can_sync_filesystem())
            method = PLATFORM_SYNC_EACH_FILE;
        witness->method = (int)method + 1;
    }
    return (enum platform_sync_method)(witness->method - 1);
}

bool posix_watches(struct io *io, struct io_file *witness, const struct io_file *file)
{
    return syncs_are_off(io) ||
           (witness->device == file->device && witness_method(witness) != PLATFORM_SYNC_EACH_FILE);
}

struct closed_files {
    const struct io_file *witness;
    const char *paths[REOPENED_MAX];
};

static int open_for_sync(const char *path)
{
    int fd = (int)PLATFORM_RETRY(open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    return fd < 0 ? -errno : fd;
}

/* The syncfs has written an inaccessible file too. A new descriptor of the witness then serves to
 * flush the device's cache and to show that the file system still works. */
static int sync_path_at(const void *argument, uint32_t index)
{
    const struct closed_files *closed = argument;
    struct io_file file = {.fd = open_for_sync(closed->paths[index])};
    if (file.fd == -ENOENT) return 0;
    if (file.fd == -EACCES || file.fd == -EPERM || file.fd == -ENOTDIR || file.fd == -ELOOP) {
        char path[64];
        (void)snprintf(path, sizeof(path), "%s/%d", platform_directories.descriptors,
                       closed->witness->fd);
        file.fd = open_for_sync(path);
    }
    if (file.fd < 0) return file.fd;
    int error = sync_file(&file);
    close(file.fd);
    return error;
}

/* The witness's descriptor is not synced: that would consume an error that its owner must see. */
int posix_sync_closed(struct io *io, struct io_file *witness, const char *paths)
{
    if (syncs_are_off(io)) return 0;
    int error = sync_status(platform_sync_filesystem(witness->fd));
    bool each = witness_method(witness) == PLATFORM_SYNC_BOTH;
    while (error == 0 && *paths != '\0') {
        struct closed_files group = {.witness = witness};
        uint32_t count = 0;
        for (; count < (each ? REOPENED_MAX : 1) && *paths != '\0'; paths += strlen(paths) + 1)
            group.paths[count++] = paths;
        error = sync_each(sync_path_at, &group, count, count);
        /* As in sync_filesystem(), one file shows that the file system still works. */
        if (!each && access(group.paths[0], F_OK) == 0) break;
    }
    return error;
}

/* ---- files and directories together ---------------------------------------------------------- */

/* Above this many, a sync is worth waiting for other programs' data. */
#define SYNCFS_PARTS 64u

static bool part_is_on(const struct io_sync *part, dev_t device)
{
    struct stat info;
    if (part->file != NULL) return part->file->device == device;
    return stat(part->folder, &info) == 0 && info.st_dev == device;
}

/* `first` is the first part, opened. The checks are those of sync_filesystem(). */
static int sync_many(const struct io_file *first, const struct io_sync *parts, uint32_t count)
{
    enum platform_sync_method method = method_of(first);
    bool whole = method == PLATFORM_SYNC_FILESYSTEM || method == PLATFORM_SYNC_BOTH;
    int error = whole ? sync_status(platform_sync_filesystem(first->fd)) : 0;
    if (error == -ENOSYS) return sync_each(sync_part_at, parts, count, THREADS_MAX);
    if (method != PLATFORM_SYNC_FILESYSTEM)
        return io_sync_result(error, sync_each(sync_part_at, parts, count, THREADS_MAX));
    for (uint32_t i = 1; i < count; i++) {
        if (!part_is_on(&parts[i], first->device))
            error = io_sync_result(error, sync_part_at(parts, i));
        else if (parts[i].file != NULL)
            error = io_sync_result(error, writeback_status(parts[i].file));
    }
    return io_sync_result(error, sync_file(first));
}

int posix_sync_all(struct io *io, const struct io_sync *parts, uint32_t count)
{
    if (syncs_are_off(io)) return 0;
    if (count > 1 && platform_shares_flushes())
        return flush_parts(parts, count, count <= SYNCFS_PARTS ? POSIX_SYNC_THREADS : THREADS_MAX);
    if (count <= SYNCFS_PARTS) return sync_each(sync_part_at, parts, count, POSIX_SYNC_THREADS);
    if (parts[0].file != NULL) return sync_many(parts[0].file, parts, count);
    struct stat info;
    int fd = open_directory(parts[0].folder);
    int error = fd >= 0 && fstat(fd, &info) == 0
                    ? sync_many(&(struct io_file){.fd = fd, .device = info.st_dev}, parts, count)
                    : sync_each(sync_part_at, parts, count, POSIX_SYNC_THREADS);
    if (fd >= 0) close(fd);
    return error;
}
