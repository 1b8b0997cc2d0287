/* commit.h - statistics of group commits. Thread: the logs' shard. */
#pragma once

#include "base/histogram.h"

struct logs;

/* How long the file syncs of each commit took. Borrowed for the life of the logs. */
const struct histogram *log_sync_durations(const struct logs *logs);
