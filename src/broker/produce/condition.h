/* condition.h - a Produce request that appends only if the partition has not changed.
 *
 * The condition is a tagged field of the partition's entry. A broker that does not know the tag
 * would ignore it, so the batch also has a base offset that such a broker rejects. */
#pragma once

#include "gen/errors.h"
#include "gen/tags/produce_condition.h"

#define PRODUCE_CONDITION_FAILED KAFKA_OFFSET_OUT_OF_RANGE

/* Marks the batch, and returns the `tags` of its partition in the arena. Null: out of memory. */
MUST_USE struct view produce_condition_attach(struct arena *arena,
                                              struct produce_condition condition,
                                              uint8_t *batch);

/* The condition in `tags`, if any. Removes the mark from the batch, which lies in `buf`. */
struct buf;
struct produce_condition produce_condition_detach(struct view tags,
                                                  struct view batch,
                                                  struct buf *buf);
