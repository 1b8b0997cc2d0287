/* sim_connection.h - the state of a simulated TCP connection. sim_stream.c describes it. */
#pragma once

#include "io/sim/sim_inside.h"

enum end_state { END_NONE, END_CONNECTING, END_OPEN, END_BROKEN, END_CLOSED, END_GONE };

struct connection;

struct io_stream {
    struct connection *connection;
    uint32_t side;
    enum end_state state;
    int error; /* When broken: negative errno. */
    bool error_told;
    bool abandoned;          /* See io/abandon.h. */
    struct sim_shard *shard; /* Whose it is; NULL when closed or gone. */
    struct list link;        /* On its shard's streams or its listener's backlog. */
    int want;
    const struct io_stream_events *events; /* NULL: not watched. */
    void *context;
};

struct pipe {
    uint8_t *ring;
    uint32_t window;                    /* Bytes of the ring. */
    uint64_t sent, delivered, consumed; /* Positions. */
    bool fin_delivered, blocked;
    int64_t last_us;           /* When its last packet arrives: the next one comes after. */
    int64_t unacknowledged_us; /* Since when data or its acknowledgement is lost; 0: neither is. */
};

struct connection {
    struct list link;
    struct sim_world *world;
    uint64_t number;
    struct sim_node *node[2];
    struct io_address address[2];
    struct io_stream end[2];
    struct pipe pipe[2];
    uint32_t packets; /* Under way. */
    bool severed;     /* Nothing arrives any more. */
};
