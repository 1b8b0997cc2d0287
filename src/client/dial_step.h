/* dial_step.h - the operations of dial.h as steps that never wait, for a caller with many
 * connections. A step does what it can. After DIAL_PENDING, wait for dial_sockets() and call it
 * again. The blocking functions are such loops. */
#pragma once

#include "client/dial_connect.h"
#include "text/frame.h"

/* The sockets that the pending steps wait for. Returns their number, and may lower `*until_ms`. */
uint32_t dial_sockets(struct dial *dial, struct pollfd out[DIAL_ADDRESSES_MAX], int64_t *until_ms);

/* True: `*result` is DIAL_PENDING, and this has waited. At `limit_ms` it becomes DIAL_SILENT. */
MUST_USE bool dial_await(struct dial *dial, enum dial_result *result, int64_t limit_ms);

/* ---- bytes (dial_stream.c) ------------------------------------------------------------------- */

/* Both advance `*at`, and return DIAL_OK when it has reached the size. */
MUST_USE enum dial_result dial_send_step(struct dial *dial, struct view bytes, size_t *at);
MUST_USE enum dial_result dial_receive_step(struct dial *dial,
                                            uint8_t *out,
                                            size_t size,
                                            size_t *at);

/* Closes the socket, but lets dial_reach_step() go on to another address. */
void dial_close_socket(struct dial *dial);

/* ---- frames (dial_frame.c) ------------------------------------------------------------------- */

struct dial_outgoing {
    struct view frame;
    struct frame_gaps gaps;
    uint32_t piece; /* Even: a part of `frame`. Odd: a gap. */
    size_t at;      /* In that piece. */
};

/* Zeroed before each response. */
struct dial_incoming {
    uint8_t head[8]; /* The size and the correlation id. */
    uint8_t *body;
    size_t head_at, body_at;
};

/* The highest version of the question that both sides know, or -1. */
int16_t dial_version(const struct dial *dial, const struct dial_question *question);

/* Encodes it in `version_max`, with the next correlation id. False: invalid, or out of memory. */
MUST_USE bool dial_encode(struct dial *dial,
                          const struct dial_question *question,
                          struct arena *arena,
                          struct dial_outgoing *out);
MUST_USE enum dial_result dial_write_step(struct dial *dial, struct dial_outgoing *outgoing);
MUST_USE enum dial_result dial_read_step(struct dial *dial,
                                         struct dial_incoming *incoming,
                                         int32_t correlation_id,
                                         struct arena *arena);
MUST_USE enum dial_result dial_decode(const struct dial_incoming *incoming,
                                      const struct dial_question *question,
                                      struct arena *arena,
                                      void *response);

/* One request and its response, on a connection that has no other. */
struct dial_exchange {
    enum { DIAL_WRITING, DIAL_READING } phase;
    struct dial_question question; /* With the version that was sent, and without the request. */
    struct arena *arena;
    struct dial_outgoing outgoing;
    struct dial_incoming incoming;
};

MUST_USE enum dial_result dial_exchange_begin(struct dial *dial,
                                              const struct dial_question *question,
                                              struct arena *arena,
                                              struct dial_exchange *out);
MUST_USE enum dial_result dial_exchange_step(struct dial *dial,
                                             struct dial_exchange *exchange,
                                             void *response);

/* `exchange` is zeroed before the first step. */
MUST_USE enum dial_result dial_versions_step(struct dial *dial,
                                             struct dial_exchange *exchange,
                                             struct arena *arena,
                                             struct api_versions_response *out);

/* ---- SASL (dial_sasl.c) ---------------------------------------------------------------------- */

/* Whether a login is due or under way. It needs a connection without requests in flight. */
bool dial_must_authenticate(const struct dial *dial);
MUST_USE enum dial_result dial_authenticate_step(struct dial *dial);
void dial_authenticate_cancel(struct dial *dial);

/* ---- dial_reach() (dial_reach.c) ------------------------------------------------------------- */

/* After a failure, the dial is closed, and `failure` and `reason` say why. */
MUST_USE enum dial_result dial_reach_begin(struct dial *dial, const struct dial_host *host);
MUST_USE enum dial_result dial_reach_step(struct dial *dial);
void dial_reach_time_out(struct dial *dial);
