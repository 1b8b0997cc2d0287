/* sync_delay.c - an LD_PRELOAD library for disks.py. A sync of a file below a directory named
 * "disk-*" first waits as the symbolic link "disk-*.delay" beside it says: for so many
 * milliseconds, or, if that is negative, until the link changes. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STEP_MS 10

static long delay_ms(const char *link)
{
    char target[32] = "";
    return readlink(link, target, sizeof(target) - 1) < 0 ? 0 : strtol(target, NULL, 10);
}

static int delayed(long call, int fd)
{
    char link[PATH_MAX + 8], path[PATH_MAX] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const char *disk = readlink(link, path, sizeof(path) - 1) < 0 ? NULL : strstr(path, "/disk-");
    if (disk != NULL) {
        int size = (int)(disk + 1 - path) + (int)strcspn(disk + 1, "/");
        (void)snprintf(link, sizeof(link), "%.*s.delay", size, path);
        for (long waited_ms = 0, ms = 0; (ms = delay_ms(link)) < 0 || waited_ms < ms;
             waited_ms += STEP_MS)
            (void)usleep(STEP_MS * 1000);
    }
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return delayed(SYS_fsync, fd);
}

int fdatasync(int fd) // NOLINT(readability-inconsistent-declaration-parameter-name)
{
    return delayed(SYS_fdatasync, fd);
}

int syncfs(int fd);
int syncfs(int fd)
{
    return delayed(SYS_syncfs, fd);
}
