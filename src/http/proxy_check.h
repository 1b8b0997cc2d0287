/* proxy_check.h - logs a PROXY header, which the HTTP library would reject without a reason.
 * Thread: the one that accepts the listener's connections. */
#pragma once

#include "sys/say.h"

/* Of one listener. It starts zeroed. */
struct proxy_check {
    struct say_limit lines;
    int64_t period_end_us;
    int64_t wait_left_us; /* In this period. */
};

/* Looks at the first bytes of the new, non-blocking connection `fd`, and leaves them unread.
 * All calls together wait for such bytes for at most 200 ms in 10 s, so that silent clients cannot
 * stall the listener. Beyond that, a late header is missed; a load balancer sends one each time. */
void proxy_check_connection(struct proxy_check *check,
                            int fd,
                            const char *listener,
                            const struct say *log);
