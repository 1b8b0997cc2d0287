/* check_transport.h - TLS and SASL for the connections of `dohle check`. */
#pragma once

#include "check/peer.h"
#include "cli/client/client_security.h"

struct check_secure_transport {
    struct peer_transport transport;
    struct mem *mem;
    struct client_security security;
};

/* If the command's client properties ask for TLS or SASL, tries one connection and makes `target`
 * use the zeroed `out`. Errors are printed. Close `out->security` before `arena` in any case. */
MUST_USE enum cli_exit check_transport_open(struct cli *cli,
                                            struct arena *arena,
                                            struct check_target *target,
                                            struct check_secure_transport *out);
