/* connection_state.h - a connection and the shard's set of them, for the layers of net.
 *
 *   IN_TRANSIT -> OPEN                     a shard takes it
 *   OPEN -> MOVING -> IN_TRANSIT or OPEN   connection_move.c
 *   OPEN or MOVING -> DRAINING             connection_drain()
 *   OPEN -> REJECTED                       connection_reject()
 *   any but IN_TRANSIT -> CLOSED           connection_close()
 *
 * connection_set_state() checks every transition. This layer cuts frames and keeps the queue of
 * requests, but calls the request layer only through `struct connection_request_ops`.
 *
 * Thread: the connection's shard. */
#pragma once

#include "net/connection/authentication.h"
#include "net/connection/connection.h"
#include "net/limits/connection_counts.h"
#include "net/runtime/runtime.h"
#include "net/transport/transport.h"
#include "net/watermark/watermark_state.h"

enum connection_state : uint8_t {
    CONNECTION_IN_TRANSIT, /* No shard has it: it is in no list and has no timer. */
    CONNECTION_OPEN,
    CONNECTION_MOVING,   /* No request starts; it leaves the shard when nothing is in flight. */
    CONNECTION_REJECTED, /* Above its address's rate: never read, closed at `muted_until_ms`. */
    CONNECTION_DRAINING, /* No further request starts; it closes when the others have ended. */
    CONNECTION_CLOSED,   /* It has no request, input or output, and is freed after the iteration. */
};

/* Why a connection's input waits. A set. */
enum connection_hold {
    CONNECTION_IN_PROCESS = 1,
    CONNECTION_OUTPUT_FULL = 2,
    CONNECTION_THROTTLED = 4,
    CONNECTION_NO_BUDGET = 8,
    CONNECTION_SHARD_PAUSED = 16,
    CONNECTION_LEAVING = 32,      /* It is MOVING, or RECONNECT_FINISHING. */
    CONNECTION_FRAME_UNREAD = 64, /* For one of these reasons, a begun frame stays in the socket. */
};

/* The phases of reconnect.h, in order. */
enum connection_reconnect {
    RECONNECT_NONE,
    RECONNECT_SCHEDULED,   /* It waits for its random time. */
    RECONNECT_ARMED,       /* It waits for a request that the client would repeat. */
    RECONNECT_FINISHING,   /* That request does not start, and the earlier responses are sent. */
    RECONNECT_HALF_CLOSED, /* Requests that need a response are discarded until the client closes.
                            */
};

/* Who has connected. */
enum connection_peer {
    CONNECTION_PEER_UNKNOWN, /* Until the first authenticated request. */
    CONNECTION_PEER_BROKER,  /* Another broker, on the inter-broker listener. */
    CONNECTION_PEER_OTHER,
};

/* Bytes [at, end) of `buf` were received and are not handled yet. */
struct connection_input {
    struct buf *buf;
    uint32_t at;
    uint32_t end;
};

/* Since when a connection's input has waited. Maintained by input_wait.c. */
struct input_wait {
    int64_t watched_ms;      /* Since when the stream is watched for input, if it is. */
    int64_t unread_ms;       /* Since when the socket may have unread input; 0: it has none. */
    int64_t since_ms;        /* Since when the last bytes received are known to have waited. */
    int64_t after_ms;        /* They arrived after this time. */
    int64_t held_ms;         /* The same for the input that waits now; INT64_MAX: none counts. */
    int64_t unread_muted_ms; /* How long it had been muted at `unread_ms`, */
    int64_t since_muted_ms;  /* and at `since_ms`. */
    bool has_session;        /* It has carried a request of a group member or a broker session. */
    bool announced;          /* As a backlog (watermark_announce). */
    bool read_all;           /* The last read emptied the socket. */
};

#define AFFINITY_SAMPLE_REQUESTS 64
#define CONNECTION_MOVE_WAIT_MS  1000 /* For the requests in flight; then the move is cancelled. */

/* Which shard a connection addresses. Maintained by connection_affinity.c. */
struct connection_affinity {
    uint32_t last_move_s; /* Monotonic: of the last attempt to move, or else of the opening. */
    uint8_t home;         /* The shard that got it when it was accepted. */
    uint8_t sampled;      /* Requests in the current sample. */
    uint8_t candidate;    /* The only shard that may own most of them, */
    uint8_t lead;         /* and by how many it leads. */
};

struct connection {
    struct list link;   /* In connections.open or connections.closed. */
    struct list flush;  /* In connections.flush, or in no list. */
    struct list resume; /* In connections.resume, or in no list. */
    struct list held;   /* In connections.held or connections.blocked, or in no list. */
    uint64_t id;
    struct shard *shard;
    struct listener *listener;
    struct client_address *address;
    struct letter transfer;     /* To its shard, and at its end to the listener's shard. */
    struct transport transport; /* Closed by a reset too. */
    uint16_t request_count;     /* Of `requests`, */
    uint16_t unapplied_count;   /* and of those that are not applied (request_applied). */
    uint16_t port;              /* The client's. */
    enum connection_state state;
    uint8_t other_shard;    /* MOVING: where it goes. IN_TRANSIT: where it comes from. */
    uint8_t move_count;     /* Attempts to move, up to a limit. */
    bool pinned        : 1; /* It never moves. */
    bool fetches       : 1; /* It has carried a Fetch or a ShareFetch. */
    unsigned peer      : 2; /* enum connection_peer */
    unsigned reconnect : 3; /* enum connection_reconnect */
    bool growing : 1;   /* A job copies `input` to a larger buffer: it is not read and not freed. */
    uint8_t last_api;   /* The key of its last request, if it has `client`. */
    uint8_t want;       /* What the stream is watched for: a set of enum io_ready. */
    uint8_t holds;      /* A set of enum connection_hold. */
    bool write_blocked; /* The stream took less than all; wait until it is writable. */
    bool pausable;      /* It is not known to carry only cluster traffic. */
    bool input_ended;   /* The client has closed or reset it (hangup.c). */
    const char *drain_reason;  /* DRAINING: for the log. */
    struct prefetch *prefetch; /* A job reads the file range at the head of `output`; or NULL. */

    struct connection_input input; /* `buf` is NULL when nothing is buffered. */
    struct input_wait wait;
    struct connection_affinity affinity;
    int64_t read_ms;        /* When the last bytes were received. */
    int64_t frame_start_ms; /* When the first byte of a partial frame arrived; 0: there is none. */
    int64_t active_ms;      /* When bytes last moved, in or out. */

    struct list requests; /* Running, or completed behind a running one, in order of arrival. */

    struct list output; /* of struct output_piece */
    uint64_t output_bytes;

    int64_t muted_until_ms;
    int64_t muted_ms;        /* The sum of all mutes up to then. */
    struct shard_timer wake; /* Ends a mute, or cancels a move. */
    struct shard_timer idle;
    struct connection_client *client; /* NULL until its first request. */
    struct authentication *auth;      /* NULL on a PLAINTEXT listener, and once closed. */
};
_Static_assert(sizeof(struct connection) <= 424, "this and its stream are an idle client's cost");
_Static_assert(NET_API_KEYS_MAX <= UINT8_MAX + 1, "a key fits in last_api");

/* Implemented by the request layer. */
struct connection_request_ops {
    /* Whether this frame may start while the connection has requests in flight. */
    bool (*admits)(const struct connection *connection, struct view frame);
    /* Start the request in a whole frame, which lies in `buf` and excludes the length. */
    void (*begin)(struct connection *connection, struct buf *buf, struct view frame);
    /* Take a request off the queue, because nobody will read its response. */
    void (*orphan)(struct request *request);
    /* The last piece of a request's response is sent, or never will be. */
    void (*release)(struct request *request);
};

/* The connections of a shard. */
struct connections {
    struct connection_request_ops requests;
    struct list open;
    struct list closed;
    struct list flush;   /* They have output that was not tried yet. */
    struct list resume;  /* Their buffered frames may be handled now. */
    struct list held;    /* Their waiting input is checked in the next iteration. */
    struct list blocked; /* Others that wait for the receive budget or for shard_hold(). */
    struct list walks;   /* Of struct connection_walk. */
    int64_t ended_ms;    /* The latest `ordered_ms` of connection_walk_note_ended(). */
    uint32_t count;      /* Of `open`. */
    uint32_t rejected_count;
    uint32_t write_blocked_count;
    struct shard_timer stall_check; /* See stalled_clients.c. */
    uint8_t sample_size;            /* Requests by which a connection's shard is chosen. */
    uint64_t serial;                /* Of the newest id. */
    int64_t paused_since_ms;        /* By shard_hold(); INT64_MAX: the shard is not paused. */
    struct buf *receive;            /* What all connections receive into first, or NULL. */
    struct buf *copies;             /* Short file ranges during a send, or NULL. */
    struct list spare_chunks;       /* Small ones, of struct output_piece. */
    uint32_t spare_chunk_count;
    /* For broker listeners and for controller listeners; may be NULL. */
    void (*on_close[2])(struct shard *shard, uint64_t connection_id);
    authentication_check *check_login; /* May be NULL. */
    struct say_limit close_log_limit;
};

/* ---- shard_connections.c: all connections of a shard ----------------------------------------- */

void connections_init(struct shard *shard, const struct connection_request_ops *requests);
void connections_free(struct shard *shard);

/* The steps of an iteration. Connections that become due during a step wait for the next one. */
void connections_resume(struct shard *shard);
void connections_flush(struct shard *shard);
void connections_release_closed(struct shard *shard);

/* For receive_budget_init(). */
void connections_budget_available(struct shard *shard);

/* Whether the next iteration has work without a new event. */
static inline bool connections_have_work(const struct shard *shard)
{
    return !list_empty(&shard->connections->resume) || !list_empty(&shard->connections->flush);
}

static inline bool connections_paused(const struct shard *shard)
{
    return shard->connections->paused_since_ms != INT64_MAX;
}

/* ---- connection.c: the life cycle ------------------------------------------------------------ */

/* A stream that a listener has accepted. */
struct connection_source {
    struct io_stream *stream;
    const struct io_address *peer;
    int64_t muted_until_ms; /* Nothing is read before then. */
};

/* On the listener's shard: make a connection for the shard `owner`. It takes the stream. The result
 * may be used only if `owner` is the listener's shard. NULL: no memory; the stream is not taken. */
MUST_USE struct connection *connection_open(struct listener *listener,
                                            struct shard *owner,
                                            const struct connection_source *source);

/* A new connection is above its address's rate. It is closed at `until_ms`, or at once if too many
 * are held. */
void connection_reject(struct connection *connection, int64_t until_ms);

#define CONNECTION_LISTENER_REMOVED "its listener was removed" /* A reason to drain. */

/* Start no further request, and close when the earlier ones have responded, as Kafka would have
 * done before it read on. `why` is a literal for the log. */
void connection_drain(struct connection *connection, const char *why);

/* Drain it, or close it if a waiting fetch could still return records. */
void connection_end(struct connection *connection, const char *why);

/* Free a closed connection, or send it to the listener's shard to be freed. */
void connection_release(struct connection *connection);

/* Find out from a request's header who has connected, while that is UNKNOWN. Keeps the client id.
 */
void connection_identify(const struct request *request);

/* Start no request before `until_ms`. */
void connection_mute(struct connection *connection, int64_t until_ms);

void connection_set_software(struct connection *connection, struct view name, struct view version);

/* Have its buffered frames handled in this iteration or the next. */
static inline void connection_resume(struct connection *connection)
{
    if (connection->state == CONNECTION_CLOSED || !list_empty(&connection->resume)) return;
    list_append(&connection->shard->connections->resume, &connection->resume);
}

/* The oldest and the newest request in the queue, which must not be empty. */
static inline struct request *connection_first_request(const struct connection *connection)
{
    return container_of(connection->requests.next, struct request, link);
}

static inline struct request *connection_last_request(const struct connection *connection)
{
    return container_of(connection->requests.previous, struct request, link);
}

/* ---- input_wait.c: waiting input and the watermark ------------------------------------------- */

/* Announce and retract waiting input. All other input has been read up to `read_ms`. */
struct watermark_limits input_wait_update(struct shard *shard, int64_t read_ms);
enum watermark_hold input_wait_hold(const struct shard *shard);
