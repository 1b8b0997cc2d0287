/* connection_inside.h - what the files of this folder call in each other. */
#pragma once

#include "net/connection/connection_state.h"

/* ---- connection.c ---------------------------------------------------------------------------- */

void connection_set_state(struct connection *connection, enum connection_state state);

/* Make it an OPEN connection of connection->shard, with a new id. */
void connection_attach(struct connection *connection);

/* Take it out of all lists and timers of its shard. */
void connection_detach(struct connection *connection);

static inline void connection_set_write_blocked(struct connection *connection, bool blocked)
{
    connection->shard->connections->write_blocked_count +=
        (uint32_t)(blocked - connection->write_blocked);
    connection->write_blocked = blocked;
}

/* Whether the node has a memory limit and uses more than so many eighths of it. */
static inline bool connections_memory_above(const struct shard *shard, uint32_t eighths)
{
    const struct mem *mem = shard->mem;
    return mem->limit_bytes > 0 && mem_used(mem) > mem->limit_bytes / 8 * eighths;
}

/* ---- connection_client.c --------------------------------------------------------------------- */

/* What a client has said about itself. The size fits the texts. */
struct connection_client {
    int64_t ended_ms;  /* connections.ended_ms of the shard that it has last left. */
    uint32_t opened_s; /* Monotonic. */
    uint8_t id_bytes, name_bytes, version_bytes;
    char texts[]; /* The client id, and the software's name and version. */
};

struct view connection_client_id(const struct connection *connection);
void connection_set_client_id(struct connection *connection, struct view id);
void connection_client_free(struct connection *connection);

/* ---- connection_walk.c ----------------------------------------------------------------------- */

/* The connection is about to leave connections.open. */
void connection_walk_detach(struct connection *connection);

/* Whether it has left its last shard before an order to end connections was carried out there, and
 * has arrived here afterwards. */
bool connection_walk_missed(const struct connection *connection);

/* ---- connection_move.c ----------------------------------------------------------------------- */

/* Start to move it to shard `target`. False: it cannot move now. */
bool connection_move_begin(struct connection *connection, uint32_t target);

/* Send a MOVING connection off if nothing is in flight. Only outside io_turn(). True: it has left,
 * and must not be touched. */
MUST_USE bool connection_move_continue(struct connection *connection);

void connection_move_cancel(struct connection *connection); /* Harmless in other states. */

/* ---- frames.c -------------------------------------------------------------------------------- */

enum frame_status { FRAME_PARTIAL, FRAME_WHOLE, FRAME_BAD };

/* Look at the first frame of `in`. If it is whole, `frame` gets it without its length. */
enum frame_status frames_next(const struct connection *connection,
                              const struct connection_input *in,
                              struct view *frame);

/* Start requests until a frame is partial or must wait, and advance `in` past them. */
void frames_handle(struct connection *connection, struct connection_input *in);

/* Whether a whole or an invalid frame is buffered. */
bool frames_waiting(const struct connection *connection);

/* What would keep the partial frame from starting if it were whole: a set of enum connection_hold.
 * 0 unless it is a Produce request. */
uint8_t frames_partial_holds(const struct connection *connection);

/* The first buffered frame that renews a session. Null: none. */
struct view frames_first_of_session(const struct connection *connection);

/* Whether the frame, of which two bytes suffice, is of a kind that other nodes send. */
bool frames_is_cluster_traffic(const struct connection *connection, struct view frame);

/* Whether the oldest request is a long poll that has reached its handler. */
bool frames_in_long_poll(const struct connection *connection);

/* ---- input.c --------------------------------------------------------------------------------- */

extern const struct io_stream_events input_events;

/* Watch the stream for the events that the connection can act on now. */
void input_watch(struct connection *connection);

/* Handle buffered frames, after connection_resume(). */
void input_resume(struct connection *connection);

/* ---- input_buffer.c -------------------------------------------------------------------------- */

/* Replace the input by the first `size_bytes` of `buf`. Takes the reference. */
void input_buffer_set(struct connection *connection, struct buf *buf, uint32_t size_bytes);
void input_buffer_drop(struct connection *connection);

/* Copy `in` to a buffer of the connection. False: no memory, and the connection is closed. */
MUST_USE bool input_buffer_keep(struct connection *connection, const struct connection_input *in);

/* Where to receive: behind the buffered input, or in the shard's buffer. False: not now. */
MUST_USE bool input_buffer_room(struct connection *connection, struct connection_input *in);

/* ---- input_wait.c ---------------------------------------------------------------------------- */

void input_wait_before_read(struct connection *connection);
/* `emptied`: the read returned less than it could have. */
void input_wait_after_read(struct connection *connection, bool emptied);
/* The stream is about to be watched for `want`, a set of enum io_ready. */
void input_wait_watch_changes(struct connection *connection, int want);
/* Record whether input waits, and since when that is known. */
void input_wait_record(struct connection *connection, bool waits, int64_t since_ms);
/* Forget it, for a connection that leaves the shard. */
void input_wait_clear(struct connection *connection);

/* ---- hangup.c -------------------------------------------------------------------------------- */

void hangup_end_of_file(struct connection *connection);
void hangup_reset(struct connection *connection);
/* Close the connection if its input has ended and nothing is left to do. */
void hangup_continue(struct connection *connection);

/* ---- reconnect.c ----------------------------------------------------------------------------- */

/* This whole frame is the next to start. Not needed in RECONNECT_NONE. False: discard it. */
MUST_USE bool reconnect_admits(struct connection *connection, struct view frame);
/* The idle timer has fired. False: it is no longer borrowed, and the caller sets it again. */
MUST_USE bool reconnect_timer_fired(struct connection *connection);

/* ---- stalled_clients.c ----------------------------------------------------------------------- */

/* A connection has a partial frame or blocked output. Checks run until none has. */
void stalled_clients_watch(struct shard *shard);
void stalled_clients_check(struct shard *shard, struct shard_timer *timer);

/* ---- connection_tls.c ------------------------------------------------------------------------ */

/* Start TLS if the listener uses it. Closes the connection on failure. */
void connection_start_tls(struct connection *connection);

/* ---- prefetch.c ------------------------------------------------------------------------------ */

struct output_piece;

/* Read a file range into the page cache on a worker, then flush the output. False: no memory. */
MUST_USE bool prefetch_start(struct connection *connection, struct output_piece *piece);
/* The connection closes. The job takes the pieces, and releases them when it ends. */
void prefetch_orphan(struct prefetch *prefetch, struct list *pieces);
