/* tls_audit.c - what the stores of a context show about peers that Kafka would treat differently.
 */
#include "security/tls/tls_private.h"

#include <stdarg.h>
#include <stdio.h>

#define FINDINGS_MAX 8 /* About single entries: a truststore may be a copy of all public CAs. */

struct audit {
    const struct tls_context *context;
    const struct tls_findings *findings;
    uint32_t counts[2]; /* By `differs`. */
};

PRINTF(3, 4) static void report(struct audit *audit, bool differs, const char *format, ...)
{
    char text[640];
    va_list arguments;
    if (audit->counts[differs]++ >= FINDINGS_MAX) return;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    audit->findings->add(audit->findings->context, differs, text);
}

static bool has_current_list(struct tls_revocation *revocation, const X509 *issuer)
{
    STACK_OF(X509_CRL) *lists = tls_revocation_lists(revocation, issuer);
    bool current = false;
    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        const ASN1_TIME *end = X509_CRL_get0_nextUpdate(sk_X509_CRL_value(lists, i));
        current = current || end == NULL || X509_cmp_current_time(end) > 0;
    }
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return current;
}

static void audit_entry(struct audit *audit, X509 *entry)
{
    static const int level_bits[] = {0, 80, 112, 128, 192, 256};
    const struct tls_context *context = audit->context;
    const char *setting = tls_setting_name(context->trust_setting);
    const EVP_PKEY *key = X509_get0_pubkey(entry);
    int level = MIN(SSL_CTX_get_security_level(context->ssl), (int)ARRAY_SIZE(level_bits) - 1);
    struct tls_certificate about;
    tls_describe(entry, &about);
    if (key == NULL || EVP_PKEY_get_security_bits(key) < level_bits[level])
        report(
            audit, true,
            "%s: OpenSSL rejects the key of %s as too weak, and with it all its certificates; replace or remove the entry",
            setting, about.subject);
    if (context->revocation != NULL && X509_check_ca(entry) != 0 &&
        !has_current_list(context->revocation, entry))
        report(
            audit, true,
            "%s has no current revocation list of %s, so all its certificates are rejected; add the list, or remove the CA from the truststore",
            tls_setting_name(TLS_CRL_LOCATION), about.subject);
    if (X509_cmp_current_time(X509_get0_notAfter(entry)) < 0)
        report(audit, false,
               "%s: %s expired on %s; as in Kafka, it stays trusted until it is removed", setting,
               about.subject, about.expires);
    if (X509_get_ext_by_NID(entry, NID_name_constraints, -1) >= 0)
        report(
            audit, true,
            "%s: the name constraints of %s are enforced, but Kafka ignores them; confirm that the name of every peer satisfies them",
            setting, about.subject);
}

void tls_context_audit(const struct tls_context *context, const struct tls_findings *findings)
{
    struct audit audit = {.context = context, .findings = findings};
    if (context->has_spare_key)
        report(
            &audit, true,
            "%s has several keys of one algorithm, and Kafka may use another than the first; keep one",
            tls_setting_name(TLS_KEYSTORE_LOCATION));
    if (!context->verifies_peers) return;
    if (context->trust.difference != NULL)
        report(&audit, true, "%s: %s", tls_setting_name(context->trust_setting),
               context->trust.difference);
    for (int i = 0; i < sk_X509_num(context->trust.trusted); i++)
        audit_entry(&audit, sk_X509_value(context->trust.trusted, i));
    ERR_clear_error();
}
