/* sasl_inside.h - what the SASL files of this folder share. */
#pragma once

#include "broker/security/sasl_node.h"
#include "net/client/client.h"
#include "net/connection/authentication.h"
#include "security/sasl/sasl.h"
#include "text/view_text.h"

/* Published once and kept until the node closes, so that shards read it without a lock. A newer one
 * of the same name takes precedence. */
struct sasl_listener {
    struct sasl_listener *next;
    char name[NODE_NAME_BYTES];
    struct arena arena;
    bool dynamic;                 /* Built with dynamic SASL configs. */
    const char *fault;            /* Why some mechanisms are closed, and the repair; or NULL. */
    struct view open_mechanisms;  /* With a fault: the others, as a list. */
    struct sasl_profile *profile; /* NULL: the node does not listen on it. */
    struct sasl_login *login;     /* NULL: the node does not connect to it. */
    _Atomic uint64_t successful[2], failed[2]; /* Index 1: reauthentications. */
};

/* NULL: the listener does not use SASL. Any thread. */
struct sasl_listener *sasl_node_listener(const struct process *process, struct view name);

/* ---- sasl_session.c: runs an exchange's steps on the threads that they need ---- */

struct sasl_session {
    struct sasl_exchange exchange;
    /* Never with SASL_MOVE or SASL_WAIT. */
    void (*stepped)(struct sasl_session *session, enum sasl_status status);
    struct shard_timer poll; /* Set during SASL_WAIT. */
    struct authentication_job job;
    struct view token;
    enum sasl_status status;
    size_t size_bytes;
    bool running;
    _Atomic bool released;
};

/* A zeroed struct of `size_bytes` that starts with a session. NULL: no memory. */
MUST_USE void *sasl_session_new(struct shard *shard, size_t size_bytes);

/* Calls `stepped` now or later, unless the session is released first. Copies the token. */
void sasl_session_step(struct sasl_session *session, struct view token);
void sasl_session_release(struct sasl_session *session);

/* ---- sasl_inbound.c, sasl_outbound.c ---- */

bool sasl_inbound_credential(struct sasl_exchange *exchange,
                             struct view name,
                             struct sasl_credential *out);
extern const struct net_authenticator sasl_outbound_authenticator;
