/* load_holes.c - finds segments that are missing between others, even with their indexes.
 *
 * A segment that ends before the next one begins shows a hole. Finding its end takes two reads, so
 * not every segment is examined. The one before a hole seems to have too many offsets for its size.
 * Segments are therefore examined in that order, until a few have turned out to be complete.
 *
 * format/gap_evidence.h decides whether the gap is a loss. The scrubber finds the other holes.
 * Recovery rebuilds a segment's indexes, so it first checks whether they name missing records. */
#include "base/bytes.h"
#include "log/recovery/invalid_tail.h"
#include "log/recovery/load.h"

#define COMPLETE_MAX 4U
#define EXAMINED_MAX 64U

/* The position of the last indexed batch, or 0. Negative: -errno. */
static int64_t last_indexed_position(struct load *load, const struct segment *segment)
{
    struct io_file *file = NULL;
    uint8_t entry[INDEX_OFFSET_BYTES] = {0};
    const char *path = load_file_path(load, segment->base, LOAD_OFFSETS);
    int64_t result = io_disk_open(load->io, path, IO_OPEN_READ, &file);
    if (result < 0) return result;
    result = io_disk_size(load->io, file);
    if (result >= (int64_t)sizeof(entry))
        result = io_disk_read(load->io, file, entry, sizeof(entry),
                              (uint64_t)result / sizeof(entry) * sizeof(entry) - sizeof(entry));
    io_disk_close(load->io, file);
    uint32_t position = load_be32(entry + sizeof(uint32_t));
    if (result < 0) return result;
    return position < segment->size_bytes ? position : 0;
}

/* The offset after the last whole batch of a sealed segment. INT64_MAX: it has invalid bytes, which
 * its readers report. Negative: -errno. */
static int64_t segment_end(struct load *load, const struct segment *segment)
{
    struct io_file *file = NULL;
    if (segment->size_bytes == 0) return segment->base;
    int64_t position = last_indexed_position(load, segment);
    int error =
        position < 0 ? (int)position : load_open_file(load, segment->base, IO_OPEN_READ, &file);
    if (error < 0) return error;
    int64_t last = -1;
    enum scan_result result = SCAN_END;
    scan_seek(&load->scan, file, (uint64_t)position, segment->size_bytes);
    while ((result = scan_next(&load->scan)) == SCAN_BATCH)
        last = batch_last_offset(&load->scan.header);
    load_close_file(load, file);
    if (result == SCAN_FAILED) return load->scan.error;
    if (result == SCAN_PART && last < INT64_MAX) /* The file was cut short. */
        return MAX(last + 1, segment->base);
    return result == SCAN_END && last >= segment->base && last < INT64_MAX ? last + 1 : INT64_MAX;
}

/* A sealed segment, ordered by its offsets per byte and then by its index. */
struct suspect {
    uint64_t density;
    uint32_t index;
};

static bool is_below(struct suspect a, struct suspect b)
{
    return a.density != b.density ? a.density < b.density : a.index < b.index;
}

/* Replace `*suspect` by the next lower one. False: there is none. */
static bool next_suspect(const struct log *log, struct suspect *suspect)
{
    struct suspect above = *suspect;
    bool found = false;
    for (uint32_t i = 0; i + 1 < log->segment_count; i++) {
        const struct segment *segment = log->segments[i];
        int64_t next_base = log->segments[i + 1]->base;
        uint64_t offsets = MIN((uint64_t)(next_base - segment->base), (uint64_t)UINT32_MAX);
        struct suspect one = {(offsets << 31U) / MAX(segment->size_bytes, 1U), i};
        if (next_base <= MAX(log->local_start, log->checkpoint.cleaner) || !is_below(one, above) ||
            (found && is_below(one, *suspect)))
            continue;
        *suspect = one;
        found = true;
    }
    return found;
}

/* A read error is left to the segment's readers. */
int load_find_holes(struct load *load)
{
    const struct log *log = load->log;
    struct suspect suspect = {UINT64_MAX, UINT32_MAX};
    uint32_t complete = 0;
    if (!log_plan_seeks_holes(&load->seen, load->policy)) return 0;
    struct gap_evidence evidence = {.held = load->stored.held,
                                    .cleaned_end = log->checkpoint.cleaner};
    int64_t known_end = load->seen.watermark;
    if (load->seen.history == LOG_AFTER_CLEAN_SHUTDOWN && load->policy.compacted == LOG_FACT_NO)
        known_end = MAX(known_end, load->seen.recovery_point);
    for (uint32_t i = 0; i < EXAMINED_MAX && complete < COMPLETE_MAX; i++) {
        if (!next_suspect(log, &suspect)) break;
        int64_t end = segment_end(load, log->segments[suspect.index]);
        int64_t next_base = log->segments[suspect.index + 1]->base;
        if (io_is_shortage(end)) return (int)end;
        struct offset_span lost = gap_lost_offsets(&evidence, (struct offset_span){end, next_base});
        /* Compaction keeps a log's last batch, so a batch has reached `known_end`. */
        if (next_base == log->end && end < MIN(known_end, next_base))
            lost = (struct offset_span){end, next_base};
        if (end < 0 || lost.start == lost.end) {
            complete++;
            continue;
        }
        int error = load_suspect(
            load, (struct log_loss){.start = lost.start, .end = lost.end, .place = LOG_LOSS_HOLE});
        if (error < 0) return error;
    }
    return 0;
}

/* A file counts as empty if it is missing or unreadable, or a compaction has replaced it. */
static int read_index(struct load *load, int64_t base, enum load_file_kind kind, struct index *out)
{
    if ((load_base_at(load, base)->kinds & (int)kind) == 0) return 0;
    int error =
        index_load(load->io, load->mem, load_file_path(load, base, kind), LOAD_INDEX_MAX, out);
    return io_is_shortage(error) ? error : 0;
}

static int read_index_ends(struct load *load, int64_t base, struct index_ends *out)
{
    struct index offsets = index_new(INDEX_OFFSET_BYTES);
    struct index times = index_new(INDEX_TIME_BYTES);
    int error = read_index(load, base, LOAD_OFFSETS, &offsets);
    if (error == 0) error = read_index(load, base, LOAD_TIMES, &times);
    *out = index_ends_of(&offsets, &times);
    index_unload(load->mem, &offsets);
    index_unload(load->mem, &times);
    return error;
}

int load_check_segment_end(struct load *load, const struct segment *segment, int64_t next_base)
{
    struct offset_span gap = {load->seen.end, next_base};
    if (gap.start >= gap.end || load->policy.kind != LOG_KIND_REPLICA ||
        log_plan_orphan(&load->seen, load->policy, gap.start, true) == LOG_ORPHAN_HARMLESS)
        return 0;
    struct gap_evidence evidence = {load->stored.held, load->seen.cleaner,
                                    load->policy.compacted == LOG_FACT_YES};
    if (gap_lost_offsets(&evidence, gap).end > 0) return 0; /* It is healed as a hole. */
    struct index_ends ends;
    int error = read_index_ends(load, segment->base, &ends);
    int64_t last = segment->base +
                   index_ends_beyond(ends, segment->size_bytes, segment->max_time.max_timestamp_ms);
    if (error < 0 || last < MAX(gap.start, load->seen.checkpoint_start) || last >= gap.end)
        return error;
    if (load->shortened.end == 0) load->shortened.start = gap.start;
    load->shortened.end = gap.end;
    load->seen.lacks_segments = true;
    load_note_lacking(load, gap);
    return 0;
}

/* 1: it is empty, or has only a part of its first batch; 0: neither; or -errno. */
static int is_unwritten(struct load *load, const struct segment *segment)
{
    struct io_file *file = NULL;
    if (segment->size_bytes == 0) return 1;
    int result = load_open_file(load, segment->base, IO_OPEN_READ, &file);
    if (result < 0) return result;
    scan_seek(&load->scan, file, 0, segment->size_bytes);
    result = invalid_tail_is_incomplete(&load->scan, segment->base);
    if (result > 0) {
        scan_seek(&load->scan, file, 0, segment->size_bytes);
        int found = invalid_tail_has_records(&load->scan);
        result = found < 0 ? found : !found;
    }
    load_close_file(load, file);
    return disk_is_unreadable(result) ? 0 : result;
}

int load_stop_at_unwritten_gap(struct load *load, uint32_t at)
{
    const struct log *log = load->log;
    struct log_evidence *seen = &load->seen;
    int64_t known_end = MAX(MAX(log_plan_flushed_end(seen), seen->watermark),
                            MAX(seen->checkpoint_start, seen->cleaner));
    struct offset_span gap = {seen->end, log->segments[at + 1]->base};
    struct gap_evidence evidence = {.held = load->stored.held};
    if (seen->history < LOG_AFTER_CRASH || seen->after_other_server || gap.start >= gap.end ||
        gap.start < known_end || seen->lacks_segments || gap_lost_offsets(&evidence, gap).end > 0 ||
        (load_base_at(load, gap.end)->kinds & LOAD_OFFSETS) != 0)
        return 0;
    for (uint32_t i = at + 1; i < log->segment_count; i++) {
        int result = is_unwritten(load, log->segments[i]);
        if (result <= 0) return result;
    }
    seen->stop = (struct log_obstacle){.kind = LOG_OBSTACLE_INVALID,
                                       .segment = log->segments[at]->base,
                                       .at_bytes = log->segments[at]->size_bytes,
                                       .start = seen->end,
                                       .end = INT64_MAX,
                                       .tail = INVALID_TAIL_INCOMPLETE};
    return 0;
}
