/* tls_renewal.c - see tls_renewal.h. */
#include "security/tls/tls_renewal.h"

#include "security/tls/tls_private.h"

bool tls_renewal_digest(const struct tls_context *context,
                        const struct tls_settings *settings,
                        uint8_t digest[TLS_DIGEST_BYTES])
{
    if (tls_store_digest(settings, digest))
        return memcmp(digest, context->digest, TLS_DIGEST_BYTES) == 0;
    memset(digest, 0, TLS_DIGEST_BYTES);
    return false;
}

/* ---- the keystore ---------------------------------------------------------------------------- */

/* A certificate, followed by those of its issuers that the keystore has. */
struct path {
    X509 *certificates[TLS_CHAIN_LENGTH_MAX];
    int length;
};

static struct path path_of(const struct tls_context *context, X509 *leaf)
{
    struct path path = {0};
    for (X509 *at = leaf; at != NULL && path.length < TLS_CHAIN_LENGTH_MAX;
         at = tls_issuer_among(context->chains, at))
        path.certificates[path.length++] = at;
    return path;
}

static bool has_expired(const X509 *certificate)
{
    return X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0;
}

static bool is_in_use(const struct tls_context *context, const X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(context->chains); i++)
        if (X509_cmp(sk_X509_value(context->chains, i), certificate) == 0) return true;
    return false;
}

static bool check_dates(const struct tls_context *old,
                        const struct path *path,
                        struct tls_error *error)
{
    for (int i = 0; i < path->length; i++) {
        const X509 *certificate = path->certificates[i];
        struct tls_certificate about;
        if (is_in_use(old, certificate)) continue;
        tls_describe(certificate, &about);
        if (has_expired(certificate))
            return tls_fail(error, "the certificate %s expired on %s", about.subject,
                            about.expires);
        if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0)
            return tls_fail(error, "the certificate %s is not valid yet", about.subject);
    }
    return true;
}

static bool is_for_servers(X509 *certificate)
{
    return (X509_get_extended_key_usage(certificate) & (XKU_SSL_SERVER | XKU_ANYEKU)) != 0;
}

static bool check_certificates(const struct tls_context *old,
                               const struct tls_context *next,
                               const struct tls_role *role,
                               struct tls_error *error)
{
    bool served = role->server && is_for_servers(sk_X509_value(old->leaves, 0));
    for (int i = 0; i < sk_X509_num(next->leaves); i++) {
        struct path path = path_of(next, sk_X509_value(next->leaves, i));
        if (!check_dates(old, &path, error)) return false;
        if (served && !is_in_use(old, path.certificates[0]) &&
            !is_for_servers(path.certificates[0]))
            return tls_fail(error, "the certificate lacks the extended key usage serverAuth");
    }
    return true;
}

static X509 *end_of(const struct path *path)
{
    return path->certificates[path->length - 1];
}

static bool is_self_signed(X509 *certificate)
{
    return X509_self_signed(certificate, 1) == 1;
}

/* A chain may become shorter only if it still leads to a root. */
static bool is_cut_off(const struct tls_context *old,
                       const struct path *before,
                       const struct path *after)
{
    X509 *end = end_of(after);
    if (after->length >= before->length || X509_issuer_name_cmp(end, end_of(before)) == 0)
        return false;
    return !is_self_signed(tls_issuer_among(old->trust.trusted, end) ?: end);
}

/* Anybody can give a self-signed certificate the name of the old CA, so its name proves nothing. */
static bool is_known_root(const struct tls_context *old, const struct path *before, X509 *root)
{
    for (int i = 0; i < sk_X509_num(old->trust.trusted); i++)
        if (X509_cmp(sk_X509_value(old->trust.trusted, i), root) == 0) return true;
    return is_in_use(old, root) || tls_is_issuer(root, end_of(before));
}

static bool keeps_ca(const struct tls_context *old,
                     const struct path *before,
                     const struct path *after)
{
    if (is_self_signed(end_of(after))) {
        if (after->length == 1 && is_self_signed(before->certificates[0])) return true;
        if (!is_known_root(old, before, end_of(after))) return false;
    }
    for (int i = 0; i < after->length; i++)
        if (X509_issuer_name_cmp(after->certificates[i], end_of(before)) == 0 ||
            (i > 0 && is_in_use(old, after->certificates[i])))
            return true;
    return false;
}

static bool system_verifies(const struct tls_context *context, X509 *leaf)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *verifier = X509_STORE_CTX_new();
    bool verifies = store != NULL && verifier != NULL && X509_STORE_set_default_paths(store) == 1 &&
                    X509_STORE_CTX_init(verifier, store, leaf, context->chains) == 1 &&
                    X509_verify_cert(verifier) == 1;
    X509_STORE_CTX_free(verifier);
    X509_STORE_free(store);
    return verifies;
}

/* Both keystores have the same number of keys. Unless a trial verifies the chain, only the old
 * chain and the system's CAs tell what peers trust. */
static bool check_chains(const struct tls_context *old,
                         const struct tls_context *next,
                         bool has_trial,
                         struct tls_error *error)
{
    for (int i = 0; i < sk_X509_num(next->leaves); i++) {
        struct path before = path_of(old, sk_X509_value(old->leaves, i));
        struct path after = path_of(next, sk_X509_value(next->leaves, i));
        struct tls_certificate end;
        bool cut_off = is_cut_off(old, &before, &after);
        if (!cut_off && (has_trial || keeps_ca(old, &before, &after))) continue;
        if (!has_trial && system_verifies(next, after.certificates[0])) continue;
        tls_describe(end_of(&after), &end);
        if (cut_off)
            return tls_fail(error,
                            "the chain is shorter than before, and lacks the certificate of %s",
                            end.issuer);
        if (after.length == 1 && is_self_signed(end_of(&after)))
            return tls_fail(error, "the certificate is self-signed, and the previous one was not");
        return tls_fail(error, "the chain leads to another CA than before, %s", end.issuer);
    }
    return true;
}

/* ---- the truststore -------------------------------------------------------------------------- */

/* By name and key, which a CA keeps when its own certificate is renewed. */
static bool still_trusts(const struct tls_context *next, const X509 *entry)
{
    for (int i = 0; i < sk_X509_num(next->trust.trusted); i++) {
        const X509 *other = sk_X509_value(next->trust.trusted, i);
        if (X509_subject_name_cmp(other, entry) == 0 &&
            X509_PUBKEY_eq(X509_get_X509_PUBKEY(other), X509_get_X509_PUBKEY(entry)) == 1)
            return true;
    }
    return false;
}

/* A PEM file that is cut off between two certificates is well-formed. A rotation appends the new
 * CA and later removes the old one, so it keeps the last certificate. */
static bool check_truststore(const struct tls_context *old,
                             const struct tls_context *next,
                             struct tls_error *error)
{
    int count = sk_X509_num(old->trust.trusted);
    bool any_kept = false, any_lost = false, is_lost = false;
    struct tls_certificate last;
    for (int i = 0; i < count; i++) {
        const X509 *entry = sk_X509_value(old->trust.trusted, i);
        bool kept = still_trusts(next, entry);
        is_lost = !kept && !has_expired(entry);
        any_kept = any_kept || kept;
        any_lost = any_lost || is_lost;
    }
    if (any_lost && !any_kept)
        return tls_fail(error, "the truststore has none of its previous certificates");
    if (!is_lost || !next->trust.ordered || sk_X509_num(next->trust.trusted) >= count) return true;
    tls_describe(sk_X509_value(old->trust.trusted, count - 1), &last);
    return tls_fail(error, "the truststore may be cut off: it has lost its last certificate, %s",
                    last.subject);
}

/* ---- trial handshakes ------------------------------------------------------------------------ */

/* In each trial, only one side verifies the other's certificate. */
enum trial { TRIAL_CIPHERS, TRIAL_SERVER, TRIAL_HOST, TRIAL_CLIENT, TRIAL_COUNT };

struct trials {
    struct tls_context *old, *next;
    const struct tls_role *role;
    bool applies[TRIAL_COUNT];      /* The old stores pass it, so peers may rely on it. */
    char principal[TLS_NAME_BYTES]; /* From the last TRIAL_CLIENT that passed. Empty: none. */
    struct tls_error failure;
};

static bool accepts(struct trials *trials,
                    enum trial trial,
                    struct tls_context *verifier,
                    struct tls_context *holder)
{
    bool as_client = trial == TRIAL_CLIENT;
    const char *host = trial == TRIAL_HOST ? trials->role->host : "";
    struct tls_session *client = tls_session_new(as_client ? holder : verifier, host);
    struct tls_session *server = tls_session_new(as_client ? verifier : holder, NULL);
    bool ok = (client != NULL && server != NULL) || tls_fail(&trials->failure, "not enough memory");
    if (ok) {
        tls_session_require_peer(client, trial == TRIAL_SERVER || trial == TRIAL_HOST);
        tls_session_require_peer(server, as_client);
        ok = tls_run_handshake(client, server, &trials->failure);
    }
    if (ok && as_client && !tls_session_principal(server, trials->principal))
        trials->principal[0] = '\0';
    tls_session_free(client);
    tls_session_free(server);
    return ok;
}

static void choose_trials(struct trials *trials)
{
    const struct tls_role *role = trials->role;
    /* A broker does not know whether the controllers ask for its certificate. */
    bool presents =
        role->client && (!role->server || trials->old->server_verify_mode != SSL_VERIFY_NONE);
    for (enum trial trial = 0; trial < TRIAL_COUNT; trial++)
        trials->applies[trial] =
            (trial != TRIAL_CLIENT || presents) && accepts(trials, trial, trials->old, trials->old);
}

static bool passes(struct trials *trials,
                   struct tls_context *verifier,
                   struct tls_context *holder,
                   const char *consequence,
                   struct tls_error *error)
{
    for (enum trial trial = 0; trial < TRIAL_COUNT; trial++)
        if (trials->applies[trial] && !accepts(trials, trial, verifier, holder))
            return tls_fail(error, "%s: %s", consequence, trials->failure.text);
    return true;
}

static bool check_principal(const struct trials *trials,
                            const char *before,
                            struct tls_error *error)
{
    bool matters = trials->role->keeps_principal || trials->principal[0] == '\0';
    return !matters || strcmp(before, trials->principal) == 0 ||
           tls_fail(error, "other nodes would no longer see the same principal");
}

static enum tls_renewal check(struct trials *trials, struct tls_error *error)
{
    struct tls_context *old = trials->old, *next = trials->next;
    char principal[TLS_NAME_BYTES];
    if (!check_certificates(old, next, trials->role, error)) return TLS_RENEWAL_UNUSABLE;
    choose_trials(trials);
    memcpy(principal, trials->principal, sizeof(principal));
    if (!passes(trials, next, next, "a peer with the same truststore would refuse this node",
                error))
        return trials->role->client ? TLS_RENEWAL_UNUSABLE : TLS_RENEWAL_DOUBTFUL;
    bool has_trial = trials->applies[TRIAL_SERVER] || trials->applies[TRIAL_CLIENT];
    bool safe = tls_context_may_replace(old, next, error) &&
                check_principal(trials, principal, error) &&
                check_chains(old, next, has_trial, error) &&
                passes(trials, old, next,
                       "a peer with the previous truststore would refuse this node", error) &&
                passes(trials, next, old,
                       "this node would refuse a peer with the previous certificate", error) &&
                check_truststore(old, next, error);
    return safe ? TLS_RENEWAL_SAFE : TLS_RENEWAL_DOUBTFUL;
}

enum tls_renewal tls_renewal_check(struct tls_context *old,
                                   struct tls_context *next,
                                   const struct tls_role *role,
                                   struct tls_error *error)
{
    enum tls_renewal result =
        check(&(struct trials){.old = old, .next = next, .role = role}, error);
    ERR_clear_error();
    return result;
}
