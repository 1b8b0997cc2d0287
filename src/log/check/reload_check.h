/* reload_check.h - checks that a log holds in memory what a restart would load.
 *
 * The log is opened a second time, on a copy of its disk as a power failure would leave it: once
 * with the checkpoint files that are there, and once with those that would be written now. Both
 * logs must have the same offsets, segments and producers. A truncation takes its state from the
 * files too, so both are also checked against the batches: leader epochs, timestamps, sequences,
 * and open and aborted transactions.
 *
 * For tests and the simulator; the server does not call it. */
#pragma once

#include "io/sim/sim.h"
#include "log/log.h"

struct reload_difference {
    char text[256];
};

/* Whether the log is open and synced, and no job is changing its files. */
bool reload_check_possible(const struct log *log);

/* Whether the states agree; if not, `out` says how they differ. `machine` has the log's disk.
 * Requires reload_check_possible(). Changes neither the log nor the machine's world. */
MUST_USE bool reload_check_run(const struct sim_node *machine,
                               const struct log *log,
                               struct reload_difference *out);
