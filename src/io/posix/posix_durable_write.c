/* posix_durable_write.c - io_write_durable() on the kernel's queue of asynchronous writes. */
#include "io/posix/posix_inside.h"

#include <errno.h>

#include "io/durable_write.h"
#include "sys/platform/async_writes.h"

/* After a refusal, jobs do the work for so long. */
#define RETRY_MS 60000

_Static_assert(IO_DISKS_MAX <= PLATFORM_WRITES_MAX, "one write for each disk");

/* Most nodes never need the queue, so its descriptor comes from the share of the sockets. */
static bool open_queue(struct posix *p)
{
    if (p->durable.queue != NULL) return true;
    if (!posix_socket_allowed(true)) return false;
    p->durable.queue = platform_writes_new(p->poller, p->io.disk_count);
    if (p->durable.queue != NULL) posix_socket_opened();
    return p->durable.queue != NULL;
}

bool posix_write_durable(struct io *io, struct io_op *op)
{
    struct posix *p = container_of(io, struct posix, io);
    struct posix_durable_writes *durable = &p->durable;
    const struct io_durable_write *write = op->job.argument;
    assert(durable->ops[op->disk] == NULL);
    if (p->now_ms < durable->retry_ms || write->file->direct != POSIX_DIRECT_ON || p->space != NULL)
        return false;
    struct platform_write request = {write->file->fd, write->bytes, write->offset, op->disk};
    int64_t began_us = posix_monotonic_us();
    if (!open_queue(p) || !platform_writes_start(durable->queue, &request)) {
        durable->retry_ms = p->now_ms + RETRY_MS;
        return false;
    }
    durable->ops[op->disk] = op;
    durable->began_us[op->disk] = began_us;
    return true;
}

/* No such result says that the disk has failed. ECANCELED: the kernel could not start a thread. */
static bool is_refusal(int result)
{
    return result >= 0 || io_is_shortage(result) || result == -ENOSPC || result == -EDQUOT ||
           result == -EAGAIN || result == -EINTR || result == -ECANCELED || result == -EINVAL ||
           result == -EOPNOTSUPP || result == -EPERM || result == -EACCES;
}

void posix_durable_writes_collect(struct posix *p)
{
    struct posix_durable_writes *durable = &p->durable;
    uint32_t disk = 0;
    int result = 0;
    while (platform_writes_take(durable->queue, &disk, &result)) {
        struct io_op *op = durable->ops[disk];
        const struct io_durable_write *write = op->job.argument;
        if (result == (int)write->bytes.iov_len) {
            op->result = 0;
        } else if (is_refusal(result)) {
            op->result = -EAGAIN;
            durable->retry_ms = p->now_ms + RETRY_MS;
        } else {
            op->result = result;
            __atomic_fetch_add(&p->io.counts.failures, 1, __ATOMIC_RELAXED);
        }
        op->took_us = MAX(posix_monotonic_us() - durable->began_us[disk], 1);
        durable->ops[disk] = NULL;
        durable->began_us[disk] = 0;
        list_append(&p->done, &op->link);
    }
}

void posix_durable_writes_close(struct posix *p)
{
    if (p->durable.queue == NULL) return;
    platform_writes_free(p->durable.queue);
    posix_socket_closed();
}
