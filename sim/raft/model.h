/* model.h - src/core/raft among simulated disks and a simulated network, without the rest of a
 * node.
 *
 * Requests and responses are encoded as on the wire. A batch takes one offset and travels as a
 * pointer; the state machine is a hash of the batches applied. One seed gives one history. */
#pragma once

#include "base/list.h"
#include "core/raft/quorum_answer.h"
#include "core/raft/quorum_client.h"
#include "gen/errors.h"
#include "sim/harness/chance.h"

#define MODEL_NODES         7 /* Up to five voters, a spare controller and a broker. */
#define MODEL_CHANNELS      (QUORUM_CHANNEL_VOTER + MODEL_NODES)
#define MODEL_OFFSETS       2048
#define MODEL_EPOCHS        1024
#define MODEL_MESSAGE_BYTES 320
#define MODEL_TIMEOUT_MS    40 /* Of a fetch and a request; an election takes half. */

/* A batch, or a snapshot of everything up to and including `offset`. Immutable. */
struct model_batch {
    int64_t offset;
    int32_t epoch;
    uint32_t voters; /* In force after it, as bits by node id. */
    uint64_t value;  /* Of a snapshot: the state. */
    uint32_t control_count;
    struct view keys[3], values[3];
};

struct model_message {
    struct list link;
    int64_t at_ms;
    int32_t client, server;
    uint32_t channel;
    uint64_t call; /* Unique for each request. */
    int16_t api_key, version;
    bool response;
    bool binding_vote;   /* A Vote that is no pre-vote. */
    uint32_t size_bytes; /* 0 in a response: the call failed. */
    uint8_t bytes[MODEL_MESSAGE_BYTES];
};

/* What survives a crash, except for the log from `durable` on. */
struct model_disk {
    struct uuid directory;
    bool wiped;
    bool has_stored;
    struct quorum_stored stored;
    const struct model_batch *snapshot; /* The log starts after it. */
    int64_t end, durable;
    const struct model_batch *log[MODEL_OFFSETS];
};

struct model_node {
    struct model *model;
    int32_t id;
    bool old;     /* It has the API versions of Kafka 3.9. */
    bool foreign; /* It has another cluster id. */
    uint16_t port;
    struct quorum *quorum; /* NULL while it is down. */
    bool stopping;
    struct quorum_log log;
    struct quorum_event event;
    int64_t wake_ms, paused_ms, sync_ms, persist_ms, rewrite_ms, restart_ms;
    struct quorum_stored persisting;
    int64_t sync_end;
    int64_t truncate_to;                /* At `rewrite_ms`; -1: install `download` instead. */
    const struct model_batch *download; /* Assembled from its bytes. */
    uint64_t calls[MODEL_CHANNELS];     /* 0: none is in flight. */
    int64_t call_deadlines_ms[MODEL_CHANNELS];
    struct list held;                            /* Responses that wait for quorum-state. */
    struct list waiting;                         /* Fetch requests. */
    int64_t waiting_end, waiting_high_watermark; /* When they were last tried. */
    int64_t applied;
    uint64_t state;
    enum disk_condition condition;      /* While it is hung, no disk work ends. */
    const struct model_batch *bypassed; /* The last batch or snapshot of a bypass, or NULL. */
    const struct model_batch *bypass_download;
    struct model_disk disk;
};

struct model_options {
    uint64_t seed;
    int32_t voters; /* Nodes from 0; then the spare controller; then the broker. */
    bool dynamic;
    bool auto_join;
    bool trace;
};

/* What has happened, so that a test can tell that it is not vacuous. */
struct model_counts {
    unsigned long long elections, commits, truncations, snapshots_fetched, voter_changes, crashes;
    unsigned long long bypassed;
};

struct model {
    struct model_options options;
    struct mem mem;
    struct arena batches; /* And messages. */
    struct arena scratch; /* Of one event. */
    struct chance chance;
    int64_t now_ms;
    uint64_t last_call;
    int32_t node_count;
    uint32_t cut[MODEL_NODES]; /* By sender: the receivers that it cannot reach, as bits. */
    uint32_t slow_percent;     /* Of messages and syncs. */
    uint32_t ambush_percent;   /* Of elections and votes that a crash follows. */
    struct list in_flight;     /* By time. */
    struct list spare;
    struct model_counts counts;
    const char *violation; /* The first. */

    /* The checker's history. Node ids are stored plus one. */
    int8_t leaders[MODEL_EPOCHS];
    int8_t votes[MODEL_NODES][MODEL_EPOCHS];
    int64_t committed_end;
    const struct model_batch *committed[MODEL_OFFSETS];
    int32_t committed_in[MODEL_OFFSETS]; /* The epoch. */
    uint64_t states[MODEL_OFFSETS];
    struct model_node nodes[MODEL_NODES];
};

/* ---- model.c ---- */

/* All nodes start at the first model_run(). model_free() asserts that nothing has leaked. */
struct model *model_new(struct model_options options);
void model_free(struct model *model);

/* Returns early at a violation. */
void model_run(struct model *model, int64_t duration_ms);

/* The leader with the highest epoch, or NULL. */
struct model_node *model_leader(struct model *model);

/* Run until a new batch is applied by all running nodes. False if that takes 100 timeouts. */
bool model_settle(struct model *model);

/* Random writes, faults and voter changes; then all faults end and the model must settle. */
void model_run_faults(struct model *model);

/* Crash the node and give it an empty directory with a new id. */
void model_wipe(struct model_node *node);

/* When something that starts now ends. */
int64_t model_later(struct model *model);

/* ---- model_node.c ---- */

void model_start(struct model_node *node);
void model_crash(struct model_node *node, int64_t down_ms);

/* The node's present time and log. It also runs again in this millisecond. */
struct quorum_event *model_event(struct model_node *node);
void model_turn(struct model_node *node);
void model_update(struct model_node *node, const struct quorum_update *update);
void model_write(struct model_node *leader);
void model_snapshot(struct model_node *node);

/* The end of what the node has applied, from its log or past it. */
int64_t model_known_end(const struct model_node *node);

/* The node's voter set as bits by id. */
uint32_t model_voters(const struct model_node *node);

/* ---- model_network.c ---- */

void model_deliver(struct model *model, struct model_message *message);

/* Time out, send and respond. Returns the next deadline. */
int64_t model_network_turn(struct model_node *node);

/* Fail the requests that wait in a node that has crashed. */
void model_disconnect(struct model_node *node);

/* An operator adds `node` to the voters, or removes it if it is one. Returns the error code. */
int16_t model_toggle_voter(struct model_node *leader, const struct model_node *node);

/* ---- model_check.c ---- */

void model_require(struct model_node *node, bool holds, const char *violation);
void model_check_elected(struct model_node *node);
void model_check_vote(struct model_node *node, int32_t epoch, int32_t candidate);
void model_check_commit(struct model_node *node, int64_t high_watermark);
void model_check_voter_change(struct model_node *leader);
void model_check_node(struct model_node *node);

static inline int64_t model_log_start(const struct model_disk *disk)
{
    return disk->snapshot == NULL ? 0 : disk->snapshot->offset + 1;
}

/* The last batch or the snapshot; NULL if there is neither. */
static inline const struct model_batch *model_last(const struct model_disk *disk)
{
    return disk->end > model_log_start(disk) ? disk->log[disk->end - 1] : disk->snapshot;
}
