/* partition_state.h - the file in which a replica keeps the facts that Kafka has no file for.
 *
 * It is in the partition directory, where Apache Kafka and earlier releases ignore it. The first
 * line is the version, 1. Each other line is a word and two numbers:
 *
 * | Line                 | Meaning                                                           |
 * | -------------------- | ----------------------------------------------------------------- |
 * | scrubbed TIME OFFSET | When the last whole scrub ended, in milliseconds since 1970, and  |
 * |                      | the offset that the next one has reached; -1: it has not begun    |
 * | hole START END       | No batch had the offsets from START to below END                  |
 * | corrupt START END    | The bytes of those offsets were invalid                           |
 * | unreadable START END | They could not be read                                            |
 * | sparse 0 END         | Compaction on another replica explains the gaps below END         |
 * | emptied 0 END        | Recovery has set all records aside, and the log restarted at END  |
 *
 * A reader skips the lines that it does not know. A range is checked again before it counts, and
 * its lost line only changes the time of a check. Calls block. */
#pragma once

#include "log/format/disk.h"
#include "record/sink.h"

#define PARTITION_STATE_NAME "dohle-partition-state"

enum partition_state_kind {
    PARTITION_STATE_SCRUBBED,
    PARTITION_STATE_HOLE,
    PARTITION_STATE_CORRUPT,
    PARTITION_STATE_UNREADABLE,
    PARTITION_STATE_SPARSE,
    PARTITION_STATE_EMPTIED,
};

struct partition_state_line {
    enum partition_state_kind kind;
    int64_t first, second;
};

/* Append a line to the text of a file. The first call also writes the version. */
void partition_state_print(struct sink *text, struct partition_state_line line);

/* Call `each` for the lines of the file in the partition directory `folder`, until it returns other
 * than 0. That result, or -errno of a shortage. A file that cannot be read has no lines. */
MUST_USE int partition_state_read(struct io *io,
                                  struct mem *mem,
                                  const char *folder,
                                  int (*each)(void *context, struct partition_state_line line),
                                  void *context);
