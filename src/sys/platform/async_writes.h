/* async_writes.h - writes that the kernel makes durable while the caller goes on.
 *
 * Thread: the one that waits on the poller. */
#pragma once

#include "sys/platform/platform.h"

#define PLATFORM_WRITES_MAX 32U

struct platform_writes;

struct platform_write {
    int fd;
    struct iovec bytes; /* Borrowed until the write has ended. */
    uint64_t offset;
    uint32_t id;
};

/* Finds out whether a sandbox would kill the process for using a queue, and then prevents all
 * queues. It may fork, so call it before the process has other threads. */
void platform_writes_check_sandbox(void);

/* A queue for `count` writes at a time, none of which waits for another. It takes one descriptor.
 * When a write has ended, the poller reports an event without an owner. NULL with errno if the
 * system lacks the feature or denies it. */
struct platform_writes *platform_writes_new(struct platform_poller *poller, uint32_t count);

/* Waits for the writes that have not ended. */
void platform_writes_free(struct platform_writes *writes);

/* Never waits for a disk. False with errno: the write was not started. */
bool platform_writes_start(struct platform_writes *writes, const struct platform_write *write);

/* Take a write that has ended, without a system call. `*result` is the number of durable bytes, or
 * -errno. False: there is none. */
bool platform_writes_take(struct platform_writes *writes, uint32_t *id, int *result);
