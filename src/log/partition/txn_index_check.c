/* txn_index_check.c - lists aborted transactions, after verifying each .txnindex file once.
 *
 * The file has no checksum, and a wrong entry would show aborted records to a read_committed
 * consumer. So its first use replays the segment in a job, from the producer snapshot at its base.
 * If the results differ and all CRCs match, the replay wins. Segments without such a snapshot are
 * not verified, nor are compacted ones, whose entries can describe removed batches. */
#include <errno.h>

#include "log/format/names.h"
#include "log/partition/lookup.h"
#include "log/partition/partition_dir.h"
#include "log/partition/read.h"
#include "log/partition/replay.h"
#include "log/partition/segment_list.h"

struct txn_check {
    struct lookup_job job;
    struct log_file *file; /* Held. */
    struct disk_path snapshot_path;
    struct disk_path path;
    uint32_t bytes;      /* The size to replay. Later batches were appended by this process. */
    int64_t end;         /* The offset at that position. */
    bool sealed;         /* The job rewrites the file. Otherwise sealing does. */
    bool replays;        /* Compaction has not removed any of its batches. */
    bool file_bad;       /* The file is written in any case. */
    bool different;      /* `found` replaces the index. */
    struct index before; /* A copy of the entries for the bytes that are replayed. */
    struct index found;
};

/* ---- in the job ------------------------------------------------------------------------------ */

/* Replay the segment into `found`. LOG_NOT_FOUND: it cannot be replayed. */
static int txns_find(struct txn_check *check, struct scan *scan, bool crc)
{
    struct producers producers;
    producers_init(&producers, scan->mem, 0); /* No seed: the server assigns producer IDs. */
    index_unload(scan->mem, &check->found);
    check->found = index_new(INDEX_TXN_BYTES);
    int result = check->job.base == 0
                     ? LOG_OK
                     : replay_snapshot(scan->io, check->snapshot_path.text, &producers);
    scan_seek(scan, check->file->file, 0, check->bytes);
    scan->crc = crc;
    enum scan_result next = SCAN_END;
    int64_t end = check->job.base;
    while (result == LOG_OK && (next = scan_next(scan)) == SCAN_BATCH) {
        if (batch_last_offset(&scan->header) < end || scan->header.base_offset < end) break;
        end = batch_last_offset(&scan->header) + 1;
        result = replay_batch(scan, &producers, &check->found);
    }
    if (result == LOG_OK && next == SCAN_FAILED) result = (int)scan->error;
    if (result == LOG_OK && next != SCAN_END) result = LOG_NOT_FOUND;
    producers_free(&producers);
    return result;
}

/* Do both begin with the same `count` entries? */
static bool txns_begin_same(const struct index *a, const struct index *b, uint32_t count)
{
    if (count == 0) return true;
    return memcmp(a->entries, b->entries, (size_t)count * a->width) == 0;
}

static bool txns_same(const struct txn_check *check)
{
    return check->before.count == check->found.count &&
           txns_begin_same(&check->before, &check->found, check->before.count);
}

static int64_t txns_run(struct io *io, void *argument)
{
    struct txn_check *check = container_of(argument, struct txn_check, job);
    struct scan scan;
    scan_begin(&scan, io, &check->job.memory.mem, SCAN_WINDOW_LARGE);
    int result = check->replays ? txns_find(check, &scan, false) : LOG_NOT_FOUND;
    if (result == LOG_OK && !txns_same(check)) {
        result = txns_find(check, &scan, true);
        check->different = result == LOG_OK && !txns_same(check);
    }
    if (disk_is_unreadable(result)) result = LOG_NOT_FOUND; /* Its readers report that. */
    const struct index *right = check->different ? &check->found : &check->before;
    if (result >= 0 && check->sealed && (check->different || check->file_bad))
        result = index_replace(io, check->path.text, right);
    scan_end(&scan);
    return result == LOG_NOT_FOUND || disk_is_full(result) ? 0 : result;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

/* Replace the index by `found` plus the entries appended since. False: not possible now. */
static bool txns_adopt(struct txn_check *check, struct segment *segment)
{
    struct mem *mem = check->job.log->logs->mem;
    if (segment->sealing || !index_reserve(mem, &check->found, segment->txns.count)) return false;
    for (uint32_t i = check->before.count; i < segment->txns.count; i++) {
        struct index_txn entry = index_get_txn(&segment->txns, i);
        index_add_txn(&check->found, &entry);
    }
    index_unload(mem, &segment->txns);
    segment->txns = check->found;
    segment->txns.stored = check->sealed ? segment->txns.count : 0;
    check->found = (struct index){0};
    check->job.log->recovery.index_errors++;
    return true;
}

/* Whether the index has only grown since the job began. */
static bool txns_unchanged(const struct txn_check *check, const struct segment *segment)
{
    return segment->sealed == check->sealed && segment->txns.count >= check->before.count &&
           txns_begin_same(&segment->txns, &check->before, check->before.count);
}

static void txns_done(struct io_op *op)
{
    struct txn_check *check = container_of(op, struct txn_check, job.op);
    struct log *log = check->job.log;
    struct mem *mem = log->logs->mem;
    struct segment *segment = lookup_end(&check->job);
    if (op->result == 0 && segment != NULL && txns_unchanged(check, segment) &&
        (!check->different || txns_adopt(check, segment))) {
        segment->txns_unverified = 0;
        segment->txns_bad = false;
    }
    index_unload(mem, &check->before);
    index_unload(mem, &check->found);
    log_file_release(check->file);
    mem_put(mem, check, sizeof(*check));
    log_notify(log, LOG_EVENT_READY);
}

static int txns_start(struct log *log, struct segment *segment, struct txn_check *check)
{
    int result = segment_file(segment, false);
    if (result != LOG_OK) return result;
    check->bytes = segment->written_bytes;
    check->end = segment->written_end;
    check->sealed = segment->sealed;
    check->replays = !log->config.cleanup_compact || segment->base >= log->checkpoint.cleaner;
    check->file_bad = segment->txns_bad;
    check->before = check->found = index_new(INDEX_TXN_BYTES);
    if (!index_copy(log->logs->mem, &check->before, &segment->txns)) return LOG_E_MEMORY;
    int64_t assigned_end = log_segment_end(log, log_segment_floor(log, segment->base));
    for (; check->before.count > 0; check->before.count--) { /* Markers that are not written yet. */
        int64_t marker = index_get_txn(&check->before, check->before.count - 1).offset_last;
        if (marker < check->end || marker >= assigned_end) break;
    }
    check->snapshot_path = log_path(log, names_segment_file(segment->base, ".snapshot").text);
    check->path = log_path(log, names_segment_file(segment->base, ".txnindex").text);
    check->file = segment->file;
    log_file_hold(check->file);
    return LOG_OK;
}

void log_txn_index_distrust(struct segment *segment)
{
    segment->txns_bad = true;
    segment->txns_unverified = MAX(segment->txns.count, 1U);
}

int log_txn_index_verify(struct log *log, struct segment *segment)
{
    struct logs *logs = log->logs;
    if (log->config.cleanup_compact && !segment->txns_bad) segment->txns_unverified = 0;
    if (segment->txns_unverified == 0) return LOG_OK;
    if (segment->sealing) return LOG_LATER;
    int result = lookup_admit(log, segment);
    if (result != LOG_OK) return result;
    struct txn_check *check = mem_get(logs->mem, sizeof(*check));
    if (check == NULL) return LOG_E_MEMORY;
    result = txns_start(log, segment, check);
    if (result != LOG_OK) {
        index_unload(logs->mem, &check->before);
        mem_put(logs->mem, check, sizeof(*check));
        return result;
    }
    lookup_begin(&check->job, log, segment, txns_run, txns_done);
    return LOG_LATER;
}

/* ---- the query ------------------------------------------------------------------------------- */

/* The position of the first entry whose marker is at or after `offset`. */
static uint32_t first_ending_from(const struct index *txns, int64_t offset)
{
    uint32_t low = 0, high = txns->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (index_get_txn(txns, middle).offset_last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

int log_aborted_in(struct log *log,
                   const struct log_read *in,
                   struct log_aborted *out,
                   uint32_t capacity,
                   uint32_t *count)
{
    *count = 0;
    int usable = log_open(log);
    if (usable != LOG_OK) return usable;
    uint32_t at = log_segment_floor(log, in->offset);
    for (at = at == UINT32_MAX ? 0 : at; at < log->segment_count; at++) {
        const struct index *txns = &log->segments[at]->txns;
        if (log->segments[at]->txns_unverified > 0) {
            int result = log_txn_index_verify(log, log->segments[at]);
            if (result != LOG_OK) return result;
        }
        for (uint32_t i = first_ending_from(txns, in->offset); i < txns->count; i++) {
            struct index_txn txn = index_get_txn(txns, i);
            if (txn.offset_first < in->offset_end) {
                if (*count < capacity)
                    out[*count] = (struct log_aborted){txn.producer_id, txn.offset_first};
                (*count)++;
            }
            if (txn.last_stable >= in->offset_end) return LOG_OK;
        }
    }
    return LOG_OK;
}
