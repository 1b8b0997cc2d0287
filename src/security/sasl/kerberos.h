/* kerberos.h - the parts of GSSAPI. Errors of the configuration go to `settings->error`. */
#pragma once

#include "security/sasl/inside.h"

/* Views are followed by NUL; null selects the default of the Kerberos library. */
struct kerberos_config {
    const void *functions;
    struct view principal, keytab, ticket_cache;
    struct view service; /* Of a client: the first part of the servers' principals. */
    struct view realm;   /* Of a server: the default realm. */
    struct kerberos_rule *rules;
};

struct kerberos_config *kerberos_server_open(struct sasl_settings *settings);
struct kerberos_config *kerberos_client_open(struct sasl_settings *settings);
/* Obtains the client's ticket, which blocks. Returns NULL, or an error in the arena. */
const char *kerberos_client_check(const struct kerberos_config *config, struct arena *arena);
void kerberos_end(struct sasl_exchange *exchange); /* Releases its `state`. */

/* sasl.kerberos.principal.to.local.rules. Free the result even after an error. */
struct kerberos_rule *kerberos_rules_parse(struct sasl_settings *settings);
void kerberos_rules_free(struct kerberos_rule *rules);

/* The user name of primary[/instance]@REALM, in the arena or part of `principal`. Null: no rule
 * applies, or the result contains '/' or '@'. Any thread. */
struct view kerberos_rules_apply(const struct kerberos_config *config,
                                 struct arena *arena,
                                 struct view principal);
