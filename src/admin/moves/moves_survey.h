/* moves_survey.h - reads the input of balance_batch_check() from the cluster. */
#pragma once

#include "admin/moves/moves_batch.h"
#include "admin/moves/reassignments.h"

/* `out` gets the `count` moves in their order, and then the other reassignments of `list`. It is in
 * the client's arena. Updates the growth of `moves`. A broker that does not respond leaves its
 * room unknown, and the size of others' partitions at -1. False: out of memory, which is reported.
 */
MUST_USE bool moves_survey(struct talk *talk,
                           const reassignments *list,
                           struct move *moves,
                           int32_t count,
                           struct balance_batch *out);
