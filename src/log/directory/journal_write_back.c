/* journal_write_back.c - see journal_write_back.h. */
#include "log/directory/journal_write_back.h"

#include "io/write_back.h"
#include "log/segment/file_cache.h"

/* The least of one segment that is worth a job. A slow device writes its amount between two
 * commits. */
#define SLOW_DEVICE_BYTES (128U * 1024U)
#define FAST_DEVICE_BYTES (1024U * 1024U)

/* The last page would be written again after the next append. */
#define PAGE_BYTES 4096U

static int64_t write_back_run(struct io *io, void *argument)
{
    const struct journal_write_back *back = argument;
    for (uint32_t i = 0; i < back->count; i++)
        io_disk_write_back(io, back->files[i]->file, back->files[i]->written_back_bytes);
    return 0;
}

static void write_back_done(struct io_op *op)
{
    struct journal_write_back *back = container_of(op, struct journal_write_back, op);
    back->files[0]->logs->in_flight--;
    while (back->count > 0)
        log_file_release(back->files[--back->count]);
}

/* How many bytes of the segment the disk has not been asked to write. */
static uint32_t pending_bytes(const struct segment *segment)
{
    if (segment->file == NULL || !list_empty(&segment->dirty)) return 0;
    uint32_t begun = segment->file->written_back_bytes;
    if (begun > segment->written_bytes) begun = 0; /* It was truncated. */
    return segment->written_bytes - MAX(begun, segment->flushed_bytes);
}

void journal_write_back_turn(struct journal_write_back *back, struct log_directory *directory)
{
    struct list *segments = &directory->journal->segments;
    uint64_t head = directory->journal->member.progress.head;
    if (back->op.in_flight || back->head == head) return;
    uint64_t from = MIN(back->head, head); /* A new journal begins at a lower position. */
    uint64_t bytes_left = (head - from) * JOURNAL_SECTOR_BYTES;
    uint32_t least = io_device_is_slow(directory->device) ? SLOW_DEVICE_BYTES : FAST_DEVICE_BYTES;
    back->head = head;
    for (struct list *node = segments->previous;
         node != segments && bytes_left > 0 && back->count < JOURNAL_WRITE_BACK_FILES;
         node = node->previous) {
        const struct segment *segment = container_of(node, struct segment, journal.link);
        if (segment->journal.position < from) break;
        uint32_t bytes = pending_bytes(segment);
        if (bytes < least) continue;
        bytes_left -= MIN(bytes_left, (uint64_t)bytes);
        segment->file->written_back_bytes = segment->written_bytes / PAGE_BYTES * PAGE_BYTES;
        log_file_hold(segment->file);
        back->files[back->count++] = segment->file;
    }
    if (back->count == 0) return;
    back->op.done = write_back_done;
    back->op.disk = (uint8_t)directory->index;
    directory->logs->in_flight++;
    io_compute(directory->logs->io, &back->op, IO_COMPUTE_CHECKPOINT, write_back_run, back);
}
