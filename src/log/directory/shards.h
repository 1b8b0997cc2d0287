/* shards.h - how several shards share the checkpoint files of a log directory.
 *
 * Each shard opens the partitions that it owns. A checkpoint file lists those of all shards, so the
 * first shard writes it, with the lines that the others sent last: at startup, whenever the file is
 * due, and at shutdown. An old line is safe: recovery points, log start offsets and high watermarks
 * only rise, and a truncation waits for a barrier. */
#pragma once

#include "log/shard/shard.h"

/* One shard's lines of one checkpoint file, as the first shard keeps them. */
struct shard_lines {
    uint8_t *text; /* NULL: none. */
    uint32_t size_bytes;
    uint32_t count;
    bool received;            /* The shard has sent lines since the start. */
    uint64_t round;           /* See struct logs_lines. */
    uint64_t barrier;         /* The shard's barrier that `text` covers. */
    uint64_t writing;         /* The one that the write in progress covers. */
    _Atomic uint64_t durable; /* The one that is on disk. The shard itself reads this. */
};

struct directory_shards {
    /* On the first shard. */
    struct shard_lines *lines; /* CHECKPOINT_KINDS for each shard, or NULL. */
    uint32_t reported;         /* Other shards that have sent their final lines. */
    uint32_t closed_cleanly;   /* Those of them that have closed all their logs here. */
    /* On the others. */
    bool closed; /* All its logs here were closed cleanly. */
};

/* False: no memory. */
MUST_USE bool shards_init(struct logs *logs);
void shards_free(struct logs *logs);

/* On the first shard: the lines that it keeps for shard `part`. */
struct shard_lines *shards_lines_of(const struct log_directory *directory,
                                    uint32_t kind,
                                    uint32_t part);

/* On the first shard: count the other shards' lines of one file; append them to `out`. */
uint32_t shards_count_lines(const struct log_directory *directory, uint32_t kind);
void shards_add_lines(const struct log_directory *directory, uint32_t kind, struct sink *out);

/* On the others, at startup: copy what the first shard has found out about the directories. */
void shards_inherit(struct logs *logs);

/* On the others, while no shard runs: give the first one all lines. False: no memory. */
MUST_USE bool shards_hand_over_lines(struct logs *logs);
