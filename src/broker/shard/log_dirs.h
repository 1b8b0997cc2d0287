/* log_dirs.h - gives a DescribeLogDirs response the same form for any number of shards. */
#pragma once

#include "base/arena.h"
#include "gen/describe_log_dirs_response.h"

/* Turn a directory's topic entries, which hold one partition each, into one entry per topic, sorted
 * by name and partition. Any thread. False: `arena` has failed. */
MUST_USE bool log_dirs_group(struct arena *arena,
                             struct describe_log_dirs_response_describe_log_dirs_result *dir);
