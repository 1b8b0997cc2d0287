/* connection.h - the admin client's connections, each with a queue of calls. Private to the client.
 *
 * A queue has its TALK_SENT calls first, and then the TALK_QUEUED ones. Only the first call's
 * timeout runs. A failure ends the attempts of all calls in the queue. */
#pragma once

#include "admin/talk.h"
#include "client/dial_step.h"

struct talk_connection {
    struct talk_connection *next;
    int32_t broker; /* -1: any. */
    uint32_t channel;
    enum { CONNECTION_CLOSED, CONNECTION_OPENING, CONNECTION_READY } state;
    struct talk_endpoint endpoint;
    uint32_t candidate; /* Of a connection to any broker: see talk_route_endpoint(). */
    struct dial dial;
    struct talk_call *first;
    struct talk_call *writing; /* Its request is in `outgoing` and `frame`. Or NULL. */
    struct dial_outgoing outgoing;
    struct arena frame;
    struct dial_incoming incoming; /* The response to `first`. */
    int64_t since_ms;              /* When the timeout of `first` began. */
};

/* NULL: out of memory. The connection lasts until connection_free_all(). */
MUST_USE struct talk_connection *connection_get(struct talk *talk,
                                                int32_t broker,
                                                uint32_t channel);
void connection_free_all(struct talk *talk);

/* Closes an idle connection if its broker has closed it, left the metadata or changed its address.
 * Returns whether it did. */
bool connection_close_if_stale(struct talk *talk, struct talk_connection *connection);

void connection_enqueue(struct talk *talk,
                        struct talk_connection *connection,
                        struct talk_call *call);
void connection_withdraw(struct talk *talk, struct talk_call *call);

/* Connects, sends and receives as far as that is possible without waiting. */
void connection_step(struct talk *talk, struct talk_connection *connection);

/* As dial_sockets(). */
uint32_t connection_sockets(struct talk *talk,
                            struct talk_connection *connection,
                            struct pollfd out[DIAL_ADDRESSES_MAX],
                            int64_t *until_ms);
