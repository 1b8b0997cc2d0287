/* posix_writes.c - POSIX has no asynchronous write that a poller can wait for, so no queue is ever
 * created. */
#include "sys/platform/async_writes.h"

#include <errno.h>

void platform_writes_check_sandbox(void)
{
}

struct platform_writes *platform_writes_new(struct platform_poller *poller, uint32_t count)
{
    (void)poller;
    (void)count;
    errno = ENOSYS;
    return NULL;
}

void platform_writes_free(struct platform_writes *writes)
{
    (void)writes;
}

bool platform_writes_start(struct platform_writes *writes, const struct platform_write *write)
{
    (void)writes;
    (void)write;
    errno = ENOSYS;
    return false;
}

bool platform_writes_take(struct platform_writes *writes, uint32_t *id, int *result)
{
    (void)writes;
    *id = 0;
    *result = -ENOSYS;
    return false;
}
