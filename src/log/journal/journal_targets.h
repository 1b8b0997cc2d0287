/* journal_targets.h - the segments that a journal's entries name: whether each is the one that its
 * entries continue, and writing the entries into it.
 *
 * First every entry is compared, which changes nothing. Then those that fit can be written. An
 * entry fits if its partition has the entry's topic ID, the batch before its position is the one
 * that it followed, and the segment has no other valid batch in its place. Of an entry of version
 * 1, only the offsets of the preceding batch can be compared. Calls block. Memory: from io_mem().
 */
#pragma once

#include "base/map.h"
#include "log/format/scan.h"
#include "log/journal/journal_format.h"

/* How a segment relates to its entries. Each value but the first holds from one entry on. */
enum journal_fit {
    JOURNAL_FIT_OK,
    JOURNAL_FIT_GAP,         /* It lacks a direct write that may never have been synced. */
    JOURNAL_FIT_NO_FOLDER,   /* No log directory has its partition. */
    JOURNAL_FIT_NO_SEGMENT,  /* The partition directory lacks it. */
    JOURNAL_FIT_UNREADABLE,  /* The disk reports an error. */
    JOURNAL_FIT_SHORT,       /* It lacks bytes that were durable. */
    JOURNAL_FIT_OTHER_TOPIC, /* Its partition has another topic ID. */
    JOURNAL_FIT_OTHER_BYTES, /* Another batch precedes the entry. */
    JOURNAL_FIT_DIVERGED,    /* The log continues with other records than the entry's. */
};

struct journal_target {
    struct map_node node;
    const char *directory; /* The log directory that has its partition. */
    struct io_file *file;  /* NULL: not open. */
    uint64_t size_bytes;   /* Before the replay. */
    int64_t next_base;     /* Of the following segment, or INT64_MAX. */
    struct uuid topic_id;  /* Of its partition directory; zero: not known. */
    enum journal_fit fit;
    uint32_t fitting_end; /* The byte position after its last entry that fits; 0: none does. */
    uint32_t unfit_at; /* Unless it is JOURNAL_FIT_OK: the position of the first that does not. */
    bool incomplete;   /* It lacks some of an entry that fits. */
    struct journal_entry name; /* Only the topic, the partition and the base offset. */
    uint8_t key[JOURNAL_KEY_BYTES_MAX];
};

struct journal_targets {
    struct io *io;
    const char *directory;
    const char *const *others; /* Searched for a partition that `directory` lacks. */
    uint32_t other_count;
    struct map map;       /* struct journal_target, by journal_entry.key. */
    struct io_sync *open; /* Their files. */
    uint32_t open_count, open_max;
    bool writing;
    struct scan scan;
};

/* The caller has set the first four fields, and zeroed the others. False: no memory. Call
 * journal_targets_free() in either case. */
MUST_USE bool journal_targets_init(struct journal_targets *targets);
void journal_targets_free(struct journal_targets *targets);

/* Compare the journal's next entry with its segment. 0 or -errno. `*out` is set unless memory is
 * short, and belongs to `targets`. */
MUST_USE int journal_targets_compare(struct journal_targets *targets,
                                     const struct journal_entry *entry,
                                     struct journal_target **out);

/* After all entries were compared: write one, if it fits. 0 or -errno; `*out` as above. */
MUST_USE int journal_targets_write(struct journal_targets *targets,
                                   const struct journal_entry *entry,
                                   struct journal_target **out);

/* Sync what was written, and close all files. 0 or -errno. */
MUST_USE int journal_targets_flush(struct journal_targets *targets);

/* Whether only a server can have left the segment as it is: by appending to the log, or by
 * deleting or compacting the segment after a roll. */
bool journal_target_is_superseded(const struct journal_target *target);

struct disk_path journal_target_folder(const struct journal_target *target);
struct disk_path journal_target_path(const struct journal_target *target);
