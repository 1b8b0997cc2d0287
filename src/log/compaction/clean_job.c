/* clean_job.c - the phases of a compaction pass, run in slices on a worker thread.
 *
 * 1. MAP reads the keys of the dirty segments until the offset map is full or all are read.
 * 2. COPY writes the retained records of a group of segments to a .log.cleaned file.
 * 3. SWAP syncs it with its indexes and renames it to .swap. That is the commit point: after a
 *    crash before it, recovery discards the output, and after one beyond it, the sources. Then the
 *    sources become .deleted and the output loses its suffix. A failed SWAP continues where it
 *    stopped. If a group has several outputs, its first is renamed last. */
#include "log/compaction/clean_job.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "log/format/names.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"

static struct disk_path clean_path(const struct clean *clean, int64_t base, const char *suffix)
{
    return log_path(clean->log, names_segment_file(base, suffix).text);
}

static int64_t clean_group_base(const struct clean *clean)
{
    return clean->sources[clean->group_from].base;
}

/* ---- reading --------------------------------------------------------------------------------- */

static void clean_close_source(struct clean *clean, struct io *io)
{
    io_disk_close(io, clean->file);
    clean->file = NULL;
    clean->scan.file = NULL;
    clean->scan.window_bytes = 0;
}

static int clean_open_source(struct clean *clean, struct io *io)
{
    const struct clean_source *source = &clean->sources[clean->source];
    struct disk_path path = clean_path(clean, source->base, ".log");
    int error = io_disk_open(io, path.text, IO_OPEN_READ, &clean->file);
    if (error < 0) return error;
    scan_seek(&clean->scan, clean->file, 0, source->bytes);
    clean->next_offset = source->base;
    return 0;
}

static int64_t clean_source_end(const struct clean *clean, uint32_t i)
{
    return i + 1 < clean->source_count ? clean->sources[i + 1].base : clean->dirty_end;
}

/* No CRC covers a batch's base offset, and a wrong one would make older records win. Nor does
 * one cover its leader epoch. */
static bool clean_in_order(struct clean *clean)
{
    const struct batch_header *header = &clean->scan.header;
    int64_t end = clean_source_end(clean, clean->source);
    if (!scan_epoch_fits(header, &clean->sources[clean->source].epochs)) return false;
    if (header->base_offset < clean->next_offset || header->base_offset >= end) return false;
    int64_t last = batch_last_offset(header);
    clean->next_offset = last + 1;
    return last >= header->base_offset && last < end &&
           last - clean->sources[clean->source].base <= INT32_MAX;
}

/* The next batch of the sources below index `to`. SCAN_END: all are read. */
static enum scan_result clean_next(struct clean *clean, struct io *io, uint32_t to)
{
    for (;;) {
        if (clean->file == NULL) {
            if (clean->source == to) return SCAN_END;
            clean->scan.error = clean_open_source(clean, io);
            if (clean->scan.error < 0) return SCAN_FAILED;
        }
        enum scan_result result = scan_next(&clean->scan);
        if (result == SCAN_BATCH && !clean_in_order(clean)) return SCAN_BAD;
        if (result != SCAN_END) return result;
        clean_close_source(clean, io);
        clean->source++;
    }
}

/* ---- the offset map -------------------------------------------------------------------------- */

static int clean_compare_active(const void *a, const void *b)
{
    int64_t x = ((const struct clean_active *)a)->producer_id;
    int64_t y = ((const struct clean_active *)b)->producer_id;
    return (x > y) - (x < y);
}

static int clean_map_first(struct clean *clean)
{
    if (clean->active_count > 0)
        qsort(clean->active, clean->active_count, sizeof(clean->active[0]), clean_compare_active);
    struct mem *mem = &clean->memory.mem;
    clean->source = 0; /* The first dirty offset may lie inside a segment. */
    while (clean->source + 1 < clean->source_count &&
           clean->sources[clean->source + 1].base <= clean->dirty_from)
        clean->source++;
    if (!clean_map_begin(&clean->map, mem, clean->map_bytes)) return -ENOMEM;
    clean->map.offset_end = clean->dirty_from;
    clean_txns_begin(&clean->txns, mem, clean->aborted, clean->aborted_count);
    scan_begin(&clean->scan, clean->io, mem, SCAN_WINDOW_LARGE);
    return 0;
}

/* End the MAP phase. COPY reads the sources that begin below the end of the map. */
static void clean_map_last(struct clean *clean, struct io *io)
{
    if (clean->file != NULL) clean_close_source(clean, io);
    uint32_t count = 0;
    while (count < clean->source_count && clean->sources[count].base < clean->map.offset_end)
        count++;
    clean->mapped_to = count;
    clean_txns_end(&clean->txns);
    clean_txns_begin(&clean->txns, &clean->memory.mem, clean->aborted, clean->aborted_count);
    clean->group_from = clean->group_to = 0;
    clean->source = 0;
    clean->phase = CLEAN_COPY;
    clean->begun = false;
}

/* Discard the offset map. The next slice begins the MAP phase again. */
static void clean_map_again(struct clean *clean, struct io *io)
{
    clean_close_source(clean, io);
    scan_end(&clean->scan);
    clean_txns_end(&clean->txns);
    clean->txns = (struct clean_txns){0};
    clean_map_end(&clean->map, &clean->memory.mem);
    clean->checks_before_mapping = true;
    clean->begun = false;
}

static int clean_slice_map(struct clean *clean, struct io *io)
{
    if (!clean->begun) {
        clean->io = io;
        int error = clean_map_first(clean);
        if (error < 0) return error;
        clean->begun = true;
    }
    while (clean->slice_bytes < clean->slice_bytes_max) {
        enum scan_result result = clean_next(clean, io, clean->source_count);
        if (result == SCAN_END) {
            /* The map also covers the offsets after the last batch. */
            clean->map.offset_end = clean->dirty_end;
            clean_map_last(clean, io);
            return 0;
        }
        if (result == SCAN_FAILED) return (int)clean->scan.error;
        if (result != SCAN_BATCH) return -EBADMSG;
        clean->slice_bytes += batch_size(&clean->scan.header);
        int mapped = clean_filter_map(clean);
        if (mapped < 0) return mapped;
        if (mapped == 0) continue;
        if (mapped == LOG_E_FULL)
            clean_map_last(clean, io);
        else
            clean_map_again(clean, io);
        return 0;
    }
    return 0;
}

/* ---- copying --------------------------------------------------------------------------------- */

/* The longest run of sources whose sizes and offsets fit one segment. */
static void clean_group(struct clean *clean)
{
    const struct log_config *config = &clean->config;
    uint64_t bytes = 0;
    uint64_t index_bytes = 0;
    uint32_t to = clean->group_from;
    while (to < clean->mapped_to && to - clean->group_from < clean->group_max) {
        const struct clean_source *source = &clean->sources[to];
        int64_t end = clean_source_end(clean, to);
        bytes += source->bytes;
        index_bytes += source->index_bytes;
        bool fits = bytes <= config->segment_bytes && index_bytes <= config->segment_index_bytes &&
                    (source->bytes == 0 || end - 1 - clean_group_base(clean) <= INT32_MAX);
        if (to > clean->group_from && !fits) break;
        to++;
    }
    clean->group_to = to;
}

static int clean_open_output(struct clean *clean, struct io *io, int64_t base)
{
    struct clean_output *out = &clean->out;
    *out = (struct clean_output){
        .base = base,
        .last_offset = base - 1,
        .offsets = index_new(INDEX_OFFSET_BYTES),
        .times = index_new(INDEX_TIME_BYTES),
        .txns = index_new(INDEX_TXN_BYTES),
        .max_time = {-1, -1},
        .first_timestamp_ms = -1,
    };
    sink_init(&out->buffer, &clean->memory.mem, UINT32_MAX);
    struct disk_path path = clean_path(clean, base, ".log.cleaned");
    return disk_create(io, path.text, IO_OPEN_TRUNCATE, &out->file);
}

static int clean_copy_first(struct clean *clean, struct io *io)
{
    clean_group(clean);
    clean->source = clean->group_from;
    return clean_open_output(clean, io, clean_group_base(clean));
}

static int clean_flush(struct clean *clean, struct io *io)
{
    struct clean_output *out = &clean->out;
    if (out->buffer.size_bytes == 0) return 0;
    int64_t put = io_disk_write(io, out->file, out->buffer.data, out->buffer.size_bytes,
                                out->bytes - out->buffer.size_bytes);
    sink_reset(&out->buffer);
    return put < 0 ? (int)put : 0;
}

/* Continue in another output. */
static int clean_split(struct clean *clean, struct io *io)
{
    int error = clean->split_count == CLEAN_SPLITS_MAX ? -EFBIG : clean_flush(clean, io);
    if (error < 0) return error;
    sink_free(&clean->out.buffer);
    clean->split[clean->split_count++] = clean->out;
    return clean_open_output(clean, io, clean->out.last_offset + 1);
}

/* Index one output batch. */
static int clean_note(struct clean *clean, const struct batch_header *header)
{
    struct clean_output *out = &clean->out;
    struct mem *mem = &clean->memory.mem;
    if (!index_reserve(mem, &out->offsets, 1) || !index_reserve(mem, &out->times, 2))
        return -ENOMEM;
    struct segment_indexes indexes = {out->base, &out->offsets, &out->times, &out->max_time};
    if (batch_last_offset(header) <= out->last_offset) return -EBADMSG;
    bool due = out->since_index_bytes > clean->config.index_interval_bytes;
    if (out->bytes == 0) out->first_timestamp_ms = header->max_timestamp;
    segment_index_batch(&indexes, header, (uint32_t)out->bytes, due);
    out->since_index_bytes = due ? batch_size(header) : out->since_index_bytes + batch_size(header);
    out->bytes += batch_size(header);
    clean->slice_bytes += batch_size(header);
    out->last_offset = batch_last_offset(header);
    return out->bytes > INT32_MAX ? -EFBIG : 0;
}

static int clean_slice_copy(struct clean *clean, struct io *io)
{
    if (!clean->begun) {
        int error = clean_copy_first(clean, io);
        if (error < 0) return error;
        clean->begun = true;
    }
    uint64_t buffer_bytes = MIN(MAX(clean->map_bytes, CLEAN_BUFFER_BYTES_MIN), CLEAN_BUFFER_BYTES);
    while (clean->slice_bytes < clean->slice_bytes_max) {
        enum scan_result result = clean_next(clean, io, clean->group_to);
        if (result == SCAN_FAILED) return (int)clean->scan.error;
        if (result == SCAN_END) {
            int error = clean_flush(clean, io);
            if (error < 0) return error;
            clean->phase = CLEAN_SWAP;
            clean->begun = false;
            return 0;
        }
        if (result != SCAN_BATCH) return -EBADMSG;
        clean->slice_bytes += batch_size(&clean->scan.header);
        struct batch_header header;
        bool kept = false;
        int error = clean->out.bytes > clean->split_bytes ? clean_split(clean, io) : 0;
        if (error == 0) error = clean_filter_batch(clean, &header, &kept);
        if (error == 0 && kept) error = clean_note(clean, &header);
        if (error == 0 && clean->out.buffer.size_bytes >= buffer_bytes)
            error = clean_flush(clean, io);
        if (error < 0) return error;
    }
    return 0;
}

/* ---- swapping -------------------------------------------------------------------------------- */

static const char *const clean_suffixes[] = {".log", ".index", ".timeindex", ".txnindex"};

/* Counts the renames of a swap. A retry skips those that are done. Otherwise it could mistake the
 * output's files, which have the sources' names by then, for the sources. */
struct clean_walk {
    struct clean *clean;
    struct io *io;
    uint32_t at;
};

static int clean_rename(struct clean_walk *walk, struct disk_path from, struct disk_path to)
{
    if (walk->at++ < walk->clean->renamed) return 0;
    int error = disk_rename(walk->io, from.text, to.text);
    if (error < 0 && error != -ENOENT) return error; /* Not every kind of file exists. */
    walk->clean->renamed = walk->at;
    return 0;
}

static struct disk_path clean_file_path(const struct clean *clean,
                                        int64_t base,
                                        size_t kind,
                                        const char *end)
{
    char suffix[32];
    int length = snprintf(suffix, sizeof(suffix), "%s%s", clean_suffixes[kind], end);
    assert(length > 0);
    return clean_path(clean, base, suffix);
}

/* Write the indexes to their .cleaned files and sync everything. */
static int clean_finish_output(struct clean *clean, struct io *io, struct clean_output *out)
{
    int64_t base = out->base;
    segment_index_last_time(
        &(struct segment_indexes){base, &out->offsets, &out->times, &out->max_time});
    io_disk_set_modified(io, out->file, clean->sources[clean->group_to - 1].modified_wall_ms);
    int error = io_disk_sync(io, out->file);
    if (error == 0)
        error = index_store(io, clean_file_path(clean, base, 1, ".cleaned").text, &out->offsets);
    if (error == 0)
        error = index_store(io, clean_file_path(clean, base, 2, ".cleaned").text, &out->times);
    if (error == 0 && out->txns.count > 0)
        error = index_store(io, clean_file_path(clean, base, 3, ".cleaned").text, &out->txns);
    if (error == 0 && clean->create_base >= 0)
        error = segment_create_successor(io, log_dir_path(clean->log).text, clean->create_base);
    if (error == 0) error = io_disk_sync_dir(io, log_dir_path(clean->log).text);
    return error;
}

/* Rename .cleaned to .swap. The .log file goes first, because it is the commit point. */
static int clean_rename_to_swap(struct clean_walk *walk, int64_t base)
{
    const struct clean *clean = walk->clean;
    struct disk_path dir = log_dir_path(clean->log);
    for (size_t k = 0; k < ARRAY_SIZE(clean_suffixes); k++) {
        int error = clean_rename(walk, clean_file_path(clean, base, k, ".cleaned"),
                                 clean_file_path(clean, base, k, ".swap"));
        if (error == 0 && k == 0) error = io_disk_sync_dir(walk->io, dir.text);
        if (error < 0) return error;
    }
    return io_disk_sync_dir(walk->io, dir.text);
}

static int clean_replace(struct clean_walk *walk)
{
    struct clean *clean = walk->clean;
    for (uint32_t i = clean->group_from; i < clean->group_to; i++) {
        int64_t source = clean->sources[i].base;
        for (size_t k = 0; k < ARRAY_SIZE(clean_suffixes); k++) {
            int error = clean_rename(walk, clean_file_path(clean, source, k, ""),
                                     clean_file_path(clean, source, k, ".deleted"));
            if (error < 0) return error;
        }
        if (i == clean->group_from) continue;
        int error = disk_unlink_if_there(walk->io, clean_path(clean, source, ".snapshot").text);
        if (error < 0) return error;
    }
    /* Without its suffix, the output would overlap the sources that a power failure brings back. */
    if (clean->group_to - clean->group_from > 1 || clean->split_count > 0) {
        int error = io_disk_sync_dir(walk->io, log_dir_path(clean->log).text);
        if (error < 0) return error;
    }
    for (uint32_t i = 0; i <= clean->split_count; i++) {
        int64_t base = clean_output_at(clean, i)->base;
        for (size_t k = 0; k < ARRAY_SIZE(clean_suffixes); k++) {
            int error = clean_rename(walk, clean_file_path(clean, base, k, ".swap"),
                                     clean_file_path(clean, base, k, ""));
            if (error < 0) return error;
        }
        /* Recovery would remove a renamed output that lies between two .swap files. */
        int error = io_disk_sync_dir(walk->io, log_dir_path(clean->log).text);
        if (error < 0) return error;
    }
    return 0;
}

static int clean_slice_swap(struct clean *clean, struct io *io)
{
    int error = 0;
    for (uint32_t i = 0; !clean->begun && i <= clean->split_count; i++) {
        error = clean_finish_output(clean, io, clean_output_at(clean, i));
        if (error < 0) return error;
    }
    clean->begun = true;
    struct clean_walk walk = {clean, io, 0};
    /* Recovery discards a .swap file while there is a .cleaned file with a lower base. */
    for (uint32_t i = clean->split_count + 1; error == 0 && i > 0; i--)
        error = clean_rename_to_swap(&walk, clean_output_at(clean, i - 1)->base);
    if (error < 0) return error;
    clean->committed = true;
    error = clean_replace(&walk);
    if (error < 0) return error;
    clean->replaced = true;
    return 0;
}

/* ---- entry points ---------------------------------------------------------------------------- */

int64_t clean_run(struct io *io, void *argument)
{
    struct clean *clean = argument;
    clean->scan.io = io;
    assert(clean->phase != CLEAN_DONE);
    if (clean->phase == CLEAN_SWAP) return clean_slice_swap(clean, io);
    if (!clean_map_hash_begin(&clean->map)) return -ENOMEM;
    int error =
        clean->phase == CLEAN_MAP ? clean_slice_map(clean, io) : clean_slice_copy(clean, io);
    clean_map_hash_end(&clean->map);
    return error;
}

void clean_output_free(struct clean *clean, struct io *io)
{
    struct mem *mem = &clean->memory.mem;
    for (uint32_t i = 0; i <= clean->split_count; i++) {
        struct clean_output *out = clean_output_at(clean, i);
        if (out->file != NULL) io_disk_close(io, out->file);
        index_unload(mem, &out->offsets);
        index_unload(mem, &out->times);
        index_unload(mem, &out->txns);
        sink_free(&out->buffer);
        log_segment_free(clean->log->logs->mem, out->added);
        *out = (struct clean_output){.base = out->base};
    }
}

int64_t clean_undo_run(struct io *io, void *argument)
{
    struct clean *clean = argument;
    if (clean->file != NULL) clean_close_source(clean, io);
    for (uint32_t i = 0; i <= clean->split_count; i++) {
        int64_t base = i == 0 ? clean_group_base(clean) : clean_output_at(clean, i)->base;
        for (size_t k = 0; k < ARRAY_SIZE(clean_suffixes); k++) {
            int error = disk_unlink_if_there(io, clean_file_path(clean, base, k, ".cleaned").text);
            if (error < 0) return error;
        }
    }
    return 0;
}
