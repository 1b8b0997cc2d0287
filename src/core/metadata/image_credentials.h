/* image_credentials.h - SCRAM credentials, delegation tokens and console sessions of the image.
 *
 * A result is a copy in the arena. NULL: there is none, or the arena has failed. O(1). */
#pragma once

#include "core/metadata/image.h"
#include "gen/delegation_token_record.h"
#include "gen/no_op_record.h"
#include "gen/user_scram_credential_record.h"

/* The key of the credential's slot, in the arena. Null: the arena has failed. */
struct view image_credentials_scram_key(int8_t mechanism, struct view user, struct arena *arena);

const struct user_scram_credential_record *image_credentials_scram(const struct image *image,
                                                                   int8_t mechanism,
                                                                   struct view user,
                                                                   struct arena *arena);
const struct delegation_token_record *image_credentials_token(const struct image *image,
                                                              struct view token_id,
                                                              struct arena *arena);
const struct no_op_record *image_credentials_session(const struct image *image,
                                                     struct uuid id,
                                                     struct arena *arena);
