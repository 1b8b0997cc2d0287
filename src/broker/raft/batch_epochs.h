/* batch_epochs.h - keeps a corrupt leader epoch in the leader's log from reaching a follower.
 *
 * No CRC covers a batch's leader epoch, and the leader does not read a large response. So the
 * leader checks only the first batch, and the follower fetches again from any batch in doubt. */
#pragma once

#include "base/arena.h"
#include "log/log.h"

/* For a follower in `current_epoch`: the fetched `batches`, up to the first whose leader epoch its
 * neighbour does not confirm. The response's first batch always stays. Pure. */
struct view batch_epochs_confirmed(struct view batches, int32_t current_epoch);

/* For the leader: if the first batch of a nonempty range has another leader epoch than the log has
 * for its offset, a corrected copy of that batch in `arena`. Otherwise, or after an error, the null
 * view. Blocks only to make that copy. */
struct view batch_epochs_correct_first(struct io *io,
                                       const struct log *log,
                                       const struct log_range *range,
                                       struct arena *arena);
