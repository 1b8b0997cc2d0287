/* preallocation.c - see preallocation.h. */
#include "log/directory/preallocation.h"

#include "log/state.h"

#define PREALLOCATE_BYTES    (UINT64_C(1024) * 1024)
#define PREALLOCATE_AGAIN_MS 1000

/* Returns the bytes allocated, or -errno. On a nearly full disk it leaves most to others. */
static int64_t preallocate_run(struct io *io, void *argument)
{
    const struct log_preallocation *blocks = argument;
    uint64_t bytes = PREALLOCATE_BYTES;
    struct io_space space;
    struct io_file *file = NULL;
    if (io_disk_space(io, blocks->path.text, &space) == 0 && space.total_bytes > 0)
        bytes = MIN(bytes, space.free_bytes / 8);
    if (bytes == 0) return 0;
    int error = io_disk_open(io, blocks->path.text, IO_OPEN_WRITE, &file);
    if (error != 0) return error;
    error = io_disk_reserve(io, file, blocks->from_bytes, bytes);
    io_disk_close(io, file);
    return error != 0 ? error : (int64_t)bytes;
}

/* A failure is left to the next write of the log to report. */
static void preallocate_done(struct io_op *op)
{
    struct log_preallocation *blocks = container_of(op, struct log_preallocation, op);
    if (blocks->outdated || op->result <= 0) return;
    blocks->end_bytes = MAX(blocks->end_bytes, blocks->from_bytes + (uint64_t)op->result);
    if ((uint64_t)op->result == PREALLOCATE_BYTES) blocks->next_ms = 0;
}

void log_preallocate(struct log *log, struct log_preallocation *blocks)
{
    const struct segment *active = log_active(log);
    int64_t now_ms = io_now_ms(log->logs->io);
    if (blocks->op.in_flight || now_ms < blocks->next_ms || !active->made) return;
    if (log_preallocation_covers(log, blocks, PREALLOCATE_BYTES / 4 * 3)) return;
    if (blocks->base != active->base) blocks->end_bytes = 0;
    blocks->base = active->base;
    blocks->from_bytes = active->size_bytes;
    blocks->path = segment_path(active);
    blocks->next_ms = now_ms + PREALLOCATE_AGAIN_MS;
    blocks->outdated = false;
    blocks->op.done = preallocate_done;
    log_job(log, &blocks->op, preallocate_run, blocks);
}

bool log_preallocation_covers(const struct log *log,
                              const struct log_preallocation *blocks,
                              uint32_t size_bytes)
{
    const struct segment *active = log_active(log);
    return blocks->base == active->base &&
           (uint64_t)active->size_bytes + size_bytes <= blocks->end_bytes;
}

void log_preallocation_forget(struct log_preallocation *blocks)
{
    blocks->end_bytes = 0;
    blocks->next_ms = 0;
    blocks->outdated = true;
}

void log_out_of_space(struct log *log)
{
    log_directory_full(log->directory);
}
