/* partition_state.h - the file in which a replica keeps the facts that Kafka has no file for.
 *
 * It is in the partition directory, where Apache Kafka ignores it. The first
 * line is the version, 1. Each other line is a word and two numbers:
 *
 * | Line                 | Meaning                                                           |
 * | -------------------- | ----------------------------------------------------------------- |
 * | scrub-end 0 END      | The scrub that has begun reads the segments that begin below END  |
 * | scrubbed TIME OFFSET | When the last whole scrub ended, in milliseconds since 1970, and  |
 * |                      | the offset that the next one has reached; -1: it has not begun    |
 * | held START END       | The replica has held every offset from START to below END         |
 * | assumed START END    | The `held` segments among those offsets may have gaps inside      |
 * | hole START END       | Those offsets are missing, and there was evidence of a loss       |
 * | corrupt START END    | The bytes of those offsets were invalid                           |
 * | unreadable START END | They could not be read                                            |
 * | sparse 0 END         | The log may have gaps below END that are no damage                |
 * | emptied EPOCH END    | Recovery has set all records aside, and the log restarted at END, |
 * |                      | in that leader epoch. EPOCH needs the CRC; 0: unknown             |
 * | lost-head START END  | These five are the losses that no operator has accepted yet.      |
 * | lost-tail START END  | See log/log_unaccepted.h.                                         |
 * | lost-segments 0 0    |                                                                   |
 * | lost-directory 0 0   |                                                                   |
 * | lost-on-leader 0 0   |                                                                   |
 * | reuse-epoch 0 EPOCH  | New records in the lost tail have at least this leader epoch      |
 * | next-offset 0 END    | A loss was accepted, but no new record gets an offset below END   |
 * | restored START END   | Producer snapshots may lack these batches, which were damaged     |
 * | unreplayed 0 END     | The producer state was built without damaged batches below END    |
 * | topic-id HIGH LOW    | The halves of the topic ID, in case partition.metadata is damaged |
 *
 * The last line is "crc32c" and eight hexadecimal digits: the CRC-32C of all bytes before it.
 * `held` and `hole` lines are evidence (gap_evidence.h), and count only if it matches. Release
 * 0.4.0 writes no such line, and lists gaps without evidence. `topic-id` needs the CRC too.
 *
 * A reader skips the lines that it does not know. A damaged range is checked again before it
 * counts. Calls block. */
#pragma once

#include "log/format/disk.h"
#include "record/sink.h"

#define PARTITION_STATE_NAME "dohle-partition-state"

enum partition_state_kind {
    PARTITION_STATE_SCRUBBED,
    PARTITION_STATE_SCRUB_END,
    PARTITION_STATE_HOLE,
    PARTITION_STATE_CORRUPT,
    PARTITION_STATE_UNREADABLE,
    PARTITION_STATE_SPARSE,
    PARTITION_STATE_EMPTIED,
    PARTITION_STATE_HELD,
    PARTITION_STATE_ASSUMED,
    PARTITION_STATE_LOST_HEAD,
    PARTITION_STATE_LOST_TAIL,
    PARTITION_STATE_LOST_SEGMENTS,
    PARTITION_STATE_LOST_DIRECTORY,
    PARTITION_STATE_LOST_ON_LEADER,
    PARTITION_STATE_REUSE_EPOCH,
    PARTITION_STATE_NEXT_OFFSET,
    PARTITION_STATE_TOPIC_ID,
    PARTITION_STATE_RESTORED,
    PARTITION_STATE_UNREPLAYED,
    PARTITION_STATE_UNPROVEN_HOLE, /* A `hole` line that is no evidence. It is never written. */
};

struct partition_state_line {
    enum partition_state_kind kind;
    int64_t first, second;
};

/* Append a line to the text of a file. The first call also writes the version. */
void partition_state_print(struct sink *text, struct partition_state_line line);

/* Append the checksum, after the last line. */
void partition_state_finish(struct sink *text);

/* Call `each` for the lines of the file in the partition directory `folder`, until it returns other
 * than 0. That result, or -errno of a shortage. A file that cannot be read has no lines. */
MUST_USE int partition_state_read(struct io *io,
                                  struct mem *mem,
                                  const char *folder,
                                  int (*each)(void *context, struct partition_state_line line),
                                  void *context);

/* `out` is zero if the file has no topic ID. 0, or -errno of a shortage. */
MUST_USE int partition_state_read_topic_id(struct io *io,
                                           struct mem *mem,
                                           const char *folder,
                                           struct uuid *out);

/* Durably remove the offsets from `end` on from the file's `held` lines. On a full disk, that
 * removes the file. 0 or -errno. */
MUST_USE int partition_state_retract(struct io *io,
                                     struct mem *mem,
                                     const char *folder,
                                     int64_t end);

/* Durably add a line to the file, which need not exist. 0 or -errno. */
MUST_USE int partition_state_add(struct io *io,
                                 struct mem *mem,
                                 const char *folder,
                                 struct partition_state_line line);

/* Durably remove the file. 0 or -errno. */
MUST_USE int partition_state_remove(struct io *io, const char *folder);
