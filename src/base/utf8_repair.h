/* utf8_repair.h - turning any bytes into valid UTF-8, as Kafka does with the strings it reads. */
#pragma once

#include "base/arena.h"
#include "base/view.h"

/* Returns `text` itself if it is null, or valid and at most `max_bytes` long. Otherwise returns a
 * copy in `arena` in which U+FFFD replaces each invalid sequence, as in Java's String constructor.
 * The copy ends before the first character that exceeds `max_bytes`. Out of memory: returns an
 * empty view, and the arena has failed. */
MUST_USE struct view utf8_repair(struct arena *arena, struct view text, uint32_t max_bytes);
