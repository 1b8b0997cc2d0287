/* failure.h - what a storage error takes offline, and how it is reported.
 *
 *   no space                          nothing: the directory is full until space returns
 *   no descriptors or memory          nothing: the caller retries
 *   a bad path inside a partition     that partition, until the next start
 *   anything else                     the log directory, until the next start
 *
 * `error` is -errno. `action` and `path` complete the message: could not ACTION "PATH". Both are
 * borrowed for the call. Thread: the shard's. */
#pragma once

#include "base/base.h"

struct log;
struct logs;
struct log_directory;

/* Handle an error on a file of the log directory itself. */
void log_directory_error(struct log_directory *directory,
                         int64_t error,
                         const char *action,
                         const char *path);

/* Handle an error inside a partition directory. A NULL `path` stands for that directory. */
void log_error(struct log *log, int64_t error, const char *action, const char *path);

/* Take the log directory offline whatever the error is, as after a failed sync. */
void log_directory_fail(struct log_directory *directory,
                        int64_t error,
                        const char *action,
                        const char *path);

/* Report an error that takes nothing offline. Rate limited, because the operation is repeated. */
void log_warn(struct logs *logs, int64_t error, const char *action, const char *path);

/* Log "partition TOPIC-N " followed by the formatted text. */
void log_report(const struct log *log, const char *format, ...) PRINTF(2, 3);
