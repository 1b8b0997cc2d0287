/* empty_voters.h - what an unformatted node does before `dohle start` may format it.
 *
 * An empty voter collects the facts for core/raft/formation.h: it asks the other voters, and
 * listens on its controller address, where every running broker connects. With --form-cluster, an
 * empty broker or observer tells the voters that it is empty, and waits until one of them runs. */
#pragma once

#include <signal.h>

#include "broker/options.h"
#include "broker/settings/settings.h"

struct empty_voters_request {
    struct settings *settings;
    const struct node_options *options;
    bool form_cluster;   /* Without it, only the sole voter of a quorum waits. */
    const char *brokers; /* Node ids with commas, which must report that they are empty; or NULL. */
    const struct settings_voter *initial; /* The first voters of a dynamic quorum, or NULL. */
    uint32_t initial_count;
    const volatile sig_atomic_t *stop; /* The wait ends when it is not 0. */
};

enum empty_voters_result {
    EMPTY_VOTERS_ALL,     /* This node may be formatted for a new cluster. */
    EMPTY_VOTERS_NOT_ALL, /* Also if this node is formatted, or is no voter. */
    EMPTY_VOTERS_STOPPED,
    EMPTY_VOTERS_FAILED, /* The reason has been logged. */
};

/* Blocks until the answer is known. Everything is borrowed for the call. */
MUST_USE enum empty_voters_result empty_voters_await(const struct empty_voters_request *request);

/* Removes the stored agreement. Call it once the node is formatted, and before it votes. Blocks. */
void empty_voters_finish(const struct node_options *options);
