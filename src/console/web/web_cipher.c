/* web_cipher.c - see web_cipher.h.
 *
 * The result is a random nonce, the authentication tag and the encrypted text. That text is
 * `struct head`, three strings that each end with NUL, and zeros that hide a password's length. */
#include "console/web/web_cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/bytes.h"
#include "security/sasl/crypto.h"
#include "text/view_text.h"

#define NONCE_BYTES  12
#define TAG_BYTES    16
#define PREFIX_BYTES (NONCE_BYTES + TAG_BYTES)
#define PADDED_BYTES 256U

struct head {
    uint8_t version; /* 0 */
    uint8_t mechanism, delegation_token, renewing;
    uint8_t token_expiry_wall_ms[8], renewal_wall_ms[8]; /* Big-endian. */
};
_Static_assert(SASL_PLAIN == 0 && SASL_OAUTHBEARER == 3, "these numbers are stored");

enum direction { DECRYPT, ENCRYPT }; /* As OpenSSL numbers them. */

/* In place. */
static bool transform(struct arena *arena,
                      struct view token,
                      enum direction direction,
                      uint8_t *bytes,
                      uint32_t size_bytes)
{
    struct view key = sasl_hmac(arena, SASL_SCRAM_SHA_256, token, VIEW("key"));
    uint8_t *tag = bytes + NONCE_BYTES;
    uint8_t *text = bytes + PREFIX_BYTES;
    int written = 0;
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    bool done =
        cipher != NULL && !arena->failed &&
        EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key.data, bytes, (int)direction) == 1 &&
        EVP_CipherUpdate(cipher, text, &written, text, (int)size_bytes - PREFIX_BYTES) == 1 &&
        (direction == ENCRYPT ||
         EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
        EVP_CipherFinal_ex(cipher, text + written, &written) == 1 &&
        (direction == DECRYPT ||
         EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(cipher);
    return done;
}

struct view web_cipher_encrypt(struct arena *arena,
                               struct view token,
                               const struct web_credentials *in)
{
    struct head head = {.mechanism = (uint8_t)in->mechanism,
                        .delegation_token = in->delegation_token,
                        .renewing = in->renewing};
    store_be64(head.token_expiry_wall_ms, (uint64_t)in->token_expiry_wall_ms);
    store_be64(head.renewal_wall_ms, (uint64_t)in->renewal_wall_ms);
    const struct view texts[] = {in->user, in->secret, in->refresh_token};
    uint32_t size_bytes = PREFIX_BYTES + sizeof(head);
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        size_bytes += texts[i].size + 1;
    size_bytes += PADDED_BYTES - (size_bytes % PADDED_BYTES);
    uint8_t *bytes = arena_get(arena, size_bytes);
    if (bytes == NULL || RAND_bytes(bytes, NONCE_BYTES) != 1) return VIEW_EMPTY;
    memcpy(bytes + PREFIX_BYTES, &head, sizeof(head));
    uint8_t *at = bytes + PREFIX_BYTES + sizeof(head);
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        if (texts[i].size > 0) memcpy(at, texts[i].data, texts[i].size);
        at += texts[i].size + 1;
    }
    return transform(arena, token, ENCRYPT, bytes, size_bytes) ? view_of(bytes, size_bytes)
                                                               : VIEW_EMPTY;
}

bool web_cipher_decrypt(struct arena *arena,
                        struct view token,
                        struct view ciphertext,
                        struct web_credentials *out)
{
    struct head head;
    const uint32_t texts_at = PREFIX_BYTES + sizeof(head);
    uint8_t *bytes = ciphertext.size > texts_at ? arena_take(arena, ciphertext.size) : NULL;
    if (bytes == NULL) return false;
    memcpy(bytes, ciphertext.data, ciphertext.size);
    if (!transform(arena, token, DECRYPT, bytes, ciphertext.size)) return false;
    memcpy(&head, bytes + PREFIX_BYTES, sizeof(head));
    if (head.version != 0 || head.mechanism > SASL_OAUTHBEARER) return false;
    *out = (struct web_credentials){.mechanism = (enum sasl_mechanism)head.mechanism,
                                    .delegation_token = head.delegation_token != 0,
                                    .token_expiry_wall_ms =
                                        (int64_t)load_be64(head.token_expiry_wall_ms),
                                    .renewal_wall_ms = (int64_t)load_be64(head.renewal_wall_ms),
                                    .renewing = head.renewing != 0};
    struct view rest = view_of(bytes + texts_at, ciphertext.size - texts_at);
    out->user = view_until(&rest, '\0');
    out->secret = view_until(&rest, '\0');
    out->refresh_token = view_until(&rest, '\0');
    return !rest.null;
}
