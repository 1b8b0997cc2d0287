/* partition_dir.h - a log's directory: its paths, its creation, and its renaming to -delete or
 * -stray. Thread: the shard's; the paths may also be used in the log's jobs. */
#pragma once

#include "log/format/names.h"
#include "log/partition/partition.h"

struct log_dir_rename {
    struct disk_path from, to;
    struct disk_path placeholder; /* For a stray; otherwise empty. */
    struct disk_path directory;   /* The log directory. */
    struct dir_name_text marker;  /* The creation marker in it; may be empty. */
};

/* The directory; a file in it; the directory under the name TOPIC-PARTITION.UUID-SUFFIX. */
struct disk_path log_dir_path(const struct log *log);
struct disk_path log_path(const struct log *log, const char *name);
struct disk_path log_suffixed_path(const struct log *log, const char *suffix);

/* Whether the directory of a deleted log may still have this log's name. */
bool log_name_taken(const struct log *log);

/* Start to create the directory and partition.metadata, if they are missing and that is possible
 * now. Queued writes are submitted afterwards. */
void log_dir_create(struct log *log);

/* Also writes partition.metadata if the log was loaded without an ID, as after a crash that left
 * the file empty. A later topic of this name would otherwise adopt the records. An assumed ID
 * is not written (log_topic_id.h). False: no memory. */
MUST_USE bool log_set_topic_id(struct log *log, struct uuid topic_id);

/* Close `metadata_file` if it is open. */
void log_metadata_close(struct log *log);

void log_dir_rename_init(struct log_dir_rename *rename, const struct log *log, bool stray);

/* In a job. A checkpoint may still name a stray at a crash, so an empty -delete directory is first
 * created and synced: it tells the next start that the partition is not lost. 0 or -errno. */
MUST_USE int log_dir_rename_run(struct io *io, const struct log_dir_rename *rename);

/* Back on the shard: queue the -delete directory for removal. False: no memory. */
MUST_USE bool log_dir_rename_finish(const struct log *log, const struct log_dir_rename *rename);
