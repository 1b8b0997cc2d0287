/* failure.h - what a storage error takes offline, and how it is reported.
 *
 * | Error                         | Goes offline until the node restarts            |
 * | ----------------------------- | ----------------------------------------------- |
 * | No space                      | Nothing: appends are rejected while it is full  |
 * | No descriptors or memory      | Nothing: the caller retries                     |
 * | A bad path inside a partition | That partition                                  |
 * | Anything else                 | The log directory                               |
 *
 * `error` is -errno. `action` and `path` complete the message: could not ACTION "PATH". Both are
 * borrowed for the call. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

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

/* Take the log offline. Its callers get `error`, which may also be an enum log_result. */
void log_fail(struct log *log, int error);
