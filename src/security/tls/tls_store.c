/* tls_store.c - validates the keystore and truststore settings and loads what they name. */
#include "security/tls/tls_private.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "io/io.h"
#include "sys/say.h"

#define TLS_STORE_BYTES_MAX (4u * 1024u * 1024u)

/* The settings of one kind of store. */
struct store_kind {
    enum tls_setting type, location, password, certificates;
    bool keys;
};

struct contents {
    uint8_t *bytes;
    size_t size;
};

bool tls_store_fail(const struct tls_settings *settings,
                    enum tls_setting location,
                    const char *problem,
                    struct tls_error *error)
{
    char path[256];
    return tls_fail(error, "%s: %s: %s", tls_setting_name(location),
                    settings->hide_locations
                        ? "[hidden]"
                        : say_bytes(settings->values[location], path, sizeof(path)),
                    problem);
}

bool tls_store_init(struct tls_store *store)
{
    *store = (struct tls_store){.chains = sk_X509_new_null(), .trusted = sk_X509_new_null()};
    return store->chains != NULL && store->trusted != NULL;
}

void tls_store_free(struct tls_store *store)
{
    for (uint32_t i = 0; i < store->key_count; i++)
        EVP_PKEY_free(store->keys[i]);
    sk_X509_pop_free(store->chains, X509_free);
    sk_X509_pop_free(store->trusted, X509_free);
    *store = (struct tls_store){0};
}

const char *tls_store_add_key(struct tls_store *store, EVP_PKEY *key)
{
    if (key == NULL) return "cannot read the private key; check ssl.key.password";
    if (store->key_count == TLS_KEYS_MAX) {
        EVP_PKEY_free(key);
        return "there are more than 16 private keys";
    }
    store->keys[store->key_count++] = key;
    return NULL;
}

bool tls_store_add_trusted(struct tls_store *store, X509 *certificate, struct view alias)
{
    for (int i = 0; alias.size > 0 && i < sk_X509_num(store->trusted); i++) {
        X509 *earlier = sk_X509_value(store->trusted, i);
        int size = 0;
        const char *name = (const char *)X509_alias_get0(earlier, &size);
        if ((uint32_t)size == alias.size &&
            strncasecmp(name, (const char *)alias.data, alias.size) == 0 &&
            X509_cmp(earlier, certificate) != 0)
            store->difference =
                "of several entries with one alias Kafka trusts only the last, and Dohle all; remove the others, or give each its own alias";
    }
    return (alias.size == 0 || X509_alias_set1(certificate, alias.data, (int)alias.size)) &&
           X509_add_cert(store->trusted, certificate, X509_ADD_FLAG_UP_REF);
}

/* ---- files ----------------------------------------------------------------------------------- */

static int64_t read_path(struct io *io, const char *path, uint8_t *out, size_t size)
{
    if (io == NULL) {
        BIO *file = BIO_new_file(path, "rbe");
        int got = file == NULL ? -1 : BIO_read(file, out, (int)size);
        int64_t result = got < 0 ? -errno : got;
        BIO_free(file);
        return result;
    }
    struct io_file *file;
    int64_t result = io_disk_open(io, path, IO_OPEN_READ, &file);
    if (result != 0) return result;
    result = io_disk_read(io, file, out, size, 0);
    io_disk_close(io, file);
    return result;
}

/* 0 or -errno. The caller clears and frees `out` either way. */
static int read_file(struct io *io, struct view location, struct contents *out)
{
    char path[PATH_MAX];
    *out = (struct contents){0};
    if (location.size >= sizeof(path)) return -ENAMETOOLONG;
    (void)snprintf(path, sizeof(path), "%.*s", (int)location.size, (const char *)location.data);
    out->bytes = OPENSSL_malloc(TLS_STORE_BYTES_MAX + 1);
    if (out->bytes == NULL) return -ENOMEM;
    int64_t size = read_path(io, path, out->bytes, TLS_STORE_BYTES_MAX + 1);
    if (size < 0) return (int)size;
    out->size = (size_t)size;
    return size > TLS_STORE_BYTES_MAX ? -EFBIG : 0;
}

bool tls_store_digest(const struct tls_settings *settings, uint8_t out[TLS_DIGEST_BYTES])
{
    EVP_MD_CTX *sha = EVP_MD_CTX_new();
    bool ok = sha != NULL && EVP_DigestInit(sha, EVP_sha256());
    for (int i = 0; ok && i < TLS_SETTING_COUNT; i++) {
        struct view value = settings->values[i];
        int64_t size = value.null ? -1 : (int64_t)value.size;
        ok = EVP_DigestUpdate(sha, &size, sizeof(size)) &&
             EVP_DigestUpdate(sha, value.data, value.size);
        if (value.size == 0 || (i != TLS_KEYSTORE_LOCATION && i != TLS_TRUSTSTORE_LOCATION))
            continue;
        struct contents file;
        ok = read_file(settings->io, value, &file) == 0 && ok &&
             EVP_DigestUpdate(sha, file.bytes, file.size);
        OPENSSL_clear_free(file.bytes, file.size);
    }
    ok = ok && EVP_DigestFinal(sha, out, NULL);
    EVP_MD_CTX_free(sha);
    return ok;
}

/* ---- loading --------------------------------------------------------------------------------- */

static bool validate(const struct view *values,
                     const struct store_kind *kind,
                     struct tls_error *error)
{
    struct view type = values[kind->type];
    bool pem = tls_value_is(type, "PEM"), file = values[kind->location].size > 0;
    bool in_line = values[kind->certificates].size > 0;
    const char *location = tls_setting_name(kind->location),
               *password = tls_setting_name(kind->password);
    const char *certificates = tls_setting_name(kind->certificates);
    if (!type.null && !pem && !tls_value_is(type, "JKS") && !tls_value_is(type, "PKCS12"))
        return tls_fail(error, "%s must be JKS, PKCS12 or PEM", tls_setting_name(kind->type));
    if (in_line && !pem)
        return tls_fail(error, "%s requires %s=PEM", certificates, tls_setting_name(kind->type));
    if (in_line && file)
        return tls_fail(error, "%s and %s cannot both be set", certificates, location);
    if (values[kind->password].size == 0) return true;
    if (pem)
        return tls_fail(
            error, "%s cannot be used with PEM; an encrypted key takes ssl.key.password", password);
    return file || tls_fail(error, "%s is set, but %s is not", password, location);
}

static const char *check_contents(const struct tls_store *store, const struct store_kind *kind)
{
    if (kind->keys && store->key_count == 0) return "there is no private key";
    return sk_X509_num(kind->keys ? store->chains : store->trusted) > 0 ? NULL
                                                                        : "there is no certificate";
}

/* As in Java, the types JKS and PKCS12 each read both formats. */
static const char *parse_file(const struct tls_settings *settings,
                              const struct store_kind *kind,
                              struct view bytes,
                              struct tls_store *out)
{
    struct tls_passwords passwords = {settings->values[kind->password],
                                      settings->values[TLS_KEY_PASSWORD], kind->keys};
    if (tls_value_is(settings->values[kind->type], "PEM"))
        return tls_parse_pem(bytes, &passwords, out);
    if (kind->keys && passwords.store.null)
        return "ssl.keystore.password is not set; for a PEM file set ssl.keystore.type=PEM";
    if (passwords.key.null) passwords.key = passwords.store;
    if (bytes.size >= 4 && load_be32(bytes.data) == TLS_JKS_MAGIC)
        return tls_parse_jks(bytes, &passwords, out);
    return tls_parse_pkcs12(bytes, &passwords, out);
}

static bool load_inline(const struct view *values,
                        const struct store_kind *kind,
                        struct tls_store *out,
                        struct tls_error *error)
{
    struct tls_passwords passwords = {VIEW_NULL, values[TLS_KEY_PASSWORD], false};
    const char *problem = tls_parse_pem(values[kind->certificates], &passwords, out);
    if (problem == NULL && sk_X509_num(out->trusted) == 0) problem = "there is no certificate";
    if (problem != NULL)
        return tls_fail(error, "%s: %s", tls_setting_name(kind->certificates), problem);
    if (!kind->keys) return true;
    passwords.want_keys = true;
    problem = tls_parse_pem(values[TLS_KEYSTORE_KEY], &passwords, out);
    /* Both settings may hold the same combined text: only the first one's certificates count. */
    sk_X509_pop_free(out->chains, X509_free);
    out->chains = out->trusted;
    out->trusted = NULL;
    if (problem == NULL) problem = check_contents(out, kind);
    return problem == NULL || tls_fail(error, "ssl.keystore.key: %s", problem);
}

static bool load(const struct tls_settings *settings,
                 const struct store_kind *kind,
                 struct tls_store *out,
                 struct tls_error *error)
{
    struct view location = settings->values[kind->location];
    if (!validate(settings->values, kind, error)) return false;
    if (location.size == 0 && settings->values[kind->certificates].size == 0) return true;
    if (!tls_store_init(out)) return tls_fail(error, "not enough memory");
    if (location.size == 0) return load_inline(settings->values, kind, out, error);
    struct contents file;
    int result = read_file(settings->io, location, &file);
    const char *problem =
        result != 0 ? say_errno(result)
                    : parse_file(settings, kind, view_of(file.bytes, (uint32_t)file.size), out);
    OPENSSL_clear_free(file.bytes, file.size);
    if (problem == NULL) problem = check_contents(out, kind);
    return problem == NULL || tls_store_fail(settings, kind->location, problem, error);
}

bool tls_store_load_keys(const struct tls_settings *settings,
                         struct tls_store *out,
                         struct tls_error *error)
{
    static const struct store_kind kind = {TLS_KEYSTORE_TYPE, TLS_KEYSTORE_LOCATION,
                                           TLS_KEYSTORE_PASSWORD, TLS_KEYSTORE_CHAIN, true};
    if ((settings->values[TLS_KEYSTORE_KEY].size > 0) !=
        (settings->values[TLS_KEYSTORE_CHAIN].size > 0))
        return tls_fail(error,
                        "ssl.keystore.key and ssl.keystore.certificate.chain must be set together");
    return load(settings, &kind, out, error);
}

bool tls_store_load_trust(const struct tls_settings *settings,
                          struct tls_store *out,
                          struct tls_error *error)
{
    static const struct store_kind kind = {TLS_TRUSTSTORE_TYPE, TLS_TRUSTSTORE_LOCATION,
                                           TLS_TRUSTSTORE_PASSWORD, TLS_TRUSTSTORE_CERTIFICATES,
                                           false};
    return load(settings, &kind, out, error);
}
