/* controller_steps.h - which step of core/cluster answers which API. */
#pragma once

#include "broker/api.h"
#include "broker/controller/controller.h"
#include "core/controller/cluster.h"

/* May the client do this to the cluster? What this process asks itself it may; finer rights are
 * the step's. The row is there. O(1) and the authorizer's cost. */
bool controller_step_allowed(const struct controller *c, const struct controller_call *call);

/* Decide a call whose API is known. */
MUST_USE enum step_result controller_step(struct controller *c,
                                          struct step *step,
                                          const struct controller_call *call);
