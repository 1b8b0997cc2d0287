/* stored_start.h - keeps track of log/log_stored_start.h.
 *
 * The logs of a directory share one checkpoint barrier at a time. A start that rises meanwhile
 * waits for the next one. Thread: the shard's. */
#pragma once

#include "log/log_stored_start.h"
#include "log/partition/partition.h"

/* Call before `start` is raised. */
void log_start_will_rise(struct log *log);

/* The log is in another log directory now. */
void log_start_moved(struct log *log);

/* Notify the logs whose barrier has passed, and request the next one if it is needed. */
void log_starts_turn(struct log_directory *directory);
