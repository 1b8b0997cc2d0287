/* keyring.h - the RSA key pairs that protect the data keys of encrypted remote segments.
 *
 * Memory: the heap. Thread: one while it is filled, then any. */
#pragma once

#include "base/view.h"

#define TIER_KEY_ID_BYTES_MAX 255U
#define TIER_DATA_KEY_BYTES   32U   /* AES-256. */
#define TIER_WRAPPED_KEY_MAX  2048U /* One block of 16,384-bit RSA. */

struct tier_keyring;

/* An empty key ring, or NULL without memory. */
struct tier_keyring *tier_keyring_new(void);
void tier_keyring_free(struct tier_keyring *keyring); /* Accepts NULL. */

/* Add a key pair from the contents of two PEM files: an X.509 public key and a PKCS#8 private key
 * without a password. Returns NULL, or a static sentence that says what is wrong. */
MUST_USE const char *tier_keyring_add(struct tier_keyring *keyring,
                                      struct view id,
                                      struct view public_pem,
                                      struct view private_pem);

/* Accepts a NULL key ring. */
bool tier_keyring_has(const struct tier_keyring *keyring, struct view id);

/* RSA-OAEP with SHA3-512; each takes up to milliseconds. The key pair must exist. Wrapping returns
 * the size of `out`, or 0 if it fails. */
MUST_USE uint32_t tier_keyring_wrap(const struct tier_keyring *keyring,
                                    struct view id,
                                    const uint8_t key[TIER_DATA_KEY_BYTES],
                                    uint8_t out[TIER_WRAPPED_KEY_MAX]);
MUST_USE bool tier_keyring_unwrap(const struct tier_keyring *keyring,
                                  struct view id,
                                  struct view wrapped,
                                  uint8_t key[TIER_DATA_KEY_BYTES]);
