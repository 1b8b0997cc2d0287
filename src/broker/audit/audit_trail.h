/* audit_trail.h - logs who changed what, from where, and the outcome. Thread: the shard's. */
#pragma once

#include "broker/broker.h"

/* A request to an API whose row has an `audit` function. Everything is borrowed for the call. */
struct audit_event {
    const struct principal *principal;
    struct view client_id;
    const struct wire_api *api;
    const void *request;
    const void *response;         /* NULL: the outcome is unknown. */
    const struct principal *via;  /* The broker that has forwarded it, or NULL. */
    const struct request *client; /* For its permissions; NULL if it was forwarded. */
};

/* O(n log n) in the items of the request. Without memory, it logs outcomes as unknown. */
void audit_log(struct node *node, const struct audit_event *event);

/* shard_hooks.audit. */
void audit_respond(struct shard *shard, struct request *request, const void *response);

/* Logs the pending counts and frees them. Call it in PROCESS_SYNCING, before the shard closes. */
void audit_close(struct node *node);
