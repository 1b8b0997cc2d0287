/* inside.h - what the files of net/ share and nobody else sees. */
#pragma once

#include "base/limits.h"
#include "base/map.h"
#include "net/client/client.h"
#include "net/connection/authentication.h"
#include "net/connection/buffer_pool.h"
#include "net/connection/connection.h"
#include "net/connection/range.h"
#include "net/latency.h"
#include "net/request.h"
#include "net/shard.h"
#include "net/transport/transport.h"
#include "net/utilization.h"
#include "net/watchdog.h"

#define SHARD_HANDLERS_MAX 128 /* API keys are below. */

/* Sizes above which work leaves the event loop. Each takes a millisecond or two. */
#define OFFLOAD_FRAME_BYTES  (2u * 1024u * 1024u) /* A frame to decode or to copy. */
#define OFFLOAD_ARENA_BYTES  (1024u * 1024u)      /* Structs to decode into or to encode from. */
#define OFFLOAD_MEMORY_BYTES (8u * 1024u * 1024u) /* Memory to free. */

/* ---- output ---------------------------------------------------------------------------------- */

/* One piece of a connection's output: bytes, or a range of a file. A chunk is a piece with its own
 * memory behind it, filled by several answers; other pieces lie in the arena of their request. */
struct output_piece {
    struct list link;
    const uint8_t *bytes; /* What is left to send, if `file` is NULL. */
    struct io_file *file;
    uint64_t offset;
    uint32_t size_bytes;     /* Left to send. */
    uint32_t proved_bytes;   /* Of a file: so many are in the page cache. */
    uint32_t room_bytes;     /* Of a chunk: what it may hold behind the struct. 0: no chunk. */
    struct net_range *range; /* Released when it is sent. */
    struct request *request; /* Freed when it is sent: the last piece of an answer. */
};

/* ---- connections ----------------------------------------------------------------------------- */

struct connection {
    struct list link;   /* In the shard's list of all, or of those to bury. */
    struct list flush;  /* In the list of those with output that was not tried yet. */
    struct list resume; /* In the list of those whose staged bytes may be handled now. */
    struct list held;   /* In the shard's `held` or `blocked` list. */
    uint64_t id;
    struct shard *shard;
    struct listener *listener;
    struct net_peer *peer;      /* Its address, which does not change while the connection lives. */
    struct letter letter;       /* From the listener's shard to this one, and back at its end. */
    struct transport transport; /* Closed by a reset too. */
    uint32_t request_count;     /* Of `requests`. */
    uint8_t want;               /* What the seam was asked for: a set of enum io_ready. */
    uint8_t holds;              /* Why its bytes wait: a set of enum connection_hold. */
    bool closed;
    bool turned_away;   /* Above its address's rate: closed at `muted_until_ms`. */
    bool write_blocked; /* The stream took less than all: told when it is writable. */
    bool has_session;   /* It has carried a request of a group member or a broker session. */
    bool pausable;      /* shard_hold() applies: it is not known to carry only cluster traffic. */
    bool announced;     /* Its waiting input is known to all shards (watermark.c). */
    bool read_all;      /* The last read emptied the socket. */
    bool input_ended;   /* The client has closed or reset it (hangup.c). */
    bool growing;       /* A job copies `in` to a larger buffer: not read, not freed. */
    uint16_t port;      /* The client's. */
    const char *doomed; /* Why it is closed when its requests are answered; NULL: it is not. */
    struct warm *warm;  /* A job brings the file piece at the head to memory; or NULL. */

    /* In. `in` is NULL when no byte is pending. Bytes [in_at, in_end) are not handled yet. */
    struct buf *in;
    uint32_t in_at;
    uint32_t in_end;
    int64_t read_ms;         /* When the last bytes were received. */
    int64_t watched_ms;      /* Since when the seam tells of what comes, if it does. */
    int64_t unread_ms;       /* Since when more may lie in the socket, unread; 0: nothing does. */
    int64_t since_ms;        /* Since when the last bytes that were received are known to wait. */
    int64_t after_ms;        /* After that they had come. */
    int64_t held_ms;         /* The same of the bytes that wait; INT64_MAX: none count. */
    int64_t unread_muted_ms; /* How long it had been muted at `unread_ms`, */
    int64_t since_muted_ms;  /* and at `since_ms`. */
    int64_t frame_start_ms;  /* When the first byte of the frame that is not whole came. */
    int64_t active_ms;       /* When bytes moved last, in or out. */

    struct list requests; /* In process or answered out of turn, in the order of arrival. */

    struct list output; /* of struct output_piece */
    uint64_t output_bytes;

    int64_t muted_until_ms;
    int64_t muted_ms; /* All mutes up to then, in sum. */
    struct shard_timer unmute;
    struct shard_timer idle;
    struct connection_software *software; /* NULL until it told. */
    struct authentication *auth;          /* NULL on a PLAINTEXT listener, and once closed. */
};
_Static_assert(sizeof(struct connection) <= 424, "with its stream it is what one costs that idles");

struct connection_software {
    uint8_t name_size;
    uint8_t version_size;
    char name[NET_SOFTWARE_BYTES];
    char version[NET_SOFTWARE_BYTES];
};

/* Connections of one client address. */
struct net_peer {
    struct map_node node;
    char host[sizeof(((struct io_address *)0)->host)];
    uint32_t count;
};

/* ---- the shard ------------------------------------------------------------------------------- */

struct shard_listener {
    struct list link;
    struct listener listener;
    uint32_t deferred_count; /* Addresses in listener.bound that listener_start() will open. */
};

enum net_limited {
    NET_LIMITED_CLOSED, /* Connections closed for what they sent. */
    NET_LIMITED_REFUSED,
    NET_LIMITED_SLOW,
    NET_LIMITED_TLS,
    NET_LIMITED_COUNT
};

/* Connections given to another shard that it has not read yet: the bytes that wait on them hold the
 * giver's horizon. Two batches: while one waits, what comes gathers in the other. */
struct shard_given {
    uint64_t count; /* So far. */
    struct {
        uint64_t count; /* It ends with this one; 0: there is none. */
        int64_t since_ms;
    } batches[2];
};

struct slice_state {
    struct list tasks; /* of struct slice_task */
    uint32_t task_count;
    uint32_t request_count; /* Tasks that are yielded requests. */
    uint64_t spent;         /* Units in this phase of the iteration. */
    uint64_t limit;         /* The value of `spent` at which the current slice ends. */
};

struct watermark_state {
    struct map backlogs;             /* Connections of all shards whose input waits, by id. */
    struct list unattributed;        /* Those whose member or broker is unknown. */
    int64_t node_ms;                 /* The node's watermark, read before the mailbox was opened. */
    int64_t peer_ms[NET_SHARDS_MAX]; /* Each other shard's, read at the same time. */
    int64_t controller_ms; /* That of the controller listeners, which are on this shard. */
};

/* See watchdog.h. */
struct watchdog_peer {
    int64_t ran_ms;      /* It has completed an iteration since then. */
    bool watched;        /* It was woken and has not responded. Otherwise the fields below are 0. */
    uint64_t iterations; /* Its count when it was woken. */
    int64_t asked_ms, checked_ms, silent_ms;
};

struct watchdog {
    uint64_t _Atomic iterations; /* Of this shard; the others read it. */
    struct shard_timer timer;    /* Set while a peer is watched. */
    uint32_t watched_count;
    struct watchdog_peer peers[NET_SHARDS_MAX];
};

void watchdog_init(struct watchdog *watchdog);
void watchdog_respond(struct watchdog *watchdog); /* Call at the end of each iteration. */

struct shard_state {
    void (*connection_closed)(struct shard *shard, uint64_t connection_id); /* Or NULL. */
    struct watermark_state watermarks;
    struct watchdog watchdog;
    uint64_t connections_opened;
    struct slice_state slices;
    struct transport_state transports;
    struct shard_settings settings;
    struct shard_hooks hooks;
    struct net_authenticator authenticator;
    const struct net_handler *handlers[SHARD_HANDLERS_MAX];
    struct mailbox mailbox;
    uint32_t letters;        /* Opened in this turn before their place in it. */
    uint32_t local_errands;  /* Subrequests to itself that are still in the mailbox. */
    struct list listeners;   /* of struct shard_listener */
    struct list drains;      /* of struct listener_drain: listeners that were taken away. */
    struct list connections; /* All that are open. */
    struct list closing;     /* Freed at the turn's end. */
    struct list flush;
    struct list resume;
    struct list held;    /* Connections for watermark_update() to check. */
    struct list blocked; /* Others that wait for the receive budget or for shard_hold(). */
    struct map peers;    /* of struct net_peer */
    uint32_t connection_count;
    uint32_t job_count;             /* Jobs of warm.c and offload.c. */
    uint32_t admitted;              /* Connections of this shard's listeners, on any shard. */
    uint32_t admitted_controller;   /* Of these, on controller listeners. */
    uint32_t dealt[NET_SHARDS_MAX]; /* Of these, by the shard that has them. */
    bool disconnected;              /* shard_disconnect: what still comes in is closed. */
    uint32_t turned_away_count;     /* Of these. */
    uint32_t request_count;

    struct buf *receive; /* What all connections receive into first. NULL until one does. */
    struct buffer_pool buffers;
    struct buf *copies;  /* Short file ranges during a send; NULL until the first. */
    uint64_t deep_parts; /* The sum of request.deep_parts. */
    uint32_t deep_requests[UINT8_MAX + 1]; /* Requests that have some, by request.deep_slot. */
    struct latency latency;
    struct utilization utilization;
    uint64_t budget_used_bytes;
    struct connection *favoured_peer; /* As `favoured`, for cluster traffic. */
    bool peer_waits;                  /* Another connection waits to become that. */
    struct connection *favoured;      /* Its frame is received though the budget is used up. */

    enum shard_charging charging;
    struct request *working; /* Its handler is being called. */

    struct list spares; /* Ended requests with warm arenas. */
    uint32_t spare_count;
    struct list spare_chunks; /* Small ones, of struct output_piece. */
    uint32_t spare_chunk_count;

    int64_t _Atomic horizon_ms; /* Read by the other shards. */
    int64_t all_read_ms;        /* Up to then the turns so far have read all. */
    int64_t before_ms;          /* When the wait of the turn before this one began. */
    int64_t asked_ms;           /* When the other shards were last asked to turn. */
    int64_t paused_ms;    /* After a pause, the horizon stays here; INT64_MAX: there was none. */
    int64_t grace_end_ms; /* Until then. */
    uint32_t accepted;    /* Connections in this turn. */
    struct shard_given given[NET_SHARDS_MAX];    /* By the shard that gets them. */
    uint64_t taken[NET_SHARDS_MAX];              /* By the shard that gave them, */
    uint64_t taken_before[NET_SHARDS_MAX];       /* up to the turn before this one, */
    uint64_t _Atomic taken_read[NET_SHARDS_MAX]; /* and read once: told to the giver. */
    bool turn_unfinished;                        /* There was more to read than one turn takes. */
    int64_t full_since_ms;                       /* When the first of `full_turns` began. */
    uint32_t full_turns; /* Turns on end that did not deliver all that was ready. */
    bool held_all;       /* shard_hold */
    int64_t held_all_since_ms;
    bool _Atomic stopped;

    struct say_limit limits[NET_LIMITED_COUNT];
};

/* ---- between the files ----------------------------------------------------------------------- */

/* shard.c: a connection is new on this shard, which has accepted it, or gives it to `owner`; it has
 * come from another one. Its bytes are read in the turn after this one. */
void shard_accepted(struct shard *shard, struct shard *owner);
void shard_taken(struct shard *shard, const struct shard *giver);

/* connection.c */
/* What has come to a listener. */
struct connection_from {
    struct io_stream *stream;
    const struct io_address *peer;
    int64_t muted_until_ms; /* Nothing is read before. */
};

/* A connection for it on the shard `owner`. 0, -ENOMEM. */
int connection_open(struct listener *listener,
                    struct shard *owner,
                    const struct connection_from *from,
                    struct connection **out);
/* A connection just opened is above its address's rate: read nothing, close it at `until_ms`; at
 * once if too many are held. */
void connection_turn_away(struct connection *connection, int64_t until_ms);
void connection_bury(struct connection *connection);    /* At the turn's end. */
void connection_resumed(struct connection *connection); /* Handle what was staged. */
void connection_watch(struct connection *connection);   /* Ask the seam for what is wanted now. */
void connection_resume(struct connection *connection);  /* Have connection_resumed called. */
void connection_mute(struct connection *connection, int64_t until_ms);
/* The client broke the protocol: nothing more is handled, what came before is answered, as Kafka
 * would have done before it read on; then it is closed. */
void connection_doom(struct connection *connection, const char *why);
/* The first waiting frame that renews a session. Null: none, or the connection is throttled. */
struct view connection_first_session_frame(const struct connection *connection);
bool connection_has_frame(const struct connection *connection); /* A whole one is staged. */
bool connection_in_long_poll(const struct connection *connection);
/* Replace `in` by `buf`, whose first `size_bytes` are unhandled input. Takes the reference. */
void connection_set_input(struct connection *connection, struct buf *buf, uint32_t size_bytes);
void connection_set_software(struct connection *connection, struct view name, struct view version);

/* request.c: make a request of a whole frame (without its length) at `at` of `buf`, and handle it.
 */
void request_begin(struct connection *connection, struct buf *buf, struct view frame);
/* Call a function that may end the request, and count its processor time. */
void request_call(struct request *request, void (*function)(struct request *request));
/* The connection goes: end what waits in it. */
void request_orphan(struct request *request);
/* Its last piece is sent, or will never be. */
void request_free(struct request *request);
/* The bytes of a range are sent. */
void request_range_done(struct net_range *range);
/* Free the spares. */
void request_free_spares(struct shard *shard);

/* connection_tls.c: starts TLS if the listener uses it. Closes the connection on failure. */
void connection_start_tls(struct connection *connection, const struct io_stream_events *events);

/* pipeline.c */
/* Whether this frame may start now. The connection has requests in flight. */
bool pipeline_admits(const struct connection *connection, struct view frame);
void pipeline_append(struct connection *connection, struct request *request);
/* Count a decoded Produce request beyond NET_PIPELINE_MIN, and release one with `deep_parts`. */
void pipeline_charge(struct request *request);
void pipeline_release(struct request *request);

/* hangup.c */
void hangup_end_of_file(struct connection *connection);
void hangup_reset(struct connection *connection);
/* Close the connection if its input has ended and nothing is left to do. */
void hangup_continue(struct connection *connection);

/* offload.c */
/* Submit the job of request_offload(). False: no memory. */
bool offload_request(struct request *request,
                     void (*run)(struct request *request),
                     void (*resume)(struct request *request));
/* Release the request's frame and empty its arena. `shard` is the caller's. */
void offload_release(struct shard *shard, struct request *request);
/* Start to move a large partial frame to a buffer of `room_bytes`. False: the caller does it. */
bool offload_grow_input(struct connection *connection, uint32_t room_bytes);

/* watermark.c */
/* Announce and retract waiting input. All other input has been read up to `read_ms`. Returns the
 * time that the shard's watermark must not pass. */
int64_t watermark_update(struct shard *shard, int64_t read_ms);
void watermark_retract(struct connection *connection);

/* slice.c */
void slice_reset(struct shard *shard);                /* An iteration starts. */
void slice_begin(struct shard *shard);                /* Work for another client starts. */
uint32_t slice_run_tasks(struct shard *shard);        /* Returns how many ran. */
void slice_schedule_request(struct request *request); /* Have its `resume` called. */
void slice_forget_request(struct request *request);   /* Cancel its request_yield(), if any. */
void slice_finish_requests(struct shard *shard);      /* Resume requests until none yields. */

/* output.c */
/* Room for `size_bytes` at the end of the output; counted as output at once. NULL: no memory. */
uint8_t *output_reserve(struct connection *connection, uint32_t size_bytes);
/* Append pieces; the list is empty afterwards. */
void output_append(struct connection *connection, struct list *pieces);
/* Send what can be sent now. */
void output_flush(struct connection *connection);
/* Release everything unsent. */
void output_drop(struct connection *connection);
void output_release(struct output_piece *piece);
void output_free_spares(struct shard *shard);
/* Have it flushed at the turn's end. */
void output_later(struct connection *connection);
/* Release the pieces of a list. */
void output_release_all(struct shard *shard, struct list *pieces);

/* warm.c */
/* Read the file piece at the head into the page cache, in the work lane; then it is flushed. False:
 * no memory. */
MUST_USE bool warm_start(struct connection *connection, struct output_piece *piece);
/* The connection goes: its pieces are released when the job has ended. */
void warm_orphan(struct warm *warm, struct list *pieces);

/* api_versions.c */
void net_api_versions_unsupported(struct request *request);

/* listener.c */
int listener_open(struct shard *shard,
                  const struct listener_options *options,
                  struct listener **out);
void listener_unlisten(struct listener *listener);
/* shard_listener_end(); shard_close(): forget the ends that are not over. */
void listener_end(struct listener *listener);
void listener_drains_free(struct shard *shard);
struct net_peer *listener_peer(struct shard *shard, const char *host);
void listener_peer_drop(struct shard *shard, struct net_peer *peer);

/* shard.c */
/* Open what other shards have posted. */
void shard_open_letters(struct shard *shard);
void shard_budget_charge(struct shard *shard, uint64_t bytes);
void shard_budget_release(struct shard *shard, uint64_t bytes);
