/* checkpoint.h - Kafka's checkpoint files: offsets by partition, and leader epochs.
 *
 * | Line  | Offset checkpoints     | leader-epoch-checkpoint |
 * | ----- | ---------------------- | ----------------------- |
 * | 1     | 0 (the version)        | 0 (the version)         |
 * | 2     | The number of entries  | The number of entries   |
 * | 3 ... | TOPIC PARTITION OFFSET | EPOCH START_OFFSET      |
 *
 * An empty file, or one with only the version, has no entries. Otherwise the count must match the
 * lines, and numbers are decimal and in range. The last newline may be missing. */
#pragma once

#include "base/view.h"
#include "record/sink.h"

#define CHECKPOINT_RECOVERY  "recovery-point-offset-checkpoint"
#define CHECKPOINT_START     "log-start-offset-checkpoint"
#define CHECKPOINT_WATERMARK "replication-offset-checkpoint"
#define CHECKPOINT_CLEANER   "cleaner-offset-checkpoint"
#define CHECKPOINT_EPOCHS    "leader-epoch-checkpoint"

/* The four offset checkpoint files of a log directory. */
enum checkpoint_kind {
    CHECKPOINT_OF_RECOVERY,
    CHECKPOINT_OF_STARTS,
    CHECKPOINT_OF_WATERMARKS,
    CHECKPOINT_OF_CLEANER,
};
#define CHECKPOINT_KINDS 4u

/* The largest file that is read: 32 MiB hold about 300,000 partitions. */
#define CHECKPOINT_BYTES_MAX (32u * 1024u * 1024u)

struct checkpoint_entry {
    struct view topic; /* View of the text; null for an epoch entry. */
    int32_t number;    /* Partition, or epoch. */
    int64_t offset;
};

struct checkpoint_reader {
    struct view text;
    uint32_t at;
    int64_t left;    /* Entries that remain according to the count. */
    bool has_topics; /* An offset checkpoint rather than leader epochs. */
    bool invalid;    /* The text is malformed; discard the entries returned so far. */
};

/* Start reading; the text must live as long as the entries. */
struct checkpoint_reader checkpoint_read(struct view text, bool has_topics);

/* Read the next entry. False at the end, or if `invalid` is set. */
MUST_USE bool checkpoint_next(struct checkpoint_reader *reader, struct checkpoint_entry *out);

/* Whether the whole text is valid. O(text). */
MUST_USE bool checkpoint_valid(struct view text, bool has_topics);

/* Write the two header lines, then each entry. */
void checkpoint_begin(struct sink *out, uint32_t count);
void checkpoint_add(struct sink *out, const struct checkpoint_entry *entry);
