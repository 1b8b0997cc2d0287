/* sasl.h - the SASL mechanisms, without a transport.
 *
 * Settings become a `sasl_profile` (what a listener accepts) or a `sasl_login` (how to log in).
 * Any number of threads may share these. One authentication is a `sasl_exchange`, which one thread
 * at a time steps with the peer's tokens. */
#pragma once

#include "base/arena.h"
#include "security/sasl/jaas.h"
#include "sys/refresher.h"
#include "sys/say.h"

/* The values for SCRAM are those of Kafka's records and APIs. */
enum sasl_mechanism {
    SASL_PLAIN,
    SASL_SCRAM_SHA_256,
    SASL_SCRAM_SHA_512,
    SASL_OAUTHBEARER,
    SASL_GSSAPI,
    SASL_MECHANISMS
};

const char *sasl_mechanism_name(enum sasl_mechanism mechanism);
enum sasl_mechanism sasl_mechanism_of(struct view name); /* SASL_MECHANISMS: unknown. */

/* ---- configuration --------------------------------------------------------------------------- */

/* The caller sets the first group of fields and zeroes the rest. */
struct sasl_settings {
    struct view (*lookup)(void *context, struct view name); /* By full name; null: not set. */
    void *context;
    const char *listener;  /* NULL: client properties, with Java's or librdkafka's names. */
    struct arena *arena;   /* Holds the result. Nothing that `lookup` returns is kept. */
    const struct say *say; /* For warnings; borrowed by a profile. Not used by a login. */
    bool as_kafka; /* It is an error if Kafka would accept other clients, or log in as another user.
                    */

    enum sasl_mechanism mechanism;
    struct jaas jaas;
    struct jaas implied; /* Settings that Strimzi's options stand for. */
    bool static_only;    /* `lookup` must skip dynamic configs. */
    char error[640];     /* Names the setting and the file, never a secret. */
};

/* What a SCRAM login is verified against. The views are in the exchange's arena. */
struct sasl_credential {
    struct view salt, stored_key, server_key; /* Of a user. */
    int32_t iterations;
    struct view owner, password; /* Of a delegation token. */
    int64_t expiry_wall_ms;
};

struct sasl_exchange;

struct sasl_profile {
    struct view names[SASL_MECHANISMS]; /* Of the enabled mechanisms, as configured. */
    uint32_t count;
    bool enabled[SASL_MECHANISMS];
    int64_t max_reauth_ms[SASL_MECHANISMS];
    int64_t failure_delay_ms;
    uint32_t token_max_bytes;
    /* Set by the owner. Finds a user, or a delegation token if `exchange->token_authenticated`.
     * Called only in SASL_THREAD_EVENT_LOOP. False: unknown. */
    bool (*find_credential)(struct sasl_exchange *exchange,
                            struct view name,
                            struct sasl_credential *out);

    struct jaas plain;
    struct view secret; /* Random; gives unknown SCRAM users a stable salt. */
    struct jwt_validator *oauth;
    struct kerberos_config *kerberos;
};

/* Reads local files and loads libraries. NULL: see `settings->error`. Close it before its arena. */
MUST_USE struct sasl_profile *sasl_profile_open(struct sasl_settings *settings);
void sasl_profile_close(struct sasl_profile *profile); /* Accepts NULL. */

/* A profile without any mechanism, in the arena. NULL: no memory. */
MUST_USE struct sasl_profile *sasl_profile_closed(struct arena *arena);

/* Whether PLAIN admits this user. */
bool sasl_profile_has_plain_user(const struct sasl_profile *profile, struct view user);

/* From now on, the profile admits only those of its PLAIN users that `newer` has too. Other threads
 * may use it meanwhile. */
void sasl_profile_withdraw_users(struct sasl_profile *profile, const struct sasl_profile *newer);

/* The listener's sasl.enabled.mechanisms, constant or in the settings' arena. */
struct view sasl_enabled_mechanisms(struct sasl_settings *settings);

enum sasl_keys {
    SASL_KEYS_READY,         /* Also if the profile needs none. */
    SASL_KEYS_MISSING,       /* The identity provider has not delivered them. */
    SASL_KEYS_MISCONFIGURED, /* The URL or a TLS store is wrong, or access is denied. */
};

/* Downloads the OAUTHBEARER keys now rather than at the first login, and waits a few seconds for
 * them. A failure is logged, and the attempts go on in the background. */
MUST_USE enum sasl_keys sasl_profile_prefetch(const struct sasl_profile *profile);

/* Whether it refuses all tokens, because no download has succeeded yet. If so, sets `reason`. */
bool sasl_profile_lacks_keys(const struct sasl_profile *profile, char *reason, size_t size_bytes);

/* Refreshes those keys on a thread until the profile is closed. False: there is no thread. */
MUST_USE bool sasl_profile_start(const struct sasl_profile *profile);

/* Does it take the groups of a login from its token? */
bool sasl_profile_reads_groups(const struct sasl_profile *profile);

/* Does it also accept a token without the groups claim as one that is in no group? */
bool sasl_profile_has_optional_groups(const struct sasl_profile *profile);

/* Whether tokens may name the users that the cluster itself knows. The profile's owner applies
 * this.
 */
struct sasl_name_rules {
    bool refuses_local;
    struct view shared; /* The exceptions, separated by semicolons. */
    bool may_collide;   /* There are ACLs, and people seem to choose the names in tokens. */
};

/* Zeroed without OAUTHBEARER. The view belongs to the profile. */
struct sasl_name_rules sasl_profile_name_rules(const struct sasl_profile *profile);

/* Does it accept the tokens of an issuer that serves all companies, and require no claim? */
bool sasl_profile_admits_strangers(const struct sasl_profile *profile);

struct sasl_login {
    enum sasl_mechanism mechanism;
    struct view username, password;
    bool delegation_token;
    struct oauth_login *oauth; /* If NULL with OAUTHBEARER, `password` is the token. */
    struct kerberos_config *kerberos;
};

/* As sasl_profile_open(). Missing credentials fail each exchange, not this call, as in Kafka. */
MUST_USE struct sasl_login *sasl_login_open(struct sasl_settings *settings, struct view mechanism);
/* Whether the login has credentials; requests an OAUTHBEARER token, which blocks. Returns NULL, or
 * an error that is constant or in the arena. */
const char *sasl_login_check(const struct sasl_login *login, struct arena *arena, int64_t wall_ms);
/* The current token of an OAUTHBEARER login, in the arena. Blocks if there is none. Returns as
 * sasl_login_check(). */
const char *sasl_login_token(const struct sasl_login *login, struct arena *arena, struct view *out);

/* Requests the OAUTHBEARER token now rather than at the first login, and waits up to `wait_ms` for
 * the response. Failures go to `log`, which the login borrows. False: there is no thread. */
MUST_USE bool sasl_login_start(const struct sasl_login *login,
                               const struct say *log,
                               int64_t wait_ms);
void sasl_login_close(struct sasl_login *login); /* Accepts NULL. */

/* ---- one authentication ---------------------------------------------------------------------- */

/* In the order of what a step may do there. */
enum sasl_thread { SASL_THREAD_EVENT_LOOP, SASL_THREAD_COMPUTE, SASL_THREAD_BLOCKING };

enum sasl_status {
    SASL_CONTINUE, /* Send `output` and step again with the peer's token. */
    SASL_COMPLETE, /* A server still sends `output`. */
    SASL_FAILED,
    SASL_RETRIABLE, /* Disconnect without an error, which clients would take as final. */
    SASL_MOVE,      /* `thread` was raised: repeat the step there with the same token. */
    SASL_WAIT,      /* Repeat the step once `awaited` has ended. Never in SASL_THREAD_BLOCKING. */
};

/* Starts zeroed. */
struct sasl_exchange {
    /* Set once by the caller. */
    struct arena arena;
    enum sasl_mechanism mechanism;
    const struct sasl_profile *profile; /* For a server, */
    void *context;                      /* and for its `find_credential`. */
    const struct sasl_login *login;     /* For a client, */
    struct view host;                   /* and the server's host name. */

    /* Set before each step. */
    enum sasl_thread thread;
    int64_t wall_ms;

    /* Results, constant or in the arena. */
    struct view output; /* Null: no token. */
    struct view user;   /* Only claimed, until SASL_COMPLETE. */
    struct view groups; /* Of `user`, as in core/acl/acl_groups.h. */
    /* Of a SCRAM server: the user or token that it has looked up, and the user's key then. */
    struct view credential_name, credential_key;
    bool token_authenticated;
    int64_t expiry_wall_ms; /* Of the credential; 0: none. */
    const char *reason;     /* Of a failure, for the log. Has no secret, but is not escaped. */
    const char *message;    /* Of a failure, for the client; NULL: the generic one. */
    bool unverified;        /* The failure says nothing about the credential; try again later. */
    struct refresh_ticket awaited; /* A request to the identity provider; see SASL_WAIT. */

    /* Private. */
    uint32_t round;
    void *state;
};

/* A client's first token is empty. The token is not used after the call. */
MUST_USE enum sasl_status sasl_step(struct sasl_exchange *exchange, struct view token);

/* Frees the arena too. */
void sasl_exchange_free(struct sasl_exchange *exchange);
