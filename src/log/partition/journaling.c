/* journaling.c - see journaling.h. */
#include "log/partition/journaling.h"

#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"

/* A larger write fills its pages, so writing it twice would cost more than it saves. */
#define JOURNALED_WRITE_BYTES_MAX (32U * 1024U)

/* So much of one segment is flushed before the next checkpoint. */
#define EARLY_FLUSH_BYTES (512U * 1024U)

bool log_journal_suits(const struct segment *segment, uint32_t size_bytes)
{
    const struct log *log = segment->log;
    if (size_bytes > JOURNALED_WRITE_BYTES_MAX || log->directory->full) return false;
    /* The metadata log is read before any replay. A move copies only flushed records. */
    if (log->kind != LOG_KIND_REPLICA || log->state != LOG_READY || log->move != NULL) return false;
    /* A replay creates no file, and the first flush makes the file's name durable. The next segment
     * waits for the flush of one that is no longer active. */
    return segment->flushed_bytes > 0 && segment == log_active(log);
}

bool log_journal_flushes_early(const struct segment *segment)
{
    return segment->written_bytes - segment->flushed_bytes >= EARLY_FLUSH_BYTES &&
           list_empty(&segment->log->directory->dirty);
}

bool log_journal_add(const struct log_write *write)
{
    struct log *log = write->log;
    struct segment *segment = write->segment;
    struct log_journal *journal = log->directory->journal;
    struct journal_entry entry = {
        .topic = log->topic,
        .partition = log->partition,
        .base = segment->base,
        .at_bytes = write->at_bytes,
        .size_bytes = write->size_bytes,
    };
    assert(journal->head - journal->header.start <= journal->header.ring_sectors);
    uint64_t free_sectors = journal->header.ring_sectors - (journal->head - journal->header.start);
    if (!log_journal_suits(segment, write->size_bytes) ||
        !journal_buffer_add(&journal->filling, &entry, write->iov, free_sectors))
        return false;
    if (list_empty(&journal->segments)) journal->oldest_ms = io_now_ms(log->logs->io);
    log->journaled_segments += list_empty(&segment->journal.link);
    list_remove(&segment->journal.link);
    list_append(&journal->segments, &segment->journal.link);
    segment->journal.position = journal->head;
    segment->journal.added_end = write->offset_end;
    return true;
}

void log_journal_acknowledge(const struct segment *segment)
{
    struct log *log = segment->log;
    if (segment->flushed_bytes < segment->journal.direct_bytes) return;
    if (!log->unsyncable && log->state != LOG_DELETED)
        log_mark_durable(log, segment->journal.durable_end);
}

void log_journal_release(struct segment *segment)
{
    assert(!list_empty(&segment->journal.link));
    assert(segment->log->journaled_segments > 0);
    list_remove(&segment->journal.link);
    segment->log->journaled_segments--;
    log_seal_if_synced(segment);
}
