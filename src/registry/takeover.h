/* takeover.h - for `dohle check migration`: finds the subjects of another registry that could get
 * no new version in this one. */
#pragma once

#include "broker/broker.h"

/* Reads the registry's topic from the log directory, if that has a replica, and logs a warning for
 * each such subject. Changes nothing, and blocks. `node` needs only its io, memory, log and
 * settings. */
void registry_takeover_check(const struct node *node, const char *log_directory);
