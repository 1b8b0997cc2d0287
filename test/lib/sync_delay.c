/* sync_delay.c - an LD_PRELOAD library for disks.py. A sync of a file below a directory named
 * "disk-*" first waits as the symbolic link "disk-*.delay" beside it says: for so many
 * milliseconds, or, if that is negative, until the link changes. "disk-*.snapshot-delay" does the
 * same for each write of a metadata snapshot, unless DELAY_ONLY_SYNCS is set: looking for it
 * doubles the cost of every small write. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define STEP_US 10000

static long delay_ms(const char *link)
{
    char target[32] = "";
    return readlink(link, target, sizeof(target) - 1) < 0 ? 0 : strtol(target, NULL, 10);
}

static long now_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* Wait as the link with this suffix says, if the path of `fd` contains `name`. */
static void delay(int fd, const char *name, const char *suffix)
{
    char link[PATH_MAX + 16], path[PATH_MAX] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const char *disk = readlink(link, path, sizeof(path) - 1) < 0 ? NULL : strstr(path, "/disk-");
    if (disk == NULL || strstr(disk, name) == NULL) return;
    int size = (int)(disk + 1 - path) + (int)strcspn(disk + 1, "/");
    (void)snprintf(link, sizeof(link), "%.*s%s", size, path, suffix);
    for (long began_us = now_us();;) {
        long ms = delay_ms(link);
        long left_us = ms < 0 ? STEP_US : began_us + ms * 1000 - now_us();
        if (left_us <= 0) return;
        (void)usleep((useconds_t)(left_us < STEP_US ? left_us : STEP_US));
    }
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
    if (getenv("DELAY_ONLY_SYNCS") == NULL) delay(fd, ".checkpoint.part", ".snapshot-delay");
    return syscall(SYS_pwritev, fd, iovec, count, offset, 0L);
}

static int delayed(long call, int fd)
{
    delay(fd, "", ".delay");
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
