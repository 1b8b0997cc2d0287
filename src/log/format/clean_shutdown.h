/* clean_shutdown.h - reads and writes a log directory's clean shutdown file. */
#pragma once

#include "io/io.h"

#define LOG_MARK_NAME ".kafka_cleanshutdown"

/* As log_mark_take(), but the file stays. 1: there is one to remove, perhaps unreadable. */
MUST_USE int log_mark_read(struct io *io, const char *path, bool *there, int64_t *broker_epoch);

/* Read the file and durably remove it, so that a later crash is detected. `*broker_epoch` is -1 if
 * it has none. 0, or -errno: then no log may be touched. Blocks. */
MUST_USE int log_mark_take(struct io *io, const char *path, bool *there, int64_t *broker_epoch);

/* Write it, as the last step of a shutdown. 0 or -errno. Blocks. */
MUST_USE int log_mark_write(struct io *io, const char *path, int64_t broker_epoch);
