/* durable_write.h - a write and its sync as one asynchronous request to the kernel.
 *
 * It costs less CPU than a job, whose thread sleeps in both calls. Thread: the shard's. */
#pragma once

#include "io/io.h"

/* As for io_disk_write_direct(), which has written this range of the file before. */
struct io_durable_write {
    struct io_file *file;
    struct iovec bytes;
    uint64_t offset;
};

/* Start the write without blocking. It counts as a JOURNAL job of `op->disk`, and each disk has at
 * most one. `write`, its bytes and its file are borrowed until `op` is done.
 *
 * False: it is not possible now, and nothing was started. Otherwise `op->result` will be:
 *
 *   0        These bytes are durable. Earlier writes to the file may not be.
 *   -EAGAIN  It was refused, or lacked space or memory. Any of its sectors may have been written.
 *            The caller writes and syncs all of them in a job.
 *   -errno   The write or the sync has failed. */
MUST_USE bool io_write_durable(struct io *io, struct io_op *op, struct io_durable_write *write);
