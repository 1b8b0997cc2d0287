/* sasl_node.h - the node's SASL configuration: what each listener accepts, and how the node logs in
 * to brokers and controllers. A node without SASL allocates and loads nothing.
 *
 * Thread: the first shard, unless a function says otherwise. */
#pragma once

#include "broker/broker.h"
#include "core/acl/acl_groups.h"
#include "core/step.h"

struct authentication;
struct map;

/* Uses the static configuration; may wait for a JWKS endpoint.
 * 0, -ENOMEM, or -EINVAL, which is logged. */
MUST_USE int sasl_node_open(struct node *first);
void sasl_node_attach(struct process *process); /* Once the shards are open: outbound logins. */
/* For `dohle check migration`: logs an error for each listener that could not open, or that would
 * accept other clients than Kafka. Downloads the JWKS and, with `has_peers`, obtains the node's own
 * token or ticket. Blocks. */
void sasl_node_audit(const struct node *node, bool has_peers);

void sasl_node_close(struct process *process); /* After the shards have closed. */

/* Before a listener opens. Applies the dynamic configuration, and closes each mechanism to which
 * it cannot be applied. Returns as sasl_node_open(). */
MUST_USE int sasl_node_listen(struct node *first, const struct node_listener *listener);

/* After a change of the dynamic configs: opens the closed mechanisms that have been repaired, and
 * withdraws the PLAIN users that have been removed. */
void sasl_node_follow(struct node *first);

/* An authentication_check. `deleted` has the image's keys of SCRAM credentials that count as
 * deleted even if they exist again. Thread: the node's shard. */
const char *sasl_node_recheck(const struct node *node,
                              struct authentication *auth,
                              const struct map *deleted);

/* Whether the SCRAM credential of a completed SASL login has been set again since. The result is
 * void if `scratch` has failed. Thread: the node's shard. */
bool sasl_node_has_old_password(const struct node *node,
                                const struct authentication *auth,
                                struct arena *scratch);

/* Why a listener has closed mechanisms, until the node closes; or NULL. Any thread. */
const char *sasl_node_fault(const struct process *process, const char *listener);

/* Whether dohle.ignored.listener.configs names this dynamic config. Any shard. */
bool sasl_node_ignores(const struct node *node, struct view name);

/* Why the listener could not open with these config changes, or NULL. The text is in `arena`. Reads
 * local files and changes nothing. Any shard. */
const char *sasl_node_check(const struct node *node,
                            const struct node_listener *listener,
                            const struct cluster_override *overrides,
                            uint32_t count,
                            struct arena *arena);

/* Why a dynamic broker config cannot have this value, or NULL. Resolves its config provider
 * variables into the arena. Any shard. */
const char *sasl_node_validate(const struct node *node,
                               struct arena *arena,
                               struct view name,
                               struct view *value);

/* What a listener accepts, until the node closes; NULL: it does not use SASL. Any thread. */
const struct sasl_profile *sasl_node_profile(const struct process *process, struct view listener);

/* Does any listener take groups from tokens? Any thread. */
bool sasl_node_reads_groups(const struct process *process);

/* What its listeners do with a token that lacks the groups claim. Any thread. */
enum acl_groups_claim sasl_node_groups_claim(const struct process *process);

/* Totals of inbound authentications over all listeners. Any thread. */
struct sasl_node_stats {
    uint64_t successful, failed;
    uint64_t successful_reauthentications, failed_reauthentications;
};
struct sasl_node_stats sasl_node_stats(const struct process *process);
