/* posix_device.c - the devices of the process, and reads that keep to a share of one. */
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

void posix_limit_reads(struct io_file *file, struct io_device *device)
{
    if (file->limit != NULL) return;
    file->limit = device;
    platform_disable_readahead(file->fd);
}

/* A share has two windows, so that the device reads one while the other is copied. */
int64_t posix_read_limited(struct io_file *file, void *out, size_t size, uint64_t offset)
{
    struct io_device *device = file->limit;
    size_t done = 0;
    while (done < size) {
        size_t window = io_device_share_bytes(device) / 2;
        size_t left = window - (offset + done) % window;
        const struct iovec part = {(uint8_t *)out + done, MIN(left, size - done)};
        io_device_begin(device);
        platform_start_read(file->fd, offset + done, left);
        platform_start_read(file->fd, offset + done + left, window);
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
