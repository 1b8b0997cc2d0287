/* tap_filter.h - leaves the frames that can carry credentials out of a capture.
 *
 * These are SASL tokens, delegation token and SCRAM requests, changes of secret configs, the same
 * inside an Envelope, and reads of the metadata log. A request is omitted together with its
 * response, so the capture still decodes. The side that sends first is the client. */
#pragma once

#include "text/out.h"

#define TAP_FILTER_PENDING_MAX 16u

struct tap_direction {
    struct out head; /* The start of a frame, until it is known whether to omit it. */
    uint64_t rest;   /* Bytes of the current frame after that. */
    bool omit;
};

/* For one connection. */
struct tap_filter {
    void (*emit)(struct tap_filter *filter, bool received, struct view bytes);
    struct tap_direction requests, responses;
    bool started, inbound;
    bool foreign;    /* TLS or another protocol: everything is captured. */
    bool raw_tokens; /* After SaslHandshake v0. */
    bool stopped;    /* It has lost track: nothing more is captured. */
    uint32_t handshake_id;
    uint32_t pending[TAP_FILTER_PENDING_MAX]; /* Correlation ids of omitted requests, in order. */
    uint32_t pending_count;
};

/* `filter` is zeroed, but for `emit`. */
void tap_filter_init(struct tap_filter *filter, struct mem *mem);
void tap_filter_free(struct tap_filter *filter);

/* Calls `emit` with what may be captured. */
void tap_filter_take(struct tap_filter *filter, bool received, struct view bytes);
