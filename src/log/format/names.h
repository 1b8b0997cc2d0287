/* names.h - the names of partition directories and segment files. Pure functions; any thread.
 *
 * | Directory                     | Meaning                                          |
 * | ----------------------------- | ------------------------------------------------ |
 * | TOPIC-PARTITION               | A replica                                        |
 * | TOPIC-PARTITION.UUID-delete   | Being deleted                                    |
 * | TOPIC-PARTITION.UUID-stray    | Not assigned to this node; kept for the operator |
 * | TOPIC-PARTITION.UUID-future   | The future replica of a move                     |
 *
 * UUID is 32 hexadecimal digits. The topic in a -delete or -stray name is shortened so that the
 * name fits 255 bytes. Only names that a broker could have written are recognized: the topic name
 * is legal and the partition has no leading zeros. */
#pragma once

#include "base/view.h"

/* The names of the ballast files of a log directory begin with this (shard/reserve.h). */
#define LOG_BALLAST_NAME ".dohle-ballast"

/* Those that are kept for a start begin with this. */
#define LOG_START_RESERVE_NAME LOG_BALLAST_NAME "-start"

enum dir_name_kind {
    NAMES_PARTITION,
    NAMES_DELETE,
    NAMES_STRAY,
    NAMES_FUTURE,
    NAMES_SKIP, /* The metadata log, remote-log-index-cache, or created by the file system. */
    NAMES_BAD,  /* Anything else. */
};

struct dir_name {
    enum dir_name_kind kind;
    struct view topic; /* A view of the parsed name. */
    int32_t partition;
    struct uuid suffix_id; /* The UUID of a name with a suffix. */
};

/* A file name in a partition directory, or a directory name in a log directory. */
struct segment_name {
    char text[64];
};
struct dir_name_text {
    char text[256];
};

struct dir_name names_parse(const char *name);

/* TOPIC-PARTITION.UUID-SUFFIX. */
struct dir_name_text names_with_suffix(struct view topic,
                                       int32_t partition,
                                       struct uuid id,
                                       const char *suffix);

/* The part of `topic` that fits into the name of its -delete directory. */
struct view names_deleted_topic(struct view topic, int32_t partition);

/* The offset in 20 digits, followed by `suffix`. */
struct segment_name names_segment_file(int64_t base, const char *suffix);

/* The reverse: returns the suffix, or NULL if `name` does not begin with an offset. */
MUST_USE const char *names_parse_segment_file(const char *name, int64_t *base);
