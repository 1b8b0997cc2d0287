/* formation_listener.h - the controller listener of an empty voter.
 *
 * It answers the probes of formation_probe.h, and finds out whether other callers belong to a
 * cluster. For that it reads a caller's first real request, and then closes the connection. To get
 * that far it completes TLS with the listener's own stores, and accepts any PLAIN or OAUTHBEARER
 * login. No request is ever served, so all that a caller can do is to prevent the format. */
#pragma once

#include "broker/options.h"
#include "core/raft/formation.h"

#define FORMATION_BROKERS_MAX 1024U

enum formation_listener_state {
    FORMATION_LISTENER_CLOSED,  /* Also the zeroed listener. */
    FORMATION_LISTENER_WAITING, /* A running broker may not have connected yet. */
    FORMATION_LISTENER_READING, /* All have connected, but one has not been heard. */
    FORMATION_LISTENER_HEARD_ALL,
};

/* It must not be moved while it is open. */
struct formation_listener {
    /* Set by the owner. */
    const struct node_options *options;
    struct formation_broker {
        int32_t id;
        bool empty; /* It has probed this node, and has the same cluster id. */
    } brokers[FORMATION_BROKERS_MAX];
    uint32_t broker_count;
    bool agreed;

    enum formation_listener_state state;
    enum formation_callers callers;
    int32_t member_id;      /* With FORMATION_CALLERS_MEMBER. */
    bool has_foreign_login; /* SASL could not be completed with a caller that is not Dohle. */

    /* Private: */
    const struct node_listener *endpoint;
    struct io_listener *socket;
    struct tls_context *tls;
    struct list connections;
    uint32_t connection_count;
    int64_t waiting_end_ms;
};

/* Listens on a controller listener, preferably the one with `port`. 0, or -errno; -EADDRNOTAVAIL
 * if there is none with a fixed port. */
MUST_USE int formation_listener_open(struct formation_listener *listener, uint16_t port);

/* Call it after each io_turn(), and at least every few milliseconds. Reading the TLS stores for
 * the first caller blocks. */
void formation_listener_turn(struct formation_listener *listener);

/* Accepts a closed listener. */
void formation_listener_close(struct formation_listener *listener);
