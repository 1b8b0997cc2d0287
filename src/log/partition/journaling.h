/* journaling.h - decides which writes go to the journal, and when their records are durable.
 *
 * Every write goes to its segment file. A small one is also copied into the journal's next commit,
 * and its segment then needs no sync before the next checkpoint (directory/journal_commit.h). Any
 * other write is *direct*: the group commit syncs its segment at once, as without a journal. A
 * small write that does not fit the commit waits for the next one: a direct write would load the
 * device more, so that still fewer writes would fit. Only when enough has piled up are all writes
 * direct for a while (journal/journal_bypass.h).
 *
 * A replay writes an entry's bytes at the entry's position in the file of that name. So while a
 * segment has entries it is not sealed, and its log is not truncated, moved or deleted
 * (LOG_JOB_JOURNAL). Thread: the shard's. */
#pragma once

#include "log/journal/journal_ring.h"
#include "log/partition/write.h"

/* One shard's part in the journal of a log directory. */
struct log_journal {
    struct journal_member member;
    struct io_file *witness; /* The shard's own descriptor of it; see io_disk_sync_closed(). */
    struct list segments;    /* struct segment with entries, by their latest one. */
    uint64_t latest;         /* The position of the shard's latest entry; 0: it has none. */
    uint64_t acknowledged;   /* Its entries below this position are acknowledged. */
    int64_t oldest_ms;      /* Monotonic: since when there are entries that no checkpoint covers. */
    uint64_t seal_position; /* A rolled segment waits for the release of this commit; or 0. */
    uint64_t added_bytes;   /* Of its entries since it last joined a checkpoint, */
    uint64_t flushing_bytes; /* and of the earlier ones until it has flushed them. */
    bool holds_slots;        /* Some of its segments cannot be closed before their sync. */

    int64_t window_started_ms;      /* Monotonic: when the load was last judged, */
    uint64_t window_total_bytes;    /* and journal_ring.written_bytes */
    uint64_t window_commits_ended;  /* and journal_progress.commits_ended then. */
    uint64_t window_bytes;          /* What the shard has written since, */
    uint64_t window_direct_commits; /* and how often it has synced segments directly. */
    bool bandwidth_bound;           /* The previous window had a high rate, in large commits. */

    int64_t next_backlog_ms; /* Monotonic: when the waiting writes may be counted again. */
    struct journal_bypass_window bypass_window;
    uint64_t bypassed_commits;
};

/* Writes wait for the directory's journal, which may be reason to bypass it. */
void log_journal_observe_backlog(struct log_directory *directory);

/* A direct commit has synced so much. The directory has a journal. */
void log_journal_observe_commit(struct log_directory *directory, uint32_t files, uint64_t bytes);

/* Whether an append of this size to the segment belongs in a journal. */
bool log_journal_suits(const struct segment *segment, uint32_t size_bytes);

/* Whether a journaled segment should join the background commit now, so that a few busy segments do
 * not cause a checkpoint of all. Segments take turns. */
bool log_journal_flushes_early(const struct segment *segment);

/* Whether a checkpoint would free a good part of the shard's limit of unsynced data. The directory
 * has a journal. */
bool log_journal_takes_room(const struct log_directory *directory);

/* Whether a sync of the whole file system would cost the device much more than syncing so many
 * files one by one, because it writes the journaled segments too. */
bool log_journal_outweighs(const struct log_directory *directory, uint32_t files);

enum log_write_path {
    LOG_WRITE_DIRECT,
    LOG_WRITE_JOURNALED,
    LOG_WRITE_WAITS, /* For room: it belongs on log_directory.unjournaled, and is offered again. */
};

/* A write has reached its file, in a directory with or without a journal. */
enum log_write_path log_journal_add(const struct log_write *write);

/* Raise the durable offset to what the journal has of this segment, unless a direct write before it
 * is not flushed. */
void log_journal_acknowledge(const struct segment *segment);

/* All unflushed bytes of the segment are in the journal, and no write is in flight. If the
 * journal's descriptor reports the write-back errors of its file, that may be closed before its
 * sync. */
void log_journal_free_slot(struct segment *segment);

/* Whether it was closed so. Then only io_disk_sync_closed() can flush it. */
static inline bool log_journal_was_closed(const struct segment *segment)
{
    return segment->flushed_bytes < segment->journal.closed_bytes;
}

/* Whether the direct commit may leave the segment's unflushed bytes to a later checkpoint. */
static inline bool log_journal_covers(const struct segment *segment)
{
    return !list_empty(&segment->journal.link) &&
           segment->flushed_bytes >= segment->journal.direct_bytes;
}

/* Ask for a checkpoint at once if the log has entries. It must take no more. */
void log_journal_request_release(struct log *log);

/* Acknowledge the entries that have become durable, and release the segments whose entries the
 * journal no longer has, according to journal->member.progress. */
void log_journal_settle(struct log_journal *journal);
