/* empty_voters.h - what an unformatted node does before `dohle start` may format it.
 *
 * An empty voter collects the facts for core/raft/formation.h: it asks the other voters, and
 * listens on its controller address, where every running broker connects. With --form-cluster, an
 * empty broker or observer tells the voters that it is empty, and waits until one of them runs. */
#pragma once

#include "broker/options.h"
#include "broker/settings/settings.h"

struct empty_voters;

struct empty_voters_request {
    const struct node_options *options;
    bool form_cluster;   /* Without it, only the sole voter of a quorum waits. */
    const char *brokers; /* Node ids with commas, which must report that they are empty; or NULL. */
    const struct settings_voter *initial; /* The first voters of a dynamic quorum, or NULL. */
    uint32_t initial_count;
    int64_t registration_timeout_ms; /* A broker gives up if no voter answers for so long. */
};

enum empty_voters_result {
    EMPTY_VOTERS_WAITING,
    EMPTY_VOTERS_ALL,     /* This node may be formatted for a new cluster. */
    EMPTY_VOTERS_NOT_ALL, /* Also if this node is formatted, or is no voter. */
    EMPTY_VOTERS_FAILED,  /* The reason has been logged. */
};

/* Reads the directories, which blocks. What the request points to is borrowed until
 * empty_voters_free(). NULL: there is no memory, which has been logged. */
MUST_USE struct empty_voters *empty_voters_new(const struct empty_voters_request *request);

/* Unless the result is known, runs one io_turn() of a few milliseconds at most, and goes on.
 * Storing the agreement blocks. */
MUST_USE enum empty_voters_result empty_voters_turn(struct empty_voters *waiting);

/* Closes the listener and all connections, at any time. Accepts NULL. */
void empty_voters_free(struct empty_voters *waiting);

/* Removes the stored agreement. Call it once the node is formatted, and before it votes. Blocks. */
void empty_voters_finish(const struct node_options *options);
