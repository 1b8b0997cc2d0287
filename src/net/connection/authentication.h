/* authentication.h - the identity of an inbound connection, and what it may send without one.
 *
 * On a SASL listener:  VERSIONS -> HANDSHAKE -> TOKENS or RAW_TOKENS <-> READY
 *
 * The handlers of SaslHandshake and SaslAuthenticate move it on. Outside READY any other frame
 * closes the connection before its body is parsed. Thread: the connection's shard. */
#pragma once

#include "base/buf.h"
#include "net/principal.h"
#include "net/shard.h"

/* The budget of one authentication. The time is at most connections.max.idle.ms. */
#define AUTHENTICATION_TIMEOUT_MS      30000
#define AUTHENTICATION_FRAMES_MAX      16u
#define AUTHENTICATION_HANDSHAKE_BYTES (16u * 1024u) /* Of a frame up to SaslHandshake. */

#define SASL_HANDSHAKE_KEY    17
#define SASL_AUTHENTICATE_KEY 36

enum authentication_state : uint8_t {
    AUTHENTICATION_VERSIONS,
    AUTHENTICATION_HANDSHAKE,
    AUTHENTICATION_TOKENS,
    AUTHENTICATION_RAW_TOKENS, /* After SaslHandshake v0. Handled as SaslAuthenticate v0. */
    AUTHENTICATION_READY,
};

/* Only connections of secured listeners have one. */
struct authentication {
    struct connection *connection;
    struct buf *principal; /* Type, name and groups; requests hold it too. NULL: anonymous. */
    uint32_t type_bytes, name_bytes;
    uint32_t login_serial;
    bool token_authenticated;
    enum authentication_state state;
    uint8_t frames;           /* Since it was last READY. */
    uint32_t frame_max_bytes; /* A larger frame closes the connection. */
    int64_t expiry_ms;        /* From then on only SaslHandshake is accepted; INT64_MAX: never. */
    struct shard_timer timeout;

    /* The handlers' own. */
    uint8_t mechanism;
    uint32_t key_start;   /* The first bytes of the stored key of a SCRAM login. */
    struct buf *token_id; /* Of the delegation token of the login, or NULL. Released with it. */
    int64_t reauthenticate_from_ms;
    void *session;
    void (*closed)(void *session); /* Called if the connection closes while `session` is set. */
};

/* A connection has reached its shard. False: no memory. */
MUST_USE bool authentication_open(struct connection *connection);
void authentication_close(struct connection *connection);

/* Start the time budget of a SASL listener's connection, once TLS is established. */
void authentication_begin(struct connection *connection);

/* NULL on a PLAINTEXT listener, and once the request's connection has closed. */
struct authentication *authentication_of(const struct request *request);

/* Later requests of the connection carry a copy of this type, name, groups and token flag. The
 * listener must not be PLAINTEXT. False: no memory; the caller closes the connection. */
MUST_USE bool authentication_set_principal(struct connection *connection,
                                           const struct principal *principal);

/* Starts or stops the time budget as well. */
void authentication_enter(struct authentication *auth, enum authentication_state state);

/* Counts a frame. Returns why it closes the connection, or NULL if it may be handled. */
const char *authentication_admit(struct authentication *auth, const struct net_handler *handler);

/* Why the credential of a SASL login is no longer valid, as a literal for the log; or NULL. It may
 * bring `expiry_ms` forward. */
typedef const char *authentication_check(struct shard *shard, struct authentication *auth);
void authentication_set_check(struct shard *shard, authentication_check *check);

/* Closes the connection if its client certificate or its login is no longer valid. */
void authentication_recheck(struct connection *connection);
void authentication_recheck_all(struct shard *shard); /* O(connections). */

/* Of a connection that has logged in. They live until it closes or logs in again. */
struct view authentication_user(const struct authentication *auth);
struct view authentication_listener(const struct authentication *auth);

/* Ends a request of RAW_TOKENS with a token that has no header. Null: sends nothing. */
void authentication_reply_raw(struct request *request, struct view token);

/* Ends the request with `response`, which may be NULL, and closes its connection. Logs nothing. */
void authentication_reply_and_close(struct request *request, void *response);

/* Work on another thread that the shard waits for before it closes. Embedded by the caller. */
struct authentication_job {
    struct shard *shard;
    const struct listener *listener; /* NULL: of an outbound connection. */
    uint64_t peer_hash; /* For IO_COMPUTE_NETWORK: equal for logins that need the same ticket. */
    void (*run)(struct authentication_job *job);
    void (*done)(struct authentication_job *job); /* On the shard; may free or resubmit the job. */
    struct io_op op;
};

/* `lane` is IO_COMPUTE_AUTH or IO_COMPUTE_NETWORK. */
void authentication_submit(struct authentication_job *job, enum io_compute_lane lane);
