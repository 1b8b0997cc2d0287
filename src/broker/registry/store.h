/* store.h - the schema registry's topic: this node's copy of it, and writes to it.
 *
 * Every node reads the topic into its own image. A write is decided on that image and appended on
 * the condition that the topic has not changed since, so there is no registry leader.
 *
 * Thread: the first shard's, unless a function says otherwise. */
#pragma once

#include "broker/broker.h"
#include "core/registry/registry_decide.h"

struct registry_store;

/* Sets process->registry if dohle.registry.listener is set. 0 or -ENOMEM. */
MUST_USE int registry_store_open(struct node *first);

/* The next four do nothing on other shards, or without a registry. */
void registry_store_start(struct node *node); /* Once the metadata is current. */
void registry_store_stop(struct node *node);  /* Fails all operations. May be repeated. */
bool registry_store_idle(const struct node *node);
void registry_store_close(struct node *node); /* Once it is idle and no thread uses the image. */

/* Embedded by the caller, and borrowed with all that it points to until `done`. */
struct registry_operation {
    /* NULL: only bring the image up to date with all that was committed before the submission. */
    const struct registry_command *command;
    struct arena *arena; /* For the result. A worker thread may use it. */
    int32_t timeout_ms;
    /* Without a command: the caller can use a stale image. After one such operation has timed out,
     * the next ones hardly wait, until the topic is readable again. */
    bool fail_fast;
    void (*done)(struct registry_operation *operation);

    /* Never REGISTRY_MORE, and without records. After REGISTRY_E_STORE, which waiting does not
     * cure, or REGISTRY_E_TIMEOUT, the command may still take effect. */
    struct registry_decision result;

    /* Private. */
    struct registry_store *store;
    struct list link;
    struct shard_timer timer;
    uint64_t sync;
};

/* `done` may be called inside. Commands run one at a time, in order. */
void registry_store_submit(struct registry_store *store, struct registry_operation *operation);

/* Background work that follows the image. */
struct registry_watcher {
    /* After each sync, unless it is busy. An idle store syncs about once a second. */
    void (*synced)(struct registry_watcher *watcher);
    bool busy;              /* Set by the watcher. The store is not idle meanwhile. */
    _Atomic bool cancelled; /* Set when the store stops. */
};

/* A store has at most one, which it borrows until it has stopped and is idle. */
void registry_store_watch(struct registry_store *store, struct registry_watcher *watcher);

/* Any thread but an event loop. Locks the image for queries, which keeps this node from applying
 * records: do not parse, and do not wait for an operation. NULL, and not locked: it is loading. */
const struct registry_image *registry_store_lock(struct registry_store *store);
void registry_store_unlock(struct registry_store *store);

/* Any thread. The image's `sequence`, without the lock. What was read from the image is current
 * while this has not changed. */
uint64_t registry_store_sequence(const struct registry_store *store);

/* Any thread. The level of a subject whose config names none, as a JSON string. */
struct view registry_store_default_level(const struct registry_store *store);

/* Any thread. */
void registry_store_count_request(struct registry_store *store, int http_status);
void registry_store_count_stale(struct registry_store *store);

/* How this node serves the registry. The HTTP server sets it; `url` is empty before that. */
struct registry_listener {
    char url[96];
    struct node_listener security;
};
struct registry_listener *registry_store_listener(struct registry_store *store);

struct registry_stats {
    uint64_t schemas, subjects, writes, write_conflicts, skipped_records, requests, server_errors;
    uint64_t stored_bytes, stale_responses;
    bool ready;
};
struct registry_stats registry_store_stats(const struct registry_store *store);
