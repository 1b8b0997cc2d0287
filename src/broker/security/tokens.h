/* tokens.h - delegation tokens on a broker. A token's HMAC is its password and is never stored. */
#pragma once

#include "broker/broker.h"

/* delegation.token.secret.key; lives as long as the node. Empty or null: tokens are disabled. */
struct view tokens_secret(const struct node *node);

/* In the arena. On failure it is empty and the arena's `failed` is set. Any thread. */
struct view tokens_hmac(struct arena *arena, struct view secret, struct view token_id);

/* Has the client authenticated, by other means than a token? */
bool tokens_allowed(const struct request *request);
