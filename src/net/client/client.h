/* client.h - the outbound Kafka client: one connection from a shard to another node.
 *
 * A client connects when it has a call to send: it finds the host's addresses (peer_table.h),
 * connects, runs TLS and SASL as its listener name requires, and negotiates versions. Calls are
 * sent and completed in order. A peer handles one request of a connection at a time, so give long
 * polls a client of their own.
 *
 * Nothing is retried. When a connection or an attempt to connect fails, every call on the client
 * fails. The next call waits for a jittered, exponential backoff, so a callback may send again at
 * once after any failure. An error code inside a response is no failure here: the caller backs off.
 *
 * A client works from shard_open() to shard_close(), also during shard_hold() and after
 * shard_disconnect(). An idle client has no timer and no buffer.
 *
 * Thread: the shard's. `done` is never called from inside a function of this header, and may call
 * any of them, net_client_close() included. */
#pragma once

#include "base/buf.h"
#include "net/shard.h"
#include "wire/wire.h"

struct net_client;

/* The views are copied by the functions that take an endpoint. */
struct net_endpoint {
    struct view host; /* A name or a numeric address. Empty: no target; calls fail. */
    uint16_t port;
    struct view listener; /* Its name selects the security protocol and its settings. */
};

/* A number left at 0 takes its default. */
struct net_client_options {
    struct net_endpoint endpoint;
    const char *client_id;       /* Copied. Sent in request headers; names the client in the log. */
    uint32_t response_max_bytes; /* A larger response fails the connection. Default 100 MiB. */
    uint32_t calls_max;          /* Queued and in flight. Default 1024. */
    uint32_t in_flight_max;      /* Default 1. */
    int32_t connect_timeout_ms;  /* From the DNS lookup to the end of SASL. Default 10 s. */
    int32_t connect_timeout_max_ms; /* Each failed attempt doubles it up to this. Default 30 s. */
    int32_t backoff_ms;             /* After the first failure. Default 50. */
    int32_t backoff_max_ms;         /* Default 1000. */
    bool quiet;                     /* Failures are logged only at the debug level. */
    bool counts_retransmits;        /* See net_client_retransmits(). */
};

enum net_call_status {
    NET_CALL_OK,
    NET_CALL_DISCONNECTED, /* DNS, connect or I/O failure, an invalid response, or a new target. */
    NET_CALL_TIMED_OUT,    /* If the request was sent, the connection is closed too. */
    NET_CALL_UNSUPPORTED_VERSION,   /* The peer has no version in the call's range. */
    NET_CALL_AUTHENTICATION_FAILED, /* TLS or SASL. */
    NET_CALL_NO_MEMORY,             /* Also: `build` returned NULL. */
};

/* Valid during `done`, unless kept with net_response_keep(). */
struct net_response {
    enum net_call_status status;
    bool sent;           /* False: the peer has certainly not received the request. */
    int16_t version;     /* Of the request and the response; -1 if none was chosen. */
    void *body;          /* The decoded response struct. NULL unless NET_CALL_OK. */
    struct buf *buf;     /* What the views of `body` point into; buf_hold() keeps only these bytes.
                            They are the caller's to modify. */
    struct arena *arena; /* Holds `body` and its arrays. The caller may allocate from it. */
    const char *error;   /* Why the call failed; "" if it did not. */
};

/* Embedded in the caller's state, zeroed at first, and reusable from `done` on. The client borrows
 * it from net_client_send() until `done`, net_call_cancel() or net_client_close(). */
struct net_call {
    int16_t api_key;
    int16_t version_min; /* The highest version in this range that the peer supports is used. */
    int16_t version_max;
    int32_t timeout_ms; /* From net_client_send(), including backoff and connecting. Positive. */
    /* The request struct, borrowed as the call is. Fields that the version lacks are omitted.
     * External `records` views are not supported. Ignored if `build` is set. */
    const void *request;
    /* Optional. Returns the request for the chosen version just before it is encoded, or NULL to
     * fail the call. `scratch` lives until then. Called in a later event than net_client_send().
     * Must not send, cancel, retarget or close. */
    const void *(*build)(struct net_call *call, int16_t version, struct arena *scratch);
    void (*done)(struct net_call *call, struct net_response *response);
    void *context; /* The caller's. */

    /* Private. */
    struct net_client *client;
    struct list link;
    int64_t deadline_ms;
    int32_t correlation_id;
    int16_t version;
    uint8_t status;
    bool sent;
};

/* Does not connect yet. 0 or -ENOMEM. Close every client before its shard. */
MUST_USE int net_client_open(struct shard *shard,
                             const struct net_client_options *options,
                             struct net_client **out);

/* Cancels all calls, without callbacks, and frees the client. Accepts NULL. Returns NULL. */
struct net_client *net_client_close(struct net_client *client);

/* Queues a call that is not pending. 0: `done` is called once. -ENOBUFS: `calls_max` is reached. */
int net_client_send(struct net_client *client, struct net_call *call);

static inline bool net_call_pending(const struct net_call *call)
{
    return call->client != NULL;
}

/* `done` will not be called. No effect unless the call is pending. If the request was sent, the
 * connection is closed, without backoff, so that the next call does not wait behind a long poll;
 * other calls in flight then fail and queued calls stay. */
void net_call_cancel(struct net_call *call);

/* Uses another endpoint; no effect if it is the same. Calls in flight fail; queued calls go to the
 * new endpoint. A backoff in progress is shortened to `backoff_ms`. */
void net_client_retarget(struct net_client *client, const struct net_endpoint *endpoint);

/* Tagged fields for the ApiVersions request of each later connection. They are borrowed until the
 * client is closed. */
void net_client_set_api_versions_tags(struct net_client *client, struct view tags);

/* Closes the connection as a failure with this reason (copied): all calls fail, and the next one
 * waits for the backoff and resolves the host again. */
void net_client_disconnect(struct net_client *client, const char *reason);

/* A new connection to the peer works, after it had been silent since that monotonic time. Closes
 * the shard's connections to its endpoint that have received nothing since then, which fails their
 * calls in flight. Restarts the attempts to connect to any port of its host. */
void net_clients_renew(struct shard *shard,
                       const struct net_endpoint *peer,
                       int64_t silent_since_ms);

enum net_peer_event {
    NET_PEER_CLOSED,   /* The peer has closed or reset the connection while it was idle. */
    NET_PEER_REFUSED,  /* The address that worked last has refused to connect. Others may accept. */
    NET_PEER_ACCEPTED, /* A TCP connection has been established. */
    NET_PEER_ENDED,    /* That connection is no longer used, for any reason. */
    NET_PEER_FINISHED, /* The peer has closed a ready connection in order, and not by a reset. */
};

/* Reports what no call's result shows. The callback must not change the client. */
void net_client_watch(struct net_client *client,
                      void (*on_event)(void *context, enum net_peer_event event),
                      void *context);

/* With `counts_retransmits`, the socket of a connection that has ended stays open until the next
 * connection is ready or refused. Returns its io_stream_retransmits(), or 0 without such a socket.
 * The first call sends one byte on it, so that there is something to acknowledge. */
uint32_t net_client_retransmits(struct net_client *client);

/* A response kept beyond `done`, without copying. Zeroed: empty. */
struct net_kept_response {
    void *body;
    struct buf *buf;
    struct arena arena;
};

/* Moves a successful response to the empty `out`. Pointers into it stay valid. Cannot fail. */
void net_response_keep(struct net_response *response, struct net_kept_response *out);
void net_response_release(struct net_kept_response *kept); /* Leaves it empty. Accepts empty. */

/* The version that a call with this range would use. -1: none, or not connected. */
int16_t net_client_version(const struct net_client *client,
                           int16_t api_key,
                           int16_t version_min,
                           int16_t version_max);

enum net_failure {
    NET_FAILURE_OTHER,
    NET_FAILURE_LOOKUP,  /* No address was known. */
    NET_FAILURE_REFUSED, /* No address has accepted, and one has refused. */
};

/* The views and the text are valid until the client is next used. */
struct net_client_status {
    struct net_endpoint endpoint;
    bool connected;
    uint32_t calls;                /* Pending. */
    uint32_t failures;             /* Since the last response. */
    const char *last_error;        /* "kafka-2:9092: connection refused"; "" if there was none. */
    int64_t last_error_ms;         /* io_now_ms() then. */
    enum net_failure last_failure; /* Of a connection, or of an attempt to connect. */
    uint64_t connects;             /* Totals. */
    uint64_t sent_bytes;
    uint64_t received_bytes;
};
struct net_client_status net_client_status(const struct net_client *client);

/* ---- outbound authentication ----------------------------------------------------------------- */

struct net_authenticator {
    /* Called after ApiVersions on each new connection, and again to reauthenticate, with no call in
     * flight. Exchanges requests with net_client_send_first() and then calls
     * net_client_authenticated(), at once if the listener needs no SASL. `*session` is NULL on a
     * new connection and belongs to the authenticator. */
    void (*begin)(void *context, struct shard *shard, struct net_client *client, void **session);
    /* The connection is closed and the session's call is cancelled. Only if `session` is set. Never
     * called from inside net_client_authenticated(). */
    void (*end)(void *context, void *session);
    void *context;
};

/* For all clients of the shard. Copied. */
void net_client_set_authenticator(struct shard *shard, const struct net_authenticator *hooks);

/* Sends one call of the authenticator ahead of the queue. `timeout_ms` is ignored. `done` is called
 * only with NET_CALL_OK: any failure closes the connection. */
void net_client_send_first(struct net_client *client, struct net_call *call);

/* Ends authentication. `error` (copied) is NULL on success. The first call sent later than
 * `reauthenticate_after_ms` from now is preceded by another `begin`; 0: never. */
void net_client_authenticated(struct net_client *client,
                              const char *error,
                              int64_t reauthenticate_after_ms);
