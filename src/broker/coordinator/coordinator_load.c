/* coordinator_load.c - replay a partition's log into its state machine.
 *
 * The log is read in chunks of whole batches. Replay can pause after any record, because a single
 * batch may hold thousands. Nothing is appended meanwhile.
 *
 * Replay runs to the log end offset. A new leader's high watermark may lag behind records that the
 * previous leader acknowledged, and coordinator_hold() hides the rest until it is committed. */
#include <errno.h>
#include <string.h>
#include <sys/uio.h>

#include "broker/coordinator/coordinator_inside.h"
#include "broker/replica/replica.h"
#include "log/format/disk.h"
#include "log/format/scan.h"
#include "log/log_damage.h"
#include "record/batch_build.h"
#include "record/control.h"
#include "record/legacy.h"

#define CORRUPT_LOG "the log has a corrupt or unsupported record; inspect it with `dohle log dump`"

struct coordinator_chunk {
    struct coordinator_part *part;
    struct log_range range;
    struct io_op op;
    struct iovec iov;
    bool cancelled;
    bool in_batch; /* `header` and, by its magic, `records` or `messages` are in use. */
    struct batch_scan batches;
    struct batch_header header;
    struct record_iter records;
    struct legacy_iter messages; /* Internal topics of old clusters can have formats 0 and 1. */
    struct compress_work work;
};

static void records_begin(struct coordinator_chunk *chunk, struct view batch)
{
    if (chunk->header.magic < 2)
        legacy_iter_begin(&chunk->messages, &chunk->work, batch);
    else
        record_iter_begin(&chunk->records, &chunk->work, &chunk->header, batch);
    chunk->in_batch = true;
}

static bool records_next(struct coordinator_chunk *chunk, struct record *out)
{
    return chunk->header.magic < 2 ? legacy_next(&chunk->messages, out)
                                   : record_next(&chunk->records, out);
}

static enum record_fault records_end(struct coordinator_chunk *chunk)
{
    chunk->in_batch = false;
    return chunk->header.magic < 2 ? legacy_iter_end(&chunk->messages)
                                   : record_iter_end(&chunk->records);
}

static void chunk_free(struct coordinator_part *part)
{
    struct coordinator_chunk *chunk = part->chunk;
    if (chunk->in_batch) (void)records_end(chunk);
    compress_work_free(&chunk->work);
    log_range_release(&chunk->range);
    part->chunk = mem_put(part->node->mem, chunk, sizeof(*chunk) + chunk->iov.iov_len);
}

void coordinator_load_cancel(struct coordinator_part *part)
{
    if (part->chunk == NULL) return;
    part->chunk->cancelled = true;
    if (!part->chunk->op.in_flight) chunk_free(part);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* The machine is intact, so after a shortage the load continues where it is. */
static void read_failed(struct coordinator_part *part, int result)
{
    const char *problem = result < 0 ? strerror(-result) : "the log cannot be read";
    if (result == LOG_E_MEMORY) problem = "out of memory (dohle.memory.max)";
    if (result == LOG_E_FULL) problem = "the log directory is full";
    if (coordinator_is_shortage(result))
        coordinator_part_retry(part, problem);
    else if (result == LOG_E_DAMAGED || disk_is_unreadable(result))
        coordinator_part_await_healing(part);
    else
        coordinator_part_fail(part, problem);
}

static void read_done(struct io_op *op)
{
    struct coordinator_chunk *chunk = container_of(op, struct coordinator_chunk, op);
    struct coordinator_part *part = chunk->part;
    int64_t result = op->result;
    if (chunk->cancelled) {
        chunk_free(part);
    } else if (result != (int64_t)chunk->iov.iov_len) {
        chunk->range.suspect = !io_is_shortage(result);
        chunk_free(part);
        read_failed(part, result < 0 ? (int)result : -EIO);
    } else if (scan_intact_bytes(chunk->batches.bytes, &chunk->range) != result) {
        chunk->range.suspect = true;
        chunk_free(part);
        read_failed(part, LOG_E_DAMAGED);
    } else {
        part->load_offset = chunk->range.offset_next;
        log_range_release(&chunk->range);
    }
    coordinator_part_schedule(part);
}

/* LOG_OK: nothing is left to read. LOG_LATER: the read or the log will wake the partition. */
static int read_next(struct coordinator_part *part)
{
    struct node *node = part->node;
    struct replica *replica = part->wait.replica;
    int result = replica_open(replica);
    if (result != LOG_OK) return result;
    if (!coordinator_part_leads(part))
        return LOG_E_BUSY; /* The leader epoch is not recorded yet. */
    int64_t end = log_end_assigned(replica->log);
    part->load_offset = MAX(part->load_offset, log_start(replica->log));
    if (part->load_offset >= end) return LOG_OK;
    int64_t buffer_bytes =
        broker_setting_number(node, part->coordinator->type->load_buffer_setting);
    struct log_read read = {
        .offset = part->load_offset,
        .offset_end = INT64_MAX,
        .max_bytes = (uint32_t)MIN(buffer_bytes, COORDINATOR_READ_BYTES_MAX),
        .min_one = true,
    };
    struct log_range range;
    result = log_read(replica->log, &read, &range);
    if (result != LOG_OK) return result;
    /* The rest is not written yet, or compaction has removed it. */
    if (range.size_bytes == 0) return log_end_written(replica->log) < end ? LOG_LATER : LOG_OK;
    struct coordinator_chunk *chunk = mem_take(node->mem, sizeof(*chunk) + range.size_bytes);
    if (chunk == NULL) {
        log_range_release(&range);
        return LOG_E_MEMORY;
    }
    *chunk = (struct coordinator_chunk){.part = part, .range = range, .op.done = read_done};
    chunk->iov = (struct iovec){chunk + 1, range.size_bytes};
    chunk->batches = batch_scan_of(view_of(chunk + 1, range.size_bytes));
    compress_work_init(&chunk->work, node->mem);
    list_init(&chunk->op.link);
    part->chunk = chunk;
    io_read(node->io, &chunk->op, range.file, &chunk->iov, 1, range.at_bytes);
    return LOG_LATER;
}

/* ---- replaying ------------------------------------------------------------------------------- */

static int replay_record(struct coordinator_part *part,
                         const struct batch_header *batch,
                         const struct record *record)
{
    struct coordinator *c = part->coordinator;
    slice_spend(part->node->shard, 2 + record->value.size / 64);
    if (batch->attributes & BATCH_CONTROL) {
        struct control_marker marker;
        if (c->type->marker == NULL || !control_marker_parse(record->key, record->value, &marker))
            return 0;
        return c->type->marker(part->machine, batch->producer_id, marker.commit);
    }
    struct coordinator_record loaded = {
        .offset = record->offset,
        .producer_id = (batch->attributes & BATCH_TRANSACTIONAL) ? batch->producer_id : -1,
        .key = record->key,
        .value = record->value,
    };
    arena_reset(&c->arena);
    return c->type->load(part->machine, &c->arena, &loaded);
}

/* 0: the chunk is replayed. -EAGAIN: the slice ended first. -EILSEQ: a CRC is wrong. -ENOMEM,
 * -EBADMSG. */
static int replay_chunk(struct coordinator_part *part, struct coordinator_chunk *chunk)
{
    while (!slice_exhausted(part->node->shard)) {
        struct record record;
        struct view batch;
        if (!chunk->in_batch) {
            if (!batch_next(&chunk->batches, &chunk->header, &batch))
                return chunk->batches.fault == RECORD_OK ? 0 : -EBADMSG;
            if (!batch_crc_valid(&chunk->header, batch)) return -EILSEQ;
            records_begin(chunk, batch);
        } else if (records_next(chunk, &record)) {
            int result = replay_record(part, &chunk->header, &record);
            if (result != 0) return result;
        } else {
            enum record_fault fault = records_end(chunk);
            if (fault != RECORD_OK) return fault == RECORD_MEMORY ? -ENOMEM : -EBADMSG;
        }
    }
    return -EAGAIN;
}

bool coordinator_load(struct coordinator_part *part)
{
    assert(part->state == PART_LOADING);
    if (part->chunk != NULL) {
        if (part->chunk->op.in_flight) return false;
        switch (replay_chunk(part, part->chunk)) {
        case 0:
            chunk_free(part);
            arena_reset(&part->coordinator->arena); /* The last record may have been large. */
            break;
        case -EAGAIN: coordinator_part_schedule(part); return false;
        case -ENOMEM: /* The record may be half applied: start over. */
            coordinator_part_reload(part);
            return false;
        case -EILSEQ:
            log_suspect(part->wait.replica->log, part->chunk->header.base_offset);
            coordinator_part_await_healing(part);
            return false;
        default: coordinator_part_fail(part, CORRUPT_LOG); return false;
        }
    }
    int result = read_next(part);
    if (result != LOG_OK && result != LOG_LATER) read_failed(part, result);
    return result == LOG_OK;
}
