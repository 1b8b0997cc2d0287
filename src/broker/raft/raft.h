/* raft.h - the metadata log: its quorum, its snapshots, and publishing what is committed.
 *
 * Committed batches are applied to the image of every shard, whoever appended them. The log does
 * not need a controller: one that exists attaches as the listener and appends while this node is
 * the leader.
 *
 * Memory: the node's. Thread: the first shard's. */
#pragma once

#include "broker/broker.h"
#include "broker/raft/raft_metrics.h"
#include "core/raft/quorum.h"

struct raft;

/* The state machine on top of the log. Callbacks are made from raft_turn(). */
struct raft_listener {
    /* Receives the snapshot and every committed batch that did not come from raft_append(). */
    struct image *image;
    /* This node is the leader, and everything before its epoch has been published. `bootstrap` has
     * the records that the directory was formatted with. Called after every election won. */
    void (*elected)(struct raft_listener *listener, const struct cluster_bootstrap *bootstrap);
    /* It is no longer the leader: batches from `offset` on are to be undone. */
    void (*resigned)(struct raft_listener *listener, int64_t offset);
    /* May be NULL. Called by the handler of each authorized Fetch, with its replica id. */
    void (*fetched)(struct raft_listener *listener, int32_t id, uint64_t connection_id);
};

/* Format `dir` as `kafka-storage format --standalone` does. Returns 0 and the open bootstrap
 * checkpoint, which the caller syncs (with its name and that of `dir`) and closes; or -errno. */
MUST_USE int raft_format(struct node *node,
                         const char *dir,
                         struct uuid directory,
                         struct io_file **checkpoint);

/* Begin to open the log in the first log directory; raft_turn() loads it. `listener` is borrowed
 * until raft_free(). Without one the node is only ever an observer, and creates the log if it is
 * missing. The controller.quorum.* settings are read here. Returns NULL without memory. */
MUST_USE struct raft *raft_new(struct node *node, struct raft_listener *listener);

/* True once everything known to be committed at startup has been published. */
bool raft_loaded(const struct raft *raft);

/* Begin to fetch and to take part in elections. Requires raft_loaded(). Unless raft_sole_voter(),
 * a controller must serve its controller listeners from now on. */
void raft_join(struct raft *raft);

/* Is this node the only voter? Requires raft_loaded(); it changes with the voter set. */
bool raft_sole_voter(const struct raft *raft);

/* True, for good, once the first shard's image has a metadata.version and has reached a high
 * watermark that a leader reported after this process started. */
bool raft_caught_up(const struct raft *raft);

/* The leader as this node knows it. It changes only before or in raft_turn(), so code that runs
 * after raft_turn() in the same iteration sees every change. */
struct raft_leader {
    int32_t id; /* -1: unknown. */
    int32_t epoch;
    struct view host; /* On the first of controller.listener.names; empty if unknown. Borrowed */
    uint16_t port;    /* until control returns to the event loop. */
};
struct raft_leader raft_leader(const struct raft *raft);

/* For a shutdown: stand in no more elections and, as the leader, hand over to another voter.
 * raft_handed_over() becomes true within 5 s, at once for a follower or a sole voter. */
void raft_hand_over(struct raft *raft);
bool raft_handed_over(const struct raft *raft);

/* Call after process_wake_metadata(), and at the returned deadline (monotonic ms). */
int64_t raft_turn(struct raft *raft);

/* Complete waiting fetches and abandon the snapshot in progress. Free it once raft_idle(), when no
 * job uses it any more. All three accept NULL; raft_free() returns NULL. */
void raft_stop(struct raft *raft);
bool raft_idle(const struct raft *raft);
struct raft *raft_free(struct raft *raft);

/* Log an unrecoverable error, once. Nothing more is appended or published, and the node exits.
 * `reason` must be a literal. */
void raft_fail(struct raft *raft, const char *reason);

/* Why the log has failed or stopped, or NULL. */
const char *raft_failure(const struct raft *raft);

/* Committed metadata cannot be applied for lack of memory, which is retried. */
bool raft_waits_for_memory(const struct raft *raft);

/* Why the published metadata is not current, or NULL. */
const char *raft_not_ready(const struct raft *raft);

/* A literal that explains a log result or -errno of the metadata log to an operator. */
const char *raft_error_text(int result);

enum raft_append_flag {
    APPEND_CONTROL = 1,  /* Control records. */
    APPEND_LAST_ROOM = 2 /* May use the space reserved for a full disk: log_append.last_room. */
};

struct raft_appended {
    int64_t base_offset;
    struct buf *batch; /* Borrowed until the next raft_turn(). */
};

/* As the leader, append the step's records as one batch. Returns LOG_OK; LOG_E_FULL, LOG_E_BUSY or
 * LOG_E_MEMORY, which are temporary; LOG_E_SEGMENT if the batch is too large; or a failure of the
 * log. Nothing is appended unless it returns LOG_OK. */
MUST_USE int raft_append(struct raft *raft,
                         const struct step *step,
                         int flags,
                         struct raft_appended *out);

/* As the leader, append the upgrade to kraft.version 1. Returns null, or a literal with the reason
 * why not. */
struct view raft_upgrade(struct raft *raft, bool validate_only);

/* Both are owned by `raft` and exist once it is loaded. */
const struct log *raft_log(const struct raft *raft);
struct quorum *raft_quorum(const struct raft *raft);

/* The log is committed below this offset. The images are ahead of it after a bypass (quorum.h). */
int64_t raft_committed(const struct raft *raft);

/* The size of the batches in memory that have not been given to the shards yet. */
uint64_t raft_unpublished_bytes(const struct raft *raft);

/* Storage for the argument of a call to the quorum. */
struct raft_event {
    struct quorum_log log;
    struct quorum_event event;
};

/* Fill `storage` with the present time and state of the log, and return its event. */
struct quorum_event *raft_event(struct raft *raft, struct raft_event *storage);

/* The endpoint under which the node's listener `index` is known to the quorum. Views borrow from
 * the node's options. */
struct quorum_endpoint raft_endpoint(const struct node *node, uint32_t index);

/* The figures that an operator alerts on. Offsets are -1 if unknown. */
struct raft_status {
    const char *role; /* A literal: "leader", "follower", "observer", "candidate", ... */
    bool has_leader;  /* This node leads, or the leader responds. */
    int32_t leader_id;
    int32_t epoch;
    uint32_t voter_count;
    uint64_t leader_changes;
    int64_t log_end;
    int64_t high_watermark;
    int64_t applied;
    int64_t snapshot_end;
    int32_t voted_id; /* In this epoch; -1: none. */
    struct raft_rates rates;
    struct raft_traffic traffic;
};
struct raft_status raft_status(struct raft *raft);

/* Lines that name the sick metadata directories that this node knows of: its own, and as the leader
 * those of others. Borrowed until the next call on `raft`. */
struct view raft_sick_directories(struct raft *raft);

/* The outcome of the last request to another node. Borrowed until the next event. */
struct raft_contact {
    struct view host;
    uint16_t port;
    const char *error; /* NULL: it responded. */
    int64_t at_ms;     /* Monotonic. */
};

/* Fill `out` with at most `capacity` addresses, each once, and return their number. */
uint32_t raft_contacts(const struct raft *raft, struct raft_contact *out, uint32_t capacity);

/* Whether so many other voters have refused the last attempt to connect that no majority can exist
 * without this node. */
bool raft_voters_refuse(const struct raft *raft);

/* A Fetch on a controller listener. */
void raft_handle_fetch(struct shard *shard, struct request *request);
