/* batch_walk.c - see batch_walk.h. */
#include "log/format/batch_walk.h"

#include "base/bytes.h"
#include "log/format/disk.h"

enum verdict { INTACT, INVALID, UNDECIDED };

/* What follows a batch. */
struct successor {
    enum { SUCCESSOR_KNOWN, SUCCESSOR_INVALID, SUCCESSOR_UNKNOWN } kind;
    int64_t first;      /* Its first offset, or that after the segment. */
    uint32_t end_bytes; /* 0: the segment ends. */
    enum scan_result result;
};

static bool is_about_bytes(const struct scan *scan, enum scan_result result)
{
    return result != SCAN_FAILED || disk_is_unreadable(scan->error);
}

static inline enum scan_result read_at(struct batch_walk *walk, uint64_t at_bytes, bool crc)
{
    if (walk->scan->at != at_bytes || walk->scan->end != walk->size_bytes)
        scan_seek(walk->scan, walk->scan->file, at_bytes, walk->size_bytes);
    walk->scan->crc = crc;
    enum scan_result result = scan_next(walk->scan);
    walk->damage.unreadable |= result == SCAN_FAILED;
    return result;
}

/* Whether the batch just read is in the last segment, and one flipped bit explains its gap. */
static bool may_be_displaced(const struct batch_walk *walk)
{
    return walk->end == INT64_MAX &&
           __builtin_popcountll((uint64_t)(walk->scan->header.base_offset ^ walk->next)) == 1;
}

/* Of the batch just read, to which the scan returns. False: scan->error. */
static bool read_successor(struct batch_walk *walk, struct successor *out)
{
    struct scan *scan = walk->scan;
    struct batch_header batch = scan->header;
    uint64_t batch_end = scan->at;
    /* Only an intact batch can confirm a gap that passes over the flushed offset. */
    bool crc = walk->state == BATCH_WALK_READING && !walk->headers_only &&
               walk->next < walk->flushed_end && walk->flushed_end <= batch_last_offset(&batch) &&
               may_be_displaced(walk);
    enum scan_result result = read_at(walk, batch_end, crc);
    if (!is_about_bytes(scan, result)) return false;
    *out = (struct successor){result == SCAN_FAILED ? SUCCESSOR_UNKNOWN : SUCCESSOR_INVALID, 0, 0,
                              result};
    if (result == SCAN_BATCH)
        *out = (struct successor){SUCCESSOR_KNOWN, batch_walk_first(&scan->header),
                                  (uint32_t)scan->at, result};
    if (result == SCAN_END)
        *out = (struct successor){walk->end == INT64_MAX ? SUCCESSOR_UNKNOWN : SUCCESSOR_KNOWN,
                                  walk->end, 0, result};
    scan->header = batch;
    scan->at = batch_end;
    return true;
}

static bool fits(const struct batch_walk *walk, const struct batch_header *header)
{
    int64_t first = batch_walk_first(header);
    int64_t last = batch_last_offset(header);
    return first >= walk->next && last >= first && last < walk->end &&
           last - walk->base <= INT32_MAX;
}

/* This confirms the base offset of the batch just read, even against `flushed_end`: after
 * DeleteRecords, Kafka's recovery point can lie inside a gap or a batch. */
static bool ends_at_high_watermark(const struct batch_walk *walk)
{
    return batch_last_offset(&walk->scan->header) == walk->high_watermark - 1;
}

/* No successor confirms the base offset of a log's last batch. Whether the gap before that batch is
 * a flipped bit. `next` is what follows the batch. */
static bool is_displaced(const struct batch_walk *walk, enum scan_result next)
{
    const struct batch_header *header = &walk->scan->header;
    /* The flip may have moved it to the offsets of a committed batch that is now invalid bytes. */
    bool may_hide_loss = next == SCAN_BAD && walk->no_gap_recorded;
    if (!may_be_displaced(walk) || (ends_at_high_watermark(walk) && !may_hide_loss)) return false;
    if (next == SCAN_END) return walk->flushed_end - walk->next - 1 == header->last_offset_delta;
    if (walk->headers_only || batch_last_offset(header) < walk->flushed_end) return false;
    /* A torn write may follow a real gap, but the flushed offset does not lie inside one. */
    return next == SCAN_BAD || (next == SCAN_PART && walk->next < walk->flushed_end);
}

/* Whether the bytes after the batch just read begin with the next offset, even if they are no valid
 * batch. The low 31 bits identify an offset within a segment. */
static bool is_continued(struct scan *scan)
{
    uint64_t next = (uint64_t)batch_last_offset(&scan->header) + 1;
    if (scan->end - scan->at < BATCH_HEADER_BYTES) return false;
    struct view offset = scan_peek(scan, sizeof(next));
    return !offset.null && ((load_be64(offset.data) ^ next) & INT32_MAX) == 0;
}

static bool is_gap_refuted(struct batch_walk *walk, enum scan_result next)
{
    return walk->dense || is_displaced(walk, next) ||
           (!walk->headers_only && scan_refutes_gap(walk->scan, walk->next, walk->end));
}

/* Judge the base offset of the batch just read by what follows it. */
static enum verdict confirm_offset(struct batch_walk *walk)
{
    const struct batch_header *header = &walk->scan->header;
    bool searching = walk->state == BATCH_WALK_SEARCHING;
    struct successor next;
    if (!read_successor(walk, &next)) return UNDECIDED;
    if (searching && next.result != SCAN_FAILED && is_continued(walk->scan)) return INTACT;
    if (!searching && is_gap_refuted(walk, next.result)) return INVALID;
    /* Damage after it hides whether its base offset is right. */
    if (next.kind != SUCCESSOR_KNOWN && !walk->sparse && walk->end != INT64_MAX) return INVALID;
    /* A record's value may be a batch too, but other bytes follow that. */
    if (next.kind != SUCCESSOR_KNOWN)
        return searching && next.kind == SUCCESSOR_INVALID ? INVALID : INTACT;
    int64_t end = batch_last_offset(header) + 1;
    if (next.first < end) {
        /* One of the two has a wrong base offset. Only a log without gaps shows which. */
        if (next.first - walk->next != end - header->base_offset)
            walk->distrusted_bytes = next.end_bytes;
        return INVALID;
    }
    /* A successor beyond the segment's end confirms nothing. */
    if (!searching && !walk->sparse && next.first > walk->end) return INVALID;
    if (!searching || walk->sparse || next.first == end || walk->doubted) return INTACT;
    walk->doubted = true;
    return INVALID;
}

/* Whether the damaged header leads to the position and the offset of the batch just read, even if
 * one of its bits has flipped. */
static bool follows_damaged_batch(const struct batch_walk *walk, uint32_t at_bytes)
{
    uint32_t distance = at_bytes - walk->damage.at_bytes;
    int64_t count = walk->scan->header.base_offset - walk->next;
    int flips = __builtin_popcount((distance - BATCH_AT_LEADER_EPOCH) ^ walk->claimed.length);
    if (distance < BATCH_HEADER_BYTES || count == 0) return false;
    if (count == walk->claimed.offset_count) return flips <= 1;
    return !walk->sparse && count == walk->claimed.record_count && flips == 0;
}

/* A batch that continues the offsets is confirmed by that. Any other needs its successor. */
static inline enum verdict examine(struct batch_walk *walk, uint32_t at_bytes)
{
    const struct batch_header *header = &walk->scan->header;
    bool searching = walk->state == BATCH_WALK_SEARCHING;
    enum scan_result result = read_at(walk, at_bytes, searching || !walk->headers_only);
    if (!is_about_bytes(walk->scan, result)) return UNDECIDED;
    if (result != SCAN_BATCH || !fits(walk, header)) return INVALID;
    if (header->magic < 2 || (!searching && header->base_offset == walk->next)) return INTACT;
    return searching && follows_damaged_batch(walk, at_bytes) ? INTACT : confirm_offset(walk);
}

static enum batch_walk_step end_search(struct batch_walk *walk, uint32_t at_bytes, int64_t offset)
{
    walk->damage.end = MAX(offset, walk->damage.start);
    walk->damage.end_bytes = walk->at_bytes = at_bytes;
    if (at_bytes != walk->batch_end_bytes) walk->damage.batch = (struct log_corrupt_batch){0};
    walk->next = walk->damage.end;
    walk->state = BATCH_WALK_READING;
    return BATCH_WALK_DAMAGE;
}

/* False: scan->error. */
static bool read_claims(struct batch_walk *walk)
{
    struct scan *scan = walk->scan;
    memset(&walk->claimed, 0, sizeof(walk->claimed));
    if (walk->size_bytes - walk->damage.at_bytes < BATCH_HEADER_BYTES) return true;
    scan_seek(scan, scan->file, walk->damage.at_bytes, walk->size_bytes);
    struct view header = scan_peek(scan, BATCH_HEADER_BYTES);
    if (header.null) return disk_is_unreadable(scan->error);
    walk->claimed.length = load_be32(header.data + BATCH_AT_LENGTH);
    walk->claimed.offset_count = (int64_t)load_be32(header.data + BATCH_AT_LAST_OFFSET_DELTA) + 1;
    walk->claimed.record_count = load_be32(header.data + BATCH_AT_RECORD_COUNT);
    return true;
}

/* Most damage leaves the length of a batch as it was, which saves the search. */
static enum batch_walk_step begin_search(struct batch_walk *walk)
{
    struct scan *scan = walk->scan;
    walk->damage.start = walk->next;
    walk->damage.at_bytes = walk->at_bytes++;
    walk->state = BATCH_WALK_SEARCHING;
    walk->doubted = false;
    if (!read_claims(walk)) return BATCH_WALK_FAILED;
    enum scan_result result = read_at(walk, walk->damage.at_bytes, false);
    if (!is_about_bytes(scan, result)) return BATCH_WALK_FAILED;
    uint32_t after = (uint32_t)scan->at;
    walk->batch_end_bytes = 0;
    if (result == SCAN_BATCH && scan->header.magic >= 2 && fits(walk, &scan->header)) {
        walk->damage.batch = (struct log_corrupt_batch){
            scan->header.base_offset, batch_last_offset(&scan->header) + 1, scan->header.crc};
        walk->batch_end_bytes = after;
    }
    if (result != SCAN_BATCH || after < walk->distrusted_bytes) return BATCH_WALK_SEARCH;
    bool any_offset = walk->sparse || scan->header.magic < 2;
    int64_t count = (int64_t)scan->header.last_offset_delta + 1;
    if (!any_offset) { /* The damaged batch's count confirms the next one, whatever follows that. */
        result = read_at(walk, after, true);
        if (!is_about_bytes(scan, result)) return BATCH_WALK_FAILED;
        int64_t first = batch_walk_first(&scan->header);
        return result == SCAN_BATCH && fits(walk, &scan->header) && first - walk->next == count
                   ? end_search(walk, after, first)
                   : BATCH_WALK_SEARCH;
    }
    enum verdict verdict = examine(walk, after);
    if (verdict == UNDECIDED) return BATCH_WALK_FAILED;
    walk->doubted = false;
    return verdict == INTACT ? end_search(walk, after, batch_walk_first(&scan->header))
                             : BATCH_WALK_SEARCH;
}

static bool may_begin_batch(const struct batch_walk *walk, const uint8_t *bytes, uint32_t at_bytes)
{
    uint64_t relative = load_be64(bytes + BATCH_AT_BASE_OFFSET) - (uint64_t)walk->next;
    return bytes[BATCH_AT_MAGIC] == 2 && relative <= INT32_MAX &&
           load_be32(bytes + BATCH_AT_LENGTH) <= walk->size_bytes - at_bytes;
}

/* Examine the next candidate that begins in the current page. */
static enum batch_walk_step search(struct batch_walk *walk)
{
    struct scan *scan = walk->scan;
    uint32_t from = walk->at_bytes = MAX(walk->at_bytes, walk->distrusted_bytes);
    if (walk->size_bytes - from < BATCH_HEADER_BYTES)
        return end_search(walk, walk->size_bytes, walk->end);
    uint32_t page_end = from - from % IO_DIRECT_BYTES + IO_DIRECT_BYTES;
    uint32_t to = MIN(page_end, walk->size_bytes - BATCH_MAGIC_BYTES);
    scan_seek(scan, scan->file, from, walk->size_bytes);
    struct view bytes = scan_peek(scan, to - from + BATCH_MAGIC_BYTES);
    if (bytes.null && disk_is_unreadable(scan->error) && to - from > BATCH_MAGIC_BYTES)
        bytes = scan_peek(scan, to - from); /* Only the next page may be unreadable. */
    if (bytes.null && !disk_is_unreadable(scan->error)) return BATCH_WALK_FAILED;
    walk->damage.unreadable |= bytes.null;
    walk->at_bytes = to;
    for (uint32_t i = 0; i + BATCH_MAGIC_BYTES < bytes.size; i++) {
        if (!may_begin_batch(walk, bytes.data + i, from + i)) continue;
        enum verdict verdict = examine(walk, from + i);
        if (verdict == UNDECIDED) return BATCH_WALK_FAILED;
        if (verdict == INTACT) return end_search(walk, from + i, scan->header.base_offset);
        walk->at_bytes = from + i + 1;
        break;
    }
    return BATCH_WALK_SEARCH;
}

/* Whether a gap precedes the batch just read, and no known offset limits that gap. */
static inline bool follows_unbounded_gap(const struct batch_walk *walk)
{
    const struct batch_header *header = &walk->scan->header;
    return header->base_offset != walk->next && header->magic >= 2 && !walk->headers_only &&
           walk->end == INT64_MAX && batch_last_offset(header) >= walk->flushed_end;
}

/* No intact batch follows the one just read. Whether its gap hides that a batch ends at `end`. */
static bool hides_batch_end(const struct batch_walk *walk, int64_t end)
{
    const struct batch_header *header = &walk->scan->header;
    if (end <= walk->next || end > batch_last_offset(header)) return false;
    return walk->scan->at < walk->size_bytes ||
           (may_be_displaced(walk) && end - walk->next - 1 == header->last_offset_delta);
}

/* Whether the batch just read, or the one after it, ends at the high watermark. A search does not
 * find that one if zeros follow it. The scan returns to the batch just read. */
static enum verdict confirm_by_high_watermark(struct batch_walk *walk)
{
    if (ends_at_high_watermark(walk)) return INTACT;
    struct scan *scan = walk->scan;
    struct batch_header batch = scan->header;
    uint64_t batch_end = scan->at;
    enum scan_result result = read_at(walk, batch_end, true);
    if (!is_about_bytes(scan, result)) return UNDECIDED;
    bool confirmed = result == SCAN_BATCH && ends_at_high_watermark(walk) &&
                     scan->header.base_offset > batch_last_offset(&batch);
    scan->header = batch;
    scan->at = batch_end;
    return confirmed ? INTACT : INVALID;
}

/* An unbounded gap is damage if the next intact batch, however far away, leaves no room for it.
 * Without such a batch, the checkpoints decide. The scan returns to the batch just read. */
static enum verdict confirm_unbounded_gap(struct batch_walk *walk)
{
    struct scan *scan = walk->scan;
    struct batch_header batch = scan->header;
    uint32_t batch_end = (uint32_t)scan->at;
    struct batch_walk ahead = {.scan = scan,
                               .base = walk->base,
                               .end = walk->end,
                               .sparse = true,
                               .size_bytes = walk->size_bytes,
                               .at_bytes = batch_end,
                               .next = walk->next + batch.last_offset_delta + 1,
                               .state = BATCH_WALK_SEARCHING};
    while (ahead.state == BATCH_WALK_SEARCHING)
        if (search(&ahead) == BATCH_WALK_FAILED) return UNDECIDED;
    scan->header = batch;
    scan->at = batch_end;
    if (ahead.next == INT64_MAX &&
        (hides_batch_end(walk, walk->flushed_end) || hides_batch_end(walk, walk->committed_end)))
        return confirm_by_high_watermark(walk);
    return ahead.next > batch_last_offset(&batch) ? INTACT : INVALID;
}

enum batch_walk_step batch_walk_next(struct batch_walk *walk)
{
    assert(walk->at_bytes <= walk->size_bytes);
    if (walk->state == BATCH_WALK_SEARCHING) return search(walk);
    if (walk->at_bytes == walk->size_bytes) return BATCH_WALK_END;
    walk->damage.unreadable = false;
    enum verdict verdict = examine(walk, walk->at_bytes);
    if (verdict == INTACT && follows_unbounded_gap(walk)) verdict = confirm_unbounded_gap(walk);
    if (verdict == UNDECIDED) return BATCH_WALK_FAILED;
    if (verdict == INVALID) return begin_search(walk);
    walk->at_bytes = (uint32_t)walk->scan->at;
    walk->next = batch_last_offset(&walk->scan->header) + 1;
    return BATCH_WALK_BATCH;
}
