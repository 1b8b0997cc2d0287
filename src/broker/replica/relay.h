/* relay.h - a request of this broker to the controller, from any shard. */
#pragma once

#include "broker/broker.h"
#include "broker/controller/controller.h"

/* Embedded by the caller, who sets `call.api_key`, `version`, `in`, `out` and `arena`, and does not
 * touch them until `done`. */
struct relay {
    struct controller_call call;
    void (*done)(struct relay *relay); /* Once, on the caller's shard; not inside relay_submit(). */
    int16_t error;                     /* Of the call as a whole. */
    struct node *node;                 /* The caller's shard. */
    struct letter letter;
};

void relay_submit(struct node *node, struct relay *relay);
