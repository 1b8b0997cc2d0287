/* connection_walk.h - visits a shard's connections over several iterations, for an administrator.
 *
 * Connections may close or move between two steps. A walk skips those that were opened after it
 * began, so it ends even while clients reconnect. Thread: the shard's. */
#pragma once

#include "base/list.h"
#include "net/connection/authentication.h"

/* Embedded by the caller, and private. */
struct connection_walk {
    struct list link;
    struct list *visited; /* In the shard's open connections. */
    uint64_t last_id;
};

/* Valid until the connection closes, or the caller returns to the event loop. */
struct connection_facts {
    struct connection *connection;
    uint64_t id;
    const struct listener *listener;
    const char *host;
    uint16_t port;
    struct view user;                  /* Null: it has not logged in yet. */
    const struct authentication *sasl; /* NULL unless it has logged in with SASL. */
    struct view client_id, software, version;
    int64_t age_s, idle_s;
    int16_t last_api; /* -1: it has sent no request. */
    bool of_node;     /* It is a broker's, or on a controller listener. */
    bool ending;      /* It starts no further request. */
};

/* Each walk must be ended before the shard closes. */
void connection_walk_begin(struct shard *shard, struct connection_walk *walk);
void connection_walk_end(struct connection_walk *walk);

/* False: it has visited all. */
MUST_USE bool connection_walk_next(struct shard *shard,
                                   struct connection_walk *walk,
                                   struct connection_facts *out);

/* Ends the connection as if its credential had been withdrawn. */
void connection_walk_disconnect(struct connection *connection);

/* The shard has ended the connections that an order to all shards selects. `ordered_ms` is the same
 * on each of them. A client's connection that slips between two shards' walks is then ended too,
 * whether the order selects it or not. */
void connection_walk_note_ended(struct shard *shard, int64_t ordered_ms);
