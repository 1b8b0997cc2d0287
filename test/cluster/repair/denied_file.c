/* denied_file.c - preloaded; denies changes of chosen files, also to root.
 *
 * A path that matches the glob $DENIED_REPLACE cannot be the target of a rename. One that matches
 * $DENIED_UNLINK cannot be removed. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static bool is_denied(const char *variable, const char *path)
{
    const char *pattern = getenv(variable);
    if (pattern == NULL || fnmatch(pattern, path, 0) != 0) return false;
    errno = EPERM;
    return true;
}

int rename(const char *old, const char *new)
{
    return is_denied("DENIED_REPLACE", new) ? -1 : renameat(AT_FDCWD, old, AT_FDCWD, new);
}

int unlink(const char *name)
{
    return is_denied("DENIED_UNLINK", name) ? -1 : unlinkat(AT_FDCWD, name, 0);
}
