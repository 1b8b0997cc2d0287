/* stalled_sync.c - preloaded; stalls the syncs of chosen files.
 *
 * While the symbolic link $STALLED_SYNC exists, fdatasync waits for every path that matches its
 * target, a glob. Each such call is reported on standard error. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_stalled(const char *path)
{
    char pattern[PATH_MAX] = "";
    const char *link = getenv("STALLED_SYNC");
    return link != NULL && readlink(link, pattern, sizeof(pattern) - 1) > 0 &&
           fnmatch(pattern, path, 0) == 0;
}

static void stall(int fildes)
{
    char link[32], path[PATH_MAX] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fildes);
    if (readlink(link, path, sizeof(path) - 1) > 0 && is_stalled(path))
        (void)fprintf(stderr, "stalled sync: %s\n", path);
    while (is_stalled(path))
        usleep(20000);
}

int fdatasync(int fildes)
{
    stall(fildes);
    return (int)syscall(SYS_fdatasync, fildes);
}

/* The POSIX build syncs all files of a batch but one with this: platform_write_to_device(). */
long syscall(long sysno, ...)
{
    long (*real)(long, ...) = dlsym(RTLD_NEXT, "syscall");
    long words[6];
    va_list arguments;
    va_start(arguments, sysno);
    for (int i = 0; i < 6; i++)
        words[i] = va_arg(arguments, long);
    va_end(arguments);
    if (sysno == SYS_fsync) stall((int)words[0]);
    return real(sysno, words[0], words[1], words[2], words[3], words[4], words[5]);
}
