/* log_missing_head.h - a log whose oldest segments are missing, together with their indexes.
 *
 * Its log start offset has risen although nobody asked for that. If it led, its followers would
 * delete their copies. The stored leader epochs show the former start. A crash soon after retention
 * leaves the same trace, so the loss is certain only after a clean shutdown. Without certainty the
 * replica may lead, but tells its followers the former start until they show theirs, also after a
 * restart (partition/loss/missing_head.h). A replica that copies it from its start inherits the
 * doubt.
 *
 * Each function needs an open log that has its topic's config. Thread: the shard's. */
#pragma once

#include "log/log.h"

/* Whether segments below the log start offset may be missing. */
bool log_may_lack_head(const struct log *log);

/* Whether they certainly are. */
bool log_lacks_head(const struct log *log);

/* The log start offset, or the former one if segments may be missing. Followers are told this. */
int64_t log_known_start(const struct log *log);

/* The other replicas have no earlier records either. */
void log_accept_head(struct log *log);

/* If the loss is certain, warn. log_require_head() then also does what log_require_complete() does
 * after a loss, and has its results. */
void log_report_missing_head(const struct log *log);
MUST_USE int log_require_head(struct log *log);
