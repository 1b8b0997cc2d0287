/* transport_recheck.c - see transport_recheck.h. */
#include "net/transport/transport_recheck.h"

#include "net/transport/transport_private.h"
#include "security/tls/tls.h"
#include "security/tls/tls_recheck.h"

const char *transport_recheck(const struct transport *transport, struct view listener)
{
    const struct transport_tls *tls = transport->tls;
    struct tls_context *current = NULL;
    if (tls == NULL || tls->session == NULL ||
        !transport_find_tls(tls->shard, listener, &current) || current == NULL)
        return NULL;
    const char *why = tls_recheck(tls->session, current);
    tls_context_release(current);
    return why;
}
