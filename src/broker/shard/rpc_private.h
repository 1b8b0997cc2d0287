/* rpc_private.h - shared by rpc.c and rpc_relay.c. */
#pragma once

#include "broker/peer_limits.h"
#include "broker/shard/rpc.h"
#include "net/client/client.h"

struct rpc {
    struct list channels;
    struct list local_calls;
    struct request requester; /* Local calls are its subrequests. */
    struct listener listener;
    struct setting_number timeout_ms;
    struct say_limit endpoint_log;
    struct peer_limits limits;
    uint32_t relayed_count;               /* Calls of this shard that the first shard has. */
    struct rpc_shared_response *response; /* On the first shard, while its calls complete. */
    bool stopped;
};

/* As rpc_send(), on the connections that all shards share. First shard only. */
MUST_USE bool rpc_send_shared(struct node *node, int32_t broker_id, struct rpc_call *call);

/* Have the first shard call rpc_send_shared(). `done` is called on this shard. False: no memory. */
MUST_USE bool rpc_relay_send(struct node *node, int32_t broker_id, struct rpc_call *call);

/* Keep a successful response for the shards whose calls it completes. The caller gets one
 * reference. NULL: no memory, and relayed calls fail. */
MUST_USE struct rpc_shared_response *rpc_relay_keep(struct mem *mem,
                                                    struct net_response *response,
                                                    enum peer_server server);

/* Any shard. Accepts NULL. Returns NULL. */
struct rpc_shared_response *rpc_relay_release(struct mem *mem, struct rpc_shared_response *shared);
