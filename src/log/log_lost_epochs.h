/* log_lost_epochs.h - a tiered log that is offline because it has lost the leader epochs of its
 * remote offsets.
 *
 * Thread: the shard's. */
#pragma once

#include "log/log_remote.h"

/* Whether the log is offline for that reason. Its offsets and local epochs may then be read. */
bool log_has_lost_epochs(const struct log *log);

/* Store `epochs` before those of the local segments. They ascend, begin below log_local_start(),
 * and are copied. LOG_OK: the file is durable, and the next log_open() loads the log again.
 * Otherwise repeat the call: LOG_LATER or LOG_E_MEMORY. */
MUST_USE int log_restore_epochs(struct log *log, const struct log_epoch *epochs, uint32_t count);
