/* replica_files.h - which offsets a replica has on its disk, and which of them have a flaw.
 *
 * It reads the disk alone, so the node may be down. */
#pragma once

#include "io/sim/sim_flaws.h"
#include "sim/cluster/world.h"

#define REPLICA_FILES_FLAWS_MAX 128U

struct offset_range {
    int64_t start, end; /* Without `end`. */
};

enum replica_flaw_kind {
    REPLICA_FLAW_CHECKED,     /* Whoever reads the batch notices it. */
    REPLICA_FLAW_FAR_OFFSET,  /* It takes a batch's base offset out of any segment. */
    REPLICA_FLAW_NEAR_OFFSET, /* Another bit of the base offset. */
    REPLICA_FLAW_EPOCH,       /* A bit of a batch's leader epoch. */
    REPLICA_FLAW_PLACEHOLDER, /* See replica_files_is_placeholder(). */
};

struct replica_files {
    int64_t start;          /* The base offset of its first segment; INT64_MAX: it has none. */
    int64_t end;            /* After the last batch that no possible crash can take. */
    int64_t last_start;     /* The base offset of its last batch. */
    int64_t recovery_point; /* In the checkpoint file; 0 if that has a flaw. */
    bool transactional;
    struct replica_flaw {
        struct disk_path path;
        uint32_t at_bytes;
        enum replica_flaw_kind kind;
        struct offset_range offsets;
    } flaws[REPLICA_FILES_FLAWS_MAX]; /* In its segments, and in those of a move's copy. */
    uint32_t flaw_count;
};

void replica_files_read(const struct world *world,
                        const struct server *server,
                        const struct world_partition *partition,
                        struct replica_files *out);

bool replica_files_have_flaw(const struct replica_files *files, struct offset_range offsets);

/* Whether a batch marks offsets that a partial healing has left damaged. It has a wrong CRC. */
bool replica_files_is_placeholder(const struct batch_header *header, struct view batch);

/* The committed leader epoch of a batch that differs from it by one bit; otherwise its own. */
int32_t replica_files_unflipped_epoch(const struct ledger *ledger,
                                      const struct batch_header *header);

/* The partition that a file belongs to, or NULL. A directory that is set aside or being deleted
 * belongs to none. */
const struct world_partition *replica_files_owner(const struct world *world,
                                                  const struct server *server,
                                                  const char *path);

/* The base offset of a segment's file of batches; -1 for any other file. */
int64_t replica_files_segment_base(const char *path);

enum replica_flaw_kind replica_files_kind_of(struct view segment, const struct sim_flaw *flaw);

/* Whether the flaw flips a base offset or a leader epoch, in any file that consists of batches: a
 * segment, also while it is being replaced, or a metadata snapshot. */
bool replica_files_flips_header(const char *path, struct view content, const struct sim_flaw *flaw);

/* The offsets between the batches that a flaw leaves intact. Empty if it touches no batch. */
struct offset_range replica_files_offsets_of(struct view segment,
                                             int64_t base,
                                             const struct sim_flaw *flaw);
