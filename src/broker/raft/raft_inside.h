/* raft_inside.h - the state of the metadata log, private to this folder.
 *
 * Invariant, once the snapshot is loaded: node->image_offset <= committed <= log end offset. */
#pragma once

#include "broker/raft/follow.h"
#include "broker/raft/metadata_log.h"
#include "broker/raft/raft.h"

#define METADATA_BATCH_BYTES_MAX (8u * 1024u * 1024u)
#define RAFT_BOOTSTRAP_RECORDS   64u

enum raft_state {
    RAFT_OPENING,   /* The log is being recovered. */
    RAFT_SCANNING,  /* Its control records are read, to learn the voters. */
    RAFT_REPLAYING, /* What is known to be committed is published. */
    RAFT_JOINED,    /* The quorum's timers run. */
};

/* Whole batches that are in the log and not published yet. */
struct raft_batches {
    struct list link;
    struct buf *buf;
    int64_t offset;
    int64_t offset_end;
    bool listener_applied;
    struct list letters; /* To the other shards: subscribers_prepare(). */
};

struct raft {
    struct node *node;
    struct raft_listener *listener;
    enum raft_state state;
    const char *failed;
    char dir[METADATA_PATH_BYTES];
    struct quorum *quorum;
    bool election_reported; /* The listener knows that this node leads the current epoch. */
    struct arena arena;     /* Of one effect of the quorum. */

    struct log *log;
    struct log_watch watch;
    struct sink sink;
    int64_t scan_offset;
    int64_t committed;
    struct list unpublished;    /* In offset order; what is missing here is read from the log. */
    struct follow_again behind; /* Publishing waits for memory. */

    struct arena bootstrap_arena;
    struct step_record bootstrap[RAFT_BOOTSTRAP_RECORDS];
    uint32_t bootstrap_count;

    struct list fetches; /* Fetch requests that wait. */
    bool fetches_due;
    uint32_t reads; /* Jobs that read a snapshot. */

    struct raft_snapshot *snapshot;    /* Being written, or NULL. */
    struct metadata_checkpoint oldest; /* The snapshots on disk; `end` is 0 without one. */
    struct metadata_checkpoint newest;
    int64_t snapshot_ms;     /* When the last one began, or the node started. */
    uint64_t snapshot_bytes; /* Appended since then. */
    struct setting_number snapshot_bytes_max;
    struct setting_number snapshot_interval_ms;
};

/* This node's voter entry. `endpoints` has room for NODE_LISTENERS_MAX. Without a controller
 * listener the record still needs an endpoint, and gets localhost:9093. */
void raft_self_voter(const struct node *node,
                     struct uuid directory,
                     struct quorum_endpoint *endpoints,
                     struct quorum_voter *out);

/* One step of RAFT_OPENING or RAFT_SCANNING. True if the next can follow without an event. */
bool raft_load(struct raft *raft);

/* Allocate everything that publishing `size_bytes` needs, or return NULL. */
struct raft_batches *raft_batches_new(struct raft *raft, uint32_t size_bytes);
void raft_batches_free(struct raft *raft, struct raft_batches *batches);

/* Read the next batches in [offset, offset_end), for the caller to free. LOG_OK, LOG_LATER or a
 * failure. The read blocks, which only batches that were on disk at startup need. */
MUST_USE int raft_batches_read(struct raft *raft,
                               int64_t offset,
                               int64_t offset_end,
                               struct raft_batches **out);

/* Publish a bounded amount of what is committed. Returns the next deadline in monotonic ms. */
int64_t raft_publish(struct raft *raft);

/* Try to complete the waiting fetches; with `last`, complete them all. */
void raft_fetches_turn(struct raft *raft, bool last);

/* Delete the log below the oldest snapshot, if there is a newer one. */
void raft_trim(struct raft *raft);

/* Begin a snapshot if one is due, or continue it. Returns the next deadline in monotonic ms. */
int64_t raft_snapshot_turn(struct raft *raft);

/* Abandon an incomplete snapshot; a job removes its file. */
void raft_snapshot_give_up(struct raft *raft);
