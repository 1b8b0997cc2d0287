/* scram_keys.c - the StoredKey and ServerKey of a salted password (RFC 5802, 3). */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "broker/security/scram_keys.h"

static bool hmac(const EVP_MD *digest, struct view key, struct view text, uint8_t *out)
{
    /* To OpenSSL a NULL key is a missing key, not an empty one. */
    const void *bytes = key.size > 0 ? (const void *)key.data : "";
    return HMAC(digest, bytes, (int)key.size, text.data, text.size, out, NULL) != NULL;
}

void scram_keys(int8_t mechanism, struct view salted, struct cluster_scram_keys *out)
{
    const EVP_MD *digest = mechanism == CLUSTER_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
    uint32_t size_bytes = (uint32_t)EVP_MD_get_size(digest);
    uint8_t client[EVP_MAX_MD_SIZE];
    /* libcrypto is linked statically; the host's openssl.cnf is written for another build. */
    bool derived = OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1 &&
                   hmac(digest, salted, VIEW("Client Key"), client) &&
                   hmac(digest, salted, VIEW("Server Key"), out->server) &&
                   EVP_Digest(client, size_bytes, out->stored, NULL, digest, NULL) == 1;
    out->size_bytes = derived ? size_bytes : 0;
    OPENSSL_cleanse(client, sizeof(client));
}
