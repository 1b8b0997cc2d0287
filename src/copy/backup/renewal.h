/* renewal.h - decides when a backup copies a partition again, as a new generation. No I/O.
 *
 * A renewal bounds what a restore reads, and what a prune must keep. Each rule waits until the old
 * generation wastes about as much as the copy costs, so the extra uploads are bounded too.
 *
 * The rules set `source.is_due`, and the cluster source begins the new generation once it has
 * checked that the log continues the old one. Until the next restore point, the partition keeps the
 * old generation in `previous`, and returns to it if the source cannot be read. */
#pragma once

#include "copy/backup_model.h"

#define RENEWAL_LINKS       20          /* A shorter chain of manifests is never too long. */
#define RENEWAL_LINK_BYTES  (128 << 10) /* Worth uploading to save a restore one link. */
#define RENEWAL_SLACK_BYTES (16 << 10)  /* Less waste is ignored. */

/* An estimate of the bytes that a restore of the partition reads. */
int64_t renewal_live_bytes(const struct backup_partition *partition);

/* Makes the partitions due whose chains have too many links for their bytes. */
void renewal_check_links(struct backup_state *state);

/* For a compacted topic, whose copy keeps overwritten values: whether the copy is much larger than
 * the source, and whether retention.bytes would delete more of it after a restore. */
bool renewal_outgrows_source(const struct backup_partition *partition);
bool renewal_outgrows_retention(const struct backup_topic *topic,
                                const struct backup_partition *partition);

/* Whether those rules have nothing to compare an earlier point's copy with. Release 0.4.0 wrote it,
 * or the topic was not compacted then, and the source does not report its size. */
bool renewal_lacks_sizes(const struct backup_topic *topic,
                         const struct backup_partition *partition);

/* Sets the chain's size, and keeps the remaining delay of a postponed renewal. */
void renewal_correct_bytes(struct backup_partition *partition, int64_t size_bytes);

/* Clears `is_due` where the manifest with this sequence number must not begin a renewal. */
void renewal_restrict(struct backup_state *state, int64_t sequence);

/* How many offsets the unfinished renewals have copied. Negative: there is none. */
int64_t renewal_progress(const struct backup_state *state);

/* Cancels an unfinished renewal, and postpones the next. True: it had begun. */
bool renewal_abandon(struct backup_partition *partition, int64_t sequence);

/* Call it for a restore point. Returns the number of partitions that were renewed for it. */
uint32_t renewal_finish(struct backup_state *state, int64_t sequence);
