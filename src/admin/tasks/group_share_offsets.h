/* group_share_offsets.h - the start offsets of a share group. Failures are reported. */
#pragma once

#include "admin/offsets.h"

/* 1: it is a share group; 0: it is not; -1: failed. */
int group_share_offsets_used(struct talk *talk, const char *group);

/* Sorted rows, with the start offset as `committed`, and `lag`. */
MUST_USE bool group_share_offsets_fetch(struct talk *talk,

                                        const char *group,
                                        struct offset_rows *out);

/* Set each start offset to `target`, and each `error` to the result. */
MUST_USE bool group_share_offsets_alter(struct talk *talk,

                                        const char *group,
                                        struct offset_rows *offsets);
