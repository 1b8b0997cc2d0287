/* voter_log.h - reads and rewrites the voter set in the metadata log of a stopped node.
 *
 * The caller holds the log directory's lock. Every function blocks, and returns 0 or -errno. A
 * crash leaves each file whole, in its old or its new form, and the call can be repeated. */
#pragma once

#include "core/raft/quorum_voters.h"
#include "log/format/disk.h"

struct voter_log {
    struct io *io;
    struct mem *mem;
    struct disk_path dir;  /* __cluster_metadata-0 */
    struct disk_path path; /* The file or directory of the last error. */

    /* Set by voter_log_read(). */
    struct voter_set *voters; /* The latest, or NULL in a static quorum. Owned. */
    int16_t metadata_version;
    int64_t end;
    int32_t last_epoch;
    int64_t last_wall_ms;  /* Of the last batch; 0: unknown. */
    int32_t stored_epoch;  /* Of quorum-state; 0 without it. */
    char last_segment[32]; /* Its name; empty if there is none. */
    uint32_t valid_bytes;  /* Of the last segment. */
    uint32_t torn_bytes;   /* What follows them. */
};

/* -EBADMSG: records are corrupt or missing. Call voter_log_free() in any case. */
MUST_USE int voter_log_read(struct voter_log *log);
void voter_log_free(struct voter_log *log);

/* Copy all files into a new directory in `log_dir`, named so that Dohle and Kafka leave it alone.
 * `copy` gets its path. An incomplete copy never has that name. */
MUST_USE int voter_log_copy(struct voter_log *log, const char *log_dir, struct disk_path *copy);

/* Give the `moved` voters their new endpoint, one each, in every voter set of the log and its
 * snapshots. No offset, epoch or timestamp changes, so the log still matches those of other nodes.
 */
MUST_USE int voter_log_move(struct voter_log *log,
                            const struct quorum_voter *moved,
                            uint32_t count);

/* Append a voter set of only `self` in the new `epoch`, after dropping the torn bytes. */
MUST_USE int voter_log_make_sole(struct voter_log *log,
                                 const struct quorum_voter *self,
                                 int32_t epoch);
