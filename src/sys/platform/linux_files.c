/* linux_files.c - what a sync guarantees on this kernel and file system, and the page cache. */
#include "sys/platform/platform_inside.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#ifndef SYS_cachestat
#define SYS_cachestat 451 /* The same on x86-64 and arm64. */
#endif

#define PROBE_PAGES 257u /* An unaligned MiB in pages of 4 KiB. */

#define FOLIO_PAGES_MAX 2048u /* A folio is aligned to its size. */

/* ---- syncs ----------------------------------------------------------------------------------- */

/* What system call filters answer. */
static bool is_denial(int error)
{
    return error == ENOSYS || error == EPERM || error == EACCES;
}

static int unless_denied(int result)
{
    if (result != 0 && is_denial(errno)) errno = ENOSYS;
    return result;
}

bool platform_shares_flushes(void)
{
    return false;
}

int platform_sync_filesystem(int fd)
{
    return unless_denied(syncfs(fd));
}

/* A filter answers before the kernel looks at the descriptor. */
bool platform_can_sync_filesystem(void)
{
    return syscall(SYS_syncfs, -1) != 0 && errno == EBADF;
}

void platform_start_writeback(int fd, uint64_t offset, uint64_t size)
{
    (void)sync_file_range(fd, (off_t)offset, (off_t)size, SYNC_FILE_RANGE_WRITE);
}

void platform_disable_readahead(int fd)
{
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
}

void platform_enable_readahead(int fd)
{
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_NORMAL);
}

void platform_start_read(int fd, uint64_t offset, uint64_t size)
{
    (void)posix_fadvise(fd, (off_t)offset, (off_t)size, POSIX_FADV_WILLNEED);
}

/* mincore() does not count the pages of a failed folio. */
bool platform_drop_failed_pages(int fd, uint64_t offset)
{
    unsigned char pages[FOLIO_PAGES_MAX];
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t span = FOLIO_PAGES_MAX * page;
    uint64_t base = offset - offset % span;
    size_t first = (size_t)(offset - base) / page, end = first + 1;
    void *map = mmap(NULL, span, PROT_READ, MAP_SHARED, fd, (off_t)base);
    if (map == MAP_FAILED) return false;
    bool missing = mincore(map, span, pages) == 0 && (pages[first] & 1) == 0;
    munmap(map, span);
    if (!missing) return false;
    while (first > 0 && (pages[first - 1] & 1) == 0)
        first--;
    while (end < FOLIO_PAGES_MAX && (pages[end] & 1) == 0)
        end++;
    return posix_fadvise(fd, (off_t)(base + first * page), (off_t)((end - first) * page),
                         POSIX_FADV_DONTNEED) == 0;
}

int platform_await_writeback(int fd)
{
    return unless_denied(sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE));
}

/* ---- file systems ---------------------------------------------------------------------------- */

static uint32_t filesystem_type(int fd)
{
    struct statfs info;
    return fstatfs(fd, &info) == 0 ? (uint32_t)info.f_type : 0;
}

/* An allowlist: overlayfs drops the errors of its upper layer, and FUSE ignores syncfs. */
enum platform_sync_method platform_sync_method(int fd, dev_t device)
{
    uint32_t type = filesystem_type(fd);
    if (type == TMPFS_MAGIC || type == RAMFS_MAGIC) return PLATFORM_SYNC_IN_MEMORY;
    /* syncfs reports write-back errors since Linux 5.8, and a failed journal commit since 5.17. */
    if (!platform_kernel_at_least("5.17")) return PLATFORM_SYNC_EACH_FILE;
    if (type == XFS_SUPER_MAGIC) return PLATFORM_SYNC_FILESYSTEM;
    if (type != EXT4_SUPER_MAGIC) return PLATFORM_SYNC_EACH_FILE;
    if (platform_ext4_has_journal(device)) return PLATFORM_SYNC_FILESYSTEM;
    /* Without a journal, syncfs writes the inode tables after it has flushed the device's cache,
     * and another caller can consume their error. A later fdatasync flushes the cache again, but
     * older kernels skip that for a clean file. */
    return platform_kernel_at_least("6.6") ? PLATFORM_SYNC_BOTH : PLATFORM_SYNC_EACH_FILE;
}

#define WANT_MOUNT_ID 0x1000u /* STATX_MNT_ID */

/* The kernel's struct statx, which not every libc declares. */
struct extended_status {
    uint32_t mask;
    uint8_t unused[140];
    uint64_t mount_id;
    uint8_t spare[104];
};

_Static_assert(sizeof(struct extended_status) == 256, "the kernel writes that much");

static bool mount_is_volatile(uint64_t mount_id)
{
    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    if (mounts == NULL) return false;
    char *line = NULL;
    size_t capacity = 0;
    bool found = false;
    while (!found && getline(&line, &capacity, mounts) > 0)
        found = strtoull(line, NULL, 10) == mount_id &&
                (strstr(line, ",volatile") != NULL || strstr(line, ",fsync=volatile") != NULL);
    free(line);
    (void)fclose(mounts);
    return found;
}

bool platform_ignores_syncs(int fd)
{
    struct extended_status status;
    uint32_t type = filesystem_type(fd);
    if (type == TMPFS_MAGIC || type == RAMFS_MAGIC) return true;
    return type == OVERLAYFS_SUPER_MAGIC &&
           syscall(SYS_statx, fd, "", AT_EMPTY_PATH, WANT_MOUNT_ID, &status) == 0 &&
           (status.mask & WANT_MOUNT_ID) != 0 && mount_is_volatile(status.mount_id);
}

bool platform_is_corruption(int error)
{
    return error == EUCLEAN;
}

/* ---- files ----------------------------------------------------------------------------------- */

bool platform_set_attribute(int fd, const char *name, const void *value, size_t size)
{
    return fsetxattr(fd, name, value, size, 0) == 0;
}

bool platform_get_attribute(int fd, const char *name, void *value, size_t size)
{
    return fgetxattr(fd, name, value, size) == (ssize_t)size;
}

bool platform_set_direct(int fd, bool on)
{
    int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && fcntl(fd, F_SETFL, on ? flags | O_DIRECT : flags & ~O_DIRECT) == 0;
}

/* With relatime, every read after an append would dirty the inode. Only the file's owner may turn
 * that off. */
bool platform_prepare_file(int fd)
{
    return fcntl(fd, F_SETFL, O_NOATIME) == 0 || fcntl(fd, F_SETFL, 0) == 0;
}

int platform_preallocate(int fd, uint64_t offset, uint64_t size)
{
    return (int)PLATFORM_RETRY(fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size));
}

/* The size of the largest folio, which is at most that of a huge page. A truncation inside a folio
 * zeroes its rest, to which a socket may still refer after sendfile(). */
uint32_t platform_shrink_unit_bytes(void)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    return (uint32_t)(page * MIN(page / sizeof(uint64_t), (size_t)FOLIO_PAGES_MAX));
}

/* The kernel refuses a write lease while the file is open elsewhere. It does not see the readers of
 * another machine or of an overlay's layer, so only local file systems count. An open during the
 * lease sends a signal, by default the fatal SIGIO; SIGURG is ignored. */
bool platform_file_is_private(int fd)
{
    uint32_t type = filesystem_type(fd);
    struct stat info;
    return (type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC) && fstat(fd, &info) == 0 &&
           info.st_nlink == 0 && fcntl(fd, F_SETSIG, SIGURG) == 0 &&
           fcntl(fd, F_SETLEASE, F_WRLCK) == 0 && fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

/* ---- the page cache -------------------------------------------------------------------------- */

ssize_t platform_read_cached(int fd, const struct iovec *iov, uint32_t count, uint64_t offset)
{
    ssize_t got = preadv2(fd, iov, (int)count, (off_t)offset, RWF_NOWAIT);
    if (got < 0 && (errno == ENOSYS || errno == EINVAL || errno == EPERM)) errno = EOPNOTSUPP;
    return got;
}

/* By mincore() over a mapping that nobody touches. */
size_t platform_resident_bytes(int fd, uint64_t offset, size_t size)
{
    unsigned char pages[PROBE_PAGES];
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t skip = (size_t)(offset % page);
    size_t span = MIN(skip + size, PROBE_PAGES * page);
    void *map = mmap(NULL, span, PROT_READ, MAP_SHARED, fd, (off_t)(offset - skip));
    if (map == MAP_FAILED) return 0;
    size_t count = (span + page - 1) / page, there = 0;
    if (mincore(map, span, pages) == 0)
        while (there < count && (pages[there] & 1))
            there++;
    munmap(map, span);
    return MIN(there * page, span) - MIN(skip, there * page);
}

/* cachestat(2) is missing before Linux 6.5. */
int platform_range_is_cached(int fd, uint64_t offset, size_t size)
{
    struct {
        uint64_t offset, size;
    } range = {offset, size};
    struct {
        uint64_t cached, dirty, writeback, evicted, recently_evicted;
    } pages = {0};
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    if (syscall(SYS_cachestat, fd, &range, &pages, 0) != 0) return -1;
    return pages.cached == (offset + size - 1) / page - offset / page + 1;
}
