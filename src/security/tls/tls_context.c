/* tls_context.c - builds a context from the ssl.* settings. See tls.h. */
#include "security/tls/tls_private.h"

#include <errno.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/arena.h"

#define TLS_CA_NAMES_MAX 64 /* More could exceed a client's limit on handshake messages. */

const char *tls_setting_name(enum tls_setting setting)
{
    static const char *const names[TLS_SETTING_COUNT] = {
        [TLS_KEYSTORE_TYPE] = "ssl.keystore.type",
        [TLS_KEYSTORE_LOCATION] = "ssl.keystore.location",
        [TLS_KEYSTORE_PASSWORD] = "ssl.keystore.password",
        [TLS_KEY_PASSWORD] = "ssl.key.password",
        [TLS_KEYSTORE_KEY] = "ssl.keystore.key",
        [TLS_KEYSTORE_CHAIN] = "ssl.keystore.certificate.chain",
        [TLS_TRUSTSTORE_TYPE] = "ssl.truststore.type",
        [TLS_TRUSTSTORE_LOCATION] = "ssl.truststore.location",
        [TLS_TRUSTSTORE_PASSWORD] = "ssl.truststore.password",
        [TLS_TRUSTSTORE_CERTIFICATES] = "ssl.truststore.certificates",
        [TLS_PROTOCOL] = "ssl.protocol",
        [TLS_ENABLED_PROTOCOLS] = "ssl.enabled.protocols",
        [TLS_CIPHER_SUITES] = "ssl.cipher.suites",
        [TLS_CLIENT_AUTH] = "ssl.client.auth",
        [TLS_ENDPOINT_IDENTIFICATION] = "ssl.endpoint.identification.algorithm",
        [TLS_MAPPING_RULES] = "ssl.principal.mapping.rules",
        [TLS_ALLOW_DN_CHANGES] = "ssl.allow.dn.changes",
        [TLS_ALLOW_SAN_CHANGES] = "ssl.allow.san.changes",
        [TLS_CRL_LOCATION] = "dohle.ssl.crl.location",
    };
    return names[setting];
}

bool tls_fail(struct tls_error *error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(error->text, sizeof(error->text), format, arguments);
    va_end(arguments);
    error->problem = TLS_PROBLEM_OTHER;
    return false;
}

const char *tls_openssl_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return reason != NULL ? reason : "unknown OpenSSL error";
}

bool tls_value_is(struct view value, const char *text)
{
    return value.size == strlen(text) &&
           strncasecmp((const char *)value.data, text, value.size) == 0;
}

/* ---- identity and trust ---------------------------------------------------------------------- */

X509 *tls_issuer_among(STACK_OF(X509) * candidates, X509 *certificate)
{
    if (X509_self_signed(certificate, 1) == 1) return NULL;
    for (int i = 0; i < sk_X509_num(candidates); i++)
        if (tls_is_issuer(sk_X509_value(candidates, i), certificate))
            return sk_X509_value(candidates, i);
    return NULL;
}

static bool add_chain(SSL_CTX *ssl, const struct tls_store *store, X509 *leaf)
{
    bool ordered = store->ordered && sk_X509_value(store->chains, 0) == leaf;
    X509 *at = leaf;
    for (int i = 1; i < TLS_CHAIN_LENGTH_MAX; i++) {
        at = ordered ? sk_X509_value(store->chains, i) : tls_issuer_among(store->chains, at);
        if (at == NULL) break;
        if (!SSL_CTX_add1_chain_cert(ssl, at)) return false;
    }
    return true;
}

/* NULL or the problem. */
static const char *use_key(struct tls_context *context,
                           const struct tls_store *store,
                           EVP_PKEY *key)
{
    for (int i = 0; i < sk_X509_num(store->chains); i++) {
        X509 *leaf = sk_X509_value(store->chains, i);
        if (X509_check_private_key(leaf, key) != 1) continue;
        bool ok = SSL_CTX_use_cert_and_key(context->ssl, leaf, key, NULL, 1) &&
                  add_chain(context->ssl, store, leaf) &&
                  X509_add_cert(context->leaves, leaf, X509_ADD_FLAG_UP_REF);
        return ok ? NULL : tls_openssl_reason();
    }
    return "no certificate matches the private key";
}

/* OpenSSL keeps one key of each algorithm. In reverse order, the store's first one stays. */
static bool set_identity(struct tls_context *context,
                         const struct tls_settings *settings,
                         struct tls_error *error)
{
    struct tls_store store = {0};
    bool ok = tls_store_load_keys(settings, &store, error);
    if (ok && settings->server && store.key_count == 0)
        ok = tls_fail(error, "a TLS listener needs a certificate; set ssl.keystore.location");
    for (uint32_t i = store.key_count; ok && i > 0; i--) {
        for (uint32_t later = i; later < store.key_count; later++)
            context->has_spare_key |=
                EVP_PKEY_get_base_id(store.keys[later]) == EVP_PKEY_get_base_id(store.keys[i - 1]);
        const char *problem = use_key(context, &store, store.keys[i - 1]);
        if (problem == NULL) continue;
        ok = settings->values[TLS_KEYSTORE_KEY].size > 0
                 ? tls_fail(error, "%s: %s", tls_setting_name(TLS_KEYSTORE_KEY), problem)
                 : tls_store_fail(settings, TLS_KEYSTORE_LOCATION, problem, error);
    }
    context->chains = store.chains;
    store.chains = NULL;
    tls_store_free(&store);
    return ok;
}

static bool set_default_trust(struct tls_context *context,
                              const struct tls_settings *settings,
                              struct tls_error *error)
{
    /* With the system's CAs, anyone could obtain a client certificate. */
    if (context->server_verify_mode != SSL_VERIFY_NONE)
        return tls_fail(error, "ssl.client.auth needs a truststore; set ssl.truststore.location");
    if (!settings->client) return true;
    int ok = settings->ca_directory != NULL
                 ? SSL_CTX_load_verify_dir(context->ssl, settings->ca_directory)
                 : SSL_CTX_set_default_verify_paths(context->ssl);
    return ok || tls_fail(error, "cannot load the CA certificates: %s", tls_openssl_reason());
}

static bool set_trust(struct tls_context *context,
                      const struct tls_settings *settings,
                      struct tls_error *error)
{
    X509_STORE *store = SSL_CTX_get_cert_store(context->ssl);
    if (settings->crl_file != NULL) {
        X509_LOOKUP *lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());
        if (lookup == NULL || !X509_load_crl_file(lookup, settings->crl_file, X509_FILETYPE_PEM))
            return tls_fail(error, "ssl.crl.location: cannot load %s", settings->crl_file);
        X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
    }
    if (!tls_store_load_trust(settings, &context->trust, error)) return false;
    context->trust_setting = settings->values[TLS_TRUSTSTORE_CERTIFICATES].size > 0
                                 ? TLS_TRUSTSTORE_CERTIFICATES
                                 : TLS_TRUSTSTORE_LOCATION;
    if (settings->values[TLS_CRL_LOCATION].size > 0) {
        context->revocation = tls_revocation_new(settings, error);
        if (context->revocation == NULL) return false;
    }
    if (!tls_verify_configure(context)) return tls_fail(error, "not enough memory");
    if (context->trust.trusted == NULL) return set_default_trust(context, settings, error);
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN); /* Every entry is an anchor. */
    int count = sk_X509_num(context->trust.trusted);
    for (int i = 0; i < count; i++) {
        X509 *anchor = sk_X509_value(context->trust.trusted, i);
        if (!X509_STORE_add_cert(store, anchor) ||
            (count <= TLS_CA_NAMES_MAX && !SSL_CTX_add_client_CA(context->ssl, anchor)))
            return tls_fail(error, "cannot use the truststore: %s", tls_openssl_reason());
    }
    return true;
}

static bool set_verification(struct tls_context *context,
                             const struct tls_settings *settings,
                             struct tls_error *error)
{
    struct view auth = settings->server ? settings->values[TLS_CLIENT_AUTH] : VIEW_NULL;
    struct view algorithm = settings->values[TLS_ENDPOINT_IDENTIFICATION];
    if (tls_value_is(auth, "required"))
        context->server_verify_mode = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    else if (tls_value_is(auth, "requested"))
        context->server_verify_mode = SSL_VERIFY_PEER;
    else if (!auth.null && !tls_value_is(auth, "none"))
        return tls_fail(error, "ssl.client.auth must be none, requested or required");
    context->client_verify_mode = settings->trust_any_server ? SSL_VERIFY_NONE : SSL_VERIFY_PEER;
    context->verify_host = algorithm.null || tls_value_is(algorithm, "https");
    if (!context->verify_host && algorithm.size > 0)
        return tls_fail(error, "ssl.endpoint.identification.algorithm must be https or empty");
    context->verifies_peers = tls_settings_verify_peers(settings);
    context->ignore_truststore_dates = settings->ignore_truststore_dates;
    context->allow_dn_changes = tls_value_is(settings->values[TLS_ALLOW_DN_CHANGES], "true");
    context->allow_san_changes = tls_value_is(settings->values[TLS_ALLOW_SAN_CHANGES], "true");
    return true;
}

/* ---- lifetime -------------------------------------------------------------------------------- */

/* Sessions are not resumed, so every connection is checked against the present truststore. */
static bool create_objects(struct tls_context *context, struct tls_error *error)
{
    SSL_CTX *ssl = context->ssl = SSL_CTX_new(TLS_method());
    context->leaves = sk_X509_new_null();
    context->buffers_method = tls_buffers_method_new();
    if (ssl == NULL || context->leaves == NULL || context->buffers_method == NULL)
        return tls_fail(error, "cannot initialize OpenSSL: %s", tls_openssl_reason());
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_clear_mode(ssl, SSL_MODE_AUTO_RETRY);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    /* The ticket is useless without a cache, but it carries the ACK for the client's Finished.
     * A client with Nagle's algorithm would otherwise delay its first request by 40 ms. */
    SSL_CTX_set_num_tickets(ssl, 1);
    SSL_CTX_set_session_id_context(ssl, (const uint8_t *)"dohle", 5);
    SSL_CTX_set_verify_depth(ssl, TLS_CHAIN_LENGTH_MAX);
    SSL_CTX_set_dh_auto(ssl, 1);
    return true;
}

struct tls_context *tls_context_new(const struct tls_settings *settings, struct tls_error *error)
{
    struct tls_context *context = OPENSSL_zalloc(sizeof(*context));
    if (context == NULL) {
        tls_fail(error, "not enough memory");
        return NULL;
    }
    atomic_init(&context->references, 1);
    /* Before loading: a file that changes in between is then loaded again next time. */
    if (settings->io != NULL) (void)tls_store_digest(settings, context->digest);
    bool ok = create_objects(context, error) &&
              tls_protocols_configure(context->ssl, settings, error) &&
              set_verification(context, settings, error) &&
              set_identity(context, settings, error) && set_trust(context, settings, error) &&
              tls_rules_parse(settings->values[TLS_MAPPING_RULES], &context->rules, error);
    ERR_clear_error();
    return ok ? context : tls_context_release(context);
}

struct tls_context *tls_context_hold(struct tls_context *context)
{
    atomic_fetch_add(&context->references, 1);
    return context;
}

struct tls_context *tls_context_release(struct tls_context *context)
{
    if (context == NULL || atomic_fetch_sub(&context->references, 1) > 1) return NULL;
    SSL_CTX_free(context->ssl);
    BIO_meth_free(context->buffers_method);
    sk_X509_pop_free(context->leaves, X509_free);
    sk_X509_pop_free(context->chains, X509_free);
    tls_store_free(&context->trust);
    tls_revocation_free(context->revocation);
    tls_rules_free(context->rules);
    OPENSSL_free(context);
    return NULL;
}

bool tls_context_certificate(const struct tls_context *context, struct tls_certificate *out)
{
    for (int i = 0; i < sk_X509_num(context->leaves); i++) {
        struct tls_certificate leaf;
        tls_describe(sk_X509_value(context->leaves, i), &leaf);
        if (i == 0 || leaf.expires_wall_ms < out->expires_wall_ms) *out = leaf;
    }
    return sk_X509_num(context->leaves) > 0;
}

int tls_context_export(const struct tls_context *context,
                       enum tls_part part,
                       struct arena *arena,
                       struct view *pem)
{
    STACK_OF(X509) *list = part == TLS_PART_TRUST ? context->trust.trusted : NULL;
    if (sk_X509_num(part == TLS_PART_TRUST ? list : context->leaves) <= 0) return -ENOENT;
    BIO *out = BIO_new(BIO_s_secmem());
    bool ok = out != NULL;
    if (ok && part == TLS_PART_KEY)
        ok = PEM_write_bio_PrivateKey(out, SSL_CTX_get0_privatekey(context->ssl), NULL, NULL, 0,
                                      NULL, NULL);
    if (ok && part == TLS_PART_CHAIN)
        ok = PEM_write_bio_X509(out, SSL_CTX_get0_certificate(context->ssl)) &&
             SSL_CTX_get0_chain_certs(context->ssl, &list);
    for (int i = 0; ok && i < sk_X509_num(list); i++)
        ok = PEM_write_bio_X509(out, sk_X509_value(list, i));
    size_t size = ok ? BIO_ctrl_pending(out) : 0;
    char *text = ok ? arena_get(arena, size + 1) : NULL;
    ok = text != NULL && BIO_read_ex(out, text, size, &size) == 1;
    if (ok) *pem = view_of(text, (uint32_t)size);
    BIO_free(out);
    return ok ? 0 : -ENOMEM;
}
