/* empty_voters.h - `dohle start --form-cluster`: find out whether all static voters are empty.
 *
 * A voter that formats itself beside a cluster can vote away committed metadata, and two of them
 * can form a second cluster. So an empty voter waits on its controller address, and is formatted
 * only once every other voter has answered from the same state. Any earlier cluster is then gone
 * from all of them, and this node has never voted in a later one. */
#pragma once

#include <signal.h>

#include "broker/options.h"
#include "broker/settings/settings.h"

enum empty_voters_result {
    EMPTY_VOTERS_ALL,     /* This node may be formatted for a new cluster. */
    EMPTY_VOTERS_NOT_ALL, /* Also if this node is formatted, or is not one of several voters. */
    EMPTY_VOTERS_STOPPED,
    EMPTY_VOTERS_FAILED, /* The reason has been logged. */
};

/* Blocks until the answer is known or `*stop` is not 0. Both structs are borrowed for the call. */
MUST_USE enum empty_voters_result empty_voters_await(struct settings *settings,
                                                     const struct node_options *options,
                                                     const volatile sig_atomic_t *stop);
