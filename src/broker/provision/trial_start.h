/* trial_start.h - finds out whether a stopped node's files let it start, without changing them.
 *
 * The node's own startup runs on a simulated machine (io/sim), until it has loaded the metadata
 * log. That machine has copies of the metadata log and of the small files of each log directory.
 * Its partition directories are empty, and it has no journals. A file that cannot be read here
 * fails there with the same error. So the trial makes the same checks, and logs the same lines, as
 * `dohle start`. It reaches no network and no store. */
#pragma once

#include "broker/options.h"

enum trial_start_result {
    TRIAL_START_PASSES,
    TRIAL_START_REFUSED,   /* The reason has been logged. */
    TRIAL_START_TOO_LARGE, /* The metadata log does not fit into memory. */
};

/* Logs to `options->say`, and reads the node's files and key stores through `options->io`. Blocks.
 */
MUST_USE enum trial_start_result trial_start(const struct node_options *options);
