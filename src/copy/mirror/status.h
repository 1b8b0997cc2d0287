/* status.h - the state and lag of each mirror topic. */
#pragma once

#include "copy/mirror/mirror.h"

/* Each is -1 if it is unknown. */
struct status_lag {
    int64_t records, ms;
};

/* Sets `mirror->topics`, for the other functions. False: the failure was reported. */
MUST_USE bool status_read(struct mirror *mirror);

struct status_lag status_lag_of(const struct mirror *mirror, const struct mirror_topic *topic);
const char *status_state_name(const struct mirror *mirror, const struct mirror_topic *topic);
bool status_is_deleted_in_source(const struct mirror *mirror, const struct mirror_topic *topic);
