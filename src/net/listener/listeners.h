/* listeners.h - the state of a shard's listeners. The public calls are in shard.h.
 *
 * Thread: the shard's. */
#pragma once

#include "net/shard.h"

struct listeners {
    struct list all;    /* Also those that were removed. */
    struct list drains; /* Removed listeners whose connections on this shard may still be open. */
    struct say_limit refusal_log_limit;
};

void listeners_init(struct shard *shard);
void listeners_free(struct shard *shard);

/* accept.c */
extern const struct io_accept_events listener_accept_events; /* The context is the listener. */

/* drain.c */
/* Have every shard close the listener's connections. */
void listener_drain(struct listener *listener);
void listener_drains_free(struct shard *shard);
