/* response_utf8.h - valid UTF-8 in the responses of the admin APIs. */
#pragma once

#include "net/request.h"

/* The response to send in place of `response`, which is never changed. It is the same pointer
 * unless the API is an admin API and a string needs wire_repair_utf8; then it is a copy in the
 * request's arena. NULL: out of memory.
 * Thread: any. */
const void *response_utf8_repair(struct request *request, const void *response);
