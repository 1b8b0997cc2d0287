/* copy_room.h - the room for a new copy of a log whose old files are kept.
 *
 * The node has one total of what its copies are still to write, because log directories can share a
 * file system. Thread: the shard's. */
#pragma once

#include "base/base.h"

struct log;
struct logs;

/* Change one copy's part of that total from `*reserved_bytes` to `bytes`. Reserve before checking,
 * so that one of two shards sees both copies. */
void copy_room_reserve(struct logs *logs, uint64_t *reserved_bytes, uint64_t bytes);

/* Whether the file system of the log has room for all reservations and `spare_bytes` more. A log
 * directory that is full has none, whatever free space is reported. Otherwise true if the free
 * space is unknown. Blocks if the disk hangs. */
bool copy_room_on_disk(const struct log *log, uint64_t spare_bytes);

/* Whether dohle.disk.max.bytes has room for all reservations, of which `own_bytes` are for a log
 * that is still in place. Set-aside records count here, although the limit ignores them. */
bool copy_room_below_limit(struct logs *logs, uint64_t own_bytes);

/* Whether dohle.disk.max.bytes is set. */
bool copy_room_has_limit(const struct logs *logs);
