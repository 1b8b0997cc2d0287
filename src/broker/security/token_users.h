/* token_users.h - keeps an identity provider's users apart from the cluster's own.
 *
 * ACLs and super.users know only a name, and not how its user has logged in. A local user is a
 * super user, ANONYMOUS, a SCRAM user, or a PLAIN user of any listener of this node. */
#pragma once

#include "broker/broker.h"

struct sasl_profile;

#define TOKEN_USERS_REFUSAL                                                                        \
    "the token names a local user or a super user; if that is the same user, add the name to dohle.oauthbearer.shared.users"

/* Must a listener with this profile refuse a valid OAUTHBEARER token for this user? Thread: the
 * node's shard. */
bool token_users_refuses(const struct node *node,
                         const struct sasl_profile *profile,
                         struct view user);

/* Whom such a listener admits that it probably should not, as constant text that follows the
 * listener's name; or NULL. */
const char *token_users_risk(const struct sasl_profile *profile);
