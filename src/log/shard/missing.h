/* missing.h - partitions that a log directory's checkpoints name but that have no log there.
 *
 * A *removed* partition was deleted, moved away or set aside by the node. Its lines are stale until
 * a checkpoint barrier passes. No new directory of its name is created before that, or a crash
 * would apply the old offsets to the new log.
 *
 * A *lost* partition had records, and its directory vanished while the node was down. It is
 * offline, and its lines are carried from checkpoint to checkpoint, so that every start treats it
 * the same and a restored directory gets its offsets back. A directory of its name in another log
 * directory may be a deleted topic's, so it stays lost until logs_replica() accepts that one.
 *
 * A *suspect* had a directory before a crash and has none now, but no checkpoint shows that it had
 * records. A power failure before its first sync leaves the same, so it is only reported.
 *
 * A *duplicate* is a partition directory whose name an earlier log directory has too
 * (replica/duplicates.h). It counts as lost until it gets a log.
 *
 * Thread: the shard's. Topic names are copied. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "base/view.h"
#include "log/format/checkpoint.h"

struct logs;
struct log_directory;

struct log_duplicate {
    struct uuid topic_id;              /* Zero if it could not be read. */
    int64_t offsets[CHECKPOINT_KINDS]; /* -1: no line. */
};

struct log_missing {
    struct map lost;
    struct map suspects;       /* Only during a start. */
    struct map removed;        /* By the topic name as shortened for a -delete directory. */
    struct list removed_order; /* Oldest barrier first. */
    bool offline;              /* A partition here is lost, or a duplicate was left behind. */
    uint64_t unnamed_barrier;  /* Of a removal that could not be recorded: applies to all names. */
};

void log_missing_init(struct log_directory *directory);
void log_missing_free(struct log_directory *directory);

/* Record a removal and request its barrier. False: no memory; harmless except at start. */
bool log_missing_removed(struct log_directory *directory, struct view topic, int32_t partition);

/* May the checkpoints on disk still hold offsets of an earlier log of this name? */
bool log_missing_is_stale(const struct log_directory *directory,
                          struct view topic,
                          int32_t partition);

/* Forget removals whose barrier has passed. */
void log_missing_turn(struct log_directory *directory);

/* At start, after all directories are listed, recovery points first: take a checkpoint line that no
 * log in this directory matches. False: no memory. */
MUST_USE bool log_missing_take(struct log_directory *directory,
                               enum checkpoint_kind kind,
                               const struct checkpoint_entry *line);

/* At start: the partition had a directory here, which may still exist. False: no memory. */
MUST_USE bool log_missing_suspect(struct log_directory *directory,
                                  struct view topic,
                                  int32_t partition);

/* At start, after all lines are taken: report the suspects that have no log, and forget all. */
void log_missing_report_suspects(struct log_directory *directory);

/* At start, before the checkpoint lines are taken. False: no memory. */
MUST_USE bool log_missing_add_duplicate(struct log_directory *directory,
                                        struct view topic,
                                        int32_t partition,
                                        struct uuid topic_id);

/* False: the directory has no such duplicate. */
MUST_USE bool log_missing_find_duplicate(const struct log_directory *directory,
                                         struct view topic,
                                         int32_t partition,
                                         struct log_duplicate *out);

/* The duplicate has got a log, which writes its lines from now on. */
void log_missing_drop_duplicate(struct log_directory *directory,
                                struct view topic,
                                int32_t partition);

/* Whether the partition is lost or has a duplicate. Reports nothing. */
bool log_missing_has(const struct logs *logs, struct view topic, int32_t partition);

/* The highest offset that the checkpoints have for a lost partition, or 0. */
int64_t log_missing_end(const struct logs *logs, struct view topic, int32_t partition);

/* Is the partition lost? Reports it the first time. */
bool log_missing_is_lost(struct logs *logs, struct view topic, int32_t partition);

/* Append the lines of lost partitions to `out`, which may be NULL. Returns their number. */
uint32_t log_missing_lines(const struct log_directory *directory,
                           enum checkpoint_kind kind,
                           struct sink *out);

/* Could a directory that needs recovery come back? Then no clean shutdown file is written. */
bool log_missing_unrecovered(const struct log_directory *directory);
