/* rebuild.h - turns copied batches into those of a restored log. No I/O.
 *
 * The result depends only on the restore point, so a restore can resume at any batch. Records are
 * never changed. docs/reference/backup.md says what is, and why. */
#pragma once

#include "copy/backup_model.h"
#include "record/batch.h"
#include "record/sink.h"

enum rebuild_result {
    REBUILD_DONE,
    REBUILD_MORE, /* `out` has as many offsets as one append may have. Send it, and call again. */
    REBUILD_INVALID, /* A batch is corrupt, or the partition's position is inside one. */
};

/* Both append what follows the partition's `position` to `out`, and advance that position. */
MUST_USE enum rebuild_result rebuild_batches(struct backup_partition *partition,
                                             struct view batches,
                                             struct sink *out);

/* The same without a copy, for batches that simply continue the log. False: they need
 * rebuild_batches(), and nothing has changed. It does not check their CRCs. */
MUST_USE bool rebuild_in_place(struct backup_partition *partition,
                               uint8_t *batches,
                               uint32_t size_bytes);

/* After all chunks: completes the log, and ends its open transactions with markers of this time. */
MUST_USE enum rebuild_result rebuild_end(struct backup_partition *partition,
                                         int64_t time_ms,
                                         struct sink *out);

/* The batch that a copy has for a message of magic 0 or 1, in `sink`. It replaces the message's
 * `header` with that of the batch. The null view: the message is invalid. */
struct view rebuild_message(struct view message, struct sink *sink, struct batch_header *header);
