/* crypto.h - the OpenSSL primitives of SASL. SASL_SCRAM_SHA_512 selects SHA-512, else SHA-256.
 *
 * Results are in the arena. On any failure they are empty and the arena's `failed` is set. */
#pragma once

#include "security/sasl/sasl.h"

#define SCRAM_ITERATIONS_MIN 4096
#define SCRAM_ITERATIONS_MAX 16384
#define SCRAM_SALT_BYTES     25u

struct view sasl_random(struct arena *arena, uint32_t size_bytes);
struct view sasl_hash(struct arena *arena, enum sasl_mechanism hash, struct view bytes);
struct view sasl_hmac(struct arena *arena,
                      enum sasl_mechanism hash,
                      struct view key,
                      struct view bytes);

/* PBKDF2. Takes milliseconds: not for an event loop. */
struct view sasl_salted_password(struct arena *arena,
                                 enum sasl_mechanism hash,
                                 struct view password,
                                 struct view salt,
                                 int32_t iterations);

/* Sets `stored_key` and `server_key`, and returns the ClientKey (RFC 5802, 3). */
struct view sasl_scram_keys(struct arena *arena,
                            enum sasl_mechanism hash,
                            struct view salted,
                            struct sasl_credential *out);

/* A salt in the form of Kafka's, digits and lower-case letters, from SCRAM_SALT_BYTES of `seed`. */
struct view sasl_salt(struct arena *arena, struct view seed);

/* In constant time for equal sizes. Empty values are never equal. */
MUST_USE bool sasl_secrets_equal(struct view a, struct view b);
