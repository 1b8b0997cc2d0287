/* read.c - maps an offset to a range of a segment file.
 *
 * The search starts at the nearest hint or offset index entry, and scans batch headers in the page
 * cache from there. Appends and reads leave hints, so sequential reads and those at the tail need
 * no I/O. If an index or a page is not in memory, a job reads it (lookup.h) and the caller
 * retries. No search enters a damaged range, and no read reaches beyond the start of one.
 *
 * log_read_checked() also has the batches of its range checked (read_check.h). */
#include "log/partition/read.h"

#include <errno.h>

#include "log/log_checked_read.h"
#include "log/log_remote.h"
#include "log/partition/file_slots.h"
#include "log/partition/index_search.h"
#include "log/partition/lookup.h"
#include "log/partition/loss/damage.h"
#include "log/partition/read_check.h"
#include "log/partition/segment_list.h"
#include "log/segment/index_cache.h"

/* A walk needs only batch headers, normally within one index interval. */
#define READ_WINDOW_BYTES 2048u

/* For all headers of a range: copying this much costs about as much as the system call. */
#define READ_WALK_WINDOW_BYTES 8192u

void log_range_release(struct log_range *range)
{
    if (range->hold != NULL) {
        const struct segment *segment = range->hold->segment;
        if (UNLIKELY(range->suspect) && segment != NULL) {
            trust_forget(&range->hold->trust);
            log_suspect(segment->log, segment->base);
        }
        if (--range->hold->ranges == 0) range->hold->logs->files->in_ranges--;
        log_file_release(range->hold);
    }
    *range = (struct log_range){0};
}

/* Where to start scanning for `offset`: the best hint or index entry. last_offset is -1 for a
 * hint. */
static struct log_hint read_floor(const struct log *log, struct segment *segment, int64_t offset)
{
    struct log_hint best = {.segment = segment, .offset = segment->base, .last_offset = -1};
    struct index_offset entry;
    int64_t relative = MIN(offset - segment->base, (int64_t)INT32_MAX);
    if (relative >= 0 && segment->offsets.loaded &&
        index_floor_offset(&segment->offsets, (uint32_t)relative, &entry))
        best = (struct log_hint){.segment = segment,
                                 .offset = segment->base + entry.relative,
                                 .at_bytes = entry.at_bytes,
                                 .last_offset = segment->base + entry.relative};
    for (uint32_t i = 0; i < log_hint_count(log); i++) {
        const struct log_hint *hint = &log->hints[i];
        if (hint->segment == segment && hint->offset <= offset && hint->at_bytes >= best.at_bytes) {
            best = *hint;
            best.last_offset = -1;
        }
    }
    if (log->losses == NULL) return best;
    struct log_stretch intact = log_stretch_of(segment, offset);
    if (intact.at_bytes <= best.at_bytes) return best;
    return (struct log_hint){.segment = segment,
                             .offset = intact.offset,
                             .at_bytes = intact.at_bytes,
                             .last_offset = -1};
}

/* The same by position: the last known batch start at or before `at_bytes`. */
static struct log_hint read_floor_position(const struct log *log,
                                           struct segment *segment,
                                           uint32_t at_bytes)
{
    struct log_hint best = {.segment = segment, .last_offset = -1};
    struct index_offset entry;
    if (segment->offsets.loaded && index_floor_position(&segment->offsets, at_bytes, &entry)) {
        best.at_bytes = entry.at_bytes;
        best.last_offset = segment->base + entry.relative;
    }
    for (uint32_t i = 0; i < log_hint_count(log); i++) {
        const struct log_hint *hint = &log->hints[i];
        if (hint->segment != segment || hint->at_bytes > at_bytes) continue;
        if (hint->at_bytes < best.at_bytes) continue;
        best = *hint;
        best.last_offset = -1;
    }
    return best;
}

/* Advance `from`, which is the best start in memory, to a better entry of the index file. */
static int read_refine(struct segment *segment,
                       const struct batch_search *find,
                       struct log_hint *from)
{
    if (segment->offsets.pages == 0) return LOG_OK;
    if (find->by_position ? find->position - from->at_bytes <= READ_WINDOW_BYTES
                          : from->offset >= find->offset)
        return LOG_OK;
    enum index_key key = find->by_position ? INDEX_BY_POSITION : INDEX_BY_OFFSET;
    int64_t value = find->by_position ? find->position : find->offset - segment->base;
    const struct index *index;
    int result = index_search(segment, key, value, &index);
    uint32_t rank = result == LOG_OK ? index_rank(index, key, value) : 0;
    if (rank == 0) return result;
    struct index_offset entry = index_get_offset(index, rank - 1);
    if (entry.at_bytes > from->at_bytes)
        *from = (struct log_hint){.at_bytes = entry.at_bytes,
                                  .last_offset = segment->base + entry.relative};
    return LOG_OK;
}

static bool is_damage(int result)
{
    return result == LOG_E_DAMAGED || disk_is_unreadable(result);
}

static uint32_t trusted_end_of(const struct segment *segment, uint32_t at_bytes)
{
    const struct log_file *file = segment->file;
    return trust_around(&file->trust, at_bytes, io_now_ms(file->logs->io)).to_bytes;
}

static bool is_trusted(const struct segment *segment, uint32_t at_bytes, uint32_t size_bytes)
{
    return trusted_end_of(segment, at_bytes) - at_bytes >= size_bytes;
}

/* Scan in the page cache. If a page is missing, start a lookup and return LOG_LATER. */
static int read_walk_from(struct segment *segment,
                          const struct log_hint *from,
                          struct batch_search *find)
{
    struct log *log = segment->log;
    struct scan scan;
    /* One read brings a batch whose CRC is wanted, and the header after it. */
    uint32_t window_bytes =
        find->verify ? MIN(from->batch_bytes + BATCH_HEADER_BYTES, SCAN_WINDOW_LARGE) : 0;
    scan_begin(&scan, log->logs->io, log->logs->mem, MAX(window_bytes, READ_WINDOW_BYTES));
    scan_seek(&scan, segment->file->file, from->at_bytes, log_stretch_end(segment, from->at_bytes));
    scan.cached = true;
    find->least = from->batch_bytes > 0 ? from->base_offset : segment->base;
    find->end = segment->written_end;
    find->expect_last = from->last_offset;
    int result = batch_search_run(&scan, find);
    bool is_evicted =
        result == LOG_LATER && is_trusted(segment, (uint32_t)scan.window_at, scan.capacity);
    if (is_evicted || is_damage(result)) trust_forget(&segment->file->trust);
    scan_end(&scan);
    if (result < 0 || result == LOG_E_DAMAGED)
        log_warn(log->logs, result < 0 ? result : -EBADMSG, "read a record batch from",
                 segment_path(segment).text);
    if (result != LOG_LATER) return result;
    find->at_bytes = from->at_bytes;
    find->expect_last = -1;
    return lookup_start(log, segment, find);
}

/* The start of a walk at a batch that has been found. */
static struct log_hint read_start_at(const struct batch_search *found)
{
    return (struct log_hint){.at_bytes = found->at_bytes,
                             .batch_bytes = found->batch_bytes,
                             .base_offset = found->base_offset,
                             .last_offset = -1};
}

/* As read_walk_from(), but from the hint or index entry before `from`. */
static int read_walk_from_previous(struct segment *segment,
                                   const struct log_hint *from,
                                   struct batch_search *find)
{
    struct log_hint before = {.last_offset = -1};
    int result = LOG_OK;
    if (from->at_bytes > 0) {
        struct batch_search previous = {.by_position = true, .position = from->at_bytes - 1};
        before = read_floor_position(segment->log, segment, previous.position);
        result = read_refine(segment, &previous, &before);
    }
    if (result == LOG_OK) result = read_walk_from(segment, &before, find);
    if (result == LOG_NOT_FOUND) return LOG_E_DAMAGED; /* A damaged range lies in between. */
    return result == BATCH_SEARCH_UNCONFIRMED ? BATCH_SEARCH_BAD_INDEX : result;
}

/* The index entry `from` and the batches disagree. A walk from the previous entry shows which is
 * damaged. LOG_OK: the batches are intact, and `*batch` is the one at the entry's position.
 * BATCH_SEARCH_BAD_INDEX: the walk has not reached it. Otherwise as read_walk_from(). */
static int read_examine_entry(struct segment *segment,
                              const struct log_hint *from,
                              struct batch_search *batch)
{
    if (from->at_bytes == 0) return BATCH_SEARCH_BAD_INDEX;
    struct log_hint before = read_floor_position(segment->log, segment, from->at_bytes - 1);
    *batch = (struct batch_search){.by_position = true, .position = from->at_bytes};
    int result = read_walk_from(segment, &before, batch);
    /* LOG_NOT_FOUND: a damaged range lies between the two entries. */
    if (result == LOG_NOT_FOUND || result == BATCH_SEARCH_UNCONFIRMED)
        return BATCH_SEARCH_BAD_INDEX;
    struct batch_search next = {.by_position = true,
                                .position = batch->at_bytes + batch->batch_bytes};
    if (result != LOG_OK || batch->at_bytes != from->at_bytes ||
        batch->last_offset >= from->last_offset || next.position >= segment->written_bytes)
        return result;
    /* The entry may cover several batches, of which the second is damaged. */
    before = read_start_at(batch);
    result = read_walk_from(segment, &before, &next);
    return result == LOG_NOT_FOUND ? LOG_E_DAMAGED : result;
}

/* As read_walk_from(), but it gets around a wrong index entry. A rebuilt index ends at a damaged
 * batch, so a good one must be kept. */
static int read_walk_cached(struct segment *segment,
                            const struct log_hint *from,
                            struct batch_search *find)
{
    struct log *log = segment->log;
    int result = read_walk_from(segment, from, find);
    if (result == BATCH_SEARCH_UNCONFIRMED) result = read_walk_from_previous(segment, from, find);
    if (result != BATCH_SEARCH_BAD_INDEX) return result;
    struct batch_search batch;
    result = read_examine_entry(segment, from, &batch);
    if (result != LOG_OK && result != BATCH_SEARCH_BAD_INDEX) return result;
    if (!segment->sealed) { /* The entries in memory are better than those of the file. */
        struct log_hint known = find->by_position
                                    ? read_floor_position(log, segment, find->position)
                                    : read_floor(log, segment, find->offset);
        /* Between the gaps of a compacted log, a wrong base offset would not have been noticed. */
        bool entry_is_wrong =
            result == LOG_OK && (batch.at_bytes != from->at_bytes || !log->config.cleanup_compact);
        if (entry_is_wrong && known.at_bytes >= from->at_bytes)
            known = read_floor_position(log, segment, from->at_bytes - 1);
        if (known.at_bytes < from->at_bytes) {
            result = read_walk_from(segment, &known, find);
            if (result != BATCH_SEARCH_BAD_INDEX && result != BATCH_SEARCH_UNCONFIRMED)
                return result;
        }
        log_warn(log->logs, -EBADMSG, "read a record batch from", segment_path(segment).text);
        return LOG_E_DAMAGED;
    }
    index_cache_evict(log->logs, segment);
    segment->index_bad = true;
    find->expect_last = -1;
    return lookup_start(log, segment, find);
}

/* Answer the search from a hint, if one describes the batch of that offset. Returns it, or NULL. */
static struct log_hint *read_hinted(struct log *log,
                                    struct segment *segment,
                                    struct batch_search *find)
{
    for (uint32_t i = 0; i < log_hint_count(log); i++) {
        struct log_hint *hint = &log->hints[i];
        if (hint->segment != segment || hint->batch_bytes == 0) continue;
        if (find->offset < hint->offset || find->offset > hint->last_offset) continue;
        if (hint->at_bytes >= segment->written_bytes) continue;
        find->at_bytes = hint->at_bytes;
        find->batch_bytes = hint->batch_bytes;
        find->base_offset = hint->base_offset;
        find->last_offset = hint->last_offset;
        return hint;
    }
    return NULL;
}

static void read_remember(struct log *log, struct segment *segment, const struct batch_search *find)
{
    int64_t offset = find->base_offset;
    if (!find->by_position) offset = MIN(offset, find->offset);
    struct log_hint hint = {segment,           offset,           find->at_bytes, find->batch_bytes,
                            find->base_offset, find->last_offset};
    log_hint_add(log, &hint);
}

/* Find the first written batch whose last offset is at least find->offset. LOG_NOT_FOUND if the
 * segment ends below it. The file must be open. */
static int read_find_offset(struct log *log, struct segment *segment, struct batch_search *find)
{
    if (read_hinted(log, segment, find) != NULL) return LOG_OK;
    struct log_hint from = read_floor(log, segment, find->offset);
    find->at_bytes = from.at_bytes; /* For a lookup that needs no index. */
    find->expect_last = -1;
    if (!segment->offsets.loaded && from.offset != find->offset)
        return lookup_start(log, segment, find);
    int result = read_refine(segment, find, &from);
    if (result == LOG_OK) result = read_walk_cached(segment, &from, find);
    if (result == LOG_OK) read_remember(log, segment, find);
    return result;
}

/* The first batch of a read, verified. The file may have been damaged since a hint was made.
 * `is_checked`: read_check() follows, and checks the CRC unless the batch is trusted. */
static int read_find_first(struct log *log,
                           struct segment *segment,
                           struct batch_search *find,
                           uint32_t max_bytes,
                           bool is_checked)
{
    struct log_hint *hinted = read_hinted(log, segment, find);
    if (hinted != NULL && segment == log_active(log) &&
        segment->written_bytes - find->at_bytes <= SCAN_UNVERIFIED_BYTES_MAX)
        return LOG_OK;
    int result = hinted != NULL ? LOG_OK : read_find_offset(log, segment, find);
    if (result != LOG_OK) return result;
    struct log_hint hint = read_start_at(find);
    bool is_copied = MAX(max_bytes, find->batch_bytes) <= SCAN_UNVERIFIED_BYTES_MAX;
    struct batch_search found = {
        .by_position = true, .position = find->at_bytes, .offset = find->offset};
    if (hinted == NULL)
        found.verify = !is_checked || is_trusted(segment, find->at_bytes, find->batch_bytes);
    else if (!is_checked && !is_copied)
        found.verify = !is_trusted(segment, find->at_bytes, find->batch_bytes);
    result = read_walk_from(segment, &hint, &found);
    if (result != LOG_OK) return result;
    return found.batch_bytes == find->batch_bytes && found.last_offset == find->last_offset
               ? LOG_OK
               : LOG_E_DAMAGED;
}

/* Where the bytes below `offset_end` end in this segment, and the offset that follows them. */
struct read_limit {
    uint32_t at_bytes;
    int64_t offset_next;
};

/* False: the batch with `offset_end` must be searched. */
static bool read_end_is_known(struct segment *segment, int64_t offset_end, struct read_limit *limit)
{
    struct log *log = segment->log;
    *limit = (struct read_limit){segment->written_bytes, segment->written_end};
    const struct log_loss *barrier =
        log->losses == NULL ? NULL : log_barrier_from(log, offset_end - 1);
    if (barrier != NULL && barrier->start == offset_end && barrier->state != LOG_LOSS_SUSPECTED &&
        barrier->segment == segment->base) {
        *limit = (struct read_limit){barrier->at_bytes, offset_end};
        return true;
    }
    if (offset_end >= segment->written_end) return true;
    limit->offset_next = offset_end;
    if (offset_end == segment->flushed_end) {
        limit->at_bytes = segment->flushed_bytes;
        return true;
    }
    struct batch_search find = {.offset = offset_end};
    if (read_hinted(log, segment, &find) == NULL) return false;
    limit->at_bytes = find.at_bytes;
    return true;
}

static int read_end(struct log *log,
                    struct segment *segment,
                    int64_t offset_end,
                    struct read_limit *limit)
{
    if (read_end_is_known(segment, offset_end, limit)) return LOG_OK;
    struct batch_search find = {.offset = offset_end};
    int result = read_find_offset(log, segment, &find);
    if (result == LOG_OK) limit->at_bytes = find.at_bytes;
    return result == LOG_NOT_FOUND ? LOG_OK : result;
}

/* Check the batches that the read may return, and lower the limit to those that are intact. */
static int read_check_batches(struct segment *segment,
                              const struct batch_search *first,
                              uint32_t max_bytes,
                              struct read_limit *limit,
                              struct log_checked_read *checked)
{
    if (max_bytes < first->batch_bytes || limit->at_bytes <= first->at_bytes) return LOG_OK;
    struct read_check check = {
        .from_bytes = first->at_bytes,
        .base_offset = first->base_offset,
        .to_bytes = first->at_bytes + MIN(max_bytes, limit->at_bytes - first->at_bytes),
        .end_bytes = limit->at_bytes,
        .starts_no_job = checked->starts_no_job,
    };
    int result = read_check(segment, &check);
    checked->checked_bytes += check.checked_bytes;
    if (result == LOG_LATER) checked->awaited_bytes = check.to_bytes - check.from_bytes;
    if (is_damage(result)) {
        log_warn(segment->log->logs, result < 0 ? result : -EBADMSG, "read a record batch from",
                 segment_path(segment).text);
        log_suspect(segment->log, segment->base);
    }
    if (result == LOG_LATER || check.intact_bytes == first->at_bytes) return result;
    if (check.intact_bytes < check.to_bytes)
        *limit = (struct read_limit){check.intact_bytes, check.offset_end};
    return LOG_OK;
}

/* Lower the limit so that [first, limit) has at most max_bytes and ends between two batches. */
static int read_cut(struct log *log,
                    struct segment *segment,
                    const struct batch_search *first,
                    uint32_t max_bytes,
                    struct read_limit *limit)
{
    uint32_t from_bytes = first->at_bytes;
    uint64_t cut = (uint64_t)from_bytes + max_bytes;
    if (cut >= limit->at_bytes) return LOG_OK;
    struct batch_search find = {.by_position = true, .position = (uint32_t)cut, .expect_last = -1};
    if (max_bytes < first->batch_bytes) {
        *limit = (struct read_limit){from_bytes, first->base_offset};
        return LOG_OK;
    }
    if (!segment->offsets.loaded) return lookup_start(log, segment, &find);
    struct log_hint from = read_floor_position(log, segment, (uint32_t)cut);
    if (from.at_bytes <= from_bytes) from = read_start_at(first);
    int result = read_refine(segment, &find, &from);
    if (result != LOG_OK) return result;
    result = read_walk_cached(segment, &from, &find);
    if (result != LOG_OK) return result == LOG_NOT_FOUND ? LOG_E_DAMAGED : result;
    *limit = (struct read_limit){find.at_bytes, find.base_offset};
    read_remember(log, segment, &find);
    return LOG_OK;
}

/* The batches that answer a read. */
struct read_plan {
    struct batch_search first;
    struct read_limit limit; /* Of the range, */
    struct read_limit end;   /* and of what is available. */
};

/* Search through the hints, the index and the batch headers. `checked` may be NULL. */
static int plan_by_headers(struct segment *segment,
                           const struct log_read *in,
                           struct read_plan *plan,
                           struct log_checked_read *checked)
{
    struct log *log = segment->log;
    struct batch_search *first = &plan->first;
    *first = (struct batch_search){.offset = in->offset};
    int result = read_find_first(log, segment, first, in->max_bytes, checked != NULL);
    if (result != LOG_OK || first->base_offset >= in->offset_end) return result;
    uint32_t max_bytes = in->min_one ? MAX(in->max_bytes, first->batch_bytes) : in->max_bytes;
    /* If a later batch is corrupt, return one batch at a time until the reader reaches it. */
    bool may_pass_alone = first->last_offset < in->offset_end;
    struct read_limit alone = {first->at_bytes +
                                   (first->batch_bytes <= max_bytes ? first->batch_bytes : 0),
                               first->last_offset + 1};
    result = read_end(log, segment, in->offset_end, &plan->end);
    if (result != LOG_OK && !(is_damage(result) && may_pass_alone)) return result;
    plan->limit = result == LOG_OK ? plan->end : alone;
    if (result != LOG_OK) log_suspect(log, segment->base);

    result = checked == NULL ? LOG_OK
                             : read_check_batches(segment, first, max_bytes, &plan->limit, checked);
    if (result != LOG_OK) return result;
    result = read_cut(log, segment, first, max_bytes, &plan->limit);
    if (!is_damage(result) || !may_pass_alone) return result;
    log_suspect(log, segment->base);
    plan->limit = alone;
    return LOG_OK;
}

/* The hint whose batch begins with this offset or has it, or NULL. */
static const struct log_hint *read_exact_hint(const struct segment *segment, int64_t offset)
{
    const struct log *log = segment->log;
    for (uint32_t i = 0; i < log_hint_count(log); i++) {
        const struct log_hint *hint = &log->hints[i];
        if (hint->segment != segment || hint->at_bytes >= segment->written_bytes) continue;
        if (hint->batch_bytes == 0 ? offset == hint->offset
                                   : offset >= hint->base_offset && offset <= hint->last_offset)
            return hint;
    }
    return NULL;
}

/* `bytes` begin with the first batch, and end with one header's size beyond the read's limit. Set
 * the plan's limit. False unless these are intact batches of one leader epoch without a gap. */
static bool cut_copy(const struct segment *segment,
                     struct view bytes,
                     struct read_plan *plan,
                     uint32_t trusted_bytes)
{
    struct batch_search *first = &plan->first;
    struct log_range_epochs epochs =
        read_check_epochs(segment, first->base_offset, segment->written_end);
    uint32_t at_bytes = 0;
    int64_t next = first->base_offset;
    for (;;) {
        struct batch_header header;
        struct view rest = view_of(bytes.data + at_bytes, bytes.size - at_bytes);
        if (batch_header_load(rest, &header) != RECORD_OK || header.magic < 2 ||
            header.base_offset != next || header.last_offset_delta < 0)
            return false;
        if (batch_size(&header) > rest.size - BATCH_HEADER_BYTES) break;
        next = batch_last_offset(&header) + 1;
        if ((epochs.first_end != 0 && next > epochs.first_end) ||
            !scan_epoch_fits(&header, &epochs) ||
            (at_bytes >= trusted_bytes && !batch_crc_valid(&header, rest)))
            return false;
        if (at_bytes == 0) {
            first->batch_bytes = batch_size(&header);
            first->last_offset = next - 1;
        }
        at_bytes += batch_size(&header);
    }
    plan->limit = (struct read_limit){first->at_bytes + at_bytes, next};
    return at_bytes > 0 && next <= segment->written_end;
}

/* A small sequential read takes one system call: its bytes are copied, and cut in memory. False:
 * plan_by_headers() must answer it, and report whatever is wrong. */
static bool plan_by_copy(struct segment *segment,
                         const struct log_read *in,
                         struct read_plan *plan,
                         struct log_checked_read *checked)
{
    struct log *log = segment->log;
    if (in->max_bytes > LOG_COPY_BYTES_MAX || log->config.cleanup_compact) return false;
    const struct log_hint *hint = read_exact_hint(segment, in->offset);
    if (hint == NULL || hint->batch_bytes > in->max_bytes) return false;
    uint32_t at_bytes = hint->at_bytes;
    uint32_t size_bytes = in->max_bytes + BATCH_HEADER_BYTES;
    plan->first = (struct batch_search){.at_bytes = at_bytes,
                                        .base_offset = hint->batch_bytes == 0 ? hint->offset
                                                                              : hint->base_offset};
    if (at_bytes + size_bytes > log_stretch_end(segment, at_bytes) ||
        !read_end_is_known(segment, in->offset_end, &plan->end) ||
        at_bytes + size_bytes > plan->end.at_bytes)
        return false;

    struct buf *copy = buf_new(log->logs->mem, size_bytes);
    if (copy == NULL) return false;
    uint32_t trusted_end = trusted_end_of(segment, at_bytes);
    int64_t got =
        io_disk_read_cached(log->logs->io, segment->file->file, copy->data, size_bytes, at_bytes);
    if (got != size_bytes ||
        !cut_copy(segment, view_of(copy->data, size_bytes), plan, trusted_end - at_bytes)) {
        if (got != size_bytes && trusted_end >= at_bytes + size_bytes)
            trust_forget(&segment->file->trust);
        buf_release(copy);
        return false;
    }
    struct read_limit limit = plan->limit;
    if (trusted_end < limit.at_bytes) {
        read_check_note(segment->file,
                        (struct trust_range){trusted_end, limit.at_bytes, limit.offset_next, 0});
        checked->checked_bytes += limit.at_bytes - trusted_end;
    }
    /* The batches are trusted now, so this only keeps a job ahead of a cold reader. */
    struct read_check ahead = {.from_bytes = at_bytes,
                               .base_offset = plan->first.base_offset,
                               .to_bytes = limit.at_bytes,
                               .end_bytes = plan->end.at_bytes};
    (void)!read_check(segment, &ahead);
    log_hint_add(log, &(struct log_hint){segment, limit.offset_next, limit.at_bytes, 0, 0, -1});
    checked->copy = copy;
    return true;
}

/* Answer the read from one segment. LOG_NOT_FOUND: try the next segment. */
static int read_segment(struct log *log,
                        struct segment *segment,
                        const struct log_read *in,
                        struct log_range *out,
                        struct log_checked_read *checked)
{
    struct read_plan plan;
    const struct batch_search *first = &plan.first;
    bool held = segment->file != NULL && segment->file->ranges > 0;
    if (!in->min_one && !held && !log_files_admit_range(log->logs)) return LOG_OK; /* Empty. */
    int result = segment_file(segment, false);
    if (result != LOG_OK) return result;
    /* If no producer waits for syncs, only a seek gains: the kernel would read far beyond it. */
    bool is_limited =
        log->logs->options.ack == LOG_ACK_SYNC || read_exact_hint(segment, in->offset) == NULL;
    io_device_limit_reads(log->logs->io, is_limited ? log->directory->device : NULL,
                          segment->file->file);
    if (checked == NULL || !checked->may_copy || !plan_by_copy(segment, in, &plan, checked))
        result = plan_by_headers(segment, in, &plan, checked);
    /* Empty: the batch is above the limit. */
    if (result != LOG_OK || first->base_offset >= in->offset_end) return result;

    out->offset_first = first->base_offset;
    out->first_batch_bytes = first->batch_bytes;
    out->available_bytes = plan.end.at_bytes - MIN(first->at_bytes, plan.end.at_bytes);
    out->continues = plan.end.offset_next < in->offset_end;
    if (plan.limit.at_bytes <= first->at_bytes) {
        out->batch_too_big = first->batch_bytes;
        return LOG_OK;
    }
    log_file_hold(segment->file);
    if (segment->file->ranges++ == 0) log->logs->files->in_ranges++;
    out->hold = segment->file;
    out->file = segment->file->file;
    out->at_bytes = first->at_bytes;
    out->size_bytes = plan.limit.at_bytes - first->at_bytes;
    out->offset_next = plan.limit.offset_next;
    out->epochs = read_check_epochs(segment, first->last_offset, plan.limit.offset_next);
    return LOG_OK;
}

static int read_segments(struct log *log,
                         const struct log_read *in,
                         struct log_range *out,
                         struct log_checked_read *checked);

static int read_log(struct log *log,
                    const struct log_read *in,
                    struct log_range *out,
                    struct log_checked_read *checked)
{
    *out = (struct log_range){.offset_first = in->offset, .offset_next = in->offset};
    int usable = log_open(log);
    if (usable != LOG_OK) return usable;
    if (in->offset < log->start || in->offset > log->end) return LOG_E_OUT_OF_RANGE;
    if (in->offset < log->local_start) return LOG_E_REMOTE;
    return read_segments(log, in, out, checked);
}

int log_read(struct log *log, const struct log_read *in, struct log_range *out)
{
    return read_log(log, in, out, NULL);
}

int log_read_checked(struct log *log,
                     const struct log_read *in,
                     struct log_range *out,
                     struct log_checked_read *checked)
{
    *checked = (struct log_checked_read){.may_copy = checked->may_copy,
                                         .starts_no_job = checked->starts_no_job};
    return read_log(log, in, out, checked);
}

int log_read_header(struct log *log, int64_t offset, struct batch_header *out)
{
    struct log_read read = {.offset = offset, .offset_end = INT64_MAX, .min_one = true};
    struct log_range range;
    int result = log_read(log, &read, &range);
    if (result != LOG_OK) return result;
    if (range.size_bytes == 0) return LOG_NOT_FOUND;
    struct scan scan;
    scan_begin(&scan, log->logs->io, log->logs->mem, READ_WINDOW_BYTES);
    scan_seek(&scan, range.file, range.at_bytes, (uint64_t)range.at_bytes + range.size_bytes);
    scan.cached = true;
    enum scan_result found = scan_next(&scan);
    *out = scan.header;
    if (found != SCAN_BATCH) result = found == SCAN_FAILED ? scan_failure(&scan) : LOG_E_DAMAGED;
    scan_end(&scan);
    if (result == LOG_LATER) { /* log_read() has used a hint, and the page is not cached. */
        uint32_t at_bytes = (uint32_t)range.at_bytes;
        struct batch_search find = {
            .by_position = true, .position = at_bytes, .at_bytes = at_bytes, .expect_last = -1};
        result =
            lookup_start(log, log->segments[log_segment_floor(log, range.offset_first)], &find);
    }
    log_range_release(&range);
    return result;
}

int log_range_walk(struct log *log,
                   const struct log_range *range,
                   log_batch_visit *visit,
                   void *context)
{
    assert(range->size_bytes > 0);
    struct scan_offsets offsets = {range->offset_first, range->offset_next, -1, INT64_MAX};
    struct batch_search rest = {.by_position = true,
                                .position = (uint32_t)range->at_bytes + range->size_bytes - 1,
                                .expect_last = -1};
    struct scan scan;
    enum scan_result found;
    scan_begin(&scan, log->logs->io, log->logs->mem, READ_WALK_WINDOW_BYTES);
    scan_seek(&scan, range->file, range->at_bytes, range->at_bytes + range->size_bytes);
    scan.cached = true;
    do {
        rest.at_bytes = (uint32_t)scan.at;
        found = scan_next_verified(&scan, &offsets);
        if (found != SCAN_BATCH || batch_size(&scan.header) != BATCH_HEADER_BYTES) continue;
        struct view batch = scan_batch(&scan);
        if (batch.null)
            found = SCAN_FAILED;
        else if (!batch_crc_valid(&scan.header, batch))
            found = SCAN_BAD;
    } while (found == SCAN_BATCH && visit(context, &scan.header));
    int result = found == SCAN_FAILED ? scan_failure(&scan) : LOG_E_DAMAGED;
    scan_end(&scan);
    if (found == SCAN_BATCH || found == SCAN_END) return LOG_OK;
    if (result != LOG_LATER) return result;
    return lookup_start(log, log->segments[log_segment_floor(log, range->offset_first)], &rest);
}

/* The read has passed over offsets. Returns whether they are now suspected. */
static bool suspect_gap(struct log *log, int64_t start, int64_t end)
{
    if (start >= end || log->kind != LOG_KIND_REPLICA || !log->configured) return false;
    /* The gap ends in the segment that was read. A check decides about its part in that one. */
    int64_t base = log->segments[log_segment_floor(log, end)]->base;
    struct gap_evidence evidence = log_gap_evidence(log);
    if (start > base && gap_was_filled(&evidence, (struct offset_span){start, end}) &&
        !log_has_damage(log, start, end))
        log_suspect(log, start);
    struct offset_span lost = gap_lost_offsets(&evidence, (struct offset_span){start, base});
    return lost.start < lost.end && !log_has_damage(log, lost.start, lost.end) &&
           log_loss_add(log, &(struct log_loss){
                                 .start = lost.start, .end = lost.end, .place = LOG_LOSS_HOLE});
}

static int read_segments(struct log *log,
                         const struct log_read *in,
                         struct log_range *out,
                         struct log_checked_read *checked)
{
    *out = (struct log_range){.offset_first = in->offset, .offset_next = in->offset};
    struct log_read read = *in;
    read.offset_end = MIN(in->offset_end, log->written);
    if (in->offset >= read.offset_end) return LOG_OK;
    uint32_t at = log_segment_floor(log, in->offset);
    if (at == UINT32_MAX) return LOG_E_OUT_OF_RANGE;
    const struct log_loss *barrier = log->losses == NULL ? NULL : log_barrier_from(log, in->offset);
    if (barrier != NULL && barrier->start <= in->offset) return LOG_E_DAMAGED;
    bool barred = barrier != NULL && barrier->start < read.offset_end;
    if (barred) read.offset_end = barrier->start;
    for (; at < log->segment_count; at++) {
        struct segment *segment = log->segments[at];
        if (segment->base >= read.offset_end) break;
        if (segment->written_bytes == 0) continue;
        int result = read_segment(log, segment, &read, out, checked);
        if (is_damage(result) || result == -ENOENT) log_suspect(log, segment->base);
        if (result == LOG_OK && UNLIKELY(out->offset_first > in->offset) &&
            suspect_gap(log, MAX(in->offset, log->local_start), out->offset_first) &&
            log->has_copies) {
            log_range_release(out);
            return LOG_E_DAMAGED;
        }
        if (result == LOG_OK && barred && out->first_batch_bytes > 0) out->continues = true;
        if (result != LOG_NOT_FOUND) return result;
    }
    return barred ? LOG_E_DAMAGED : LOG_OK; /* Only a gap lies before the damaged range. */
}

int log_read_segments(struct log *log, const struct log_read *in, struct log_range *out)
{
    return read_segments(log, in, out, NULL);
}

bool log_segment_age(const struct log *log, uint32_t index, int64_t *base, int64_t *modified_ms)
{
    if (index >= log->segment_count) return false;
    *base = log->segments[index]->base;
    *modified_ms = log->segments[index]->modified_wall_ms;
    return true;
}
