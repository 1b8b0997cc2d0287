/* file_cache.h - the open segment files of a shard, limited by the descriptor limit.
 *
 * The least recently used idle file is closed to make room. partition/file_slots.h limits the files
 * that cannot be closed. Thread: the shard's. */
#pragma once

#include "log/segment/segment.h"
#include "log/segment/trust.h"
#include "log/shard/shard.h"

/* Reference counted: by its segment while that keeps it, and by each range, write and job. */
struct log_file {
    struct logs *logs;
    struct log_directory *directory;
    struct io_file *file;
    uint32_t references;
    uint32_t ranges; /* References held by read ranges. */
    bool dirty;      /* Has unsynced bytes or a write in progress: occupies a write slot. */
    bool journaled;  /* Instead of `dirty`: the journal has those bytes and watches the file. */
    uint32_t written_back_bytes; /* See directory/journal_write_back.h. */
    struct list lru;             /* On file_cache.lru. */
    struct segment *segment;     /* NULL: it is open only for its remaining readers. */
    struct trust trust;
};

struct file_cache {
    struct list lru; /* struct log_file, least recently used first. */
    uint32_t count;
    uint32_t max;       /* Limit for count + metadata + recovery. */
    uint32_t dirty;     /* Of `count`. */
    uint32_t in_ranges; /* Of `count`: held by a read range. */
    uint32_t metadata;  /* partition.metadata files being created or not yet synced. */
    uint32_t recovery;  /* Reserved for the running recovery group. */
};

/* Open `path` as the segment's file; `create` also empties it. LOG_OK, LOG_E_MEMORY or -errno. */
MUST_USE int log_file_open(struct log_directory *directory,
                           struct segment *segment,
                           const char *path,
                           bool create);
void log_file_hold(struct log_file *file);
void log_file_release(struct log_file *file);

/* Release the segment's own reference, if it has one. */
void log_file_drop(struct segment *segment);

/* Make it the most recently used file. */
void log_file_used(struct log_file *file);

/* Also clears `journaled`. */
void log_file_set_dirty(struct log_file *file, bool dirty);

/* Reread the descriptor limit. */
void log_files_resize(struct logs *logs);

/* Close idle files until at most `max` are open. False: too many remain and a job holds one. */
bool log_files_trim(struct logs *logs, uint32_t max);

/* After a shortage of descriptors: close every idle file. */
void log_files_shed(struct logs *logs);

/* Make room for up to `wanted` files of a recovery group. Returns how many, at least 1. */
uint32_t log_files_reserve_recovery(struct logs *logs, uint32_t wanted);
