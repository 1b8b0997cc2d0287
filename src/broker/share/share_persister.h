/* share_persister.h - calls to the share coordinator, wherever it runs. The first one creates its
 * topic. Thread: the calling shard's. */
#pragma once

#include "broker/shard/rpc.h"
#include "core/share/share_state.h"
#include "gen/tags/share_continuation.h"
#include "gen/write_share_group_state_request.h"

/* Embedded in the caller's state. It and what `request` points to are borrowed until `done`. */
struct share_call {
    struct share_request request;
    /* `result` is valid during the callback, which may start the call again. */
    void (*done)(struct share_call *call, const struct share_state *result);
    bool (*wanted)(struct share_call *call); /* Asked before a retry; may be NULL. */

    /* Private. */
    struct node *node;
    struct rpc_call rpc;
    struct list link;
    struct shard_timer retry;
    int64_t until_ms, backoff_ms;
    struct write_share_group_state_request message;
    struct write_share_group_state_request_write_state_data topic;
    struct write_share_group_state_request_partition_data partition; /* The largest of the five. */
    uint8_t tags[SHARE_CONTINUATION_TAGS_BYTES];
};

/* True: `done` is called once, never inside this call. Retriable errors are retried for 15 s.
 * False: the node is stopping. */
MUST_USE bool share_call_start(struct node *node, struct share_call *call);
