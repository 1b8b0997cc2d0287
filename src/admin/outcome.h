/* outcome.h - finds out whether a change was made after its response was lost. */
#pragma once

#include "admin/talk.h"

/* talk_try_call(), for a call without an arena of its own. If the cluster shows a change whose
 * response was lost, this warns and returns a response of success, which has only the names and
 * error codes. Otherwise the request is repeated if its API allows that, or `problem` says that the
 * outcome is unknown. The client's `metadata` must be from before the change. */
MUST_USE const void *outcome_try_call(struct talk *talk, struct talk_call *call);
