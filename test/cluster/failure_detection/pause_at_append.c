/* pause_at_append.c - an LD_PRELOAD library. If the file named by PAUSE_AT_APPEND exists after a
 * large append to a log segment, the process deletes that file and stops itself. */
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LARGE_BYTES 8192

static bool is_segment(int fd)
{
    char link[PATH_MAX];
    char path[PATH_MAX] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, ".log") != NULL;
}

long pwritev(int fd, const void *parts, int count, long offset);

long pwritev(int fd, const void *parts, int count, long offset)
{
    struct stat before;
    const char *flag = getenv("PAUSE_AT_APPEND");
    bool appends = is_segment(fd) && fstat(fd, &before) == 0 && offset == before.st_size;
    long written = syscall(SYS_pwritev, fd, parts, count, offset, 0L);
    if (appends && written >= LARGE_BYTES && flag != NULL && unlink(flag) == 0)
        (void)raise(SIGSTOP);
    return written;
}
