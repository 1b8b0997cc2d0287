/* auto_format.h - the file LOG_AUTO_FORMAT_NAME. Thread: the first shard's. */
#pragma once

#include "log/log_manager.h"

/* Whether any log directory had the file at startup. */
bool auto_format_is_marked(const struct logs *logs);

/* Queue the removal of these files, which takes effect at the next start. False: no memory. */
MUST_USE bool auto_format_unmark(struct logs *logs);
