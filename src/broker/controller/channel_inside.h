/* channel_inside.h - helpers for calls to a controller on another node. */
#pragma once

#include "broker/controller/controller.h"
#include "net/client/client.h"

/* A forwarded principal with this version has the layout of version 0. A controller that would
 * ignore its LoginGroups does not know the version, and refuses the Envelope. */
#define PRINCIPAL_VERSION_WITH_GROUPS 10081

/* Is the call made for a client, and therefore sent in an Envelope? */
static inline bool channel_enveloped(const struct controller_call *call)
{
    return call->client != NULL || call->on_behalf_of != NULL;
}

/* Does the image show the effect of a successful call? Always true for APIs other than
 * CreateTopics, DeleteTopics and AssignReplicasToDirs. */
bool channel_applied(const struct image *image, const struct controller_call *call);

/* The Envelope request for the call at `version`, in `arena`. NULL without memory. */
const void *channel_envelope(const struct node *node,
                             const struct controller_call *call,
                             int16_t version,
                             struct arena *arena);

/* Copy a successful response into `call->out` and the call's arena. `version` is the one given to
 * channel_envelope(). Returns 0, NOT_CONTROLLER, or the error of the Envelope or of decoding it. */
int16_t channel_take_response(struct controller_call *call,
                              int16_t version,
                              const struct net_response *response);
