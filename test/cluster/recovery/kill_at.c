/* kill_at.c - preloaded; kills the process before its Nth sync, rename or unlink ($KILL_AT). */
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void count_call(void)
{
    static long calls;
    const char *limit = getenv("KILL_AT");
    if (limit != NULL && ++calls == strtol(limit, NULL, 10)) (void)raise(SIGKILL);
}

/* The files are only ever read by the next process, so a real sync is not needed. */
int fdatasync(int fildes)
{
    count_call();
    return fildes < 0 ? -1 : 0;
}

int fsync(int fd)
{
    return fdatasync(fd);
}

int rename(const char *old, const char *new)
{
    count_call();
    return renameat(AT_FDCWD, old, AT_FDCWD, new);
}

int unlink(const char *name)
{
    count_call();
    return unlinkat(AT_FDCWD, name, 0);
}
