/* log_check.h - what the parts of `dohle log check` share: one partition's folder. */
#pragma once

#include "cli/log/log_dump.h"
#include "cli/log/log_journals.h"
#include "log/manager/preview.h"

#define CHECK_PATH_BYTES 4096

/* What a log directory says of all its partitions. */
struct check_directory {
    bool known;                /* meta.properties is there: it is a log directory. */
    bool clean;                /* It has the clean-shutdown mark. */
    struct dump_file recovery; /* recovery-point-offset-checkpoint; empty bytes if there is none. */
    struct dump_file starts;   /* log-start-offset-checkpoint, the same. */
    struct dump_file watermarks; /* replication-offset-checkpoint, if it proves durable records. */
    bool needs_replay;           /* A journal may have more records than `incomplete` shows. */
    struct list incomplete;      /* Private to log_check_journal.c. */
    struct io *io;
    struct logs *logs; /* From log_preview_open(). NULL: that has failed, and was reported. */
    struct journals_node node;
};

/* One partition. */
struct check_partition {
    struct dump *dump;
    char path[CHECK_PATH_BYTES];
    char topic[256];
    int32_t partition;
    int64_t *segments; /* Base offsets, rising. From cli->mem. */
    uint32_t segment_count, segment_room;
    int64_t *snapshots; /* Numbers of the producer snapshots, rising. */
    uint32_t snapshot_count, snapshot_room;
    uint32_t leftovers; /* .cleaned, .swap and .deleted files. */
    uint64_t bytes;     /* Of the segments. */
    struct log_preview preview;
    struct check_replay *replay; /* Private to log_check_state.c. */
    uint32_t problems;
};

/* Say a problem of the partition as a whole. */
void check_problem(struct check_partition *part, const char *format, ...) PRINTF(2, 3);

/* log_check_journal.c: report the journals of the directory, whose `node` is open, and find the
 * segments that their replay would change. check_journals_free() frees the result. */
void check_journals(struct dump *dump, struct check_directory *directory);
void check_journals_free(struct check_directory *directory);

/* The base offset of the first such segment in the partition directory `name`, or INT64_MAX. */
int64_t check_journals_first_incomplete(struct check_directory *directory, const char *name);

/* log_check_state.c: run `preview`, and compare the leader epochs, producer snapshots and aborted
 * transactions with the batches before the first damage. 0 or -errno. */
MUST_USE int check_state(struct check_partition *part, struct logs *logs);

/* log_check_plan.c: set the input of `preview`. `name` must outlive it. */
void check_plan_prepare(struct check_partition *part,
                        struct check_directory *directory,
                        const char *name);

/* Count its losses as problems. `reported`: a problem of one of its files was printed. */
void check_plan_problems(struct check_partition *part,
                         const struct check_directory *directory,
                         bool reported);

/* Print what a start would do, unless the stop was clean and nothing is damaged. */
void check_plan_print(const struct check_partition *part, const struct check_directory *directory);
