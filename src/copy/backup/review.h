/* review.h - reads the manifests that the latest state needs, to find what its counters cannot
 * show.
 *
 * That is: lost manifests, objects that a few records keep from being pruned, and many short chains
 * that add up. A longer chain is reviewed less often, so a backup reads a few manifests on average.
 */
#pragma once

#include "copy/archive/archive_destination.h"

/* Whether it is time, or much of the archive's data has expired since the last review. */
bool review_is_due(const struct archive_destination *to);

/* Corrects the partitions' counters, and sets `source.is_due` and `archive.is_damaged`. No chunk
 * may have been written since the latest manifest. A failure is reported, and postpones the review.
 */
void review_chains(struct archive_destination *to);

/* Sets `archive.is_damaged` where a verification has marked the generation. */
void review_damage_marks(struct archive_destination *to);
