/* write.c - see write.h. */
#include "log/partition/write.h"

#include <errno.h>

#include "log/partition/failure.h"
#include "log/partition/file_slots.h"
#include "log/partition/jobs.h"
#include "log/partition/journaling.h"
#include "log/partition/loss/unaccepted.h"
#include "log/partition/partition_dir.h"
#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"

/* Writes kept for reuse: one turn's worth of busy logs. */
#define SPARE_WRITES_MAX 64u

/* Unsynced bytes of a segment that start a commit. The disk then works while more is received, and
 * the next segment has little to wait for. */
#define WRITE_BEHIND_BYTES (4u * 1024u * 1024u)

/* The same near a segment's end, because the first write to the next one waits for its last sync.
 */
#define LAST_WRITE_BEHIND_BYTES (512u * 1024u)
#define SEGMENT_END_BYTES       (UINT64_C(16) * 1024 * 1024)

#define PROBE_AFTER_MS 500

static struct log_write *write_get(struct logs *logs)
{
    struct list *node = list_pop(&logs->queues->spare_writes);
    if (node != NULL) {
        logs->queues->spare_write_count--;
        return container_of(node, struct log_write, link);
    }
    struct log_write *write = mem_get(logs->mem, sizeof(*write));
    if (write == NULL) return NULL;
    list_init(&write->link);
    list_init(&write->waiting);
    return write;
}

static void write_release(struct logs *logs, struct log_write *write)
{
    if (write->piece_count > 0) write->log->directory->unwritten_bytes -= write->size_bytes;
    for (uint32_t i = 0; i < write->piece_count; i++)
        buf_release(write->bufs[i]);
    if (write->file != NULL) log_file_release(write->file);
    write->file = NULL;
    write->piece_count = 0;
    write->probe_ms = 0;
    write->in_flight = false;
    list_remove(&write->link);
    list_remove(&write->waiting);
    if (logs->queues->spare_write_count < SPARE_WRITES_MAX) {
        list_append(&logs->queues->spare_writes, &write->link);
        logs->queues->spare_write_count++;
    } else {
        mem_put(logs->mem, write, sizeof(*write));
    }
}

bool log_write_reserve(struct logs *logs)
{
    struct log_write *write = write_get(logs);
    if (write != NULL) write_release(logs, write);
    return write != NULL;
}

struct log_write *log_write_room(struct log *log, struct segment *segment)
{
    if (!list_empty(&log->writes)) {
        struct log_write *last = container_of(log->writes.previous, struct log_write, link);
        if (!last->in_flight && last->segment == segment &&
            last->piece_count < LOG_WRITE_PIECES_MAX)
            return last;
    }
    struct log_write *write = write_get(log->logs);
    if (write == NULL) return NULL;
    write->log = log;
    write->segment = segment;
    write->at_bytes = segment->size_bytes;
    write->size_bytes = 0;
    write->offset_end = log->end;
    list_append(&log->writes, &write->link);
    return write;
}

void log_write_put(struct log_write *write, struct buf *buf, struct iovec piece, int64_t offset_end)
{
    struct log *log = write->log;
    assert(write->piece_count < LOG_WRITE_PIECES_MAX);
    assert(!write->in_flight);
    assert(write->at_bytes + write->size_bytes == write->segment->size_bytes);
    write->bufs[write->piece_count] = buf_hold(buf);
    write->iov[write->piece_count] = piece;
    write->piece_count++;
    write->size_bytes += (uint32_t)piece.iov_len;
    log->directory->unwritten_bytes += piece.iov_len;
    write->offset_end = offset_end;
    released_writers_appended(&log->directory->writers, log->logs->io);
    if (list_empty(&log->ready)) list_append(&log->logs->queues->ready, &log->ready);
}

static void write_submit(struct log_write *write);

static uint32_t write_behind_bytes(const struct segment *segment)
{
    uint64_t limit = MIN((uint64_t)segment->log->config.segment_bytes,
                         (uint64_t)segment->log->logs->space.segment_max);
    return segment->written_bytes + SEGMENT_END_BYTES > limit ? LAST_WRITE_BEHIND_BYTES
                                                              : WRITE_BEHIND_BYTES;
}

/* False: it has to wait for the journal, and nothing has changed. */
static bool write_finish(struct log_write *write)
{
    struct log *log = write->log;
    struct segment *segment = write->segment;
    struct log_directory *directory = log->directory;
    if (log->state == LOG_DELETED) {
        write_release(log->logs, write);
        return true;
    }
    assert(write->at_bytes == segment->written_bytes);
    enum log_write_path path = log_journal_add(write);
    if (path == LOG_WRITE_WAITS) return false;
    if (log->kind != LOG_KIND_FUTURE)
        trust_note_write(&write->file->trust, segment->written_bytes, io_now_ms(log->logs->io));
    segment->written_bytes += write->size_bytes;
    segment->written_end = write->offset_end;
    directory->removals.written_bytes += write->size_bytes;
    assert(segment->written_bytes <= segment->size_bytes);
    log_mark_written(log, write->offset_end);
    bool journaled = path == LOG_WRITE_JOURNALED;
    /* Also without a journal, which may be created before this write is flushed. */
    if (!journaled) segment->journal.direct_bytes = segment->written_bytes;
    if (list_empty(&segment->dirty) && !journaled) {
        if (list_empty(&directory->dirty)) directory->dirty_since_ms = io_now_ms(log->logs->io);
        list_append(&directory->dirty, &segment->dirty);
    } else if (list_empty(&segment->dirty)) {
        log_journal_free_slot(segment);
        if (log_journal_flushes_early(segment)) list_append(&directory->covered, &segment->dirty);
    }
    /* With a journal, a direct write is committed at once, and this would ask for a checkpoint. */
    if (directory->journal == NULL &&
        (log->commit_eager ||
         segment->written_bytes - segment->flushed_bytes >= write_behind_bytes(segment)))
        directory->commit_wanted = true;
    write_release(log->logs, write);
    return true;
}

bool log_writes_resume(struct log_directory *directory)
{
    bool resumed = false;
    while (!list_empty(&directory->unjournaled)) {
        struct log_write *write =
            container_of(directory->unjournaled.next, struct log_write, waiting);
        struct log *log = write->log;
        if (!write_finish(write)) break;
        log_writes_submit(log);
        resumed = true;
    }
    return resumed;
}

bool log_writes_want_probe(struct log_directory *directory, int64_t now_ms)
{
    assert(!list_empty(&directory->unjournaled));
    struct log_write *write = container_of(directory->unjournaled.next, struct log_write, waiting);
    bool due = write->probe_ms != 0 && now_ms >= write->probe_ms;
    if (due || write->probe_ms == 0) write->probe_ms = now_ms + PROBE_AFTER_MS;
    return due;
}

void log_writes_abandon(struct log_directory *directory)
{
    list_foreach (node, &directory->unjournaled)
        write_release(directory->logs, container_of(node, struct log_write, waiting));
}

static void write_done(struct io_op *op)
{
    struct log_write *write = container_of(op, struct log_write, op);
    struct log *log = write->log;
    struct log_directory *directory = log->directory;
    log->logs->in_flight--;
    if (op->result >= 0) {
        assert((uint64_t)op->result == write->size_bytes);
        if (!write_finish(write)) list_append(&directory->unjournaled, &write->waiting);
    } else {
        write->in_flight = false;
        if (write->segment->written_bytes == write->segment->flushed_bytes)
            log_file_set_dirty(write->file, false);
        log_file_release(write->file);
        write->file = NULL;
        log_directory_error(directory, op->result, "write", segment_path(write->segment).text);
        /* On a full disk the ballast submits the same write again. */
        if (io_is_shortage(op->result)) log_writes_retry(log);
        return;
    }
    log_writes_submit(log);
}

static void write_submit(struct log_write *write)
{
    struct log *log = write->log;
    struct segment *segment = write->segment;
    if (!log_files_admit_write(log, segment->file)) return;
    int error = segment_file_now(segment, !segment->has_file);
    if (error == LOG_E_MEMORY) error = -ENOMEM;
    if (error < 0) {
        log_error(log, error, "open", segment_path(segment).text);
        if (io_is_shortage(error)) log_writes_retry(log);
        return;
    }
    log_file_set_dirty(segment->file, true);
    if (!segment->has_file) log_names_dirty(log); /* One commit covers its name and first bytes. */
    segment->has_file = true;
    write->file = segment->file;
    log_file_hold(write->file);
    write->in_flight = true;
    write->op.done = write_done;
    log->logs->in_flight++;
    io_write(log->logs->io, &write->op, write->file->file, write->iov, write->piece_count,
             write->at_bytes);
}

struct segment *log_unflushed_predecessor(const struct segment *segment)
{
    const struct log *log = segment->log;
    if (segment->has_file) return NULL;
    uint32_t at = log_segment_floor(log, segment->base);
    assert(log->segments[at] == segment);
    while (at > 0 && log->segments[at - 1]->size_bytes == 0)
        at--;
    struct segment *previous = at == 0 ? NULL : log->segments[at - 1];
    return previous != NULL && previous->flushed_bytes < previous->size_bytes ? previous : NULL;
}

/* After an offset jump the empty segment before the write must get its file first. Otherwise a
 * crash would move the log start offset up to the jump. */
static bool write_awaits_empty_segment(const struct log_write *write)
{
    struct log *log = write->log;
    if (write->segment->has_file) return false;
    uint32_t at = log_segment_floor(log, write->segment->base);
    const struct segment *previous = at == 0 ? NULL : log->segments[at - 1];
    if (previous == NULL || previous->has_file || previous->sealed) return false;
    log_seal_remaining(log); /* Its completion submits the write. */
    if (!previous->sealing) log_writes_retry(log);
    return true;
}

void log_writes_retry(struct log *log)
{
    if (list_empty(&log->ready)) list_append(&log->logs->queues->ready, &log->ready);
    log->logs->retry = true;
}

void log_writes_submit(struct log *log)
{
    if (log->write_queued) return;
    list_remove(&log->ready);
    if (list_empty(&log->writes) || log->directory->error != 0 || log->state == LOG_DELETED) return;
    if (log->directory->ballast_busy) return; /* The end of that job submits. */
    if (!log->has_dir) {
        log_dir_create(log);
        return;
    }
    struct log_write *write = container_of(log->writes.next, struct log_write, link);
    if (write->in_flight) return;
    if (log_job_is_running(log, LOG_JOB_STORE_STATE) && log_unaccepted_is_unstored(log))
        return; /* The end of that job submits. */
    struct segment *previous = log_unflushed_predecessor(write->segment);
    if (previous != NULL)
        log_segment_flush(previous); /* Its completion submits the write. */
    else if (!write_awaits_empty_segment(write))
        write_submit(write);
}

void log_writes_drop(struct log *log)
{
    list_foreach (node, &log->writes) {
        struct log_write *write = container_of(node, struct log_write, link);
        if (!write->in_flight) write_release(log->logs, write);
    }
}

void logs_submit_writes(struct logs *logs)
{
    struct list todo;
    list_init(&todo);
    struct list *node;
    while ((node = list_pop(&logs->queues->ready)) != NULL)
        list_append(&todo, node);
    while ((node = list_pop(&todo)) != NULL)
        log_writes_submit(container_of(node, struct log, ready));
}

void log_segment_flush(struct segment *segment)
{
    struct log_directory *directory = segment->log->directory;
    if (directory->journal == NULL) directory->commit_wanted = true;
    if (segment->flushed_bytes == segment->written_bytes || list_empty(&segment->journal.link))
        return;
    segment->journal.direct_bytes = segment->written_bytes;
    if (list_empty(&segment->dirty)) list_append(&directory->dirty, &segment->dirty);
}

void log_names_dirty(struct log *log)
{
    log->names_dirty = true;
    if (list_empty(&log->names)) list_append(&log->directory->names, &log->names);
}

void log_unsynced_drop(struct segment *segment)
{
    struct log_directory *directory = segment->log->directory;
    uint32_t unsynced = segment->size_bytes - segment->flushed_bytes;
    assert(directory->unsynced_bytes >= unsynced);
    directory->unsynced_bytes -= unsynced;
    if (segment->file != NULL) log_file_set_dirty(segment->file, false);
    list_remove(&segment->dirty);
}

void log_commit_eagerly(struct log *log)
{
    log->commit_eager = true;
    log->directory->commit_wanted = true;
}
