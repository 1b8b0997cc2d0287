/* listener_tls.h - the TLS context of each listener name, for inbound and outbound connections.
 *
 * tls_watch.h follows the files. The event loop reads stores only at startup, and for a change of a
 * TLS config, whose response depends on them. Thread: the first shard's, unless stated. */
#pragma once

#include "broker/node/listeners.h"
#include "broker/security/tls_table.h"
#include "security/tls/tls.h"

struct cluster_override;
struct process;

/* The name of the context of dohle.console.https.pem.location. */
#define LISTENER_TLS_CONSOLE "web console"

/* Loads the stores of the static configuration, after the shards are open and before any
 * connection. 0, -ENOMEM, or -EINVAL, which was logged. */
MUST_USE int listener_tls_open(struct node *first);
void listener_tls_close(struct node *first);

/* From now on, the variables in the static store settings are resolved again at each read.
 * `unresolved` has those settings as they were written, and is borrowed for the node's life. */
void listener_tls_follow_variables(struct process *process, const struct properties *unresolved);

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

/* After a change of the broker's configs: loads the stores of new listeners, and of all if a TLS
 * config was set, even to the same value. That is an operator's command, so only Kafka's rules
 * apply. A failure is logged, and that listener keeps its stores. */
void listener_tls_reload(struct node *first);

/* Gives an entry of the table another context, to which it takes a reference. */
void listener_tls_renew(struct node *first, uint32_t index, struct tls_context *next);

/* Warns about the entries of the stores that need attention. Blocks. Any thread. */
void listener_tls_log_findings(const struct node *node,
                               const char *name,
                               const struct tls_context *context);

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

/* The certificates in use, for alerting on their expiry. Returns the count. Any shard. */
uint32_t listener_tls_certificates(const struct node *node,
                                   struct listener_certificate out[TLS_TABLE_MAX]);
