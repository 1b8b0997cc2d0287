/* metadata_loss.h - the files that show that a metadata log has lost records.
 *
 * A voter with a shortened log can help to elect a leader that lacks committed metadata. Two files
 * in __cluster_metadata-0 keep it from starting, and let `dohle format` replace the log:
 *
 * | File             | Contents                                                                   |
 * | ---------------- | -------------------------------------------------------------------------- |
 * | dohle-synced     | An offset below which the log was committed and synced on this controller. |
 * |                  | A big-endian int64, and then its complement.                               |
 * | dohle-incomplete | Empty. The last start refused the log, and other nodes have the metadata.  |
 *
 * A sole voter has no other copy to fetch, so it writes only dohle-synced. Other controllers
 * also keep the exact end of what they have acknowledged; see acknowledged_file.h.
 *
 * `dir` is always the path of __cluster_metadata-0. All calls block. */
#pragma once

#include "log/format/disk.h"

#define METADATA_SYNCED_FILE "dohle-synced"

/* The offset in dohle-synced; 0 if the file is missing, unreadable or torn. */
int64_t metadata_loss_read_synced_end(struct io *io, const char *dir);

/* It is not synced, so a power cut can leave an earlier offset. 0 or -errno. */
MUST_USE int metadata_loss_write_synced_end(struct io *io, const char *dir, int64_t end);

/* Creates or removes dohle-incomplete. 0 or -errno. */
MUST_USE int metadata_loss_set_refused(struct io *io, const char *dir, bool refused);
bool metadata_loss_was_refused(struct io *io, const char *dir);

/* Removes all three files, because the operator has declared this log complete. 0 or -errno. */
MUST_USE int metadata_loss_forget(struct io *io, const char *dir);

/* What the names of the files show. Ask before the log is opened, which removes unused indexes. */
struct metadata_loss_files {
    bool has_segment;
    bool has_snapshot; /* Other than the one that a format writes. */
    bool has_quorum_state;
    /* No segment is left, and other files show records that the newest snapshot does not have. */
    bool lacks_segments;
};

/* All false if `dir` cannot be listed. */
struct metadata_loss_files metadata_loss_list_files(struct io *io, const char *dir);

/* Renames the log in `log_dir` to a new name that ends in -stray, durably. `stray` gets the path.
 * The caller holds the log directory's lock. 0 or -errno. */
MUST_USE int metadata_loss_set_aside(struct io *io, const char *log_dir, struct disk_path *stray);
