/* fault_inject.h - apply the rules of fault.h to a node's requests. */
#pragma once

#include "broker/broker.h"

/* Put the rules in front of every handler in `process->handlers`, and of ApiVersions. Call it
 * before the shards open, and only if `options.faults` is set. */
void fault_inject_handlers(struct process *process);

/* Has a test asked for this broker to be fenced? */
bool fault_inject_wants_fence(const struct node *node);
