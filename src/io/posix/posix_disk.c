/* posix_disk.c - files and directories. Every call returns its value or -errno, once, from here. */
#include "io/posix/posix_inside.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/bytes.h"
#include "sys/say.h"

#define LOW_SPACE_BYTES (256u << 10)

void posix_limit_space(struct io *io, const _Atomic int *space)
{
    container_of(io, struct posix, io)->space = space;
}

static enum posix_space space_of(struct io *io)
{
    const _Atomic int *space = container_of(io, struct posix, io)->space;
    return space == NULL ? POSIX_SPACE_REAL : (enum posix_space)atomic_load(space);
}

static int wrap(int fd, uint8_t disk, struct io_file **out)
{
    struct stat s;
    if (PLATFORM_RETRY(fstat(fd, &s)) != 0) return -errno;
    if (!S_ISREG(s.st_mode)) return S_ISDIR(s.st_mode) ? -EISDIR : -ENXIO;
    if (!platform_prepare_file(fd)) return -errno;
    struct io_file *file = calloc(1, sizeof(*file));
    if (file == NULL) return -ENOMEM;
    file->fd = fd;
    file->device = s.st_dev;
    file->inode = s.st_ino;
    file->disk = disk;
    *out = file;
    return 0;
}

int posix_open(struct io *io, const char *path, int flags, struct io_file **out)
{
    int mode = O_CLOEXEC | O_NOCTTY | (flags & IO_OPEN_WRITE ? O_RDWR : O_RDONLY);
    if (flags & IO_OPEN_CREATE) mode |= O_CREAT;
    if (flags & IO_OPEN_EXCLUSIVE) mode |= O_EXCL;
    if (flags & IO_OPEN_TRUNCATE) mode |= O_TRUNC;
    /* Without O_NONBLOCK a FIFO would wait for its other end. With it, a regular file on which a
     * file server holds a lease fails; the kernel bounds that wait. */
    int fd = (int)PLATFORM_RETRY(open(path, mode | O_NONBLOCK, 0644));
    if (fd < 0 && errno == EWOULDBLOCK) fd = (int)PLATFORM_RETRY(open(path, mode, 0644));
    if (fd < 0) return -errno;
    int error = wrap(fd, io_path_disk(io, path), out);
    if (error != 0) close(fd);
    return error;
}

void posix_file_put(struct io_file *file)
{
    close(file->fd);
    free(file->blocks);
    free(file);
}

void posix_close_file(struct io *io, struct io_file *file)
{
    assert(!file->closing);
    posix_cache_closing(io, file);
    if (file->in_flight == 0)
        posix_file_put(file);
    else
        file->closing = true;
}

int posix_fd(const struct io_file *file)
{
    return file->fd;
}

int posix_stat(struct io *io, const char *path, struct io_stat *out)
{
    (void)io;
    struct stat s;
    if (PLATFORM_RETRY(lstat(path, &s)) != 0) return -errno;
    out->is_link = S_ISLNK(s.st_mode);
    if (out->is_link && PLATFORM_RETRY(stat(path, &s)) != 0) return -errno;
    out->is_special = !S_ISREG(s.st_mode) && !S_ISDIR(s.st_mode);
    out->size_bytes = (uint64_t)s.st_size;
    out->is_sparse = (uint64_t)s.st_blocks * 512U < out->size_bytes;
    struct timespec modified = platform_modified_time(&s);
    out->modified_wall_ms = (int64_t)modified.tv_sec * 1000 + modified.tv_nsec / 1000000;
    out->is_directory = S_ISDIR(s.st_mode);
    return 0;
}

int64_t posix_size(struct io *io, struct io_file *file)
{
    (void)io;
    struct stat s;
    return PLATFORM_RETRY(fstat(file->fd, &s)) != 0 ? -errno : (int64_t)s.st_size;
}

/* Up to 64 pieces of `iov` from byte `skip` on. */
static uint32_t iov_rest(const struct iovec *iov, uint32_t count, uint64_t skip, struct iovec *part)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < count && n < POSIX_IOV_PART; i++) {
        if (skip >= iov[i].iov_len) {
            skip -= iov[i].iov_len;
            continue;
        }
        part[n].iov_base = (uint8_t *)iov[i].iov_base + skip;
        part[n++].iov_len = iov[i].iov_len - skip;
        skip = 0;
    }
    return n;
}

/* One bad sector fails a whole folio. Without readahead, the kernel reads into single pages, so the
 * sector's neighbours can be read and sent again. */
int64_t posix_readv(int fd, const struct iovec *iov, uint32_t count, uint64_t offset)
{
    int64_t done = 0, retried_at = -1;
    struct iovec part[POSIX_IOV_PART];
    uint32_t n;
    while ((n = iov_rest(iov, count, (uint64_t)done, part)) > 0) {
        ssize_t got = preadv(fd, part, (int)n, (off_t)(offset + (uint64_t)done));
        if (got < 0 && errno == EINTR) continue;
        if (got < 0 && errno == EIO && done != retried_at) {
            if (!platform_drop_failed_pages(fd, offset + (uint64_t)done)) return -EIO;
            platform_disable_readahead(fd);
            retried_at = done;
            continue;
        }
        if (got < 0) return -errno;
        if (got == 0) break;
        done += got;
    }
    return done;
}

/* All of it, whatever the kernel takes at a time. */
int posix_writev_all(int fd,
                     const struct iovec *iov,
                     uint32_t count,
                     uint64_t offset,
                     int64_t *done)
{
    struct iovec part[POSIX_IOV_PART];
    uint32_t n;
    *done = 0;
    while ((n = iov_rest(iov, count, (uint64_t)*done, part)) > 0) {
        ssize_t put = pwritev(fd, part, (int)n, (off_t)(offset + (uint64_t)*done));
        if (put < 0 && errno == EINTR) continue;
        if (put < 0) return -errno;
        if (put == 0) return -EIO; /* No progress and no reason: a retry would spin. */
        *done += put;
    }
    return 0;
}

int64_t posix_write(struct io *io,
                    struct io_file *file,
                    const void *bytes,
                    size_t size,
                    uint64_t offset)
{
    if (space_of(io) == POSIX_SPACE_NONE) return -ENOSPC;
    int error = posix_end_direct(file);
    if (error < 0) return error;
    struct iovec iov;
    memcpy(&iov.iov_base, &bytes, sizeof(bytes)); /* iovec has no const; it is only read. */
    iov.iov_len = size;
    int64_t done;
    int result = posix_writev_all(file->fd, &iov, 1, offset, &done);
    return result < 0 ? result : done;
}

int posix_end_direct(struct io_file *file)
{
    if (file->direct != POSIX_DIRECT_ON) return 0;
    if (!platform_set_direct(file->fd, false)) return -errno;
    file->direct = POSIX_DIRECT_OFF;
    return 0;
}

/* A file system refuses the flag, or else the write if its device has larger blocks. One that
 * ignores the flag needs nothing: the caller's sync writes the page cache. */
int posix_write_direct(struct io *io,
                       struct io_file *file,
                       const struct iovec *iov,
                       uint32_t iov_count,
                       uint64_t offset)
{
    if (space_of(io) == POSIX_SPACE_NONE) return -ENOSPC;
    if (file->direct == POSIX_DIRECT_OFF && !container_of(io, struct posix, io)->no_sync)
        file->direct = platform_set_direct(file->fd, true) ? POSIX_DIRECT_ON : POSIX_DIRECT_REFUSED;
    int64_t done = 0;
    int error = posix_writev_all(file->fd, iov, iov_count, offset, &done);
    if (file->direct != POSIX_DIRECT_ON || (error != -EINVAL && error != -EOPNOTSUPP)) return error;
    error = posix_end_direct(file);
    if (error < 0) return error;
    file->direct = POSIX_DIRECT_REFUSED;
    return posix_writev_all(file->fd, iov, iov_count, offset, &done);
}

/* Direct I/O needs aligned memory and positions, so whole blocks are read into a buffer. */
int64_t posix_read_direct(struct io *io,
                          struct io_file *file,
                          void *out,
                          size_t size,
                          uint64_t offset)
{
    if (file->direct == POSIX_DIRECT_OFF)
        file->direct = platform_set_direct(file->fd, true) ? POSIX_DIRECT_ON : POSIX_DIRECT_REFUSED;
    if (file->direct != POSIX_DIRECT_ON) return posix_read_charged(io, file, out, size, offset);
    size_t skip = offset % IO_DIRECT_BYTES;
    size_t span = (skip + size + IO_DIRECT_BYTES - 1) / IO_DIRECT_BYTES * IO_DIRECT_BYTES;
    if (span > file->blocks_bytes) { /* It is kept, because new pages would fault in every read. */
        free(file->blocks);
        file->blocks = aligned_alloc(IO_DIRECT_BYTES, span);
        file->blocks_bytes = file->blocks == NULL ? 0 : span;
    }
    uint8_t *blocks = file->blocks;
    if (blocks == NULL) return span == 0 ? 0 : -ENOMEM;
    int64_t got = posix_read_blocks(file, blocks, span, offset - skip);
    got = got < 0 ? got : MIN(MAX(got - (int64_t)skip, 0), (int64_t)size);
    if (got > 0) memcpy(out, blocks + skip, (size_t)got);
    if (got != -EINVAL && got != -EOPNOTSUPP) return got;
    got = posix_read_charged(io, file, out, size, offset);
    if (file->direct == POSIX_DIRECT_OFF) file->direct = POSIX_DIRECT_REFUSED;
    return got;
}

int posix_has_name(struct io *io, struct io_file *file, const char *path)
{
    (void)io;
    struct stat named;
    if (PLATFORM_RETRY(stat(path, &named)) != 0) return -errno;
    if (named.st_dev == file->device && named.st_ino == file->inode) return 1;
    /* The numbers of an open file can change, for example when overlayfs copies it up. */
    struct stat opened;
    if (PLATFORM_RETRY(fstat(file->fd, &opened)) != 0) return -errno;
    return named.st_dev == opened.st_dev && named.st_ino == opened.st_ino;
}

int posix_truncate(struct io *io, struct io_file *file, uint64_t size)
{
    (void)io;
    return PLATFORM_RETRY(ftruncate(file->fd, (off_t)size)) != 0 ? -errno : 0;
}

/* Without syncs, nothing waits for the device. */
uint32_t posix_shrink_unit_bytes(struct io *io)
{
    return container_of(io, struct posix, io)->no_sync ? 0 : platform_shrink_unit_bytes();
}

bool posix_is_private(struct io *io, struct io_file *file)
{
    (void)io;
    return platform_file_is_private(file->fd);
}

void posix_set_modified(struct io_file *file, int64_t wall_ms)
{
    const struct timespec times[] = {
        {0,              UTIME_OMIT              },
        {wall_ms / 1000, wall_ms % 1000 * 1000000}
    };
    (void)futimens(file->fd, times);
}

#define CHECKSUM_ATTRIBUTE "user.dohle.crc32c"

void posix_set_checksum(struct io_file *file, uint32_t checksum)
{
    uint8_t value[sizeof(checksum)];
    store_be32(value, checksum);
    (void)platform_set_attribute(file->fd, CHECKSUM_ATTRIBUTE, value, sizeof(value));
}

bool posix_checksum(struct io_file *file, uint32_t *out)
{
    uint8_t value[sizeof(*out)];
    if (!platform_get_attribute(file->fd, CHECKSUM_ATTRIBUTE, value, sizeof(value))) return false;
    *out = load_be32(value);
    return true;
}

int posix_reserve(struct io *io, struct io_file *file, uint64_t offset, uint64_t size)
{
    if (space_of(io) != POSIX_SPACE_REAL && size > LOW_SPACE_BYTES) return -ENOSPC;
    if (platform_preallocate(file->fd, offset, size) == 0) return 0;
    /* A simulated full disk shows in the next reservation, so callers must keep making them. */
    return errno == EOPNOTSUPP && container_of(io, struct posix, io)->space != NULL ? 0 : -errno;
}

int posix_rename(struct io *io, const char *from, const char *to)
{
    (void)io;
    return PLATFORM_RETRY(rename(from, to)) != 0 ? -errno : 0;
}

int posix_unlink(struct io *io, const char *path)
{
    (void)io;
    if (PLATFORM_RETRY(unlink(path)) == 0) return 0;
    struct stat s;
    int error = -errno; /* For a directory, POSIX and Darwin have EPERM. */
    return error == -EPERM && lstat(path, &s) == 0 && S_ISDIR(s.st_mode) ? -EISDIR : error;
}

int posix_mkdir(struct io *io, const char *path)
{
    (void)io;
    return PLATFORM_RETRY(mkdir(path, 0755)) != 0 ? -errno : 0;
}

int posix_rmdir(struct io *io, const char *path)
{
    (void)io;
    if (PLATFORM_RETRY(rmdir(path)) == 0) return 0;
    return errno == EEXIST ? -ENOTEMPTY : -errno; /* POSIX allows both. */
}

int posix_space(struct io *io, const char *path, struct io_space *out)
{
    struct statvfs s;
    if (PLATFORM_RETRY(statvfs(path, &s)) != 0) return -errno;
    *out = (struct io_space){(uint64_t)s.f_blocks * s.f_frsize, (uint64_t)s.f_bavail * s.f_frsize};
    if (space_of(io) != POSIX_SPACE_REAL) out->free_bytes = MIN(out->free_bytes, LOW_SPACE_BYTES);
    return 0;
}

bool posix_lacks_blocks(const char *path)
{
    struct stat s;
    return PLATFORM_RETRY(stat(path, &s)) == 0 && s.st_blocks == 0;
}

/* A file system that allocates inodes on demand reports a total of 0. */
void posix_inodes(const char *path, struct io_inodes *out)
{
    struct statvfs s;
    if (PLATFORM_RETRY(statvfs(path, &s)) == 0 && s.f_files > 0)
        *out = (struct io_inodes){s.f_files, s.f_favail};
}

/* By bytes: alphasort follows the locale. */
static int compare_names(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

int posix_list(struct io *io, const char *path, bool (*each)(void *, const char *), void *context)
{
    (void)io;
    struct dirent **entries;
    int count = (int)PLATFORM_RETRY(scandir(path, &entries, NULL, compare_names));
    if (count < 0) return -errno;
    bool more = true;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (more && strcmp(name, ".") != 0 && strcmp(name, "..") != 0) more = each(context, name);
        free(entries[i]);
    }
    free(entries);
    return 0;
}

static void warn_if_volatile(struct io *io, const struct io_file *file, const char *path)
{
    const struct posix *p = container_of(io, struct posix, io);
    if (p->say != NULL && !p->no_sync && platform_ignores_syncs(file->fd))
        say(p->say, SAY_WARN, SAY_IN_LOG,
            "%s is on tmpfs, ramfs or a volatile overlay, which ignores every sync: acknowledged records do not survive a power failure; put this log directory on a disk or a persistent volume",
            path);
}

/* The lock excludes Kafka's own on the same file as well. */
int posix_lock(struct io *io, const char *path, struct io_file **out)
{
    int result = posix_open(io, path, IO_OPEN_WRITE | IO_OPEN_CREATE, out);
    if (result != 0) return result;
    if (platform_lock_file((*out)->fd)) {
        warn_if_volatile(io, *out, path); /* Each log directory is locked once. */
        return 0;
    }
    result = -errno;
    posix_file_put(*out);
    *out = NULL;
    return result;
}
