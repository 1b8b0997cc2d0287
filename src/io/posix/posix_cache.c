/* posix_cache.c - reads that do not wait for the device.
 *
 * After a cache miss the shard has a job read the file, and retries. That ends only if the read
 * fills the page cache and the kernel confirms it, which is not so with FUSE direct_io, DAX, some
 * sandboxes, or under heavy memory pressure. So the job checks the missed range. If it still
 * misses, the shard reads from that device directly for a while. */
#include "io/posix/posix_inside.h"

#include <errno.h>
#include <limits.h>

#define MISSED_BYTES_MAX (64u * 1024u)
#define UNCACHED_US      10000000

static bool all_counted(struct io_file *file, uint64_t offset, size_t size)
{
    int cached = file->lacks_cachestat ? 0 : platform_range_is_cached(file->fd, offset, size);
    if (cached < 0) file->lacks_cachestat = true;
    return cached > 0;
}

size_t posix_cached(struct io *io, struct io_file *file, uint64_t offset, size_t size)
{
    uint8_t last;
    (void)io;
    size = MIN(size, (size_t)IO_PROBE_BYTES);
    /* The count includes pages that are still being read. After a miss, several reads may be in
     * progress and complete in any order, so the last byte says nothing about the others. */
    if (size > 0 && !file->has_missed && all_counted(file, offset, size) &&
        posix_readv_cached(file, &(struct iovec){&last, 1}, 1, offset + size - 1) == 1)
        return size;
    size_t cached = platform_resident_bytes(file->fd, offset, size);
    if (cached < size) file->has_missed = true;
    return cached;
}

static bool all_resident(int fd, uint64_t offset, uint64_t end)
{
    while (offset < end) {
        size_t there = platform_resident_bytes(fd, offset,
                                               (size_t)MIN(end - offset, (uint64_t)IO_PROBE_BYTES));
        if (there == 0) return false;
        offset += there;
    }
    return true;
}

int64_t posix_readv_cached(struct io_file *file,
                           const struct iovec *iov,
                           uint32_t count,
                           uint64_t offset)
{
    uint64_t want = 0;
    for (uint32_t i = 0; i < count; i++)
        want += iov[i].iov_len;
    ssize_t got = -1;
    if (!file->lacks_nowait && count <= IOV_MAX) {
        got = platform_read_cached(file->fd, iov, count, offset);
        if (got == (ssize_t)want) return got;
        if (got >= 0 || errno == EAGAIN) file->has_missed = true;
        if (got < 0 && errno != EOPNOTSUPP) return errno == EINTR ? -EAGAIN : -errno;
        if (got < 0) file->lacks_nowait = true;
    }
    int64_t size = posix_size(NULL, file);
    if (size < 0) return size;
    uint64_t end = MIN(offset + want, (uint64_t)size);
    /* A short read, even of 0 bytes, is only the cached prefix unless the file ends there. */
    if (got >= 0) return offset + (uint64_t)got >= end ? got : -EAGAIN;
    return all_resident(file->fd, offset, end) ? posix_readv(file->fd, iov, count, offset)
                                               : -EAGAIN;
}

/* Devices that share a slot only cause each other some blocking reads. */
static _Atomic int64_t *uncached_until_us(struct io *io, const struct io_file *file)
{
    return &container_of(io, struct posix, io)
                ->uncached_until_us[file->device % POSIX_DEVICE_SLOTS];
}

static void mark_uncached(struct io *io, const struct io_file *file)
{
    *uncached_until_us(io, file) = io_now_us(io) + UNCACHED_US;
}

int64_t posix_read_cached(struct io *io,
                          struct io_file *file,
                          void *out,
                          size_t size,
                          uint64_t offset)
{
    struct iovec iov = {out, size};
    if (file->retry_expected) file->retry_expected = false;
    int64_t got = posix_readv_cached(file, &iov, 1, offset);
    if (got != -EAGAIN) return got;
    if (io_now_us(io) < *uncached_until_us(io, file)) return posix_readv(file->fd, &iov, 1, offset);
    file->missed_offset = offset;
    file->missed_bytes = (uint32_t)MIN(size, (size_t)MISSED_BYTES_MAX);
    return -EAGAIN;
}

/* Reads exactly what the shard missed: the job's own read may not cover it, and readahead may be
 * off. After a read error the shard reads directly too, and so gets the error. */
static void load_missed(struct io *io, struct io_file *file)
{
    uint8_t bytes[MISSED_BYTES_MAX];
    struct iovec iov = {bytes, atomic_exchange(&file->missed_bytes, 0)};
    uint64_t offset = file->missed_offset;
    if (posix_readv(file->fd, &iov, 1, offset) < 0 || posix_readv_cached(file, &iov, 1, offset) < 0)
        mark_uncached(io, file);
    file->retry_expected = true;
}

int64_t posix_read(struct io *io, struct io_file *file, void *out, size_t size, uint64_t offset)
{
    int64_t got = posix_end_direct(file);
    if (got == 0)
        got = file->limit != NULL ? posix_read_limited(file, out, size, offset)
                                  : posix_readv(file->fd, &(struct iovec){out, size}, 1, offset);
    if (file->missed_bytes > 0) load_missed(io, file);
    return got;
}

/* FUSE and network file systems may drop a file's pages at each open, so a file that is always
 * closed before the retry would miss for ever. */
void posix_cache_closing(struct io *io, const struct io_file *file)
{
    if (file->retry_expected && file->lacks_nowait) mark_uncached(io, file);
}
