/* slow_unlink.c - an LD_PRELOAD library that delays the unlinking of deleted segments. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define DELAY_US 200000

int unlink(const char *name)
{
    if (strstr(name, ".log.deleted") != NULL) (void)usleep(DELAY_US);
    return unlinkat(AT_FDCWD, name, 0);
}
