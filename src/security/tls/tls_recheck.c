/* tls_recheck.c - see tls_recheck.h. */
#include "security/tls/tls_recheck.h"

#include "security/tls/tls_private.h"

static bool is_revoked(struct tls_revocation *revocation, STACK_OF(X509) * chain)
{
    int last = sk_X509_num(chain) - 1;
    for (int i = 0; i <= last; i++)
        if (tls_revocation_names(revocation, sk_X509_value(chain, i),
                                 sk_X509_value(chain, MIN(i + 1, last))))
            return true;
    return false;
}

const char *tls_recheck(const struct tls_session *session, const struct tls_context *current)
{
    const SSL *ssl = tls_session_ssl(session);
    STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    if (SSL_get0_peer_certificate(ssl) == NULL || sk_X509_num(chain) <= 0) return NULL;
    if (SSL_get_SSL_CTX(ssl) != current->ssl && !tls_verify_has_anchor(current, chain))
        return "the truststore no longer trusts its certificate";
    if (current->revocation != NULL && is_revoked(current->revocation, chain))
        return "its certificate was revoked";
    return NULL;
}

bool tls_recheck_has_lists(const struct tls_context *context)
{
    return context->revocation != NULL;
}

uint32_t tls_recheck_refresh_lists(const struct tls_context *context)
{
    return context->revocation != NULL ? tls_revocation_refresh(context->revocation) : 0;
}
