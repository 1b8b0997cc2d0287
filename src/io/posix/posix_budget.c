/* posix_budget.c - counts sockets against their share of the descriptor limit.
 *
 * The descriptor table belongs to the process, so all handles share these counters. */
#include "io/posix/posix_inside.h"

#include <stdatomic.h>

#include "sys/descriptors.h"

static _Atomic uint32_t handles, inherited, sockets;

void posix_budget_join(void)
{
    if (atomic_fetch_add(&handles, 1) > 0) return;
    descriptors_raise_limit();
    inherited = descriptors_open_count();
}

void posix_budget_leave(void)
{
    handles--;
}

static struct descriptors_budget budget_now(void)
{
    return descriptors_divide(descriptors_limit(), inherited, handles);
}

uint32_t posix_files_max(struct io *io)
{
    (void)io;
    return budget_now().files_per_shard;
}

bool posix_socket_allowed(bool low_priority)
{
    uint32_t limit = budget_now().sockets;
    return sockets < limit - (low_priority ? limit / 16 : 0);
}

void posix_socket_opened(void)
{
    sockets++;
}

void posix_socket_closed(void)
{
    assert(sockets > 0);
    sockets--;
}
