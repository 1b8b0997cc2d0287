/* loss.h - what a replica does about records that it knows it has lost.
 *
 * Loading finds the loss: the log ends below its recovery point, lacks a segment, or has a loss
 * marker (recovery/plan.h). log_require_complete() then takes a replica that has others
 * offline. One that has none leads with what it has, and reports the loss (unaccepted.h).
 * Thread: the shard's. */
#pragma once

#include "log/partition/loss/damage.h"

/* Once the loaded log has its topic's config, which decides whether they matter: confirm or drop
 * the losses that loading has suspected. A tiered log without its leader epochs goes offline. */
void log_confirm_losses(struct log *log);

/* Whether records after its end are lost, and that is not accepted. */
bool log_lacks_tail(const struct log *log);

/* See log_lost_snapshot(). */
int64_t log_lost_snapshot_at(const struct log *log);

/* Take it offline until it is fetched again, also across a restart. Returns LOG_E_DAMAGED. */
int log_await_copy(struct log *log);

/* For a log that has failed with LOG_E_DAMAGED: whether nothing uses its files any more, and
 * closing it then, so that the next log_open() loads it again. */
bool log_may_reopen(const struct log *log);
void log_close_damaged(struct log *log);

/* The log begins to lead: go on without a lost tail, and remove its marker. False: no memory. */
MUST_USE bool log_accept_loss(struct log *log);
