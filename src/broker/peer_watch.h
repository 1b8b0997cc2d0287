/* peer_watch.h - a standing connection to another node, with a request at every interval. It feeds
 * what the kernel reports to a `struct liveness_link`.
 *
 * After a close or a timeout it connects again at once. That gets a refusal after a crash, and
 * succeeds if the process is only slow. Meanwhile the old socket shows whether the machine is gone.
 *
 * Thread: the first shard's. Every result calls process_wake_metadata(). */
#pragma once

#include "core/lifecycle/liveness.h"
#include "net/client/client.h"

struct node;

/* The owner may read all fields, set `done`, and change `due_ms`. */
struct peer_watch {
    struct node *node;
    void (*done)(struct peer_watch *watch, const struct net_response *response); /* May be NULL. */
    struct liveness_link link;
    bool gathers_evidence; /* Otherwise `link` stays new, and requests are `timeout_ms` apart. */
    int32_t timeout_ms;    /* Of a first attempt to connect. */
    int64_t sent_ms, due_ms;
    int64_t finished_ms;       /* When the peer last closed a connection in order; 0: never. */
    struct net_client *client; /* NULL until the first request. */
    struct net_call call;
    struct net_client_status before; /* When the call was sent. */
};

/* `watch` must not move until peer_watch_close(), which also accepts a zeroed one. */
void peer_watch_init(struct peer_watch *watch, struct node *node, bool gathers_evidence);
void peer_watch_close(struct peer_watch *watch);

bool peer_watch_is_due(const struct peer_watch *watch);

enum peer_request { PEER_API_VERSIONS, PEER_METADATA /* Of no topics. */ };

/* Sends the request that is due. Without memory, it is due again later. With a NULL
 * endpoint, it closes the connection instead. */
void peer_watch_send(struct peer_watch *watch,
                     const struct net_endpoint *to,
                     enum peer_request request);

/* Updates `link`. Returns when to call it and peer_watch_is_due() again, in monotonic ms. */
int64_t peer_watch_turn(struct peer_watch *watch);
