/* chunk.h - encodes and decodes one chunk of Aiven's layout: optionally one zstd frame that states
 * its content size, then optionally AES-256-GCM as a 12-byte nonce, the ciphertext and a 16-byte
 * tag. Backups use the same encryption.
 *
 * Thread: one at a time for each codec. The work is O(size), so it belongs in a job. */
#pragma once

#include "tier/format.h"
#include "tier/keyring.h"

#define TIER_AAD_BYTES        32U
#define TIER_ENCRYPTION_BYTES 28U /* The nonce and the tag. */

/* Of one segment. */
struct tier_secret {
    uint8_t key[TIER_DATA_KEY_BYTES];
    uint8_t aad[TIER_AAD_BYTES];
};

/* Set the first three members, and zero the rest. */
struct tier_chunk_codec {
    struct mem *mem;
    bool compressed;
    const struct tier_secret *secret; /* NULL: not encrypted. */
    void *compressor, *decompressor;
};

void tier_chunk_codec_free(struct tier_chunk_codec *codec);

/* False: the random generator has failed. */
MUST_USE bool tier_chunk_new_secret(struct tier_secret *out);

/* The most bytes that `size_bytes` can take when encoded. */
uint32_t tier_chunk_bound(const struct tier_chunk_codec *codec, uint32_t size_bytes);

/* `out` has room for the bound. Returns the size, or 0 if a library has failed. */
MUST_USE uint32_t tier_chunk_encode(struct tier_chunk_codec *codec, struct view in, uint8_t *out);

/* Decode into exactly `size_bytes`. Overwrites `stored`. TIER_OK, TIER_E_MEMORY, or TIER_E_DAMAGED
 * with a static sentence in `why`. */
MUST_USE enum tier_result tier_chunk_decode(struct tier_chunk_codec *codec,
                                            uint8_t *stored,
                                            uint32_t stored_bytes,
                                            uint8_t *out,
                                            uint32_t size_bytes,
                                            const char **why);

/* The content size of a zstd frame, or -1 if it states none. */
int64_t tier_chunk_content_bytes(struct view frame);
