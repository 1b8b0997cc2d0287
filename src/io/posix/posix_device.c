/* posix_device.c - the devices of the process, and I/O that keeps to a share of one. */
#include "io/posix/posix_inside.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/device.h"

/* Further devices share the last entry. */
static struct {
    _Atomic uint64_t key; /* The device number + 1; 0: the entry is free. */
    struct io_device device;
} devices[IO_DISKS_MAX];

static struct io_device *device_numbered(dev_t number)
{
    size_t at = 0;
    for (; at + 1 < ARRAY_SIZE(devices); at++) {
        uint64_t key = 0;
        if (atomic_compare_exchange_strong(&devices[at].key, &key, (uint64_t)number + 1) ||
            key == (uint64_t)number + 1)
            break;
    }
    return &devices[at].device;
}

struct io_device *posix_device(struct io *io, const char *path)
{
    char ancestor[PATH_MAX];
    struct stat info;
    (void)io;
    (void)snprintf(ancestor, sizeof(ancestor), "%s/%s", path[0] == '/' ? "/" : ".", path);
    while (stat(ancestor, &info) != 0) {
        char *slash = strrchr(ancestor, '/');
        if (slash == NULL) return device_numbered(0);
        *slash = '\0';
    }
    return device_numbered(info.st_dev);
}

void posix_write_back(struct io_file *file, uint64_t size)
{
    platform_start_writeback(file->fd, 0, size);
}

void posix_limit_reads(struct io_file *file, struct io_device *device)
{
    bool is_slow = device != NULL && io_device_is_slow(device);
    if ((file->limit != NULL) == is_slow) return;
    file->limit = is_slow ? device : NULL;
    if (is_slow)
        platform_disable_readahead(file->fd);
    else
        platform_enable_readahead(file->fd);
}

#define SEQUENTIAL_BYTES (UINT64_C(256) * 1024)

/* A reader that has not come through the preceding bytes has made a seek, and may make another. */
static bool is_sequential(const struct io_file *file, uint64_t offset)
{
    size_t size = (size_t)MIN(offset, SEQUENTIAL_BYTES);
    return size == 0 || platform_resident_bytes(file->fd, offset - size, size) == size;
}

/* A share has two windows, so that the device reads one while the other is copied. */
int64_t posix_read_limited(struct io_file *file, void *out, size_t size, uint64_t offset)
{
    struct io_device *device = file->limit;
    if (device == NULL) /* Another thread has just lifted it. */
        return posix_readv(file->fd, &(struct iovec){out, size}, 1, offset);
    size_t done = 0;
    while (done < size) {
        size_t window = io_device_share_bytes(device) / 2;
        size_t left = window - (offset + done) % window;
        const struct iovec part = {(uint8_t *)out + done, MIN(left, size - done)};
        io_device_begin(device);
        if (is_sequential(file, offset + done)) {
            platform_start_read(file->fd, offset + done, left);
            platform_start_read(file->fd, offset + done + left, window);
        }
        int64_t got = posix_readv(file->fd, &part, 1, offset + done);
        io_device_end(device);
        if (got < 0) return got;
        done += (size_t)got;
        if ((size_t)got < part.iov_len) break;
    }
    return (int64_t)done;
}

/* Only the end of the file makes a result short, and a further call would not be aligned there. */
int64_t posix_read_blocks(const struct io_file *file, uint8_t *out, size_t size, uint64_t offset)
{
    struct io_device *device = device_numbered(file->device);
    size_t done = 0;
    while (done < size) {
        size_t part = MIN((size_t)io_device_share_bytes(device), size - done);
        io_device_begin(device);
        int64_t got = PLATFORM_RETRY(pread(file->fd, out + done, part, (off_t)(offset + done)));
        io_device_end(device);
        if (got < 0) return -errno;
        done += (size_t)got;
        if ((size_t)got < part) break;
    }
    return (int64_t)done;
}

/* ---- background jobs ------------------------------------------------------------------------- */

/* Jobs share the shard's `struct io`, so only the thread knows which job makes a call. */
static _Thread_local bool in_background_job;

int64_t posix_run_job(struct io *io, const struct io_op *op)
{
    in_background_job = op->background;
    int64_t result = op->job.run(io, op->job.argument);
    in_background_job = false;
    return result;
}

int64_t posix_read_charged(struct io *io,
                           struct io_file *file,
                           void *out,
                           size_t size,
                           uint64_t offset)
{
    /* It lifts no limit, because a job may have opened its file without readahead. */
    if (in_background_job && file->limit == NULL)
        posix_limit_reads(file, device_numbered(file->device));
    return posix_read(io, file, out, size, offset);
}

int posix_sync_charged(struct io *io, struct io_file *file)
{
    if (!in_background_job || file->unsynced_bytes == 0) return posix_sync(io, file);
    struct io_device *device = device_numbered(file->device);
    int64_t began_us = io_now_us(io);
    io_device_begin(device);
    int error = posix_sync(io, file);
    const struct io_device_sync sync = {1, file->unsynced_bytes, io_now_us(io) - began_us, true};
    if (error == 0) io_device_observe(device, sync, 0);
    io_device_end(device);
    file->unsynced_bytes = 0;
    return error;
}

/* A write only fills the page cache. A commit waits for the sync, so that must stay small. */
int64_t posix_write_charged(struct io *io,
                            struct io_file *file,
                            const void *bytes,
                            size_t size,
                            uint64_t offset)
{
    if (!in_background_job) return posix_write(io, file, bytes, size, offset);
    const struct io_device *device = device_numbered(file->device);
    size_t done = 0;
    while (done < size) {
        size_t share = io_device_share_bytes(device);
        int error = file->unsynced_bytes >= share ? posix_sync_charged(io, file) : 0;
        if (error < 0) return error;
        size_t part = MIN(size - done, share - file->unsynced_bytes);
        int64_t put = posix_write(io, file, (const uint8_t *)bytes + done, part, offset + done);
        if (put < 0) return put;
        file->unsynced_bytes += part;
        done += part;
    }
    return (int64_t)done;
}
