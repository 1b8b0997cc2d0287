/* tls_private.h - shared by the files of this folder and their tests. */
#pragma once

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "security/tls/tls.h"

#define TLS_KEYS_MAX         16u
#define TLS_CHAIN_LENGTH_MAX 10 /* Java's limit. */

/* The contents of a keystore or truststore. Owns all of it. */
struct tls_store {
    EVP_PKEY *keys[TLS_KEYS_MAX];
    uint32_t key_count;
    STACK_OF(X509) * chains;  /* Certificates that belong to keys. */
    STACK_OF(X509) * trusted; /* What it contributes as a truststore. */
    bool ordered;             /* `chains` is a single chain, leaf first. */
    const char *difference;   /* How Kafka reads `trusted` differently; a constant, or NULL. */
};

struct tls_passwords {
    struct view store; /* Null: the integrity check is skipped. */
    struct view key;
    bool want_keys;
};

struct tls_rule;

struct tls_context {
    _Atomic uint32_t references;
    SSL_CTX *ssl;
    BIO_METHOD *buffers_method;
    STACK_OF(X509) * leaves;           /* One for each key. */
    STACK_OF(X509) * chains;           /* All certificates of the keystore. NULL without one. */
    struct tls_store trust;            /* Zeroed without a truststore. */
    enum tls_setting trust_setting;    /* Names the truststore. */
    struct tls_revocation *revocation; /* NULL: not checked. */
    struct tls_rule *rules;
    int server_verify_mode;
    int client_verify_mode;
    bool verify_host;
    bool verifies_peers;
    bool ignore_truststore_dates;
    bool has_spare_key; /* The keystore has a key that is not used. */
    bool allow_dn_changes;
    bool allow_san_changes;
    uint8_t digest[TLS_DIGEST_BYTES]; /* Of the settings and files. */
};

/* tls_context.c */
bool tls_fail(struct tls_error *error, const char *format, ...) PRINTF(2, 3); /* Returns false. */
const char *tls_openssl_reason(void);                   /* Of this thread's last error; constant. */
bool tls_value_is(struct view value, const char *text); /* Ignores case. */
/* NULL for a self-signed certificate too. `candidates` may be NULL. */
X509 *tls_issuer_among(STACK_OF(X509) * candidates, X509 *certificate);

/* tls_store.c. A store that is not configured stays zeroed. Free a store after a failure too. */
bool tls_store_init(struct tls_store *store);
void tls_store_free(struct tls_store *store);
bool tls_store_load_keys(const struct tls_settings *settings,
                         struct tls_store *out,
                         struct tls_error *error);
bool tls_store_load_trust(const struct tls_settings *settings,
                          struct tls_store *out,
                          struct tls_error *error);
/* Describes a problem of the file that the setting `location` names. Returns false. */
bool tls_store_fail(const struct tls_settings *settings,
                    enum tls_setting location,
                    const char *problem,
                    struct tls_error *error);
bool tls_store_digest(const struct tls_settings *settings, uint8_t out[TLS_DIGEST_BYTES]);
/* Takes the key, which may be NULL. Returns NULL or the problem. */
const char *tls_store_add_key(struct tls_store *store, EVP_PKEY *key);
/* Adds a reference to a JKS or PKCS#12 entry, whose alias may be empty. False: no memory. */
MUST_USE bool tls_store_add_trusted(struct tls_store *store, X509 *certificate, struct view alias);

/* The parsers add to an initialized store. They return NULL or the problem, a constant. */
#define TLS_JKS_MAGIC 0xfeedfeedu
const char *tls_parse_jks(struct view bytes,
                          const struct tls_passwords *passwords,
                          struct tls_store *out);
const char *tls_parse_pkcs12(struct view bytes,
                             const struct tls_passwords *passwords,
                             struct tls_store *out);
const char *tls_parse_pem(struct view bytes,
                          const struct tls_passwords *passwords,
                          struct tls_store *out);

/* tls_legacy.c. The result is a `type`, which the caller frees; NULL: wrong password or cipher. */
void *tls_decrypt(const X509_ALGOR *algorithm,
                  const ASN1_OCTET_STRING *bytes,
                  struct view password,
                  const ASN1_ITEM *type);
/* Returns NULL or the problem. */
const char *tls_store_add_encrypted_key(struct tls_store *store,
                                        const X509_SIG *encrypted,
                                        struct view password);

/* tls_java.c */
bool tls_settings_verify_peers(const struct tls_settings *settings);

/* tls_revocation.c. Any thread; all but tls_revocation_free() may read the file. */
struct tls_revocation *tls_revocation_new(const struct tls_settings *settings,
                                          struct tls_error *error);
void tls_revocation_free(struct tls_revocation *revocation); /* Accepts NULL. */
/* The lists that `issuer` has signed. The caller frees them and the stack. NULL: no memory. */
STACK_OF(X509_CRL) * tls_revocation_lists(struct tls_revocation *revocation, const X509 *issuer);
/* Loads the file if it has changed. Returns how often it has been loaded. */
uint32_t tls_revocation_refresh(struct tls_revocation *revocation);
/* Whether a loaded list of `issuer` revokes the certificate. Reads no file. */
bool tls_revocation_names(struct tls_revocation *revocation, X509 *certificate, const X509 *issuer);

/* tls_verify.c */
/* Whether the truststore has a certificate of this verified chain, or the issuer of one. */
bool tls_verify_has_anchor(const struct tls_context *context, STACK_OF(X509) * chain);
bool tls_is_issuer(X509 *issuer, X509 *subject);                 /* By name and signature. */
MUST_USE bool tls_verify_configure(struct tls_context *context); /* False: no memory. */
/* For OpenSSL's verify callback, whose verdict is `ok`. False: `store` has the error. */
MUST_USE bool tls_verify_decide(X509_STORE_CTX *store, bool ok);

/* tls_protocols.c: versions and cipher suites. */
bool tls_protocols_configure(SSL_CTX *ssl,
                             const struct tls_settings *settings,
                             struct tls_error *error);

/* tls_name.c */
/* RFC 2253, as Java's X500Principal.getName(). False: too long or malformed. */
MUST_USE bool tls_name_format(const X509_NAME *name, char out[TLS_NAME_BYTES]);
void tls_describe(const X509 *certificate, struct tls_certificate *out);

/* tls_rules.c. Free `*out` after a failure too. */
bool tls_rules_parse(struct view text, struct tls_rule **out, struct tls_error *error);
void tls_rules_free(struct tls_rule *rules);
MUST_USE bool tls_rules_apply(const struct tls_rule *rules,
                              const char *name,
                              char out[TLS_NAME_BYTES]);

/* tls_reload.c. Runs the handshake of two new sessions in memory. */
bool tls_run_handshake(struct tls_session *client,
                       struct tls_session *server,
                       struct tls_error *error);

/* tls_session.c */
/* Before the handshake: whether the peer needs a valid certificate, whatever the settings say. */
void tls_session_require_peer(struct tls_session *session, bool required);
BIO_METHOD *tls_buffers_method_new(void);
const SSL *tls_session_ssl(const struct tls_session *session);
