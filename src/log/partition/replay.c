/* replay.c - see replay.h: the same apply as an append's, after the fact. */
#include "log/partition/replay.h"
#include "log/format/disk.h"

#include <errno.h>

#define SNAPSHOT_BYTES_MAX (512U * 1024U * 1024U)

int replay_batch(struct scan *scan, struct producers *producers, struct index *txns)
{
    const struct batch_header *header = &scan->header;
    if (!producers_reserve(producers, header->producer_id)) return -ENOMEM;
    struct view batch = VIEW_EMPTY; /* Only a marker's records are needed. */
    if ((header->attributes & BATCH_CONTROL) && header->producer_id >= 0) {
        batch = scan_batch(scan);
        if (batch.null) return (int)scan->error;
    }
    struct index_txn entry;
    bool aborted = producers_apply_batch(producers, header, batch, &entry);
    producers_trim(producers);
    if (txns == NULL || !aborted) return 0;
    if (!index_reserve(scan->mem, txns, 1)) return -ENOMEM;
    index_add_txn(txns, &entry);
    return 0;
}

int replay_snapshot(struct io *io, const char *path, struct producers *producers)
{
    struct disk_bytes bytes;
    int error = disk_read_whole(io, producers->mem, path, SNAPSHOT_BYTES_MAX, &bytes);
    if (disk_is_bad_path(error) || disk_is_unreadable(error) || error == -EFBIG)
        return LOG_NOT_FOUND;
    if (error < 0) return error;
    int result = producers_read(producers, view_of(bytes.data, bytes.size_bytes), 0, INT64_MAX);
    disk_free(producers->mem, &bytes);
    if (result == LOG_E_MEMORY) return -ENOMEM;
    return result == LOG_OK ? LOG_OK : LOG_NOT_FOUND;
}

int replay_segment(struct scan *scan,
                   const char *path,
                   struct producers *producers,
                   struct index *txns)
{
    struct io_stat stat;
    struct io_file *file = NULL;
    int result = io_disk_stat(scan->io, path, &stat);
    if (result == 0) result = io_disk_open(scan->io, path, IO_OPEN_READ, &file);
    if (result < 0) return result;
    enum scan_result next = SCAN_END;
    scan->file = NULL; /* A closed file may have had the same address. */
    scan_seek(scan, file, 0, stat.size_bytes);
    while (result == 0 && (next = scan_next(scan)) == SCAN_BATCH)
        result = replay_batch(scan, producers, txns);
    io_disk_close(scan->io, file);
    if (result < 0 || next == SCAN_END) return result;
    return next == SCAN_FAILED ? (int)scan->error : LOG_E_DAMAGED;
}
