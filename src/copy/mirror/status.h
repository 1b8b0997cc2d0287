/* status.h - the state and lag of each mirror topic. */
#pragma once

#include "copy/mirror/mirror.h"

/* Sets `mirror->topics`, and `out` as mirror_readiness() does. False: the failure was reported. */
MUST_USE bool status_read(struct mirror *mirror, struct readiness *out);

/* For a topic of that list. The number is -1 if it is unknown. */
int64_t status_lag_records(const struct mirror *mirror, uint32_t index);
const char *status_state_name(const struct mirror *mirror,
                              const struct readiness *readiness,
                              uint32_t index);
