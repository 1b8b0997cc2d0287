/* keyring.c - see keyring.h. */
#include "tier/keyring.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <stdlib.h>
#include <string.h>

struct key_pair {
    struct key_pair *next;
    EVP_PKEY *key; /* Private, so it includes the public key. */
    char id[TIER_KEY_ID_BYTES_MAX + 1];
};

struct tier_keyring {
    struct key_pair *pairs;
};

struct tier_keyring *tier_keyring_new(void)
{
    return calloc(1, sizeof(struct tier_keyring));
}

void tier_keyring_free(struct tier_keyring *keyring)
{
    while (keyring != NULL && keyring->pairs != NULL) {
        struct key_pair *pair = keyring->pairs;
        keyring->pairs = pair->next;
        EVP_PKEY_free(pair->key);
        free(pair);
    }
    free(keyring);
}

static EVP_PKEY *keyring_find(const struct tier_keyring *keyring, struct view id)
{
    if (keyring == NULL) return NULL;
    for (const struct key_pair *pair = keyring->pairs; pair != NULL; pair = pair->next)
        if (view_is(id, pair->id)) return pair->key;
    return NULL;
}

bool tier_keyring_has(const struct tier_keyring *keyring, struct view id)
{
    return keyring_find(keyring, id) != NULL;
}

/* Without this callback, OpenSSL asks on the terminal. */
static int no_password(char *out, int size, int writing, void *context)
{
    return -1;
}

static EVP_PKEY *read_pem(struct view pem, bool private)
{
    BIO *in = pem.size == 0 ? NULL : BIO_new_mem_buf(pem.data, (int)pem.size);
    if (in == NULL) return NULL;
    EVP_PKEY *key = private ? PEM_read_bio_PrivateKey(in, NULL, no_password, NULL)
                            : PEM_read_bio_PUBKEY(in, NULL, no_password, NULL);
    BIO_free(in);
    return key;
}

static const char *pair_problem(EVP_PKEY *public, EVP_PKEY *private)
{
    if (public == NULL) return "the public key file does not hold a PEM public key";
    if (private == NULL)
        return "the private key file does not hold a PEM private key without a password";
    if (!EVP_PKEY_is_a(public, "RSA") || !EVP_PKEY_is_a(private, "RSA"))
        return "both keys must be RSA keys";
    if (EVP_PKEY_eq(public, private) != 1) return "the public and the private key do not match";
    /* OAEP with SHA3-512 takes 130 bytes of the block. */
    int bytes = EVP_PKEY_get_size(private);
    if (bytes < 130 + (int)TIER_DATA_KEY_BYTES || bytes > (int)TIER_WRAPPED_KEY_MAX)
        return "the key size must be between 1,296 and 16,384 bits";
    return NULL;
}

const char *tier_keyring_add(struct tier_keyring *keyring,
                             struct view id,
                             struct view public_pem,
                             struct view private_pem)
{
    if (id.size == 0 || id.size > TIER_KEY_ID_BYTES_MAX || memchr(id.data, ':', id.size) != NULL)
        return "the name of a key pair must have 1 to 255 bytes and no colon";
    if (tier_keyring_has(keyring, id)) return "the key pair is listed twice";
    EVP_PKEY *public = read_pem(public_pem, false), *private = read_pem(private_pem, true);
    const char *problem = pair_problem(public, private);
    struct key_pair *pair = problem == NULL ? calloc(1, sizeof(*pair)) : NULL;
    EVP_PKEY_free(public);
    ERR_clear_error();
    if (pair == NULL) {
        EVP_PKEY_free(private);
        return problem != NULL ? problem : "not enough memory";
    }
    memcpy(pair->id, id.data, id.size);
    pair->key = private;
    pair->next = keyring->pairs;
    keyring->pairs = pair;
    return NULL;
}

/* Returns the size of `out`, or 0. */
static uint32_t oaep(EVP_PKEY *key, bool encrypt, struct view in, uint8_t out[TIER_WRAPPED_KEY_MAX])
{
    assert(key != NULL);
    size_t size = TIER_WRAPPED_KEY_MAX;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(key, NULL);
    bool ok =
        context != NULL && (encrypt ? EVP_PKEY_encrypt_init : EVP_PKEY_decrypt_init)(context) > 0 &&
        EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_OAEP_PADDING) > 0 &&
        EVP_PKEY_CTX_set_rsa_oaep_md(context, EVP_sha3_512()) > 0 &&
        EVP_PKEY_CTX_set_rsa_mgf1_md(context, EVP_sha3_512()) > 0 &&
        (encrypt ? EVP_PKEY_encrypt : EVP_PKEY_decrypt)(context, out, &size, in.data, in.size) > 0;
    EVP_PKEY_CTX_free(context);
    ERR_clear_error();
    return ok ? (uint32_t)size : 0;
}

uint32_t tier_keyring_wrap(const struct tier_keyring *keyring,
                           struct view id,
                           const uint8_t key[TIER_DATA_KEY_BYTES],
                           uint8_t out[TIER_WRAPPED_KEY_MAX])
{
    return oaep(keyring_find(keyring, id), true, view_of(key, TIER_DATA_KEY_BYTES), out);
}

bool tier_keyring_unwrap(const struct tier_keyring *keyring,
                         struct view id,
                         struct view wrapped,
                         uint8_t key[TIER_DATA_KEY_BYTES])
{
    uint8_t plain[TIER_WRAPPED_KEY_MAX];
    bool ok = oaep(keyring_find(keyring, id), false, wrapped, plain) == TIER_DATA_KEY_BYTES;
    if (ok) memcpy(key, plain, TIER_DATA_KEY_BYTES);
    OPENSSL_cleanse(plain, sizeof(plain));
    return ok;
}
