/* condition.h - a Produce request that appends only if the partition has not changed.
 *
 * The condition is a tagged field of the partition's entry. A broker that does not know the tag
 * would ignore it, so the batch also has a base offset that such a broker rejects. */
#pragma once

#include "base/arena.h"
#include "gen/errors.h"

#define PRODUCE_CONDITION_TAG    10046u
#define PRODUCE_CONDITION_FAILED KAFKA_OFFSET_OUT_OF_RANGE

struct produce_condition {
    int64_t end_offset; /* The log end offset; -1: there is no condition. */
    int32_t leader_epoch;
};

/* Marks the batch, and returns the `tags` of its partition in the arena. Null: out of memory. */
MUST_USE struct view produce_condition_attach(struct arena *arena,
                                              struct produce_condition condition,
                                              uint8_t *batch);

/* The condition in `tags`, if any. Removes the mark from the batch, which lies in `buf`. */
struct buf;
struct produce_condition produce_condition_detach(struct view tags,
                                                  struct view batch,
                                                  struct buf *buf);
