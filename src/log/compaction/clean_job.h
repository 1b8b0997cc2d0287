/* clean_job.h - the jobs of a compaction pass. Private to this folder. */
#pragma once

#include "log/compaction/clean.h"

/* Run one slice of clean->phase. 0; -EBADMSG if the log is corrupt; another -errno. */
int64_t clean_run(struct io *io, void *argument);

/* Remove the output of the group that is being copied. */
int64_t clean_undo_run(struct io *io, void *argument);

/* Free the output's memory and close its file. On the shard, between jobs. */
void clean_output_free(struct clean *clean, struct io *io);
