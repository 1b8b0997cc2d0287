/* transactions.h - the response to transactional clients while there is no transaction coordinator.
 */
#pragma once

#include "net/request.h"

/* For responses that have an error message. */
#define TRANSACTIONS_UNSUPPORTED                                                                   \
    "this broker does not support transactions; remove transactional.id from the producer's "      \
    "configuration (enable.idempotence is supported)"

/* Log the reason (rate-limited) and return the error code, TRANSACTIONAL_ID_AUTHORIZATION_FAILED.
 * librdkafka retries FindCoordinator after every error except an authorization failure. */
int16_t transactions_reject(struct request *request, struct view transactional_id);
