/* web_cipher.h - encrypts a session's credentials with AES-256-GCM.
 *
 * The key is derived from the browser's session token. Results are in the arena. Thread: any. */
#pragma once

#include "security/sasl/oidc.h"

/* No text contains a NUL byte. */
struct web_credentials {
    enum sasl_mechanism mechanism;
    bool delegation_token;
    struct view user;
    struct view secret; /* The password, or with OAUTHBEARER the token for the brokers. */

    /* With OAUTHBEARER. */
    struct view refresh_token; /* May be empty. */
    int64_t token_expiry_wall_ms;
    int64_t renewal_wall_ms; /* No renewal begins before then. */
    bool renewing;           /* A call on some node has begun one. */
};

/* Empty if it fails. No two results are equal. */
struct view web_cipher_encrypt(struct arena *arena,
                               struct view token,
                               const struct web_credentials *in);

/* False: it was not encrypted with this token, or is of an unknown version. NUL follows each text.
 */
MUST_USE bool web_cipher_decrypt(struct arena *arena,
                                 struct view token,
                                 struct view ciphertext,
                                 struct web_credentials *out);
