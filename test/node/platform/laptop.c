/* laptop.c - preloaded. Once the file $SLEPT exists, the clocks that count sleep on Darwin are an
 * hour ahead. Every file system appears to be XFS, which stands for APFS in the POSIX build. */
#include <errno.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    const char *path = getenv("SLEPT");
    int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
    if (clock_id != CLOCK_MONOTONIC && clock_id != CLOCK_REALTIME) return result;
    int error = errno;
    if (path != NULL && access(path, F_OK) == 0) tp->tv_sec += 3600;
    errno = error;
    return result;
}

int statfs(const char *file, struct statfs *buf)
{
    int result = (int)syscall(SYS_statfs, file, buf);
    buf->f_type = XFS_SUPER_MAGIC;
    return result;
}
