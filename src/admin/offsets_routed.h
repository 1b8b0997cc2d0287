/* offsets_routed.h - ListOffsets for a caller that follows the leaders itself. */
#pragma once

#include "admin/offsets.h"

/* Sets `start` and `end` as offsets_list() does, but asks each row's `leader`, which the caller has
 * set. It neither waits for a leader change nor uses the time budget. */
MUST_USE bool offsets_routed_list_range(struct talk *talk, struct offset_rows *rows);
