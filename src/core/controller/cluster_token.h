/* cluster_token.h - the controller's decisions about delegation tokens. Pure.
 *
 * Tokens are named by id here; the caller translates to and from their HMACs. */
#pragma once

#include "core/metadata/image_credentials.h"
#include "gen/create_delegation_token_request.h"
#include "gen/create_delegation_token_response.h"

struct cluster_token_call {
    const struct image *image;
    struct step *step;
    struct view type, name;  /* Of the caller's principal. */
    struct view token_id;    /* To create, renew or expire. Empty: no token has the HMAC. */
    bool enabled;            /* delegation.token.secret.key is set. */
    int64_t max_lifetime_ms; /* delegation.token.max.lifetime.ms */
    int64_t expiry_ms;       /* delegation.token.expiry.time.ms */
};

/* "Type:name" in the arena; empty if the arena fails. */
struct view cluster_token_principal(struct arena *arena, struct view type, struct view name);

/* Is this "Type:name" the token's owner or one of its renewers? */
bool cluster_token_may_renew(const struct delegation_token_record *token, struct view principal);

/* INVALID_PRINCIPAL_TYPE, INVALID_REQUEST for principals that no record could hold, or NONE. */
int16_t cluster_token_validate(const struct create_delegation_token_request *in);

/* These return the response's error code. The caller checks the step's arena for failure.
 * `out` comes with its owner set and authorized. */
int16_t cluster_token_create(const struct cluster_token_call *call,
                             const struct create_delegation_token_request *in,
                             struct create_delegation_token_response *out);
int16_t cluster_token_renew(const struct cluster_token_call *call,
                            int64_t period_ms,
                            int64_t *expiry_wall_ms);
int16_t cluster_token_expire(const struct cluster_token_call *call,
                             int64_t period_ms,
                             int64_t *expiry_wall_ms);

/* Removes the tokens that this user owns, and takes their number from `*room`. STEP_MORE: the room
 * is used up, and some remain. */
MUST_USE enum step_result cluster_token_remove_owned(const struct image *image,
                                                     struct step *step,
                                                     struct view user,
                                                     uint32_t *room);

/* Removes expired tokens. STEP_MORE: the batch is full. O(tokens). */
MUST_USE enum step_result cluster_token_sweep(const struct image *image, struct step *step);
