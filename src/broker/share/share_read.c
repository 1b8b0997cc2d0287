/* share_read.c - offers the log's batches to a share window. Each is checked first; the
 * batches with acquired records are sent from the file. Remote batches come verified, in memory. */
#include "broker/fetch_records.h"
#include "broker/replica/replica_request.h"
#include "broker/share/share_inside.h"
#include "log/format/disk.h"
#include "log/format/scan.h"
#include "log/log_checked_read.h"
#include "log/log_remote.h"

#define HEADER_WINDOW_BYTES 4096u
#define WARM_BYTES          (256u * 1024u)
#define SPAN_OFFSETS 4096 /* A read_committed fetch starts no batch further from its first. */
#define BATCHES_MAX  10000u

/* ---- the disk -------------------------------------------------------------------------------- */

struct disk_read {
    struct io_op op;
    struct iovec iov;
    struct log_range range;
    struct share_partition *partition;
    void (*done)(struct share_partition *p, struct view bytes);
};

static void disk_read_done(struct io_op *op)
{
    struct disk_read *read = container_of(op, struct disk_read, op);
    struct share_partition *p = read->partition;
    uint32_t size = read->range.size_bytes;
    log_range_release(&read->range);
    if (p->state != SHARE_PARTITION_DROPPED)
        read->done(p, op->result == size ? view_of(read + 1, size) : VIEW_NULL);
    mem_put(p->node->mem, read, sizeof(*read) + size);
    share_partition_schedule(p);
    share_partition_unref(p);
}

bool share_read_range(struct share_partition *p,
                      struct log_range *range,
                      void (*done)(struct share_partition *p, struct view bytes))
{
    struct disk_read *read = mem_take(p->node->mem, sizeof(*read) + range->size_bytes);
    if (read == NULL) {
        log_range_release(range);
        return false;
    }
    *read = (struct disk_read){
        .op.done = disk_read_done, .range = *range, .partition = p, .done = done};
    read->iov = (struct iovec){read + 1, range->size_bytes};
    *range = (struct log_range){0};
    p->references++;
    io_read(p->node->io, &read->op, read->range.file, &read->iov, 1, read->range.at_bytes);
    return true;
}

static void warmed(struct share_partition *p, struct view bytes)
{
    p->reading = false;
    for (uint32_t left = bytes.null ? p->fetcher_count : 0; left > 0 && p->fetcher_count > 0;
         left--) {
        struct share_item *item = container_of(p->fetchers.next, struct share_item, link);
        item->out.error_code = KAFKA_KAFKA_STORAGE_ERROR;
        share_visit_try(item->visit, true);
    }
}

/* ---- acquiring ------------------------------------------------------------------------------- */

/* The log and the offsets to read; NULL: nothing can be acquired now. */
static struct log *plan(struct share_partition *p, struct log_read *read)
{
    bool idle = !p->reading && p->check != SHARE_CHECK_BLOCKING;
    struct log *log = p->state == SHARE_PARTITION_ACTIVE && idle ? share_partition_log(p) : NULL;
    if (log == NULL || !share_window_follow_log_start(&p->window, log_start(log))) return NULL;
    int64_t end = p->cache->read_committed ? log_last_stable(log) : log_high_watermark(log);
    read->offset = share_window_next(&p->window);
    read->offset_end = MIN(end, log_end_written(log));
    return read->offset < read->offset_end ? log : NULL;
}

int64_t share_read_available(struct share_partition *p, int64_t wanted)
{
    struct log_read read = {.max_bytes = INT32_MAX, .min_one = true};
    struct log_range range;
    struct log *log = plan(p, &read);
    if (log == NULL) return 0;
    if (wanted <= 1 || log_read(log, &read, &range) != LOG_OK) return wanted;
    int64_t bytes = range.offset_next < read.offset_end ? wanted : range.size_bytes;
    log_range_release(&range);
    return bytes;
}

struct pass {
    struct share_partition *partition;
    struct share_acquisition acquisition;
    struct log_range range;
    struct tier_range remote;
    struct log_aborted *aborted; /* Owned. */
    uint32_t aborted_count;
    int64_t offset, offset_end;    /* Batches that start in between are still to be offered. */
    uint64_t from_bytes, to_bytes; /* The part of the file, or of `remote`, to send. */
};

static int find_aborted(struct pass *pass)
{
    struct replica *replica = pass->partition->wait.replica;
    uint32_t count = 0;
    pass->offset_end =
        MIN(pass->range.offset_next, MAX(pass->offset, pass->range.offset_first) + SPAN_OFFSETS);
    struct log_read read = {.offset = pass->offset, .offset_end = pass->offset_end};
    int result = tier_read_aborted(replica, &read, &pass->remote, NULL, 0, &count);
    if (result != LOG_OK || count == 0) return result;
    pass->aborted = mem_take(pass->partition->node->mem, count * sizeof(*pass->aborted));
    if (pass->aborted == NULL) return LOG_E_MEMORY;
    pass->aborted_count = count;
    return tier_read_aborted(replica, &read, &pass->remote, pass->aborted, count, &count);
}

/* A marker ends its producer's aborted transaction. It is delivered, and acknowledged as a gap. */
static bool is_aborted(struct pass *pass, const struct batch_header *batch)
{
    if (batch->magic < 2 || !(batch->attributes & BATCH_TRANSACTIONAL)) return false;
    for (uint32_t i = 0; i < pass->aborted_count; i++) {
        struct log_aborted *aborted = &pass->aborted[i];
        if (aborted->producer_id != batch->producer_id ||
            aborted->offset_first > batch->base_offset)
            continue;
        if (!(batch->attributes & BATCH_CONTROL)) return true;
        aborted->offset_first = INT64_MAX;
    }
    return false;
}

/* The base offset is not covered by a checksum; false if it cannot be right. */
static bool offer(struct pass *pass, const struct batch_header *batch, uint64_t end_bytes)
{
    int64_t before = pass->acquisition.records, last = batch_last_offset(batch);
    /* An old compressed message set has only its last offset. */
    int64_t first = batch->magic < 2 ? pass->offset : batch->base_offset;
    if (last < pass->offset || last < first || last >= pass->range.offset_next) return false;
    pass->offset = last + 1;
    if (first >= pass->offset_end) return true;
    share_window_acquire(&pass->partition->window, &pass->acquisition,
                         is_aborted(pass, batch) ? last + 1 : first, last);
    if (pass->acquisition.records == before) return true;
    if (before == 0) pass->from_bytes = end_bytes - batch_size(batch);
    pass->to_bytes = end_bytes;
    return true;
}

/* A scan checks no CRC in a very large batch. Returns as log_read_checked(). */
static int check_large_batch(const struct pass *pass, const struct batch_header *batch)
{
    struct log_read read = {MAX(batch->base_offset, pass->offset), pass->range.offset_next,
                            .min_one = true};
    struct log_range range;
    int result = log_read_checked(pass->partition->wait.replica->log, &read, &range,
                                  &(struct log_checked_read){0});
    log_range_release(&range);
    return result;
}

static int offer_all(struct pass *pass)
{
    struct share_partition *p = pass->partition;
    struct scan scan;
    int result = LOG_OK;
    scan_begin(&scan, p->node->io, p->node->mem, HEADER_WINDOW_BYTES);
    scan_seek(&scan, pass->range.file, pass->range.at_bytes,
              pass->range.at_bytes + pass->range.size_bytes);
    scan.cached = true;
    /* A share consumer rejects a batch with a wrong CRC, and its records are never delivered. */
    struct scan_offsets offsets = {pass->range.offset_first, pass->range.offset_next, -1, 0};
    for (uint32_t i = 0; i < BATCHES_MAX && result == LOG_OK && !pass->acquisition.stopped &&
                         pass->offset < pass->offset_end;
         i++) {
        enum scan_result found = scan_next_verified(&scan, &offsets);
        if (found == SCAN_END) break;
        if (found == SCAN_BATCH && batch_size(&scan.header) > SCAN_VERIFY_BYTES_MAX)
            result = check_large_batch(pass, &scan.header);
        if (result != LOG_OK) break;
        if (found == SCAN_FAILED)
            result = scan_failure(&scan);
        else if (found == SCAN_BATCH && !scan_epoch_fits(&scan.header, &pass->range.epochs))
            result = -EBADMSG; /* Always retriable. */
        else if (found != SCAN_BATCH || !offer(pass, &scan.header, scan.at))
            result = LOG_E_DAMAGED;
        slice_spend(p->node->shard, 1);
    }
    pass->range.suspect = result == LOG_E_DAMAGED || disk_is_unreadable(result);
    if (scan.error == -EAGAIN && result == LOG_LATER && pass->acquisition.records == 0) {
        pass->range.at_bytes = scan.window_at + scan.window_bytes; /* The first missing byte. */
        pass->range.size_bytes = (uint32_t)MIN(scan.end - pass->range.at_bytes, WARM_BYTES);
        p->reading = share_read_range(p, &pass->range, warmed);
        if (!p->reading) result = LOG_E_MEMORY;
    }
    scan_end(&scan);
    return result;
}

static int offer_remote(struct pass *pass)
{
    struct batch_scan scan = batch_scan_of(pass->remote.data.bytes);
    struct batch_header header;
    struct view batch;
    for (uint32_t i = 0; i < BATCHES_MAX && !pass->acquisition.stopped &&
                         pass->offset < pass->offset_end && batch_next(&scan, &header, &batch);
         i++) {
        if (!offer(pass, &header, scan.at)) return LOG_E_DAMAGED;
        slice_spend(pass->partition->node->shard, 1);
    }
    return LOG_OK;
}

static int run_pass(struct pass *pass, struct log_read *read)
{
    struct replica *replica = pass->partition->wait.replica;
    /* All remote batches that are read get verified, so ask for no more than can be acquired. */
    if (tier_read_is_remote(replica, read->offset))
        read->offset_end = MIN(MIN(read->offset_end, log_local_start(replica->log)),
                               read->offset + MAX(pass->acquisition.records_max, 1));
    int result = tier_read_records(replica, read, &pass->range, &pass->remote);
    if (result != LOG_OK) return result;
    if (pass->range.size_bytes == 0) {
        if (read->min_one && pass->range.batch_too_big == 0) /* Compaction has removed the rest. */
            share_window_acquire(&pass->partition->window, &pass->acquisition, read->offset_end,
                                 read->offset_end - 1);
        return LOG_OK;
    }
    if (pass->partition->cache->read_committed) result = find_aborted(pass);
    if (result != LOG_OK) return result;
    return pass->remote.data.buf != NULL ? offer_remote(pass) : offer_all(pass);
}

static struct view acquired_batches(struct pass *pass, struct request *request)
{
    struct tier_bytes remote = pass->remote.data;
    if (remote.buf == NULL) return fetch_records(request, &pass->range);
    struct view bytes = view_of(remote.bytes.data + pass->range.at_bytes, pass->range.size_bytes);
    return fetch_records_in_memory(request, buf_hold(remote.buf), bytes);
}

void share_read_acquire(struct share_item *item)
{
    struct share_work *work = item->visit->work;
    struct request *request = item->visit->request;
    struct share_partition *p = item->partition;
    struct log_read read = {.max_bytes = (uint32_t)(work->max_bytes - work->bytes),
                            .min_one = work->records == 0};
    if (plan(p, &read) == NULL) return;
    struct pass pass = {.partition = p, .offset = read.offset, .offset_end = read.offset_end};
    pass.acquisition = (struct share_acquisition){
        .arena = &request->arena,
        .member = work->member,
        .now_ms = io_now_ms(p->node->io),
        .records_max = work->in->max_records - work->records,
        .exact = work->in->share_acquire_mode == 1,
        .batch_size = work->in->batch_size,
    };
    int result = run_pass(&pass, &read);
    share_window_acquire_end(&p->window);
    if (share_window_next(&p->window) != read.offset) share_partition_schedule(p);
    if (pass.acquisition.records > 0) {
        pass.range.at_bytes = pass.from_bytes;
        pass.range.size_bytes = (uint32_t)(pass.to_bytes - pass.from_bytes);
        work->bytes += pass.range.size_bytes;
        traffic_count(&p->share->node->replicas->traffic, p->key.topic_id,
                      (struct traffic_counts){.consumed_bytes = pass.range.size_bytes});
        work->records += pass.acquisition.records;
        p->share->totals.acquired += (uint64_t)pass.acquisition.records;
        item->out.records = acquired_batches(&pass, request);
        item->out.acquired_records.items = pass.acquisition.acquired;
        item->out.acquired_records.count = pass.acquisition.acquired_count;
    } else if (result != LOG_LATER) {
        item->out.error_code = replica_read_error(p->wait.replica, read.offset, result);
    }
    log_range_release(&pass.range);
    tier_read_release(p->node, &pass.remote, UINT32_MAX);
    mem_put(p->node->mem, pass.aborted, pass.aborted_count * sizeof(*pass.aborted));
}
