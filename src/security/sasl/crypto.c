/* crypto.c - the OpenSSL primitives of SASL. */
#include "security/sasl/crypto.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

static const EVP_MD *digest_of(enum sasl_mechanism hash)
{
    return hash == SASL_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
}

static uint32_t size_of(enum sasl_mechanism hash)
{
    return hash == SASL_SCRAM_SHA_512 ? 64 : 32;
}

/* To OpenSSL a NULL key is a missing key, not an empty one. */
static const void *data_of(struct view bytes)
{
    return bytes.size > 0 ? (const void *)bytes.data : "";
}

static struct view failed(struct arena *arena)
{
    arena->failed = true;
    return VIEW("");
}

struct view sasl_random(struct arena *arena, uint32_t size_bytes)
{
    uint8_t *out = arena_get(arena, size_bytes);
    if (out == NULL || RAND_bytes(out, (int)size_bytes) != 1) return failed(arena);
    return view_of(out, size_bytes);
}

struct view sasl_hash(struct arena *arena, enum sasl_mechanism hash, struct view bytes)
{
    uint8_t *out = arena_get(arena, size_of(hash));
    if (out == NULL ||
        EVP_Digest(data_of(bytes), bytes.size, out, NULL, digest_of(hash), NULL) != 1)
        return failed(arena);
    return view_of(out, size_of(hash));
}

struct view sasl_hmac(struct arena *arena,
                      enum sasl_mechanism hash,
                      struct view key,
                      struct view bytes)
{
    uint8_t *out = arena_get(arena, size_of(hash));
    if (out == NULL || HMAC(digest_of(hash), data_of(key), (int)key.size, data_of(bytes),
                            bytes.size, out, NULL) == NULL)
        return failed(arena);
    return view_of(out, size_of(hash));
}

struct view sasl_salted_password(struct arena *arena,
                                 enum sasl_mechanism hash,
                                 struct view password,
                                 struct view salt,
                                 int32_t iterations)
{
    uint8_t *out = arena_get(arena, size_of(hash));
    if (out == NULL ||
        PKCS5_PBKDF2_HMAC(data_of(password), (int)password.size, data_of(salt), (int)salt.size,
                          iterations, digest_of(hash), (int)size_of(hash), out) != 1)
        return failed(arena);
    return view_of(out, size_of(hash));
}

struct view sasl_scram_keys(struct arena *arena,
                            enum sasl_mechanism hash,
                            struct view salted,
                            struct sasl_credential *out)
{
    struct view client_key = sasl_hmac(arena, hash, salted, VIEW("Client Key"));
    out->stored_key = sasl_hash(arena, hash, client_key);
    out->server_key = sasl_hmac(arena, hash, salted, VIEW("Server Key"));
    return client_key;
}

struct view sasl_salt(struct arena *arena, struct view seed)
{
    static const char digits[] = "0123456789abcdefghijklmnopqrstuvwxyz";
    char *out = arena_get(arena, SCRAM_SALT_BYTES + 1);
    if (out == NULL || seed.size < SCRAM_SALT_BYTES) return failed(arena);
    for (uint32_t i = 0; i < SCRAM_SALT_BYTES; i++)
        out[i] = digits[seed.data[i] % (sizeof(digits) - 1)];
    return view_of(out, SCRAM_SALT_BYTES);
}

bool sasl_secrets_equal(struct view a, struct view b)
{
    return a.size > 0 && a.size == b.size && CRYPTO_memcmp(a.data, b.data, a.size) == 0;
}
