/* actor.h - a Kafka client of one node or a cluster: connections, metadata, coordinators and
 * retries.
 *
 * A kind of client is a state machine whose struct begins with `struct actor`. `step` sends the
 * request of its current state, and `response` advances the state. After a lost connection, a
 * timeout or a lookup, `step` is simply called again. While `world->storm` holds, a client begins
 * new work; afterwards it completes one more operation and sets `finished`. */
#pragma once

#include "gen/api/keys.h"
#include "gen/errors.h"
#include "sim/cluster/world.h"
#include "sim/harness/wire_link.h"

#define ACTOR_TIMEOUT_MS 700 /* For requests that carry one. The client waits a little longer. */

/* Key types of FindCoordinator. */
enum actor_coordinator { ACTOR_GROUP, ACTOR_TRANSACTION, ACTOR_COORDINATORS };

struct actor_kind {
    const char *name;
    size_t size_bytes;
    void (*step)(struct actor *actor); /* No request is in flight. */
    void (*response)(struct actor *actor, int16_t api, const void *response);
    /* Optional. The cluster is quiet: read everything again, then set `finished`. */
    void (*audit)(struct actor *actor);
};

struct actor_link {
    struct wire_link wire;
    struct actor *actor; /* NULL until first used. */
};

struct actor {
    const struct actor_kind *kind;
    struct world *world;
    char name[24];
    struct chance chance;
    bool finished;
    int16_t last_error;
    uint32_t backoff_ms;
    int64_t next_ms, deadline_ms;
    struct actor_link links[WORLD_SERVERS_MAX];
    int32_t node_id; /* Of the last request. */
    struct actor_route {
        int32_t leader; /* Not positive: unknown. */
        int32_t epoch;  /* Never falls. */
    } routes[HISTORY_LOGS_MAX];
    int32_t coordinators[ACTOR_COORDINATORS];
    enum actor_coordinator finding;
    uint32_t wanted_log;
    bool routing;        /* The Metadata request in flight is a lookup of that log. */
    uint32_t in_flight;  /* Requests, lookups included. */
    uint32_t unanswered; /* Requests whose connection was lost. They may still take effect. */

    /* A kind may change these after actor_new(). */
    const char *client_id; /* Borrowed. */
    uint32_t timeout_ms;   /* After it, a request's connection is closed. */
    bool strict;           /* With one node, only errors that mean "not available" are retried. */
    bool background;       /* It goes on although it has finished. */
    bool pipelines;        /* `step` is also called while requests are in flight. */
    void (*disconnected)(struct actor *actor); /* Optional. Nothing is in flight any more. */
};

/* Add a client. Returns its zeroed struct, which the world owns. */
void *actor_new(struct world *world, const struct actor_kind *kind);

/* The node id of a partition's leader or of a coordinator. 0: it is being looked up, and `step`
 * must return. A client uses one key per type of coordinator. */
int32_t actor_leader(struct actor *actor, uint32_t log);
int32_t actor_coordinator(struct actor *actor, enum actor_coordinator type, const char *key);

/* Requests of one step are pipelined, and must go to the same node. */
void actor_send(struct actor *actor,
                int32_t node_id,
                int16_t api,
                int16_t version,
                const void *request);

/* Returns whether `error` is NONE. After a retriable error the client gives up the requests in
 * flight, backs off and looks its nodes up again. Any other error is a violation. */
bool actor_succeeded(struct actor *actor, int16_t error);

/* Retry as above after an error that is not retriable. The caller has found that it is the right
 * response, or has counted an exception. A client never replaces one error code by another. */
void actor_retry(struct actor *actor, int16_t error);

/* The same, without looking at the response. */
void actor_discard(struct actor *actor);

/* Delay the next step by a random time below `max_ms`. */
void actor_pause(struct actor *actor, uint32_t max_ms);

/* Close the connection of the last request, and give up the requests in flight. */
void actor_disconnect(struct actor *actor);

/* Whether a disk or memory fault overlapped the request of the current response. */
bool actor_troubled(struct actor *actor);

/* Holds the current response, and is reset before the next one. */
struct arena *actor_arena(struct actor *actor);

static inline int16_t actor_version(struct actor *actor, int16_t oldest, int16_t newest)
{
    return (int16_t)(oldest +
                     (int16_t)chance_below(&actor->chance, (uint32_t)(newest - oldest + 1)));
}

static inline int64_t actor_now_ms(const struct actor *actor)
{
    return io_now_ms(actor->world->client_io);
}

static inline int64_t actor_now_us(const struct actor *actor)
{
    return sim_now_us(actor->world->sim);
}

/* For the world. */
void actor_turn_all(struct world *world);
void actor_audit_all(struct world *world);
void actor_free_all(struct world *world);

/* The kinds, each in the file of its name. */
void actor_admin_add(struct world *world);
/* Does nothing unless a broker reports a partition that only an operator can recover. */
void actor_operator_call(struct world *world);
void actor_storage_add(struct world *world);
/* A request that timed out can set a throttle after a later request has removed it. */
void actor_storage_remove_late_throttles(struct world *world);
void actor_writer_add(struct world *world, uint32_t index); /* Of a topic of mistakes.h. */
void actor_validated_add(struct world *world);              /* By registry_clients_begin(). */
void actor_voters_add(struct world *world);
enum actor_producer { ACTOR_IDEMPOTENT, ACTOR_ACKS_ALL, ACTOR_ACKS_1 };
void actor_producer_add(struct world *world, enum actor_producer type);
void actor_lister_add(struct world *world);
void actor_watcher_add(struct world *world);
void actor_recreator_add(struct world *world);
/* `request_percentage` is the quota of group members; 0: none. */
void actor_catalog_add(struct world *world, double request_percentage);
void actor_reader_add(struct world *world, bool read_committed);
void actor_committer_add(struct world *world);
void actor_sharer_add(struct world *world); /* Two members of a share group. */
/* Clients with the same `owner` share a transactional id and fence each other. */
void actor_transactor_add(struct world *world, uint32_t owner);
