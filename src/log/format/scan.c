/* scan.c - see scan.h. */
#include "log/format/scan.h"

#include <errno.h>

#include "log/format/disk.h"
#include "record/crc.h"

/* The size of each read that verifies a batch's length. */
#define SCAN_VERIFY_PIECE_BYTES (64u * 1024u)

static int64_t scan_read(const struct scan *scan, size_t size, bool direct)
{
    uint8_t *out = scan->window + scan->window_bytes;
    uint64_t from = scan->window_at + scan->window_bytes;
    if (scan->cached) return io_disk_read_cached(scan->io, scan->file, out, size, from);
    return direct ? io_disk_read_direct(scan->io, scan->file, out, size, from)
                  : io_disk_read(scan->io, scan->file, out, size, from);
}

/* Make [at, at + size) part of the window. `size` <= capacity, and within `end`. */
static bool scan_fill(struct scan *scan, uint64_t at, uint32_t size)
{
    assert(size <= scan->capacity);
    assert(at + size <= scan->end);
    if (at >= scan->window_at && at + size <= scan->window_at + scan->window_bytes) return true;

    uint32_t keep = 0;
    if (at >= scan->window_at && at < scan->window_at + scan->window_bytes) {
        keep = (uint32_t)(scan->window_at + scan->window_bytes - at);
        memmove(scan->window, scan->window + scan->window_bytes - keep, keep);
    }
    scan->window_at = at;
    scan->window_bytes = keep;
    uint64_t from = at + keep;
    size_t want = (size_t)MIN((uint64_t)(scan->capacity - keep), scan->end - from);
    /* A bad sector must not fail the bytes before it, and each read of one can take seconds. */
    size_t needed =
        MIN(want,
            (size - keep + IO_DIRECT_BYTES - 1 + from) / IO_DIRECT_BYTES * IO_DIRECT_BYTES - from);
    if (scan->ahead_end != 0 && from + want > scan->ahead_end)
        want = (size_t)MAX(scan->ahead_end, from + needed) - from;
    bool careful = from < scan->careful_end;
    /* The page cache fails at least a whole page, which can be larger than a direct read. */
    bool falls_back = scan->owns_file && !scan->direct;
    int64_t got = scan_read(scan, careful ? needed : want, scan->direct);
    if (disk_is_unreadable(got)) {
        if (!careful) scan->careful_end = from + want;
        if (!careful || !falls_back) got = scan_read(scan, needed, scan->direct);
        if (falls_back && disk_is_unreadable(got)) got = scan_read(scan, needed, true);
    }
    if (got > 0) scan->window_bytes += (uint32_t)got;
    if (scan->window_bytes >= size) return true;
    scan->error = got < 0 ? got : scan->cached ? -EAGAIN : -EIO; /* The file ends before `end`. */
    return false;
}

static const uint8_t *scan_bytes(const struct scan *scan, uint64_t at)
{
    return scan->window + (at - scan->window_at);
}

void scan_begin(struct scan *scan, struct io *io, struct mem *mem, uint32_t window_bytes)
{
    *scan = (struct scan){.io = io, .mem = mem, .window_max = window_bytes};
}

static void scan_drop(struct scan *scan)
{
    mem_put(scan->mem, scan->window, scan->capacity);
    scan->window = NULL;
    scan->capacity = scan->window_bytes = 0;
}

void scan_end(struct scan *scan)
{
    scan_drop(scan);
}

void scan_seek(struct scan *scan, struct io_file *file, uint64_t at, uint64_t end)
{
    if (file != scan->file) scan->window_bytes = scan->careful_end = 0;
    scan->file = file;
    scan->at = at;
    scan->end = MAX(at, end);
    uint64_t wanted = MIN((uint64_t)scan->window_max, scan->end - at);
    if (wanted > scan->capacity) scan_drop(scan); /* A larger one is made when it is needed. */
}

/* Grow the window to at least `size` bytes, which discards its contents. */
static bool scan_grow(struct scan *scan, uint32_t size)
{
    if (size <= scan->capacity) return true;
    uint64_t there = scan->end - MIN(scan->end, scan->at);
    size = MAX(size, (uint32_t)MIN((uint64_t)scan->window_max, there));
    uint8_t *window = mem_take(scan->mem, size);
    if (window == NULL) {
        scan->error = -ENOMEM;
        return false;
    }
    mem_put(scan->mem, scan->window, scan->capacity);
    scan->window = window;
    scan->capacity = size;
    scan->window_bytes = 0;
    return true;
}

/* The CRC over a batch's covered bytes, window by window. Sets `*match`. False: reading failed. */
static bool scan_crc(struct scan *scan, uint32_t size, bool *match)
{
    if (scan->header.magic < 2 || size <= scan->capacity) {
        if (!scan_grow(scan, size) || !scan_fill(scan, scan->at, size)) return false;
        *match = batch_crc_valid(&scan->header, view_of(scan_bytes(scan, scan->at), size));
        return true;
    }
    uint32_t crc = 0;
    uint64_t at = scan->at + BATCH_AT_ATTRIBUTES;
    uint64_t end = scan->at + size;
    while (at < end) {
        uint32_t piece = (uint32_t)MIN((uint64_t)scan->capacity, end - at);
        if (!scan_fill(scan, at, piece)) return false;
        crc = crc_32c_more(crc, scan_bytes(scan, at), piece);
        at += piece;
    }
    *match = crc == scan->header.crc;
    return true;
}

enum scan_result scan_next(struct scan *scan)
{
    assert(scan->at <= scan->end);
    uint64_t left = scan->end - scan->at;
    scan->error = 0;
    if (left == 0) return SCAN_END;
    if (left <= BATCH_MAGIC_BYTES) return SCAN_PART;

    uint32_t head = (uint32_t)MIN(left, (uint64_t)BATCH_HEADER_BYTES);
    if (!scan_grow(scan, head) || !scan_fill(scan, scan->at, head)) return SCAN_FAILED;
    struct view prefix = view_of(scan_bytes(scan, scan->at), head);
    uint64_t size = batch_frame_size(prefix);
    if (size == 0) return SCAN_BAD;
    if (size > left) return SCAN_PART;
    enum record_fault fault = batch_header_load(prefix, &scan->header);
    if (fault != RECORD_OK) return SCAN_BAD;
    if (scan->crc) {
        bool match = false;
        if (!scan_crc(scan, (uint32_t)size, &match)) return SCAN_FAILED;
        if (!match) return SCAN_BAD;
    }
    scan->at += size;
    return SCAN_BATCH;
}

/* Check the CRC of the batch in `header`, which ends at `at`. */
static enum scan_result scan_verify_crc(struct scan *scan)
{
    uint32_t size = batch_size(&scan->header);
    bool match = false;
    scan->at -= size;
    if (!scan_grow(scan, MIN(size, SCAN_VERIFY_PIECE_BYTES)) || !scan_crc(scan, size, &match))
        return SCAN_FAILED;
    scan->at += size;
    return match ? SCAN_BATCH : SCAN_BAD;
}

/* The batch after a damaged one may be damaged too. */
#define GAP_LOOKAHEAD_BATCHES 4U

bool scan_refutes_gap(struct scan *scan, int64_t expected, int64_t end)
{
    uint64_t flipped = (uint64_t)(scan->header.base_offset ^ expected);
    if (__builtin_popcountll(flipped) != 1) return false;
    /* The low 31 bits identify an offset within a segment, even if a higher one has flipped. */
    uint64_t mask = flipped <= INT32_MAX ? INT32_MAX : UINT64_MAX;
    struct batch_header batch = scan->header;
    uint64_t batch_end = scan->at;
    uint64_t next = (uint64_t)expected;
    bool crc = scan->crc;
    bool refuted = false;
    scan->crc = false;
    for (uint32_t i = 0; i < GAP_LOOKAHEAD_BATCHES && !refuted; i++) {
        next += (uint64_t)scan->header.last_offset_delta + 1;
        enum scan_result result = scan_next(scan);
        refuted = result == SCAN_END && next == (uint64_t)end;
        if ((result == SCAN_BAD || result == SCAN_PART) && scan->end - scan->at >= sizeof(next)) {
            struct view offset = scan_peek(scan, sizeof(next)); /* It may still be right. */
            refuted = !offset.null && ((load_be64(offset.data) ^ next) & mask) == 0;
        }
        if (result != SCAN_BATCH || scan->header.magic < 2) break;
        refuted = (((uint64_t)scan->header.base_offset ^ next) & mask) == 0;
    }
    scan->crc = crc;
    scan->header = batch;
    scan->at = batch_end;
    return refuted;
}

/* Whether an index entry for the offset `indexed` may have this batch's position (index.h).
 * `following` is the next batch's base offset. A compressed message hides its first offset. */
static bool fits_index_entry(const struct batch_header *batch, int64_t following, int64_t indexed)
{
    if (batch_last_offset(batch) < indexed) return following <= indexed;
    return batch->base_offset <= indexed || scan_is_wrapper(batch);
}

static bool fits_offsets(const struct batch_header *batch, const struct scan_offsets *offsets)
{
    int64_t last = batch_last_offset(batch);
    return last >= batch->base_offset && last < offsets->end &&
           (batch->magic < 2 || batch->base_offset >= offsets->least);
}

enum scan_result scan_next_verified(struct scan *scan, struct scan_offsets *offsets)
{
    enum scan_result result = scan_next(scan);
    if (result != SCAN_BATCH) return result;
    struct batch_header batch = scan->header;
    uint64_t batch_end = scan->at;
    int64_t last = batch_last_offset(&batch);
    if (!fits_offsets(&batch, offsets)) return SCAN_BAD;

    enum scan_result next = scan_next(scan);
    if (next == SCAN_FAILED && !disk_is_unreadable(scan->error)) return next;
    bool framed = next == SCAN_BATCH || next == SCAN_END;
    int64_t following = next == SCAN_BATCH ? scan->header.base_offset : offsets->end;
    int64_t indexed = offsets->indexed;
    offsets->indexed = -1;
    if (indexed >= 0 &&
        !fits_index_entry(&batch, next == SCAN_BATCH ? following : INT64_MAX, indexed))
        return SCAN_BAD;
    /* One of two overlapping batches has a wrong base offset. */
    bool confirmed = batch.base_offset == offsets->least || last == indexed;
    if (following <= last && scan->header.magic >= 2 && !confirmed) return SCAN_BAD;
    scan->header = batch;
    scan->at = batch_end;
    /* A successor that is damaged too does not prove its offset. */
    if (!confirmed && batch.magic >= 2 &&
        (!framed || following > offsets->end ||
         scan_refutes_gap(scan, offsets->least, offsets->end)))
        return SCAN_BAD;
    offsets->least = last + 1;
    if (framed && following == last + 1 && last < offsets->crc_from) return SCAN_BATCH;
    if (batch_size(&batch) <= SCAN_VERIFY_BYTES_MAX) return scan_verify_crc(scan);
    return framed ? SCAN_BATCH : SCAN_BAD;
}

uint32_t scan_intact_bytes(struct view bytes, const struct log_range *range)
{
    /* The window holds everything, so it is never filled, moved or replaced. */
    struct scan scan = {.end = bytes.size,
                        .window = (uint8_t *)(uintptr_t)bytes.data,
                        .capacity = bytes.size,
                        .window_bytes = bytes.size};
    struct scan_offsets offsets = {range->offset_first, range->offset_next, -1, 0};
    uint32_t intact = 0;
    while (scan_next_verified(&scan, &offsets) == SCAN_BATCH)
        intact = (uint32_t)scan.at;
    return intact;
}

bool scan_epoch_fits(const struct batch_header *header, const struct log_range_epochs *epochs)
{
    int32_t epoch = header->leader_epoch;
    int64_t last = batch_last_offset(header);
    if (epochs->first_end == 0 || last < epochs->first_start || header->magic < 2 || epoch == -1)
        return true;
    if (last < epochs->first_end) return epoch == epochs->first;
    if (last >= epochs->last_start) return epoch == epochs->last;
    return epoch > epochs->first && epoch < epochs->last;
}

uint32_t scan_fitting_bytes(struct view bytes, const struct log_range *range)
{
    struct batch_scan scan = batch_scan_of(bytes);
    struct batch_header header;
    struct view batch;
    uint32_t fitting = 0;
    while (batch_next(&scan, &header, &batch) && scan_epoch_fits(&header, &range->epochs))
        fitting += batch.size;
    return fitting;
}

static struct view scan_view(struct scan *scan, uint64_t at, uint32_t size)
{
    scan->error = 0;
    if (!scan_grow(scan, size) || !scan_fill(scan, at, size)) return VIEW_NULL;
    return view_of(scan_bytes(scan, at), size);
}

struct view scan_batch(struct scan *scan)
{
    uint32_t size = batch_size(&scan->header);
    return scan_view(scan, scan->at - size, size);
}

struct view scan_peek(struct scan *scan, uint32_t size)
{
    return scan_view(scan, scan->at, size);
}

int scan_failure(const struct scan *scan)
{
    if (scan->error == -EAGAIN) return LOG_LATER;
    return scan->error == -ENOMEM ? LOG_E_MEMORY : (int)scan->error;
}
