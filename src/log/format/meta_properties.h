/* meta_properties.h - the identity of a log directory, and checks made before it is formatted. */
#pragma once

#include "base/view.h"
#include "io/io.h"
#include "log/format/disk.h"

#define LOG_CLUSTER_ID_MAX 64u /* Kafka's own are 22 characters; others must fit this. */

/* The contents of meta.properties. */
struct log_meta {
    char cluster_id[LOG_CLUSTER_ID_MAX]; /* NUL-terminated. */
    int32_t node_id;                     /* -1: the file has none. */
    struct uuid directory_id;            /* All zero: the file has none. */
    int32_t version;                     /* 1, or 0 if it was first used with ZooKeeper. */
};

enum log_meta_result {
    LOG_META_OK = 0,
    LOG_META_MISSING, /* The directory is not formatted. */
    LOG_META_INVALID, /* The file is malformed; `out` has what could be read. */
};

/* Read `path`/meta.properties. A LOG_META result, or -errno. Blocks. */
MUST_USE int log_meta_read(struct io *io, const char *path, struct log_meta *out);

/* Look for a subdirectory that does not belong in a log directory. LOG_DIR_STRANGER, with its name
 * in `name`; 0; or -errno (-ENOENT: `path` does not exist). Blocks. */
#define LOG_DIR_STRANGER 1
MUST_USE int log_dir_stranger(struct io *io, const char *path, char name[256]);

/* Is there a partition directory other than the metadata log? 1, 0 or -errno. Blocks. */
MUST_USE int log_dir_has_partitions(struct io *io, const char *path);

/* Format a directory: create `path` if necessary and durably write the file. 0 or -errno.
 * Blocks. */
MUST_USE int log_meta_write(struct io *io, const char *path, const struct log_meta *meta);

/* The same, and sync `needed` before the file appears. */
MUST_USE int log_meta_write_after(struct io *io,
                                  const char *path,
                                  const struct log_meta *meta,
                                  struct disk_needed needed);

/* A UUID as Kafka writes it: 22 characters of base64url and a NUL. */
void log_uuid_print(struct uuid uuid, char out[23]);

/* Parse 22 characters of base64url. False: `text` is anything else. */
MUST_USE bool log_uuid_parse(struct view text, struct uuid *out);
