/* posix_files.c - POSIX has only the sync of one file, and no view of the page cache. */
#include "sys/platform/platform.h"

#include <fcntl.h>

static int fail(int error)
{
    errno = error;
    return -1;
}

bool platform_shares_flushes(void)
{
    return true;
}

enum platform_sync_method platform_sync_method(int fd, dev_t device)
{
    return PLATFORM_SYNC_EACH_FILE;
}

int platform_sync_filesystem(int fd)
{
    return fail(ENOSYS);
}

bool platform_can_sync_filesystem(void)
{
    return false;
}

void platform_start_writeback(int fd, uint64_t offset, uint64_t size)
{
}

void platform_disable_readahead(int fd)
{
}

void platform_enable_readahead(int fd)
{
}

bool platform_drop_failed_pages(int fd, uint64_t offset)
{
    return false;
}

void platform_start_read(int fd, uint64_t offset, uint64_t size)
{
}

int platform_await_writeback(int fd)
{
    return fail(ENOSYS);
}

bool platform_ignores_syncs(int fd)
{
    return false;
}

bool platform_is_corruption(int error)
{
    return false;
}

bool platform_set_attribute(int fd, const char *name, const void *value, size_t size)
{
    return false;
}

bool platform_get_attribute(int fd, const char *name, void *value, size_t size)
{
    return false;
}

bool platform_set_direct(int fd, bool on)
{
    errno = EOPNOTSUPP;
    return false;
}

bool platform_prepare_file(int fd)
{
    return fcntl(fd, F_SETFL, 0) == 0;
}

/* posix_fallocate() changes the size, and Darwin lacks it. */
int platform_preallocate(int fd, uint64_t offset, uint64_t size)
{
    return fail(EOPNOTSUPP);
}

uint32_t platform_shrink_unit_bytes(void)
{
    return 0;
}

bool platform_file_is_private(int fd)
{
    return false;
}

ssize_t platform_read_cached(int fd, const struct iovec *iov, uint32_t count, uint64_t offset)
{
    return fail(EOPNOTSUPP);
}

size_t platform_resident_bytes(int fd, uint64_t offset, size_t size)
{
    return size;
}

int platform_range_is_cached(int fd, uint64_t offset, size_t size)
{
    return fail(ENOSYS);
}
