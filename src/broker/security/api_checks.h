/* api_checks.h - the feature gate and the permissions of an API's row in schema/apis.json. */
#pragma once

#include "broker/api.h"

/* Check the permissions that cover a whole request. `in` is the request struct of `api`, which for
 * an Envelope is not that of `client`. Returns KAFKA_NONE or the error of the whole request. */
int16_t api_checks_authorize(const struct api *api, const struct request *client, const void *in);

/* May the handler run? False: the request has been ended with its error response. The permissions
 * of an API that the controller decides are left to the controller. */
MUST_USE bool api_checks_pass(struct request *request);

/* The error of the first permission that the client lacks for the request `in`, or KAFKA_NONE. It
 * skips those that the handler checks. */
MUST_USE int16_t api_checks_permissions(const struct api_permission *permissions,
                                        uint32_t count,
                                        const struct request *client,
                                        const void *in);
