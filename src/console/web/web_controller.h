/* web_controller.h - sends a request about a session to the active controller, as this node. */
#pragma once

#include "console/web/web_call.h"
#include "core/controller/cluster_console.h"

struct web_deadlines {
    int32_t wait_ms; /* For the response. */
    int32_t
        delivery_ms; /* The node tries to reach a controller for this long, also after the wait. */
};

enum web_controller_result {
    WEB_CONTROLLER_DONE,
    WEB_CONTROLLER_REFUSED, /* It keeps no sessions, or has no space. Nothing has changed. */
    WEB_CONTROLLER_UNKNOWN, /* No response. The request may still take effect. */
};

/* Blocks. After WEB_CONTROLLER_DONE, `out` is the committed session, in the call's arena. Does not
 * set the call's response. */
enum web_controller_result web_controller_send(struct web_call *call,
                                               const struct console_session_request *request,
                                               struct web_deadlines deadlines,
                                               struct console_session *out);
