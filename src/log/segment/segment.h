/* segment.h - one segment: its sizes, its indexes and the rules for index entries.
 *
 * A segment knows nothing of leader epochs, producers or replication. Always,
 * flushed_bytes <= commit_bytes <= written_bytes <= size_bytes. Thread: whoever owns its log. */
#pragma once

#include "log/format/index.h"
#include "record/batch.h"

/* The largest timestamp of some batches, and the last offset of the batch that has it. */
struct segment_times {
    int64_t max_timestamp_ms; /* -1: none. */
    int64_t max_offset;
};

/* A segment's entries in the journal (partition/journaling.h). */
struct segment_journal {
    struct list link;           /* On log_journal.segments while it has any. */
    uint64_t position;          /* Of the commit with the latest, */
    uint64_t previous_position; /* and of the last one before that with any. */
    int64_t added_end;          /* The end offset of the latest, */
    int64_t previous_end;       /* of the latest in that earlier commit, */
    int64_t durable_end;        /* and of the latest that is synced. */
    uint32_t direct_bytes;      /* The end of the last write that skipped the journal. */
    uint32_t closed_bytes;      /* Written when its file was last closed without a sync. */
    uint32_t checkpoint_bytes;  /* The latest checkpoint needs this much flushed. */
    uint32_t last_batch_bytes;  /* The size of the last batch written; 0: not known. */
    uint32_t last_batch_crc;    /* See journal_entry.previous_crc. */
    bool file_synced; /* By this process. What it was loaded with may be only in the page cache. */
    bool kept;        /* Its log was deleted while it had entries: a checkpoint still flushes it. */
};

/* The page of an index file that a search has read last (partition/index_search.h). */
struct segment_page {
    struct index index; /* Empty if the file's page is unusable. */
    uint32_t number;
    uint8_t bytes[INDEX_PAGE_ENTRIES * INDEX_TIME_BYTES];
};

struct segment {
    struct log *log;                     /* Its owner; opaque here. */
    struct producers_snapshot *snapshot; /* The owner's: to be stored when it is sealed. */
    struct log_file *file;               /* NULL: not open. */
    int64_t base;

    uint32_t size_bytes;    /* Appended. */
    uint32_t written_bytes; /* In the page cache. */
    uint32_t commit_bytes;  /* Covered by the commit in flight. */
    uint32_t flushed_bytes; /* Synced. */
    int64_t written_end;    /* The end offsets of those three. */
    int64_t commit_end;
    int64_t flushed_end;
    struct list dirty;              /* Queued for a commit or in one, until it is flushed. */
    struct segment_journal journal; /* If that covers its unflushed bytes, it is on neither. */

    struct list indexed; /* In the index cache. */
    struct index offsets;
    struct index times;
    struct index txns;
    struct segment_page *offsets_page, *times_page; /* Owned, or NULL. */
    uint32_t since_index_bytes;                     /* Appended since the last index entry. */
    uint32_t txns_unverified; /* Leading entries of `txns` not yet checked against the batches. */

    struct segment_times max_time;
    int64_t first_timestamp_ms; /* MaxTimestamp of the first batch. */
    int64_t created_wall_ms;
    int64_t modified_wall_ms;
    int64_t jitter_ms;

    uint32_t compactions;   /* How often compaction has replaced its files since the load. */
    uint32_t checked_bytes; /* Written when its name was last checked (directory/presence.h). */
    uint32_t resume_bytes;  /* The size at its last resume point (recovery/resume.c). */
    uint32_t resume_count;  /* Producer snapshots above its base. */
    bool resume_lone;       /* There is only one, written by a clean shutdown. */

    bool times_known;      /* `max_time` is set. */
    bool first_known;      /* `first_timestamp_ms` is set, or there is no batch. */
    bool has_file;         /* Its .log file exists. */
    bool sealing;          /* A job reads its indexes, so they may not change or be unloaded. */
    bool seal_awaits_sync; /* `sealing` lasts only until its last bytes are flushed. */
    bool sealed;           /* It is no longer active, and its batches and indexes are on disk. */
    bool swapping;         /* Compaction is replacing it: its files may not be opened by name. */
    bool txns_bad;         /* See log_txn_index_distrust(). */
    bool index_bad;        /* The index files contradict the batches and must be rebuilt. */

    /* No checksum covers the leader epochs of its batches, nor those of the log. */
    enum : uint8_t {
        SEGMENT_EPOCHS_UNCHECKED,
        SEGMENT_EPOCHS_AGREE,  /* They did once, so a batch that differs now is damaged. */
        SEGMENT_EPOCHS_DIFFER, /* Nothing shows which side is wrong, so reads do not compare. */
    } epochs;
};

/* The indexes that are being built for a segment, by itself or by a job. */
struct segment_indexes {
    int64_t base;
    struct index *offsets;
    struct index *times;
    struct segment_times *max_time;
};

/* The wall time that a segment's age counts from. Needs `times_known`. */
static inline int64_t segment_largest_ms(const struct segment *segment)
{
    int64_t largest_ms = segment->max_time.max_timestamp_ms;
    return largest_ms >= 0 ? largest_ms : segment->modified_wall_ms;
}

/* An empty segment without a file, or NULL. */
MUST_USE struct segment *segment_new(struct mem *mem, struct log *log, int64_t base);

/* Also closes its file. It must have no snapshot and not be in the index cache. */
void segment_free(struct mem *mem, struct segment *segment);

/* Keep only summaries of the stored offset and time index entries. No job may be reading them. */
void segment_summarize_indexes(struct mem *mem, struct segment *segment);

/* Free its offset and time index; free only the pages that were read from their files. */
void segment_unload_indexes(struct mem *mem, struct segment *segment);
void segment_drop_pages(struct mem *mem, struct segment *segment);

/* `offset` - base, which must fit 31 bits. */
uint32_t segment_relative(const struct segment *segment, int64_t offset);

/* Its file has exactly `size_bytes`, all flushed, and ends at the offset `end`. */
void segment_set_flushed(struct segment *segment, int64_t end);

/* Reserve index entries for `batches` calls of segment_add_batch() and the final time entry. */
MUST_USE bool segment_reserve_entries(struct mem *mem, struct segment *segment, uint32_t batches);

/* Index the batch at `at_bytes`; `interval_bytes` is index.interval.bytes. */
void segment_add_batch(struct segment *segment,
                       uint32_t interval_bytes,
                       const struct batch_header *header,
                       uint32_t at_bytes);

/* Add the final time index entry, unless the last one has the largest timestamp already. */
void segment_finish_times(struct segment *segment);

/* The same two for indexes outside a segment. `due`: the batch gets an entry. */
void segment_index_batch(const struct segment_indexes *indexes,
                         const struct batch_header *header,
                         uint32_t at_bytes,
                         bool due);
void segment_index_last_time(const struct segment_indexes *indexes);
