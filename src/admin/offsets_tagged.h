/* offsets_tagged.h - ListOffsets with a tagged field in each partition. */
#pragma once

#include "admin/offsets.h"

struct offsets_tags {
    struct view request, response;
};

/* As offsets_list() for OFFSETS_START. `tags` has an element for each row. A leader waits at most
 * `remote_timeout_ms` for tiered storage. */
MUST_USE bool offsets_tagged_list_start(struct talk *talk,
                                        struct offset_rows *rows,
                                        struct offsets_tags *tags,
                                        int32_t remote_timeout_ms);
