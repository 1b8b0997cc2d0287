/* empty_voters_probe.h - the network side of empty_voters.h: asking a voter, and answering as one.
 *
 * The probe is an ApiVersions v0 request in plaintext, whatever the listener's protocol. A waiting
 * voter sends "dohle-empty CLUSTER-ID NODE-ID\n", or "dohle-ready ..." once it has agreed, and the
 * prober confirms with one byte. A running controller sends a response or a TLS alert. OpenSSL
 * sends no alert for input that does not look like TLS, so after silence the prober sends a
 * malformed ClientHello. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "broker/options.h"
#include "broker/settings/settings.h"
#include "core/raft/formation.h"

#define PROBE_BROKERS_MAX 1024U

/* Asks the voter for its state; an id of -1 accepts any node. Blocks for a few seconds at most. */
enum formation_voter empty_voters_probe(const struct node_options *options,
                                        const struct settings_voter *voter);

struct probe_broker {
    int32_t id;
    atomic_bool empty; /* It has probed this node, and has the same cluster id. */
};

/* The atomic fields are shared with the listener's thread. */
struct probe_listener {
    /* Set by the caller before empty_voters_listen(). */
    const struct node_options *options;
    struct probe_broker brokers[PROBE_BROKERS_MAX];
    uint32_t broker_count;
    atomic_bool agreed; /* May be set later too. */

    atomic_bool listened;      /* As in formation_facts. */
    atomic_bool unknown;       /* See FORMATION_CALLERS_UNKNOWN. */
    _Atomic int32_t member_id; /* Of a caller that belongs to a cluster, or -1. */

    int fd;
    bool secured; /* The listener has TLS or SASL. */
    pthread_t thread;
    atomic_bool done;
};

/* Answers on the controller listener, preferably the one with `port`, in a new thread. 0, after
 * which empty_voters_close() must be called, or -errno. */
MUST_USE int empty_voters_listen(struct probe_listener *listener, uint16_t port);
void empty_voters_close(struct probe_listener *listener);
