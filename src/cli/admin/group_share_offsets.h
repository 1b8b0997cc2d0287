/* group_share_offsets.h - the start offsets of a share group. Failures are printed. */
#pragma once

#include "cli/client/talk.h"

/* 1: it is a share group; 0: it is not; -1: failed. */
int group_share_offsets_used(struct talk *talk, struct dial *coordinator, const char *group);

/* `committed` is the start offset. `*lags` has each partition's lag, or -1; `lags` may be NULL. */
MUST_USE bool group_share_offsets_fetch(struct talk *talk,
                                        struct dial *coordinator,
                                        const char *group,
                                        struct group_offsets *out,
                                        int64_t **lags);

/* Set each start offset to `found`, and each `error` to the result. */
MUST_USE bool group_share_offsets_alter(struct talk *talk,
                                        struct dial *coordinator,
                                        const char *group,
                                        struct group_offsets *offsets);
