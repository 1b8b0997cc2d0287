/* request_disconnect.h - ends a request by making its client turn to another broker. */
#pragma once

struct request;

/* As request_close(), but it does not count as a protocol violation. `why` is a literal. */
void request_disconnect(struct request *request, const char *why);
