/* frozen_writes.c - an LD_PRELOAD library. Writes to the partition "frozen-0" block, as on a frozen
 * file system, while the file named by FROZEN_WRITES exists. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define POLL_US 20000

long pwritev(int fd, const void *parts, int count, long offset);

long pwritev(int fd, const void *parts, int count, long offset)
{
    char link[PATH_MAX];
    char path[PATH_MAX] = "";
    const char *flag = getenv("FROZEN_WRITES");
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    if (flag != NULL && readlink(link, path, sizeof(path) - 1) > 0 &&
        strstr(path, "/frozen-0/") != NULL)
        while (access(flag, F_OK) == 0)
            (void)usleep(POLL_US);
    return syscall(SYS_pwritev, fd, parts, count, offset, 0L);
}
