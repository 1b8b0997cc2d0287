/* journaling.c - see journaling.h. */
#include "log/partition/journaling.h"

#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "record/crc.h"

/* The largest write for the journal. It holds the five batches of a default Java producer. */
#define SMALL_WRITE_BYTES (96U * 1024U)

/* Writing so many bytes again costs about as much as the operation that syncs their segment. */
#define OPERATION_BYTES        (8U * 1024U)
#define SCARCE_OPERATION_BYTES (32U * 1024U)

/* Writing so many bytes again takes about as long as the journal saves in each commit. */
#define COMMIT_BYTES      (UINT64_C(96) * 1024)
#define SLOW_COMMIT_BYTES (UINT64_C(512) * 1024)
#define SLOW_LATENCY_US   1000 /* A busy local disk can count as slow for io_device_is_slow(). */

/* Any device has the bandwidth to write this rate twice. */
#define MODEST_BYTES_PER_MS (UINT64_C(16) * 1024)
#define WINDOW_MS           250

#define BACKLOG_INTERVAL_MS 10

/* A segment is flushed before the next checkpoint once it has this part of the limit of unsynced
 * data, and at least so many bytes. */
#define EARLY_FLUSH_PARTS     16U
#define EARLY_FLUSH_BYTES_MIN (UINT64_C(512) * 1024)

static bool may_be_journaled(const struct segment *segment)
{
    const struct log *log = segment->log;
    if (log->directory->full) return false;
    /* The metadata log is read before any replay. A move copies only flushed records. */
    if (log->kind != LOG_KIND_REPLICA || log->state != LOG_READY || log->move != NULL) return false;
    /* A replay creates no file and leaves no gap. The first sync makes the file's name and its
     * earlier bytes durable. The next segment waits for the flush of one that is no longer active.
     */
    return segment->journal.file_synced && segment == log_active(log);
}

bool log_journal_suits(const struct segment *segment, uint32_t size_bytes)
{
    return size_bytes <= SMALL_WRITE_BYTES && may_be_journaled(segment);
}

bool log_journal_flushes_early(const struct segment *segment)
{
    const struct log_directory *directory = segment->log->directory;
    uint64_t least = MAX(directory->unsynced_max / EARLY_FLUSH_PARTS, EARLY_FLUSH_BYTES_MIN);
    return segment->written_bytes - segment->flushed_bytes >= least &&
           list_empty(&directory->covered) && !log_journal_was_closed(segment);
}

bool log_journal_takes_room(const struct log_directory *directory)
{
    const struct log_journal *journal = directory->journal;
    return journal->added_bytes + journal->flushing_bytes >= directory->unsynced_max / 8;
}

void log_journal_free_slot(struct segment *segment)
{
    struct log_journal *journal = segment->log->directory->journal;
    struct log_file *file = segment->file;
    if (!io_disk_watches(file->logs->io, journal->witness, file->file)) {
        journal->holds_slots = true;
        return;
    }
    log_file_set_dirty(file, false);
    file->journaled = true;
}

/* The ballast reserves the space for a replay, but not for what the other shards lend. */
static bool exceeds_ballast(const struct log_directory *directory)
{
    return logs_other_shards(directory->logs) > 0 &&
           directory->unsynced_bytes > directory->unsynced_max;
}

static bool lacks_operations(const struct log_directory *directory)
{
    return io_device_lacks_operations(directory->device, io_now_ms(directory->logs->io));
}

bool log_journal_outweighs(const struct log_directory *directory, uint32_t files)
{
    if (directory->journal == NULL || !lacks_operations(directory)) return false;
    uint32_t count = 0;
    list_foreach (node, &directory->journal->segments)
        if (++count > 2 * files) return true;
    return false;
}

static void count_rate(struct log_journal *journal, const struct log_write *write)
{
    int64_t now_ms = io_now_ms(write->log->logs->io);
    int64_t elapsed_ms = now_ms - journal->window_started_ms;
    if (elapsed_ms >= WINDOW_MS) {
        uint64_t total_bytes = journal->member.ring->written_bytes += journal->window_bytes;
        uint64_t ended = journal->member.progress.commits_ended;
        /* The journal's commits and the direct ones of each shard run side by side. */
        uint64_t commits =
            MAX(journal->window_direct_commits, ended - MIN(journal->window_commits_ended, ended));
        bool is_slow = write->log->directory->device->latency_us >= SLOW_LATENCY_US;
        uint64_t commit_bytes = is_slow ? SLOW_COMMIT_BYTES : COMMIT_BYTES;
        journal->bandwidth_bound =
            total_bytes - journal->window_total_bytes >=
            MAX(commits * commit_bytes, (uint64_t)elapsed_ms * MODEST_BYTES_PER_MS);
        journal->window_started_ms = now_ms;
        journal->window_total_bytes = total_bytes;
        journal->window_commits_ended = ended;
        journal->window_bytes = journal->window_direct_commits = 0;
    }
    journal->window_bytes += write->size_bytes;
}

static uint32_t write_bytes_max(const struct log_directory *directory)
{
    if (!directory->journal->bandwidth_bound) return SMALL_WRITE_BYTES;
    return lacks_operations(directory) ? SCARCE_OPERATION_BYTES : OPERATION_BYTES;
}

static bool is_bypassed(const struct log_directory *directory)
{
    return journal_is_bypassed(&directory->journal->member.ring->bypass,
                               io_now_ms(directory->logs->io));
}

/* On a device with enough operations, write_bytes_max() keeps the journal from saturating. */
void log_journal_observe_backlog(struct log_directory *directory)
{
    struct log_journal *journal = directory->journal;
    int64_t now_ms = io_now_ms(directory->logs->io);
    if (journal == NULL || now_ms < journal->next_backlog_ms || !lacks_operations(directory))
        return;
    journal->next_backlog_ms = now_ms + BACKLOG_INTERVAL_MS;
    struct journal_load backlog = {.shards = logs_other_shards(directory->logs) + 1};
    list_foreach (node, &directory->unjournaled) {
        const struct segment *segment = container_of(node, struct log_write, waiting)->segment;
        backlog.files++;
        backlog.bytes += segment->size_bytes - segment->written_bytes;
    }
    journal_bypass_observe_backlog(&journal->member.ring->bypass, backlog, now_ms);
}

void log_journal_observe_commit(struct log_directory *directory, uint32_t files, uint64_t bytes)
{
    struct log_journal *journal = directory->journal;
    struct journal_load commit = {files, bytes, logs_other_shards(directory->logs) + 1};
    journal->window_direct_commits++;
    journal->bypassed_commits += is_bypassed(directory);
    journal_bypass_observe_commit(&journal->member.ring->bypass, &journal->bypass_window, commit,
                                  io_now_ms(directory->logs->io));
}

static void raise_durable_end(struct segment_journal *entries, uint64_t durable)
{
    if (entries->position < durable)
        entries->durable_end = entries->added_end;
    else if (entries->previous_position < durable)
        entries->durable_end = entries->previous_end;
}

/* At most two commits are not durable: the running one and the next. */
static void note_entry(struct log_journal *journal, struct segment *segment, int64_t offset_end)
{
    const struct journal_progress *progress = &journal->member.progress;
    struct segment_journal *entries = &segment->journal;
    if (list_empty(&journal->segments)) journal->oldest_ms = io_now_ms(segment->log->logs->io);
    if (list_empty(&entries->link)) {
        segment->log->journaled_segments++;
        entries->previous_position = 0;
        entries->previous_end = entries->durable_end;
    } else if (entries->position < progress->head) {
        raise_durable_end(entries, progress->durable);
        entries->previous_position = entries->position;
        entries->previous_end = entries->added_end;
    }
    list_remove(&entries->link);
    list_append(&journal->segments, &entries->link);
    journal->latest = entries->position = progress->head;
    entries->added_end = offset_end;
}

static enum log_write_path add_entry(const struct log_write *write)
{
    const struct log *log = write->log;
    struct segment *segment = write->segment;
    struct log_journal *journal = log->directory->journal;
    bool follows_direct = segment->flushed_bytes < segment->journal.direct_bytes;
    struct journal_entry entry = {
        .topic = log->topic,
        .partition = log->partition,
        .base = segment->base,
        .at_bytes = write->at_bytes,
        .size_bytes = write->size_bytes,
        .topic_id = log->topic_id,
        .durable_bytes = follows_direct ? segment->flushed_bytes : write->at_bytes,
        .previous_bytes = segment->journal.last_batch_bytes,
        .previous_crc = segment->journal.last_batch_crc,
    };
    if (write->size_bytes > write_bytes_max(log->directory) || !may_be_journaled(segment) ||
        entry.previous_bytes == 0 || exceeds_ballast(log->directory) || is_bypassed(log->directory))
        return LOG_WRITE_DIRECT;
    const struct log_directory *directory = log->directory;
    /* A write that waits holds its request's buffer, which other directories may need. */
    bool may_wait = !directory->stalled && directory->error == 0 && !log->logs->stopping;
    if (may_wait && list_empty(&write->waiting) && !list_empty(&directory->unjournaled))
        return LOG_WRITE_WAITS;
    enum journal_add_result result = journal_ring_add(&journal->member, &entry, write->iov);
    if (may_wait && (result == JOURNAL_COMMIT_FULL ||
                     (result == JOURNAL_RING_FULL && lacks_operations(directory))))
        return LOG_WRITE_WAITS;
    if (result != JOURNAL_ADDED) return LOG_WRITE_DIRECT;
    note_entry(journal, segment, write->offset_end);
    journal->added_bytes += write->size_bytes;
    return LOG_WRITE_JOURNALED;
}

/* The next entry names this batch as its predecessor. */
static void remember_last_batch(const struct log_write *write)
{
    const struct iovec *piece = &write->iov[write->piece_count - 1];
    struct view rest = view_of(piece->iov_base, (uint32_t)piece->iov_len);
    for (uint32_t size; (size = (uint32_t)batch_frame_size(rest)) < rest.size;) {
        assert(size >= JOURNAL_BATCH_ID_BYTES);
        rest = view_of(rest.data + size, rest.size - size);
    }
    write->segment->journal.last_batch_bytes = rest.size;
    write->segment->journal.last_batch_crc = crc_32c(rest.data, JOURNAL_BATCH_ID_BYTES);
}

enum log_write_path log_journal_add(const struct log_write *write)
{
    const struct log *log = write->log;
    struct log_journal *journal = log->directory->journal;
    if (journal != NULL && list_empty(&write->waiting)) count_rate(journal, write);
    enum log_write_path path = journal != NULL ? add_entry(write) : LOG_WRITE_DIRECT;
    if (path != LOG_WRITE_WAITS && log->logs->options.journal_bytes > 0) remember_last_batch(write);
    return path;
}

void log_journal_acknowledge(const struct segment *segment)
{
    struct log *log = segment->log;
    if (segment->flushed_bytes < segment->journal.direct_bytes) return;
    if (!log->unsyncable && log->state != LOG_DELETED)
        log_mark_durable(log, segment->journal.durable_end);
}

void log_journal_request_release(struct log *log)
{
    assert(log->state != LOG_READY);
    if (log->journaled_segments > 0) log->directory->commit_wanted = true;
}

static struct segment *segment_of(struct list *node)
{
    return container_of(node, struct segment, journal.link);
}

void log_journal_settle(struct log_journal *journal)
{
    const struct journal_progress *progress = &journal->member.progress;
    struct list *segments = &journal->segments;
    for (struct list *node = segments->previous;
         node != segments && journal->acknowledged < progress->durable; node = node->previous) {
        struct segment *segment = segment_of(node);
        if (segment->journal.position < journal->acknowledged) break;
        raise_durable_end(&segment->journal, progress->durable);
        log_journal_acknowledge(segment);
    }
    journal->acknowledged = progress->durable;
    list_foreach (node, segments) {
        struct segment *segment = segment_of(node);
        if (segment->journal.position >= progress->header.start) break;
        assert(segment->log->journaled_segments > 0);
        list_remove(node);
        segment->log->journaled_segments--;
        log_seal_if_synced(segment);
    }
    if (journal->latest == 0 || journal->latest >= progress->header.start) return;
    journal->latest = journal->added_bytes = journal->flushing_bytes = 0;
    journal_ring_leave(&journal->member);
}
