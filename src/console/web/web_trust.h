/* web_trust.h - the TLS settings with which the console connects to the cluster. */
#pragma once

#include "console/web/web_call.h"
#include "security/tls/tls.h"

/* Trusts what this node's `listener` trusts now, so that a truststore which the node has refused
 * does not apply here either. Without such a listener, as on a dedicated controller, the static
 * settings apply. There is no keystore: the node's certificate would give the user the node's
 * principal. The values live as long as the call, and end with NUL. Blocks on the first shard. */
MUST_USE bool web_trust(struct web_call *call,
                        const char *listener,
                        struct tls_settings *out,
                        struct tls_error *error);
