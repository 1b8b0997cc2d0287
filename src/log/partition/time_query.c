/* time_query.c - see time_query.h.
 *
 * A query opens the log, loads the segments' largest timestamps, picks a segment, loads its
 * indexes, and scans it: briefly in the page cache, and then in a job. It picks the first segment
 * whose largest timestamp is at least the requested one. The search goes on in later segments if
 * that timestamp may be below the log start offset (KAFKA-21317), or in a batch without records, as
 * a restore writes for a gap. A segment without timestamps, as in magic 0, is passed over: Kafka
 * takes its file's time, and then finds nothing. */
#include "log/partition/time_query.h"

#include <errno.h>

#include "log/partition/index_search.h"
#include "log/partition/jobs.h"
#include "log/partition/lookup.h"
#include "log/partition/loss/damage.h"
#include "log/partition/segment_list.h"

/* The event loop itself searches so many times in one millisecond or iteration, and so far. */
#define CACHED_QUERIES_MAX 16U
#define CACHED_BYTES_MAX   (96U * 1024U)

struct query_work {
    struct log_query *query;
    int64_t timestamp_ms;  /* The query's, until a search for the largest one starts again. */
    struct log_file *file; /* Held. */
    struct memory_share memory;
    struct log_watch watch; /* While an index is being loaded. */
    uint32_t from_bytes;
    int64_t from_offset; /* The offset of the index entry with that position, or -1. */
    uint32_t end_bytes;
    struct scan_offsets offsets; /* Of the segment. */
    bool trusts_epochs;          /* The segment has SEGMENT_EPOCHS_AGREE. */
    int64_t expect_offset;       /* The offset of the time index entry to verify, or -1. */
    int64_t expect_ms;           /* That entry's timestamp. */
    int64_t start;               /* The log start offset. */
    int64_t max_timestamp_ms;    /* Of the segment, for LOG_MAX_TIMESTAMP. */
    int64_t kept_max_ms;         /* The same among the scanned records from `start` on. */
    int64_t searched_end;        /* The segments up to this offset have no match. */
    /* The next segment may have the match: a batch has a matching maximum timestamp but no such
     * record, or was restored empty and without a timestamp. */
    bool searches_on;
    bool partly_deleted; /* The segment begins below `start`. */
    bool watching;
    bool over_budget;
    bool cached;     /* The scan runs on the event loop. Only a match counts. */
    uint64_t budget; /* For decompression. The job moves to a compute thread for more. */
};

/* Whether the record that is sought may be in a hole that another copy can still fill. */
static bool query_follows_hole(const struct log_query *query, int result)
{
    const struct log *log = query->log;
    if ((result != LOG_OK && result != LOG_NOT_FOUND) || query->timestamp_ms < 0 ||
        !log_is_readable(log))
        return false;
    int64_t offset = result == LOG_OK ? query->offset : log->end;
    const struct log_loss *range = log_barrier_from(log, offset - 1);
    return range != NULL && range->place == LOG_LOSS_HOLE && range->start < offset;
}

static void query_done(struct log_query *query, int result)
{
    struct logs *logs = query->log->logs;
    struct query_work *work = query->work;
    if (work != NULL) {
        if (work->watching) log_watch_remove(&work->watch);
        if (work->file != NULL) log_file_release(work->file);
        mem_put(logs->mem, work, sizeof(*work));
        query->log->holds--;
    }
    if (query_follows_hole(query, result)) result = LOG_E_DAMAGED;
    query->work = NULL;
    query->result = result;
    if (result != LOG_OK) {
        query->offset = query->found_timestamp_ms = -1;
        query->leader_epoch = -1;
    }
    query->done(query);
}

/* ---- the scan -------------------------------------------------------------------------------- */

/* Whether the batch may have both deleted and other records. A compressed message of magic 0 or 1
 * does not state its first offset. */
static bool batch_has_start(const struct batch_header *header, int64_t start)
{
    return batch_last_offset(header) >= start &&
           (header->base_offset < start ||
            (header->magic < 2 && batch_codec(header) != CODEC_NONE));
}

/* The largest timestamp from the log start offset on, of a batch that has no `above_ms` there. */
static enum record_fault find_kept_max(struct query_work *work,
                                       struct compress_work *compress,
                                       struct view batch,
                                       int64_t above_ms)
{
    while (work->kept_max_ms + 1 < above_ms) {
        int64_t middle_ms = work->kept_max_ms + 1 + (above_ms - (work->kept_max_ms + 1)) / 2;
        struct record_spot spot = {-1, -1};
        enum record_fault fault =
            record_look_up_time(compress, batch, middle_ms, work->start, &spot);
        if (fault != RECORD_OK) return fault;
        if (spot.offset < 0)
            above_ms = middle_ms;
        else
            work->kept_max_ms = MIN(MAX(spot.timestamp_ms, middle_ms), above_ms - 1);
    }
    return RECORD_OK;
}

/* Whether the header shows that the batch has no match. Notes what it shows about the others. */
static bool skips_batch(struct query_work *work, const struct batch_header *header, int64_t wanted)
{
    bool is_deleted = batch_last_offset(header) < work->start;
    work->searches_on |= header->record_count == 0 && header->max_timestamp < -1;
    if (header->max_timestamp < wanted) {
        if (header->record_count != 0 && !is_deleted && !batch_has_start(header, work->start))
            work->kept_max_ms = MAX(work->kept_max_ms, header->max_timestamp);
        return true;
    }
    work->searches_on |= header->magic == 2 && header->record_count == 0 && header->producer_id < 0;
    return is_deleted;
}

static int query_search_batch(struct log_query *query,
                              struct scan *scan,
                              struct compress_work *compress)
{
    struct query_work *work = query->work;
    bool latest = work->timestamp_ms == LOG_MAX_TIMESTAMP;
    int64_t wanted = latest ? work->max_timestamp_ms : work->timestamp_ms;
    bool has_start = latest && work->partly_deleted && batch_has_start(&scan->header, work->start);
    if (skips_batch(work, &scan->header, wanted) && !has_start) return LOG_NOT_FOUND;
    struct batch_header header = scan->header;
    struct view batch = scan_batch(scan);
    if (batch.null) return scan->error == -ENOMEM ? LOG_E_MEMORY : (int)scan->error;
    if (!batch_crc_valid(&header, batch)) return LOG_E_DAMAGED;

    struct record_spot spot = {-1, -1};
    enum record_fault fault =
        latest && !has_start ? record_find_latest(compress, batch, &spot)
                             : record_look_up_time(compress, batch, wanted, work->start, &spot);
    if (fault == RECORD_OK && spot.offset < 0 && has_start)
        fault = find_kept_max(work, compress, batch, wanted);
    if (fault == RECORD_MEMORY) return LOG_E_MEMORY;
    if (fault != RECORD_OK) return LOG_E_DAMAGED;
    work->searches_on |=
        spot.offset < 0 && header.record_count > 0 && header.base_offset >= work->start;
    if (spot.offset < 0) return LOG_NOT_FOUND;
    query->offset = spot.offset;
    query->found_timestamp_ms = spot.timestamp_ms;
    query->leader_epoch = header.magic < 2 ? -1 : header.leader_epoch;
    return LOG_OK;
}

/* Whether this is the batch of the time index entry that was used, with another timestamp. */
static bool query_index_is_wrong(struct query_work *work, const struct batch_header *header)
{
    if (work->expect_offset < 0 || batch_last_offset(header) < work->expect_offset) return false;
    work->expect_offset = -1;
    return header->max_timestamp != work->expect_ms;
}

static int64_t query_run(struct io *io, void *argument)
{
    struct log_query *query = argument;
    struct query_work *work = query->work;
    struct scan scan;
    scan_begin(&scan, io, &work->memory.mem, SCAN_WINDOW_SEEK);
    scan.cached = work->cached;
    uint32_t end_bytes = work->end_bytes;
    if (work->cached) end_bytes = MIN(end_bytes, work->from_bytes + CACHED_BYTES_MAX);
    struct compress_work compress;
    compress_work_init(&compress, &work->memory.mem);
    compress_work_budget(&compress, work->budget);
    int64_t expect_offset = work->expect_offset;
    work->kept_max_ms = BATCH_NO_TIMESTAMP;
    scan_seek(&scan, work->file->file, work->from_bytes, end_bytes);
    struct scan_offsets offsets = work->offsets;
    offsets.indexed = work->from_offset;
    bool at_entry = work->from_offset >= 0;
    int result = LOG_NOT_FOUND;
    for (; result == LOG_NOT_FOUND; at_entry = false) {
        enum scan_result next = scan_next_verified(&scan, &offsets);
        if (next == SCAN_END) break;
        bool wrong_entry =
            at_entry && (next != SCAN_BATCH || scan.header.base_offset > work->from_offset);
        if (next == SCAN_FAILED) {
            result = scan_failure(&scan);
        } else if (wrong_entry ||
                   (next == SCAN_BATCH && query_index_is_wrong(work, &scan.header))) {
            if (work->cached) break;
            scan_seek(&scan, work->file->file, 0, end_bytes); /* Without the index. */
            offsets = work->offsets;
        } else {
            result =
                next == SCAN_BATCH ? query_search_batch(query, &scan, &compress) : LOG_E_DAMAGED;
        }
    }
    work->expect_offset = expect_offset;
    work->over_budget = compress.over_budget;
    compress_work_free(&compress);
    scan_end(&scan);
    return result;
}

/* The trip to another thread would take longer than this search. */
static bool query_finds_in_cache(struct log_query *query)
{
    struct query_work *work = query->work;
    struct logs *logs = query->log->logs;
    if (logs->cached_queries_ms != io_now_ms(logs->io)) logs->cached_queries = 0;
    logs->cached_queries_ms = io_now_ms(logs->io);
    if (logs->cached_queries == CACHED_QUERIES_MAX) return false;
    logs->cached_queries++;
    work->budget = COMPRESS_BUDGET_INLINE / CACHED_QUERIES_MAX;
    work->cached = true;
    bool found = query_run(logs->io, query) == LOG_OK && !work->over_budget;
    work->cached = false;
    return found;
}

static void query_scanned(struct log_query *query, int result)
{
    const struct query_work *work = query->work;
    if (result == LOG_E_DAMAGED || disk_is_unreadable(result))
        log_suspect(query->log, work->offsets.least);
    /* No CRC covers the epoch in the batch. */
    if (result == LOG_OK && work->trusts_epochs && query->leader_epoch != -1 &&
        log_epoch_at(query->log, query->offset) >= 0)
        query->leader_epoch = log_epoch_at(query->log, query->offset);
    query_done(query, result);
}

static void query_step(struct log_query *query);

/* After a segment without a match. If its largest timestamp was sought and is deleted, the query
 * becomes one for the largest timestamp that is left in the log. */
static bool query_continues(const struct log_query *query)
{
    struct query_work *work = query->work;
    if (!work->partly_deleted) return work->searches_on;
    if (work->timestamp_ms != LOG_MAX_TIMESTAMP) return true;
    int64_t largest_ms = work->kept_max_ms;
    for (uint32_t i = 0; i < query->log->segment_count; i++) {
        const struct segment *segment = query->log->segments[i];
        if (segment->base >= work->searched_end && segment->written_bytes > 0)
            largest_ms = MAX(largest_ms, segment->max_time.max_timestamp_ms);
    }
    if (largest_ms < 0) return false;
    work->timestamp_ms = largest_ms;
    work->searched_end = 0;
    return true;
}

static void query_ran(struct io_op *op)
{
    struct log_query *query = container_of(op, struct log_query, op);
    struct query_work *work = query->work;
    if (work->over_budget) {
        bool first = work->budget == COMPRESS_BUDGET_INLINE;
        work->budget = first ? COMPRESS_BUDGET_SHORT : COMPRESS_BUDGET_NONE;
        io_compute(query->log->logs->io, op, first ? IO_COMPUTE_SHORT : IO_COMPUTE_LONG, query_run,
                   query);
        return;
    }
    query->log->logs->in_flight--;
    if (op->result == LOG_NOT_FOUND && log_is_readable(query->log) && !query->log->logs->stopping &&
        query_continues(query)) {
        log_file_release(work->file);
        work->file = NULL;
        work->searches_on = false;
        query_step(query);
        return;
    }
    query_scanned(query, (int)op->result);
}

/* ---- choosing a segment and a position ------------------------------------------------------- */

static struct segment *query_segment(const struct log_query *query)
{
    const struct log *log = query->log;
    const struct query_work *work = query->work;
    struct segment *best = NULL;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        if (segment->written_bytes == 0 || segment->written_end <= log->start ||
            (work->searched_end > 0 && segment->written_end <= work->searched_end))
            continue;
        if (work->timestamp_ms == LOG_MAX_TIMESTAMP) {
            if (work->searched_end > 0 &&
                segment->max_time.max_timestamp_ms < work->max_timestamp_ms)
                continue; /* The skipped segments may have a record with a larger timestamp. */
            if (best == NULL ||
                segment->max_time.max_timestamp_ms > best->max_time.max_timestamp_ms)
                best = segment;
        } else if (segment->max_time.max_timestamp_ms >= work->timestamp_ms) {
            return segment;
        }
    }
    return best;
}

/* Set the position before which no record can match. Returns as index_search(). */
static int query_from(const struct log_query *query, struct segment *segment)
{
    struct query_work *work = query->work;
    int64_t offset = query->log->start;
    struct index_time time;
    const struct index *index;
    int result = index_search(segment, INDEX_BY_TIME, work->timestamp_ms, &index);
    if (result != LOG_OK) return result;
    work->expect_offset = work->from_offset = -1;
    work->from_bytes = 0;
    if (work->timestamp_ms == LOG_MAX_TIMESTAMP) {
        offset = MAX(offset, segment->max_time.max_offset);
    } else if (index_floor_time(index, work->timestamp_ms, &time) &&
               segment->base + time.relative >= offset) {
        offset = work->expect_offset = segment->base + time.relative;
        work->expect_ms = time.timestamp_ms;
    }
    struct index_offset entry;
    int64_t relative = MIN(offset - segment->base, (int64_t)INT32_MAX);
    result = index_search(segment, INDEX_BY_OFFSET, relative, &index);
    if (result != LOG_OK || relative < 0 || !index_floor_offset(index, (uint32_t)relative, &entry))
        return result;
    work->from_offset = segment->base + entry.relative;
    work->from_bytes = entry.at_bytes;
    return LOG_OK;
}

static void query_moved(struct log_watch *watch, struct log *log, int events)
{
    struct query_work *work = container_of(watch, struct query_work, watch);
    if ((events & LOG_EVENT_READY) == 0) return;
    log_watch_remove(watch);
    work->watching = false;
    query_step(work->query);
}

static void query_wait(struct query_work *work)
{
    work->watching = true;
    work->watch.moved = query_moved;
    log_watch_add(work->query->log, &work->watch);
}

static void query_step(struct log_query *query)
{
    struct log *log = query->log;
    struct query_work *work = query->work;
    int result = log_open(log);
    if (result == LOG_OK) result = log_times_load(log);
    struct segment *segment = NULL;
    if (result == LOG_OK) {
        segment = query_segment(query);
        if (segment == NULL) result = LOG_NOT_FOUND;
    }
    if (result == LOG_OK && !segment->offsets.loaded) {
        struct batch_search find = {.offset = log->start, .expect_last = -1};
        result = lookup_start(log, segment, &find);
    }
    if (result == LOG_OK) result = query_from(query, segment);
    if (result == LOG_OK) result = segment_file(segment, false);
    if (result == LOG_LATER) {
        query_wait(work);
        return;
    }
    if (result != LOG_OK) {
        query_done(query, result);
        return;
    }
    work->file = segment->file;
    log_file_hold(work->file);
    work->end_bytes = segment->written_bytes;
    /* Only its CRC shows that a batch which is passed over has no later timestamp. */
    work->offsets = (struct scan_offsets){segment->base, segment->written_end, -1, 0};
    work->trusts_epochs = segment->epochs == SEGMENT_EPOCHS_AGREE;
    work->start = log->start;
    /* A largest timestamp that is not written yet is not found either, but it is not deleted. */
    work->partly_deleted =
        segment->base < log->start && (work->timestamp_ms != LOG_MAX_TIMESTAMP ||
                                       segment->max_time.max_offset < segment->written_end);
    work->searched_end = segment->written_end;
    work->max_timestamp_ms = segment->max_time.max_timestamp_ms;
    memory_share(&work->memory, log->logs->mem, 0);
    if (query_finds_in_cache(query)) {
        query_scanned(query, LOG_OK);
        return;
    }
    work->budget = COMPRESS_BUDGET_INLINE;
    query->op.done = query_ran;
    log->logs->in_flight++;
    log_directory_job(log->directory, &query->op, query_run, query);
}

void log_query_start(struct log_query *query)
{
    struct log *log = query->log;
    struct query_work *work = mem_get(log->logs->mem, sizeof(*work));
    query->work = work;
    query->offset = query->found_timestamp_ms = -1;
    query->leader_epoch = -1;
    query->result = work == NULL ? LOG_E_MEMORY : LOG_LATER;
    list_init(&query->link);
    if (work != NULL) {
        work->query = query;
        work->timestamp_ms = query->timestamp_ms;
        log->holds++;
    }
    list_append(&log->queries, &query->link); /* `done` is never called from here. */
    log_notify(log, LOG_EVENT_READY);
}

void log_queries_turn(struct log *log)
{
    struct list todo;
    list_init(&todo);
    struct list *node;
    while ((node = list_pop(&log->queries)) != NULL)
        list_append(&todo, node);
    while ((node = list_pop(&todo)) != NULL) {
        struct log_query *query = container_of(node, struct log_query, link);
        if (query->work == NULL)
            query_done(query, LOG_E_MEMORY);
        else
            query_step(query);
    }
}

/* ---- timestamps of inactive segments --------------------------------------------------------- */

struct times_load {
    struct log_work work;
    struct index_loader *items;
    uint32_t count;
    uint32_t capacity;
};

/* Segments read in one job. Each holds an open file meanwhile. */
#define TIMES_PER_JOB 64u

static int times_read_first(struct index_loader *loader, struct scan *scan)
{
    scan_seek(scan, loader->file->file, 0, loader->bytes);
    enum scan_result result = scan_next(scan);
    loader->first_timestamp_ms = result == SCAN_BATCH ? scan->header.max_timestamp : -1;
    return result == SCAN_FAILED && !disk_is_unreadable(scan->error) ? (int)scan->error : 0;
}

static bool times_missing(const struct segment *segment)
{
    return !segment->times_known || !segment->first_known;
}

/* Job: verify each segment's indexes, and read its first and largest timestamp. */
static int64_t times_run(struct io *io, void *argument)
{
    struct times_load *load = argument;
    struct scan scan;
    scan_begin(&scan, io, &load->work.memory.mem, SCAN_WINDOW_LARGE);
    int error = 0;
    for (uint32_t i = 0; i < load->count && error == 0; i++) {
        error = index_loader_run(&load->items[i], &scan);
        if (error == 0) error = times_read_first(&load->items[i], &scan);
        index_loader_free(&load->items[i], &load->work.memory.mem);
    }
    scan_end(&scan);
    return error;
}

/* Retention asks this of every log, so a file that nothing else uses does not stay in the cache. */
static void times_free(struct log *log, struct times_load *load)
{
    struct mem *mem = log->logs->mem;
    for (uint32_t i = 0; i < load->count; i++) {
        struct log_file *file = load->items[i].file;
        if (file->segment != NULL && file->references == 2 && !file->dirty && !file->journaled)
            log_file_drop(file->segment);
        log_file_release(file);
    }
    mem_put(mem, load->items, load->capacity * sizeof(load->items[0]));
    mem_put(mem, load, sizeof(*load));
}

static int times_take(struct times_load *load, struct segment *segment)
{
    if (load->count == load->capacity || segment->swapping) return LOG_OK;
    int result = segment_file(segment, false);
    if (result != LOG_OK) return result;
    segment_loader_init(&load->items[load->count++], segment);
    log_file_hold(segment->file);
    return LOG_OK;
}

static void times_finish(struct log_work *work, int64_t result)
{
    struct times_load *load = container_of(work, struct times_load, work);
    struct log *log = work->log;
    log->times_error = (int)result;
    for (uint32_t i = 0; i < load->count && result == 0 && log_is_readable(log); i++) {
        uint32_t at = log_segment_floor(log, load->items[i].base);
        if (at == UINT32_MAX || log->segments[at]->base != load->items[i].base) continue;
        struct segment *segment = log->segments[at];
        if (!segment->times_known) segment->max_time = load->items[i].max_time;
        if (!segment->first_known) segment->first_timestamp_ms = load->items[i].first_timestamp_ms;
        segment->times_known = segment->first_known = true;
        log->recovery.index_errors += load->items[i].rebuilt;
        if (load->items[i].is_short || load->items[i].is_corrupt)
            log_suspect(log, load->items[i].base);
    }
    times_free(log, load);
    log_notify(log, LOG_EVENT_READY);
}

int log_times_load(struct log *log)
{
    struct mem *mem = log->logs->mem;
    uint32_t unknown = 0;
    for (uint32_t i = 0; i < log->segment_count; i++)
        unknown += times_missing(log->segments[i]);
    if (unknown == 0) return LOG_OK;
    if (!log_job_may_start(log, LOG_JOB_READ_TIMES)) return LOG_LATER;
    if (log->times_error != 0) {
        int error = log->times_error;
        log->times_error = 0;
        return error;
    }
    struct times_load *load = mem_get(mem, sizeof(*load));
    if (load == NULL) return LOG_E_MEMORY;
    unknown = MIN(unknown, TIMES_PER_JOB);
    load->capacity = unknown;
    load->items = mem_get(mem, unknown * sizeof(load->items[0]));
    if (load->items == NULL) {
        mem_put(mem, load, sizeof(*load));
        return LOG_E_MEMORY;
    }
    int result = LOG_OK;
    for (uint32_t i = 0; i < log->segment_count && result == LOG_OK; i++)
        if (times_missing(log->segments[i])) result = times_take(load, log->segments[i]);
    if (result == LOG_LATER && load->count > 0) result = LOG_OK; /* The next job takes the rest. */
    if (result != LOG_OK) {
        times_free(log, load);
        return result;
    }
    load->work.run = times_run;
    load->work.finish = times_finish;
    load->work.kind = LOG_JOB_READ_TIMES;
    log_work_add(log, &load->work);
    return LOG_LATER;
}
