/* tls_verify.c - makes OpenSSL accept and reject the same certificates as Java does.
 *
 * To Java a truststore entry is a name and a key: its dates and constraints do not count. Usage is
 * checked on the peer's own certificate alone. With the system's CAs, OpenSSL's rules apply. */
#include "security/tls/tls_private.h"

#include <ctype.h>
#include <fnmatch.h>

static const SSL *ssl_of(const X509_STORE_CTX *store)
{
    return X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
}

static const struct tls_context *context_of(const X509_STORE_CTX *store)
{
    return SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl_of(store)));
}

bool tls_is_issuer(X509 *issuer, X509 *subject)
{
    (void)ERR_set_mark();
    bool issued = X509_check_issued(issuer, subject) == X509_V_OK &&
                  X509_verify(subject, X509_get0_pubkey(issuer)) == 1;
    (void)ERR_pop_to_mark();
    return issued;
}

static bool chain_too_long(const X509_STORE_CTX *store)
{
    return sk_X509_num(X509_STORE_CTX_get0_untrusted(store)) > TLS_CHAIN_LENGTH_MAX;
}

/* OpenSSL takes the first CA with the right name and never tries another. A chain that is too long
 * is rejected later, and must not cost a signature for each pair of its certificates. */
static int check_issued(X509_STORE_CTX *store, X509 *subject, X509 *issuer)
{
    return chain_too_long(store) ? X509_check_issued(issuer, subject) == X509_V_OK
                                 : tls_is_issuer(issuer, subject);
}

static STACK_OF(X509_CRL) * lookup_lists(const X509_STORE_CTX *store, const X509_NAME *name)
{
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    int issuer = MIN(X509_STORE_CTX_get_error_depth(store) + 1, sk_X509_num(chain) - 1);
    return tls_revocation_lists(context_of(store)->revocation, sk_X509_value(chain, issuer));
}

/* Java enforces the policy constraints of intermediate CAs, and asks for no particular policy. */
static bool enable_policies(X509_STORE *store)
{
    return X509_VERIFY_PARAM_add0_policy(X509_STORE_get0_param(store),
                                         OBJ_nid2obj(NID_any_policy)) &&
           X509_STORE_set_flags(store, X509_V_FLAG_POLICY_CHECK);
}

bool tls_verify_configure(struct tls_context *context)
{
    X509_STORE *store = SSL_CTX_get_cert_store(context->ssl);
    SSL_CTX_set_app_data(context->ssl, context);
    if (context->trust.trusted != NULL) X509_STORE_set_check_issued(store, check_issued);
    if (context->trust.trusted != NULL && !enable_policies(store)) return false;
    if (context->revocation == NULL) return true;
    X509_STORE_set_lookup_crls(store, lookup_lists);
    X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    return true;
}

/* ---- host names ------------------------------------------------------------------------------ */

/* Asterisks may stand anywhere in the first label, and one more label is enough. */
static bool wildcard_matches(const ASN1_STRING *name, const char *host)
{
    char pattern[256], label[256];
    size_t size = (size_t)ASN1_STRING_length(name), host_label = strcspn(host, ".");
    if (size >= sizeof(pattern) || host_label >= sizeof(label)) return false;
    memcpy(pattern, ASN1_STRING_get0_data(name), size);
    pattern[size] = '\0';
    size_t pattern_label = strcspn(pattern, ".");
    if (strcspn(pattern, "?[\\") != size || pattern_label + 1 >= size ||
        strcasecmp(pattern + pattern_label, host + host_label) != 0)
        return false;
    pattern[pattern_label] = '\0';
    (void)OPENSSL_strlcpy(label, host, host_label + 1);
    return fnmatch(pattern, label, FNM_CASEFOLD) == 0;
}

/* The most specific common name, which stands for a host only without any DNS name; else NULL. */
static const ASN1_STRING *common_name_as_host(const X509 *certificate)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool has_dns = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        has_dns = has_dns || sk_GENERAL_NAME_value(names, i)->type == GEN_DNS;
    GENERAL_NAMES_free(names);
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int last = -1;
    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;)
        last = at;
    return has_dns || last < 0 ? NULL
                               : X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last));
}

static bool host_matches(const X509 *certificate, const char *host)
{
    const ASN1_STRING *common_name = common_name_as_host(certificate);
    if (common_name != NULL) return wildcard_matches(common_name, host);
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool matches = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        matches = matches || (name->type == GEN_DNS && wildcard_matches(name->d.dNSName, host));
    }
    GENERAL_NAMES_free(names);
    return matches;
}

/* ---- name constraints ------------------------------------------------------------------------ */

/* Digits alone are an IPv4 address to Java. */
static bool is_one_label(const ASN1_STRING *name)
{
    const uint8_t *text = ASN1_STRING_get0_data(name);
    bool number = true;
    for (int i = 0; i < ASN1_STRING_length(name); i++) {
        if (!isalnum(text[i]) && (i == 0 || text[i] != '-')) return false;
        number = number && isdigit(text[i]);
    }
    return !number;
}

/* `otherwise` is the result if no subtree is a DNS name. */
static bool subtrees_have(const STACK_OF(GENERAL_SUBTREE) * subtrees,
                          const ASN1_STRING *label,
                          bool otherwise)
{
    struct view text = view_of(ASN1_STRING_get0_data(label), (uint32_t)ASN1_STRING_length(label));
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(subtrees); i++) {
        const GENERAL_NAME *base = sk_GENERAL_SUBTREE_value(subtrees, i)->base;
        if (base->type != GEN_DNS) continue;
        if (tls_value_is(text, (const char *)ASN1_STRING_get0_data(base->d.dNSName))) return true;
        otherwise = false;
    }
    return otherwise;
}

/* OpenSSL applies a CA's DNS constraints to a common name with a dot, and Java to "admin" too. */
static bool permits_common_name(const X509 *ca, const X509 *leaf)
{
    NAME_CONSTRAINTS *constraints = X509_get_ext_d2i(ca, NID_name_constraints, NULL, NULL);
    const ASN1_STRING *name = constraints != NULL ? common_name_as_host(leaf) : NULL;
    bool permitted = name == NULL || !is_one_label(name) ||
                     (subtrees_have(constraints->permittedSubtrees, name, true) &&
                      !subtrees_have(constraints->excludedSubtrees, name, false));
    NAME_CONSTRAINTS_free(constraints);
    return permitted;
}

/* ---- the verdict ----------------------------------------------------------------------------- */

static bool in_truststore(const struct tls_context *context, const X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(context->trust.trusted); i++)
        if (X509_cmp(sk_X509_value(context->trust.trusted, i), certificate) == 0) return true;
    return false;
}

static bool is_ca(X509 *certificate)
{
    return X509_get_version(certificate) < X509_VERSION_3 || X509_check_ca(certificate) == 1;
}

/* OpenSSL takes a certificate with the same name as its CA for a self-signed one. */
static bool issued_by_truststore(const struct tls_context *context, X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(context->trust.trusted); i++) {
        X509 *entry = sk_X509_value(context->trust.trusted, i);
        if (is_ca(entry) && tls_is_issuer(entry, certificate)) return true;
    }
    return false;
}

bool tls_verify_has_anchor(const struct tls_context *context, STACK_OF(X509) * chain)
{
    for (int i = 0; i < sk_X509_num(chain); i++)
        if (in_truststore(context, sk_X509_value(chain, i))) return true;
    for (int i = 0; i < sk_X509_num(chain); i++)
        if (issued_by_truststore(context, sk_X509_value(chain, i))) return true;
    return false;
}

static bool can_sign(X509 *certificate)
{
    return (X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE) != 0;
}

static bool has_any_usage(X509 *certificate)
{
    return (X509_get_extended_key_usage(certificate) & XKU_ANYEKU) != 0 && can_sign(certificate) &&
           (X509_get_extension_flags(certificate) & EXFLAG_NSCERT) == 0;
}

/* Whether Java accepts what OpenSSL has just objected to. */
static bool java_accepts(const struct tls_context *context, X509_STORE_CTX *store)
{
    X509 *certificate = X509_STORE_CTX_get_current_cert(store);
    bool trusted = in_truststore(context, certificate);
    switch (X509_STORE_CTX_get_error(store)) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID: return trusted && context->ignore_truststore_dates;
    case X509_V_ERR_PATH_LENGTH_EXCEEDED:
    case X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION:
    case X509_V_ERR_UNABLE_TO_GET_CRL: return trusted;
    case X509_V_ERR_INVALID_PURPOSE:
        return trusted || X509_STORE_CTX_get_error_depth(store) > 0 || has_any_usage(certificate);
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT: return issued_by_truststore(context, certificate);
    case X509_V_ERR_HOSTNAME_MISMATCH:
        return host_matches(certificate,
                            X509_VERIFY_PARAM_get0_host(X509_STORE_CTX_get0_param(store), 0));
    default: return false;
    }
}

/* OpenSSL knows more extensions than Java does. */
static bool has_unknown_critical_extension(const X509 *certificate)
{
    for (int at = -1; (at = X509_get_ext_by_critical(certificate, 1, at)) >= 0;) {
        switch (OBJ_obj2nid(X509_EXTENSION_get_object(X509_get_ext(certificate, at)))) {
        case NID_basic_constraints:
        case NID_key_usage:
        case NID_ext_key_usage:
        case NID_subject_alt_name:
        case NID_name_constraints:
        case NID_certificate_policies:
        case NID_policy_constraints:
        case NID_policy_mappings:
        case NID_inhibit_any_policy: break;
        default: return true;
        }
    }
    return false;
}

/* An empty subject needs a critical subject alternative name. */
static bool has_name(const X509 *certificate)
{
    int at = X509_get_ext_by_NID(certificate, NID_subject_alt_name, -1);
    return X509_NAME_entry_count(X509_get_subject_name(certificate)) > 0 ||
           (at >= 0 && X509_EXTENSION_get_critical(X509_get_ext(certificate, at)));
}

/* Why Java rejects a client certificate that OpenSSL has accepted, or X509_V_OK. */
static int java_objection(const struct tls_context *context, const X509_STORE_CTX *store)
{
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    X509 *leaf = sk_X509_value(chain, 0);
    int length = sk_X509_num(chain);
    if (chain_too_long(store)) return X509_V_ERR_CERT_CHAIN_TOO_LONG;
    if (in_truststore(context, leaf)) return X509_V_OK;
    if (length > 1 && !is_ca(sk_X509_value(chain, length - 1))) return X509_V_ERR_INVALID_CA;
    for (int i = 0; i < length && !in_truststore(context, sk_X509_value(chain, i)); i++) {
        const X509 *certificate = sk_X509_value(chain, i);
        if (has_unknown_critical_extension(certificate))
            return X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION;
        if (i > 0 && !permits_common_name(certificate, leaf)) return X509_V_ERR_PERMITTED_VIOLATION;
    }
    if (!has_name(leaf)) return X509_V_ERR_SUBJECT_NAME_EMPTY;
    return can_sign(leaf) ? X509_V_OK : X509_V_ERR_KEYUSAGE_NO_DIGITAL_SIGNATURE;
}

bool tls_verify_decide(X509_STORE_CTX *store, bool ok)
{
    const struct tls_context *context = context_of(store);
    if (context->trust.trusted == NULL || X509_STORE_CTX_get_current_cert(store) == NULL) return ok;
    if (!ok && !java_accepts(context, store)) return false;
    bool client_leaf = SSL_is_server(ssl_of(store)) && X509_STORE_CTX_get_error_depth(store) == 0;
    int error = ok && client_leaf ? java_objection(context, store) : X509_V_OK;
    X509_STORE_CTX_set_error(store, error);
    return error == X509_V_OK;
}
