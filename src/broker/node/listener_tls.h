/* listener_tls.h - the TLS context of each listener name, for inbound and outbound connections.
 *
 * Stores are read on the event loop, at startup and when the broker's dynamic configuration
 * changes. Thread: the first shard's, unless stated. */
#pragma once

#include "broker/node/listeners.h"
#include "security/tls/tls.h"

struct cluster_override;

/* Loads the stores of the static configuration, after the shards are open and before any
 * connection. 0, -ENOMEM, or -EINVAL, which was logged. */
MUST_USE int listener_tls_open(struct node *first);
void listener_tls_close(struct node *first);

/* Once the metadata has caught up: applies the dynamic settings and checks that the inter-broker
 * listener trusts itself. 0, or -EINVAL, which was logged. */
MUST_USE int listener_tls_start(struct node *first);

/* The context of a listener with TLS from the static settings, for a node that has not started.
 * The caller releases it. NULL after an error, which was logged. Blocks. */
MUST_USE struct tls_context *listener_tls_static_context(const struct node_options *options,
                                                         const struct node_listener *listener);

/* For `dohle check migration`: logs an error for each listener that could not open, and for each
 * store with which Kafka would accept other peers. */
void listener_tls_audit(struct node *node);

/* Loads what has changed in the listeners, their settings or their files. A failure is logged, and
 * that listener keeps its stores. */
void listener_tls_reload(struct node *first);

/* Whether a listener checks revocation lists. */
bool listener_tls_has_lists(const struct node *first);

/* Loads the revocation lists whose file has changed, which blocks. The result grows with each load
 * of the present stores' lists. Any thread. */
uint32_t listener_tls_refresh_lists(const struct node *node);

/* Whether a reload with these listeners and config changes would succeed. Any shard. */
MUST_USE bool listener_tls_validate(struct node *node,
                                    const struct listeners_set *set,
                                    const struct cluster_override *overrides,
                                    uint32_t count,
                                    char why[LISTENERS_FAULT_BYTES]);

struct listener_certificate {
    char listener[NODE_NAME_BYTES];
    struct tls_certificate certificate;
};

/* A broker also connects to a controller listener that is not among its own. */
#define LISTENER_TLS_MAX (NODE_LISTENERS_MAX + 1)

/* The certificates in use, for alerting on their expiry. Returns the count. Any shard. */
uint32_t listener_tls_certificates(const struct node *node,
                                   struct listener_certificate out[LISTENER_TLS_MAX]);
