/* sim_durable_write.c - io_write_durable(), which is sometimes refused at once or after a part. */
#include "io/sim/sim_inside.h"

#include <errno.h>

#include "io/durable_write.h"

#define REFUSED_ONE_IN 16U

static bool is_refused(struct io *io)
{
    return sim_draw_below(sim_shard_of(io)->node, SIM_SITE_DURABLE_WRITE, REFUSED_ONE_IN) == 0;
}

static int64_t write_and_sync(struct io *io, void *argument)
{
    const struct io_durable_write *write = argument;
    bool refused = is_refused(io);
    struct iovec bytes = {write->bytes.iov_base, refused ? IO_DIRECT_BYTES : write->bytes.iov_len};
    int error = io_disk_write_direct(io, write->file, &bytes, 1, write->offset);
    if (error == 0) return refused ? -EAGAIN : io_disk_sync(io, write->file);
    return error == -ENOSPC || error == -EDQUOT || io_is_shortage(error) ? -EAGAIN : error;
}

bool sim_write_durable(struct io *io, struct io_op *op)
{
    if (is_refused(io)) return false;
    op->job.run = write_and_sync;
    sim_submit(io, op);
    return true;
}
