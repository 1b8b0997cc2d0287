/* preallocation.c - see preallocation.h. */
#include "log/directory/preallocation.h"

#include "log/directory/ballast.h"
#include "log/partition/segment_list.h"

#define PREALLOCATE_BYTES       (UINT64_C(1024) * 1024)
#define PREALLOCATE_INTERVAL_MS 1000
#define BLOCK_BYTES             UINT64_C(4096)

/* Returns the new end of the blocks, or -errno. On a nearly full disk it takes only a small share,
 * and on one that seems full it tries for one more block. */
static int64_t preallocate_run(struct io *io, void *argument)
{
    const struct log_preallocation *blocks = argument;
    uint64_t end = blocks->from_bytes + PREALLOCATE_BYTES;
    struct io_space space;
    struct io_file *file = NULL;
    if (io_disk_space(io, blocks->path.text, &space) == 0 && space.total_bytes > 0) {
        uint64_t from = MAX(blocks->from_bytes, blocks->end_bytes);
        end = space.free_bytes < 8 * BLOCK_BYTES ? from + BLOCK_BYTES
                                                 : MIN(end, from + space.free_bytes / 8);
    }
    int error = io_disk_open(io, blocks->path.text, IO_OPEN_WRITE, &file);
    if (error != 0) return error;
    error = io_disk_reserve(io, file, blocks->from_bytes, end - blocks->from_bytes);
    io_disk_close(io, file);
    return error != 0 ? error : (int64_t)end;
}

/* Other failures are left to the next write of the log to report. */
static void preallocate_done(struct io_op *op)
{
    struct log_preallocation *blocks = container_of(op, struct log_preallocation, op);
    if (disk_is_full(op->result) && !blocks->log->directory->full) log_out_of_space(blocks->log);
    if (op->result > 0 && !blocks->outdated)
        blocks->end_bytes = MAX(blocks->end_bytes, (uint64_t)op->result);
}

void log_preallocate(struct log *log, struct log_preallocation *blocks)
{
    const struct segment *active = log_active(log);
    int64_t now_ms = io_now_ms(log->logs->io);
    bool anew = blocks->log == NULL || blocks->outdated || blocks->base != active->base;
    if (blocks->op.in_flight || !active->has_file) return;
    if (!anew && (now_ms < blocks->next_ms || active->size_bytes == blocks->from_bytes)) return;
    *blocks = (struct log_preallocation){
        .op.done = preallocate_done,
        .log = log,
        .path = segment_path(active),
        .base = active->base,
        .from_bytes = active->size_bytes,
        .end_bytes = anew ? 0 : blocks->end_bytes,
        .next_ms = now_ms + PREALLOCATE_INTERVAL_MS,
    };
    log_job(log, &blocks->op, preallocate_run, blocks);
}

bool log_preallocation_covers(const struct log *log,
                              const struct log_preallocation *blocks,
                              uint32_t size_bytes)
{
    const struct segment *active = log_active(log);
    return !blocks->outdated && blocks->base == active->base &&
           (uint64_t)active->size_bytes + size_bytes <= blocks->end_bytes;
}

void log_preallocation_forget(struct log_preallocation *blocks)
{
    blocks->outdated = true;
}

void log_out_of_space(struct log *log)
{
    log_directory_full(log->directory);
}
