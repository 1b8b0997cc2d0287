/* listener_security.h - checks that a node can enforce its security settings, without applying
 * them.
 *
 * Reads stores, JAAS files and keytabs, and connects to nothing. Thread: any shard. */
#pragma once

#include "broker/node/listeners.h"
#include "broker/security/authorizer.h"

/* For the refusals of a protection that is asked for, and that the node would not enforce. */
#define UNENFORCED_ALLOWED    "dohle.security.allow.unenforced"
#define UNENFORCED_HINT       "; to start without this protection, set " UNENFORCED_ALLOWED "=true"
#define UNENFORCED_AUTHORIZER "authorizer.class.name=" AUTHORIZER_CLASS

struct cluster_override;

/* Whether the setting selects Java code that decides who a peer is, on a node with TLS, SASL or
 * ACLs. Ignoring it could admit a rejected client, or give one a name that escapes a DENY. */
bool listener_security_needs_plugin(const struct node_listener *listeners,
                                    uint32_t count,
                                    struct view authorizer_class,
                                    struct view name,
                                    struct view value);

/* False, and logged: a dynamic broker config is such a setting, or is invalid because its config
 * provider variable is not resolved. */
MUST_USE bool listener_security_check_dynamic(const struct node *node);

/* False, and logged: the cluster has ACLs, and the node would not enforce them. */
MUST_USE bool listener_security_check_acls(const struct node *node);

/* Whether the node's listeners could open with its static and dynamic configs. False: logged. */
MUST_USE bool listener_security_check(struct node *node);

/* The same with these listeners and config changes. False: see `why`. */
MUST_USE bool listener_security_validate(struct node *node,
                                         const struct listeners_set *set,
                                         const struct cluster_override *overrides,
                                         uint32_t count,
                                         char why[LISTENERS_FAULT_BYTES]);
