/* auto_format.h - the files LOG_AUTO_FORMAT_NAME and LOG_NEW_DIRECTORY_NAME.
 * Thread: the first shard's. */
#pragma once

#include "log/log_manager.h"

/* Whether any log directory had one of them at startup. */
bool auto_format_is_marked(const struct logs *logs);

/* Queue the removal of these files, which takes effect at the next start. False: no memory. */
MUST_USE bool auto_format_unmark(struct logs *logs);
