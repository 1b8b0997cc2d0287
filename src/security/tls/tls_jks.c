/* tls_jks.c - reads Java's JKS format, which OpenSSL does not know.
 *
 *   file         magic, version (1 or 2), count, entries, SHA-1(password, "Mighty Aphrodite", rest)
 *   entry        tag, alias, time; tag 1: protected key, count, certificates; tag 2: a certificate
 *   certificate  type (version 2 only), length, DER
 *
 * A protected key is a salt, the PKCS#8 bytes XORed with a chain of SHA-1(password, previous
 * block), and SHA-1(password, key). Passwords are hashed as UTF-16BE. */
#include "security/tls/tls_private.h"

#include <ctype.h>
#include <openssl/pkcs12.h>

#include "base/reader.h"

#define JKS_HASH_BYTES  20u
#define JKS_ENTRIES_MAX 4096u

enum { JKS_PRIVATE_KEY = 1, JKS_TRUSTED_CERTIFICATE = 2 };

static const char malformed[] = "the JKS file is truncated or malformed";

struct jks {
    struct reader in;
    uint32_t version;
    struct view alias; /* Of the current entry. */
    const struct tls_passwords *passwords;
    struct tls_store *store;
};

static bool hash(struct view password, struct view first, struct view second, uint8_t *out)
{
    int size = 0; /* Includes a terminator of two bytes. */
    uint8_t *utf16 = OPENSSL_utf82uni((const char *)password.data, (int)password.size, NULL, &size);
    EVP_MD_CTX *sha = EVP_MD_CTX_new();
    bool ok = utf16 != NULL && sha != NULL && EVP_DigestInit(sha, EVP_sha1()) &&
              EVP_DigestUpdate(sha, utf16, (size_t)size - 2) &&
              EVP_DigestUpdate(sha, first.data, first.size) &&
              EVP_DigestUpdate(sha, second.data, second.size) && EVP_DigestFinal(sha, out, NULL);
    EVP_MD_CTX_free(sha);
    OPENSSL_clear_free(utf16, (size_t)size);
    return ok;
}

static bool hash_is(struct view password,
                    struct view first,
                    struct view second,
                    const uint8_t *expected)
{
    uint8_t actual[JKS_HASH_BYTES];
    return hash(password, first, second, actual) &&
           CRYPTO_memcmp(actual, expected, sizeof(actual)) == 0;
}

static EVP_PKEY *unprotect(struct view bytes, struct view password)
{
    if (bytes.size <= 2 * JKS_HASH_BYTES) return NULL;
    uint32_t size = bytes.size - 2 * JKS_HASH_BYTES;
    uint8_t block[JKS_HASH_BYTES], *plain = OPENSSL_memdup(bytes.data + JKS_HASH_BYTES, size);
    bool ok = plain != NULL;
    memcpy(block, bytes.data, sizeof(block));
    for (uint32_t i = 0; ok && i < size; i++) {
        if (i % JKS_HASH_BYTES == 0)
            ok = hash(password, view_of(block, sizeof(block)), VIEW_EMPTY, block);
        plain[i] ^= block[i % JKS_HASH_BYTES];
    }
    ok = ok &&
         hash_is(password, view_of(plain, size), VIEW_EMPTY, bytes.data + JKS_HASH_BYTES + size);
    const uint8_t *der = plain;
    EVP_PKEY *key = ok ? d2i_AutoPrivateKey(NULL, &der, size) : NULL;
    OPENSSL_cleanse(block, sizeof(block));
    OPENSSL_clear_free(plain, size);
    return key;
}

/* Empty if the input ends before. */
static struct view take(struct reader *in, uint32_t size)
{
    const uint8_t *bytes = reader_take(in, size);
    return in->fault != 0 ? VIEW_EMPTY : view_of(bytes, size);
}

static const char *read_key(struct jks *jks)
{
    struct view der = take(&jks->in, reader_be32(&jks->in));
    if (der.size == 0) return malformed;
    if (!jks->passwords->want_keys) return NULL;
    X509_SIG *info = d2i_X509_SIG(NULL, &der.data, der.size);
    if (info == NULL) return malformed;
    const ASN1_OCTET_STRING *bytes;
    X509_SIG_get0(info, NULL, &bytes);
    EVP_PKEY *key =
        unprotect(view_of(ASN1_STRING_get0_data(bytes), (uint32_t)ASN1_STRING_length(bytes)),
                  jks->passwords->key);
    X509_SIG_free(info);
    return tls_store_add_key(jks->store, key);
}

static const char *read_certificate(struct jks *jks, bool in_chain, bool trusted)
{
    if (jks->version == 2) (void)take(&jks->in, reader_be16(&jks->in));
    struct view der = take(&jks->in, reader_be32(&jks->in));
    X509 *certificate = der.size == 0 ? NULL : d2i_X509(NULL, &der.data, der.size);
    bool ok = certificate != NULL &&
              (!in_chain || X509_add_cert(jks->store->chains, certificate, X509_ADD_FLAG_UP_REF)) &&
              (!trusted || tls_store_add_trusted(jks->store, certificate, jks->alias));
    X509_free(certificate);
    return ok ? NULL : malformed;
}

/* Java also trusts the first certificate of a key entry, but not the rest of its chain. */
static const char *read_entry(struct jks *jks)
{
    uint32_t tag = reader_be32(&jks->in);
    jks->alias = take(&jks->in, reader_be16(&jks->in));
    for (uint32_t i = 0; i < jks->alias.size; i++)
        if (isupper(jks->alias.data[i]))
            jks->store->difference =
                "Kafka skips a JKS entry whose alias has an upper-case letter, and Dohle trusts it; remove it, or import it with keytool";
    (void)reader_be64(&jks->in);
    if (tag == JKS_TRUSTED_CERTIFICATE) return read_certificate(jks, false, true);
    if (tag != JKS_PRIVATE_KEY) return malformed;
    const char *problem = read_key(jks);
    uint32_t count = reader_be32(&jks->in);
    for (uint32_t i = 0; i < count && problem == NULL; i++)
        problem = read_certificate(jks, true, i == 0);
    return problem;
}

const char *tls_parse_jks(struct view bytes,
                          const struct tls_passwords *passwords,
                          struct tls_store *out)
{
    if (bytes.size < 12 + JKS_HASH_BYTES) return malformed;
    struct view body = view_of(bytes.data, bytes.size - JKS_HASH_BYTES);
    struct jks jks = {.in = reader_of(body), .passwords = passwords, .store = out};
    uint32_t magic = reader_be32(&jks.in);
    jks.version = reader_be32(&jks.in);
    uint32_t count = reader_be32(&jks.in);
    if (magic != TLS_JKS_MAGIC || jks.version < 1 || jks.version > 2 || count > JKS_ENTRIES_MAX)
        return malformed;
    if (!passwords->store.null &&
        !hash_is(passwords->store, VIEW("Mighty Aphrodite"), body, body.data + body.size))
        return "the store password is wrong or the file is corrupt";
    const char *problem = NULL;
    for (uint32_t i = 0; i < count && problem == NULL; i++)
        problem = read_entry(&jks);
    out->ordered = out->key_count == 1;
    return problem == NULL && jks.in.fault != 0 ? malformed : problem;
}
