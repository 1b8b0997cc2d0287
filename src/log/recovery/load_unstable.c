/* load_unstable.c - finds the transactions whose markers are above the high watermark.
 *
 * They hold back the last stable offset, because the markers can still be truncated. A producer
 * snapshot does not list them, so the end of the log is replayed, in growing windows, until the
 * first batch of each is found. If the largest window is too small, the last stable offset stays at
 * the log start offset until the high watermark reaches the snapshot. */
#include <errno.h>

#include "log/partition/replay.h"
#include "log/partition/update.h"
#include "log/recovery/load.h"

#define WINDOW_BYTES_MIN (128U * 1024U)
#define WINDOW_BYTES_MAX (32U * 1024U * 1024U)
#define WINDOW_GROWTH    16U

/* The first offset of a transaction that may have begun before the window. */
#define BEFORE_WINDOW 0

/* Where a replay starts: at a batch boundary. */
struct window {
    uint32_t segment;
    uint32_t at_bytes;
    int64_t offset; /* An offset of that batch, or the base of its segment. */
};

/* About the last `bytes` of the log. LOG_NOT_FOUND: the offset index is unusable. Or -errno. */
static int window_find(struct load *load, uint32_t bytes, struct window *out)
{
    const struct log *log = load->log;
    uint32_t at = log->segment_count - 1;
    for (; at > 0 && log->segments[at]->size_bytes < bytes; at--)
        bytes -= log->segments[at]->size_bytes;
    struct segment *segment = log->segments[at];
    *out = (struct window){at, 0, segment->base};
    if (segment->size_bytes <= bytes) return LOG_OK;
    struct index stored = index_new(INDEX_OFFSET_BYTES);
    const struct index *offsets = segment->offsets.loaded ? &segment->offsets : &stored;
    int result = segment->offsets.loaded ? LOG_OK : load_index(load, segment, &stored);
    if (result == LOG_OK && !index_valid(offsets, segment->base, segment->size_bytes))
        result = LOG_NOT_FOUND;
    struct index_offset entry;
    if (result == LOG_OK && index_floor_position(offsets, segment->size_bytes - bytes, &entry))
        *out = (struct window){at, entry.at_bytes, segment->base + entry.relative};
    index_unload(load->mem, &stored);
    return result;
}

/* Unless a producer's first batch in the window has sequence 0, it may continue a transaction. */
static int assume_open(struct producers *found, const struct batch_header *header)
{
    if ((header->attributes & BATCH_TRANSACTIONAL) == 0 || header->base_sequence == 0 ||
        producers_find(found, header->producer_id) != NULL)
        return 0;
    if (!producers_reserve(found, header->producer_id)) return -ENOMEM;
    struct batch_header earlier = *header;
    struct producer_ended ended;
    earlier.attributes = BATCH_TRANSACTIONAL;
    earlier.base_offset = BEFORE_WINDOW;
    producers_apply(found, &earlier, &(struct producer_marker){0}, &ended);
    return 0;
}

/* Replay from the window's start to the snapshot. LOG_NOT_FOUND: a batch is damaged. Or -errno. */
static int window_replay(struct load *load,
                         const struct window *window,
                         int64_t watermark,
                         struct producers *found)
{
    const struct log *log = load->log;
    struct scan *scan = &load->scan;
    bool whole_log = window->segment == 0 && window->at_bytes == 0;
    int error = 0;
    for (uint32_t i = window->segment; i < log->segment_count && error == 0; i++) {
        const struct segment *segment = log->segments[i];
        if (segment->size_bytes == 0) continue;
        struct io_file *file;
        error = load_open_file(load, segment->base, IO_OPEN_READ, &file);
        if (error < 0) break;
        scan_seek(scan, file, i == window->segment ? window->at_bytes : 0, segment->size_bytes);
        struct scan_offsets offsets = {
            .least = segment->base, .end = segment->written_end, .indexed = -1};
        enum scan_result result = SCAN_END;
        while (error == 0 && (result = scan_next_verified(scan, &offsets)) == SCAN_BATCH &&
               scan->header.base_offset < log->producers.snapshot_end) {
            error = whole_log ? 0 : assume_open(found, &scan->header);
            if (error == 0) error = replay_batch(scan, found, NULL);
            if (scan->header.base_offset < watermark) producers_watermark(found, watermark);
        }
        if (result == SCAN_FAILED) error = (int)scan->error;
        if (result == SCAN_BAD || result == SCAN_PART || disk_is_unreadable(error))
            error = LOG_NOT_FOUND;
        load_close_file(load, file);
    }
    if (error != 0 || whole_log) return error;
    list_foreach (node, &found->ended)
        if (container_of(node, struct producer_txn, link)->offset_first == BEFORE_WINDOW)
            return LOG_NOT_FOUND;
    return LOG_OK;
}

int load_unstable_transactions(struct load *load)
{
    struct log *log = load->log;
    const struct producers *producers = &log->producers;
    int64_t watermark = MAX(log->checkpoint.watermark, log->local_start);
    if (watermark >= producers->snapshot_end || !producers_have_markers(producers)) return 0;
    for (uint32_t bytes = WINDOW_BYTES_MIN; bytes <= WINDOW_BYTES_MAX; bytes *= WINDOW_GROWTH) {
        struct window window;
        int result = window_find(load, bytes, &window);
        if (result < 0) return result;
        if (result != LOG_OK || window.offset > watermark) continue;
        struct producers found;
        producers_init(&found, load->mem, producers->map.seed);
        result = window_replay(load, &window, watermark, &found);
        if (result == LOG_OK) log_adopt_ended_transactions(log, &found);
        producers_free(&found);
        if (result != LOG_NOT_FOUND) return result;
    }
    load->replay.unstable_end = producers->snapshot_end;
    return 0;
}
