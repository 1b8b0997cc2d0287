/* controller.h - the controller: runs the steps of core/controller over the metadata log.
 *
 * A call is decided at once, its records are appended as one batch, and it is answered when the
 * high watermark has passed them. What is committed is applied to the broker's image (node->image)
 * first, so that an answer is never ahead of what the node itself knows.
 *
 * Thread: the shard's (shard 0 of a node). */
#pragma once

#include "base/arena.h"
#include "base/list.h"
#include "net/request.h"

struct node;
struct image;
struct controller;

/* Set by controller_submit(). */
struct controller_call;
struct controller_route {
    struct channel_queue *queue;
    int64_t deadline_ms;
    void (*done)(struct controller_call *call, int16_t error);
    bool remote; /* It was sent to another node. */
};

/* One call of the controller. Embedded by the caller; `in` and `out` (the structs of the API's
 * request and response, `out` set to defaults) and `arena` live until `done`. */
struct controller_call {
    int16_t api_key;
    int16_t version;
    const void *in;
    void *out;
    struct arena *arena;
    int64_t arrived_ms;
    struct request *client; /* On whose behalf, for authorization and quotas; NULL: our own. */
    bool forwarded;         /* A broker has taken it from its client and passed it on. */
    bool use_reserve;       /* May use the space reserved for a full disk, whatever its API. */
    bool applies;           /* `client` is applied (request_applied) once the call is decided. */
    int32_t timeout_ms;     /* For reaching the controller of another node; 0: 60 s. */
    /* Without `client`: another node authorizes and charges this principal and client id instead
     * of the broker. May be NULL. */
    const struct principal *on_behalf_of;
    struct view client_id;
    /* Called once, never from inside controller_submit. `error`: 0 and `out` is complete, or what
     * the whole call ends with (NOT_CONTROLLER, UNKNOWN_SERVER_ERROR, UNSUPPORTED_VERSION, or
     * REQUEST_TIMED_OUT with an unknown outcome). */
    void (*done)(struct controller_call *call, int16_t error);

    struct controller_route route;
    struct list link; /* The controller's. */
    int64_t wait_offset;
    struct audit_effect *effects; /* Of the appended records, until they are logged. */
};

/* Validation of config changes that only the running broker can do: step_caller.judge and
 * judge_all, with the call as their context. */
struct cluster_override;
struct controller_validators {
    struct view (*one)(void *context, struct view resource, struct view name, struct view value);
    struct view (*all)(void *context,
                       struct view resource,
                       const struct cluster_override *overrides,
                       uint32_t count);
};

/* Create the controller, inactive. It becomes active through `listener`, which it owns and which is
 * for raft_new(). Returns 0 or -ENOMEM; controller_close() frees it in either case. */
struct raft_listener;
MUST_USE int controller_open(struct node *node,
                             struct controller_validators validators,
                             struct raft_listener **listener);
void controller_close(struct node *node);

/* After raft_stop(): end all calls with NOT_CONTROLLER. */
void controller_stop(struct node *node);

/* The state machine that the steps of the API table run on; owned by the controller. */
struct cluster *controller_machine(struct controller *c);

/* Is this node the active controller? */
bool controller_active(const struct node *node);

/* Send a call to the active controller, wherever it is (channel.h). `version` is the highest to
 * use. A call to another node may be applied twice, and may end before node->image has its records.
 * The request of a client on a controller listener never leaves this node. */
void controller_submit(struct node *node, struct controller_call *call);

/* Send it to this node's controller, active or not. */
void controller_submit_local(struct node *node, struct controller_call *call);

/* This process's broker registers as `incarnation`. That registration needs no session at this
 * controller, because both run in one event loop. */
void controller_set_own_broker(struct node *node, struct uuid incarnation);

/* Keep this controller registered. Returns when to call it next (monotonic ms). */
int64_t controller_self_turn(struct node *node);

/* Have the control part answer a client's request, or the part of it in `in` (a struct of the
 * request's API that lives as long as the request). `finish` gets the response struct and ends the
 * request; without a serving control part the request is closed. */
void controller_forward(struct request *request,
                        const void *in,
                        void (*finish)(struct request *request, void *response));

/* Periodic work and what the turn gathered. Returns when it wants to be called next. */
int64_t controller_turn(struct node *node);

/* The committed image has changed: say what became of a broker, count unclean elections. */
struct image_change;
void controller_follow(struct node *node, const struct image_change *change);

/* Unclean leader elections that were committed while this node was the active controller. */
uint64_t controller_unclean_elections(const struct node *node);

/* What the controller knows of a broker: soft state (core/controller/cluster.h). False: never heard
 * of. */
struct cluster_broker_view;
bool controller_broker(const struct node *node, int32_t id, struct cluster_broker_view *out);

/* What the controller knows, with all that it has appended, up to `end`: for checkers. */
const struct image *controller_image(const struct node *node, int64_t *end);

/* Why it became what it is, in words. */
const char *controller_reason(const struct cluster_broker_view *view);

/* The node that leads the quorum, -1: nobody. */
int32_t controller_leader(const struct node *node);

/* Why the control part does not serve, in words; NULL: it does. */
const char *controller_not_ready(const struct node *node);
