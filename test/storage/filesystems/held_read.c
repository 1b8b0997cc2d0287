/* held_read.c - an LD_PRELOAD library. While the file named by HELD_READ exists, nothing is in the
 * page cache and every read blocks. A blocked read gives that file a size of one byte. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

static bool cache_misses(void)
{
    if (access(getenv("HELD_READ"), F_OK) != 0) return false;
    errno = EAGAIN;
    return true;
}

int mincore(void *start, size_t len, unsigned char *vec)
{
    return cache_misses() ? -1 : REAL(mincore)(start, len, vec);
}

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    return cache_misses() ? -1 : REAL(preadv2)(fp, iovec, count, offset, flags);
}

ssize_t preadv(int fd, const struct iovec *iovec, int count, off_t offset)
{
    while (truncate(getenv("HELD_READ"), 1) == 0)
        usleep(1000);
    return REAL(preadv)(fd, iovec, count, offset);
}
