/* gaps.h - applies format/gap_evidence.h to what a segment's check has found, and updates the log's
 * evidence from it. Thread: the shard's. */
#pragma once

#include "log/format/batch_walk.h"
#include "log/partition/loss/damage.h"

/* Whether a check of the segment with these offsets should begin as batch_walk.sparse. */
bool gaps_are_expected(const struct log *log, struct offset_span segment);

/* `found` has the damaged ranges of a finished walk, and its gaps as LOG_LOSS_HOLE: the one after
 * the last batch, and unless the walk was sparse, the others too. Leaves only what is lost. */
void gaps_apply_evidence(struct log *log, const struct batch_walk *walk, struct loss_list *found);
