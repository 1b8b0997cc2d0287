/* index_loader.c - see index_loader.h.
 *
 * It checks sizes, order and ranges, and that the last time entry is the segment's largest
 * timestamp, on which retention depends. An offset entry is checked when a read uses it. */
#include "log/segment/index_loader.h"

#include <errno.h>

#include "io/file_checksum.h"
#include "record/crc.h"

/* No valid index is larger, even for 2 GiB of the smallest batches. */
#define INDEX_BYTES_MAX (512u * 1024u * 1024u)

/* A smaller segment is verified quickly, wherever its largest timestamp is. */
#define MARKED_BYTES_MIN (8U * 1024U * 1024U)

void index_loader_free(struct index_loader *loader, struct mem *mem)
{
    index_unload(mem, &loader->offsets);
    index_unload(mem, &loader->times);
}

/* Only intact batches may lower the `stored` largest timestamp. Otherwise a lookup by time would
 * skip this segment, and retention would delete it early.
 */
static int confirm_max_time(struct index_loader *loader,
                            struct scan *scan,
                            struct segment_times stored)
{
    struct segment_times *found = &loader->max_time;
    if (stored.max_timestamp_ms < 0 || stored.max_timestamp_ms == found->max_timestamp_ms) return 0;
    enum scan_result result = loader->is_corrupt ? SCAN_BAD : SCAN_BATCH;
    scan_seek(scan, loader->file->file, 0, loader->bytes);
    scan->crc = true;
    while (result == SCAN_BATCH)
        result = scan_next(scan);
    scan->crc = false;
    if (result == SCAN_FAILED && !disk_is_unreadable(scan->error)) return (int)scan->error;
    loader->is_corrupt = result != SCAN_END;
    if (loader->is_corrupt && stored.max_timestamp_ms > found->max_timestamp_ms)
        *found = (struct segment_times){stored.max_timestamp_ms,
                                        MAX(stored.max_offset, found->max_offset)};
    return 0;
}

/* Whether the neighbours of the batch just scanned confirm its base offset. Only then may it get an
 * index entry, which readers take for proof. The scan's position and header are kept. */
static bool has_confirmed_offset(struct scan *scan, int64_t expected)
{
    struct batch_header batch = scan->header;
    uint64_t batch_end = scan->at;
    if (batch.base_offset == expected || batch.magic < 2) return true;
    struct scan_offsets offsets = {expected, INT64_MAX, -1, INT64_MAX};
    scan->at -= batch_size(&batch);
    bool confirmed = scan_next_verified(scan, &offsets) == SCAN_BATCH;
    scan->header = batch;
    scan->at = batch_end;
    return confirmed;
}

static int rebuild(struct index_loader *loader, struct scan *scan)
{
    struct segment_times stored = loader->max_time;
    struct index_ends ends = index_ends_of(&loader->offsets, &loader->times);
    if (loader->times.count > 0 && ends.time.relative <= INT32_MAX &&
        ends.time.timestamp_ms > stored.max_timestamp_ms)
        stored = (struct segment_times){ends.time.timestamp_ms, loader->base + ends.time.relative};
    index_loader_free(loader, scan->mem);
    loader->offsets = index_new(INDEX_OFFSET_BYTES);
    loader->times = index_new(INDEX_TIME_BYTES);
    loader->max_time = (struct segment_times){-1, -1};
    loader->rebuilt = true;
    struct segment_indexes out = {loader->base, &loader->offsets, &loader->times,
                                  &loader->max_time};
    scan_seek(scan, loader->file->file, 0, loader->bytes);
    uint32_t since = 0;
    int64_t previous = loader->base - 1;
    bool damaged;
    for (;;) {
        if (!index_reserve(scan->mem, &loader->offsets, 1)) return -ENOMEM;
        if (!index_reserve(scan->mem, &loader->times, 2)) return -ENOMEM;
        enum scan_result result = scan_next(scan);
        if (result == SCAN_FAILED && !disk_is_unreadable(scan->error)) return (int)scan->error;
        damaged = result != SCAN_END;
        if (result != SCAN_BATCH) break;
        uint32_t size = batch_size(&scan->header);
        int64_t last = batch_last_offset(&scan->header);
        bool in_order = scan->header.magic < 2 || scan->header.base_offset > previous;
        if (!in_order || last <= previous || last - loader->base > INT32_MAX) break;
        bool due = since > loader->interval_bytes && has_confirmed_offset(scan, previous + 1);
        previous = last;
        segment_index_batch(&out, &scan->header, (uint32_t)(scan->at - size), due);
        since = due ? size : since + size;
    }
    loader->is_corrupt = damaged;
    int error = confirm_max_time(loader, scan, stored);
    if (error < 0) return error;
    segment_index_last_time(&out);
    loader->is_short =
        !damaged &&
        loader->base + index_ends_beyond(ends, loader->bytes, loader->max_time.max_timestamp_ms) >
            previous;
    error =
        loader->is_short ? 0 : index_replace(scan->io, loader->offsets_path.text, &loader->offsets);
    if (error == 0 && !loader->is_short)
        error = index_replace(scan->io, loader->times_path.text, &loader->times);
    if (error == 0 && !loader->is_short) {
        loader->offsets.stored = loader->offsets.count;
        loader->times.stored = loader->times.count;
    }
    return disk_is_temporary(error) || disk_is_bad_path(error) ? 0 : error;
}

static uint32_t times_checksum(struct segment_times max, uint32_t segment_bytes)
{
    uint8_t fields[2 * sizeof(int64_t) + sizeof(segment_bytes)];
    store_be64(fields, (uint64_t)max.max_timestamp_ms);
    store_be64(fields + sizeof(int64_t), (uint64_t)max.max_offset);
    store_be32(fields + 2 * sizeof(int64_t), segment_bytes);
    return crc_32c(fields, sizeof(fields));
}

void index_loader_mark_times(struct io *io, const char *times_path, const struct segment *segment)
{
    struct io_file *file;
    if (segment->size_bytes < MARKED_BYTES_MIN ||
        io_disk_open(io, times_path, IO_OPEN_WRITE, &file) != 0)
        return;
    io_disk_set_checksum(io, file, times_checksum(segment->max_time, segment->size_bytes));
    io_disk_close(io, file);
}

static bool is_marked(const struct index_loader *loader, struct io *io, struct index_time last)
{
    const struct segment_times max = {last.timestamp_ms, loader->base + last.relative};
    struct io_file *file;
    uint32_t checksum;
    if (loader->bytes < MARKED_BYTES_MIN ||
        io_disk_open(io, loader->times_path.text, IO_OPEN_READ, &file) != 0)
        return false;
    bool marked =
        io_disk_checksum(io, file, &checksum) && checksum == times_checksum(max, loader->bytes);
    io_disk_close(io, file);
    return marked;
}

int index_loader_verify_times(struct index_loader *loader,
                              struct io_file *file,
                              struct scan *scan,
                              bool *valid)
{
    struct index_time last = {-1, 0};
    struct index_offset from = {0, 0};
    bool entered = false;
    if (loader->times.count > 0) {
        last = index_get_time(&loader->times, loader->times.count - 1);
        entered = index_floor_offset(&loader->offsets, last.relative, &from);
    }
    bool found = loader->times.count == 0;
    bool marked = !found && is_marked(loader, scan->io, last);
    *valid = true;
    scan_seek(scan, file, entered ? from.at_bytes : 0, loader->bytes);
    while (!(found && marked)) {
        enum scan_result result = scan_next(scan);
        if (result == SCAN_FAILED && !disk_is_unreadable(scan->error)) return (int)scan->error;
        if (result != SCAN_BATCH) break;
        int64_t relative = batch_last_offset(&scan->header) - loader->base;
        bool begins_above = scan->header.base_offset > loader->base + last.relative;
        if (entered && scan->header.base_offset > loader->base + from.relative) *valid = false;
        entered = false;
        if (!begins_above && relative >= last.relative &&
            scan->header.max_timestamp == last.timestamp_ms)
            found = true;
        if (scan->header.max_timestamp > last.timestamp_ms && relative >= last.relative)
            *valid = false;
    }
    *valid = *valid && found;
    if (*valid && loader->times.count > 0)
        loader->max_time = (struct segment_times){last.timestamp_ms, loader->base + last.relative};
    return 0;
}

int index_loader_run(struct index_loader *loader, struct scan *scan)
{
    if (loader->rebuild) return rebuild(loader, scan);
    int error = index_load(scan->io, scan->mem, loader->offsets_path.text, INDEX_BYTES_MAX,
                           &loader->offsets);
    if (error == 0)
        error = index_load(scan->io, scan->mem, loader->times_path.text, INDEX_BYTES_MAX,
                           &loader->times);
    if (disk_is_bad_path(error) || disk_is_unreadable(error) || error == -EFBIG)
        return rebuild(loader, scan);
    if (error < 0) return error;
    bool valid = index_valid(&loader->offsets, loader->base, loader->bytes) &&
                 index_valid(&loader->times, loader->base, loader->bytes);
    if (valid) error = index_loader_verify_times(loader, loader->file->file, scan, &valid);
    if (error < 0) return error;
    return valid ? 0 : rebuild(loader, scan);
}
