/* creation_marker.h - the file that says that a partition directory was created lately.
 *
 * A partition gets its directory with its first record, and the checkpoint files list it only some
 * seconds later. Until then, this file tells a start after a crash that a directory is missing.
 *
 * It is the empty file ".+TOPIC-PARTITION" in the log directory, where Apache Kafka ignores it. The
 * prefix is short so that the longest topic names fit. Calls block. */
#pragma once

#include "log/format/disk.h"
#include "log/format/names.h"

/* Empty if the name would be too long for a file. Such a partition has no marker. */
struct dir_name_text creation_marker_name(struct view topic, int32_t partition);

/* NAMES_PARTITION if `name` is a marker's. The topic is a view of `name`. */
struct dir_name creation_marker_parse(const char *name);

/* `path` is the log directory, whose next sync makes the change durable. Each returns 0 or -errno.
 * A marker is left out if the disk is full, or if something else has its name. */
MUST_USE int creation_marker_write(struct io *io, const char *path, const char *name);
MUST_USE int creation_marker_remove(struct io *io, const char *path, const char *name);
MUST_USE int creation_markers_remove_all(struct io *io, const char *path);
