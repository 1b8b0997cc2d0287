/* forward_configs.h - AlterConfigs and IncrementalAlterConfigs for a controller on another node. */
#pragma once

#include "broker/controller/controller.h"

struct forward_configs;

/* Whether the request, of either API, has a resource of the type BROKER. */
bool forward_configs_name_a_broker(const void *request);

/* Validate the broker resources of a client's call, and replace `call->in` with the resources that
 * remain. The result is in the call's arena; NULL without memory. */
MUST_USE struct forward_configs *forward_configs_split(struct controller_call *call);

/* Make `call->out` a response with one entry for each resource of the original request, in its
 * order, whatever the controller sent. False: no memory. */
MUST_USE bool forward_configs_merge(struct forward_configs *split, struct controller_call *call);
