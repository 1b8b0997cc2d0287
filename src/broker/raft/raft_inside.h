/* raft_inside.h - the state of the metadata log, private to this folder.
 *
 * Invariant, once the snapshot is loaded: committed <= log end offset. node->image_offset exceeds
 * `committed` only after the log was bypassed (raft_bypass.c), until the log has caught up. */
#pragma once

#include "broker/peer_watch.h"
#include "broker/raft/acknowledged_file.h"
#include "broker/raft/follow.h"
#include "broker/raft/metadata_log.h"
#include "broker/raft/raft.h"
#include "core/raft/quorum_client.h"
#include "log/directory/preallocation.h"

#define METADATA_BATCH_BYTES_MAX (8u * 1024u * 1024u)
#define RAFT_BOOTSTRAP_RECORDS   64u
#define RAFT_RETRY_MS            20 /* After a temporary failure of the disk or of an allocation. */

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
    uint32_t size_bytes; /* As counted in `unpublished_bytes`. */
    int64_t offset;
    int64_t offset_end;
    bool snapshot; /* `buf` is the leader's snapshot at `offset_end`; it replaces the image. */
    bool listener_applied;
    int64_t appended_ms;
    int32_t last_epoch;  /* Of a snapshot. */
    struct list letters; /* To the other shards: subscribers_prepare(). */
};

enum raft_rewrite_state {
    REWRITE_NONE,
    REWRITE_DIVERGED,   /* A truncation waits for raft_acknowledge_lower(). */
    REWRITE_DOWNLOADED, /* The leader's snapshot waits for that, and for a local one to end. */
    REWRITE_RUNNING,    /* A job stores the snapshot, or a task changes the log. */
    REWRITE_STORED,     /* The log is to begin again at the newest snapshot. */
    REWRITE_REOPENING,
};

/* A follower truncates its log or replaces it. Meanwhile nothing else may use the log. */
struct raft_rewrite {
    enum raft_rewrite_state state;
    struct quorum_log before;
    struct log_task task;
    int64_t truncate_offset;
    bool restarts;
    int64_t retry_ms;
    struct io_op op;
    struct raft_batches *snapshot; /* From its first downloaded byte until it is installed. */
    struct metadata_checkpoint id;
};

/* The write of quorum-state. */
struct raft_persist {
    struct io_op op;
    struct quorum_stored stored;
    struct buf *text; /* While the job runs. */
    int64_t due_ms;   /* When to start it; INT64_MAX: nothing waits. */
    bool spare;       /* Allocate the next file ahead. */
};

/* Committed metadata that is published without being in the log. */
struct raft_bypass {
    struct raft_batches *next;     /* To be published before anything else, or NULL. */
    struct raft_batches *download; /* A snapshot that is not complete yet, or NULL. */
    bool active;                   /* Logged as begun, and not yet as ended. */
};

/* The condition of the metadata directory. */
struct raft_disk {
    enum disk_condition condition;
    char text[QUORUM_DISK_TEXT_BYTES]; /* Names the node, the directory and the condition. */
};

/* See raft_history.c. */
struct raft_history {
    struct quorum_batch committed;   /* The latest that is known. */
    struct quorum_batch stored;      /* In the file; the job's while `writing`. */
    struct quorum_batch epoch_start; /* Of the scan at startup. */
    int64_t synced_end;              /* See metadata_loss.h; the job's while `writing`. */
    int32_t scanned_epoch;
    struct io_op op;
    bool writing;
    const char *file;        /* The one that the job wrote last. */
    int64_t write_ms;        /* Not written again before this. */
    int64_t error_ms;        /* No error is logged before this. */
    int64_t broker_epoch;    /* In its file, or -1; the job's while `writing`. */
    int64_t broker_epoch_ms; /* That file is not written before this. */
};

enum raft_acknowledge_state { ACKNOWLEDGE_IDLE, ACKNOWLEDGE_RAISING, ACKNOWLEDGE_LOWERING };

/* See raft_acknowledge.c. stored_end <= end <= highest_end. Nothing changes while a job runs. */
struct raft_acknowledge {
    enum raft_acknowledge_state state;
    int64_t stored_end;  /* The file durably has this offset; 0: it may not exist. */
    int64_t end;         /* The quorum may count the records below. */
    int64_t highest_end; /* No crash can leave a higher offset in the file. */
    int64_t retry_ms;    /* After a failed write. */
    struct acknowledged next;
    struct io_op op;
};

/* See raft_leader_watch.c. */
struct raft_leader_watch {
    struct peer_watch peer;
    int32_t epoch;    /* Of the watched leader; 0: none is watched. */
    int64_t react_ms; /* No reaction to its loss before then. */
};

struct raft {
    struct node *node;
    struct raft_listener *listener;
    enum raft_state state;
    const char *failed;
    const char *log_dir; /* metadata.log.dir, which contains `dir`. */
    char dir[METADATA_PATH_BYTES];
    struct quorum *quorum;
    struct quorum_config config;
    bool election_reported; /* The listener knows that this node leads the current epoch. */
    struct arena arena;     /* Of one effect of the quorum. */

    bool epoch_records_due; /* The leader has not appended its first batch yet. */
    struct raft_persist persist;
    struct raft_rewrite rewrite;
    struct raft_history history;
    struct raft_acknowledge acknowledge;
    struct raft_bypass bypass;
    struct raft_disk disk;
    struct raft_leader_watch leader_watch;
    struct list peers;     /* Outbound connections, the one used last at the end. */
    struct list responses; /* Held until quorum-state is durable. */
    uint32_t response_count;
    int64_t catch_up_offset; /* The first high watermark of a leader; -1: none yet. */
    int32_t logged_epoch;
    int32_t logged_leader;
    uint64_t leader_changes;
    struct raft_metrics metrics;
    int64_t warn_ms;       /* No warning before this. */
    int64_t write_warn_ms; /* The same for raft_report_write(). */
    bool stored_as_leader; /* What quorum-state said at startup. */
    bool stored_with_others;
    bool stored_invalid;
    int32_t stored_epoch_max; /* INT32_MAX unless this version has written the file. */

    struct log *log;
    struct log_watch watch;
    struct sink sink;
    int64_t scan_offset;
    int64_t committed;
    int32_t published_epoch; /* Of the record before node->image_offset. */
    struct log_preallocation preallocation;
    bool roll_due;              /* The next append begins a segment. */
    struct list unpublished;    /* In offset order; what is missing here is read from the log. */
    uint64_t unpublished_bytes; /* Of all struct raft_batches. */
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

/* Is this log result or -errno worth a retry? */
bool raft_error_is_temporary(int result);

/* The rate limit of warnings that repeat. */
bool raft_may_warn(struct raft *raft);

/* Log a rate-limited warning that `action` failed and is retried, or fail if `result` is final. */
void raft_retry_or_fail(struct raft *raft, const char *action, int result);

/* If `result` is -errno, log a rate-limited warning about this file in the log's directory. */
void raft_report_write(struct raft *raft, const char *file, int result);

/* The offset up to which the quorum may count this node's log as durable. */
int64_t raft_acknowledged_end(const struct raft *raft);

/* Raise it after the log's sync. Not during a rewrite. Returns the next deadline in monotonic ms.
 */
int64_t raft_acknowledge_turn(struct raft *raft);

/* May a rewrite discard the records from `end` on? If not, ask again at the next wakeup, or at
 * rewrite.retry_ms. */
MUST_USE bool raft_acknowledge_lower(struct raft *raft, int64_t end);

/* Pass the control records of whole batches to the quorum, at `offset` if it is not negative and
 * else at their own. 0 or -errno. */
MUST_USE int raft_read_control(struct raft *raft, struct view batches, int64_t offset);

/* Append a copy of whole batches, and queue it for publishing. `in` needs no buffer. With
 * `control`, their control records take effect. On failure nothing has changed. */
MUST_USE int raft_batches_append(struct raft *raft,
                                 struct view bytes,
                                 struct log_append in,
                                 bool control);

/* Run the quorum's timers and effects. Returns the next deadline in monotonic ms. */
int64_t raft_run_quorum(struct raft *raft);

/* Send the requests that are due. / Close all outbound connections. */
void raft_peers_send(struct raft *raft);
void raft_peers_close(struct raft *raft);

/* Whether the last request to this address got a response, later than `since_ms`. */
bool raft_peers_heard(const struct raft *raft,
                      const struct quorum_endpoint *from,
                      int64_t since_ms);

/* Fail the Fetch that waits for this address, if there is one. */
void raft_peers_abandon_fetch(struct raft *raft, const struct quorum_endpoint *from);

/* Probe the leader, and tell the quorum if it is lost. Returns the next deadline in monotonic ms.
 */
int64_t raft_leader_watch_turn(struct raft *raft);

/* Of open and closed connections. */
struct raft_traffic raft_peers_traffic(const struct raft *raft);

/* Carry out what a response of the leader requires. */
void raft_follow(struct raft *raft, const struct quorum_update *update);

/* Add a QUORUM_UPDATE_SNAPSHOT to `*snapshot`, which the caller owns; its first bytes replace it.
 * 1: it is complete and intact; 0: more must follow; or -errno. */
MUST_USE int raft_download(struct raft *raft,
                           const struct quorum_update *update,
                           struct raft_batches **snapshot);

/* Queue an update with `bypass` for raft_publish(). */
void raft_bypass(struct raft *raft, const struct quorum_update *update);

/* Log the end of a bypass. */
void raft_bypass_turn(struct raft *raft);

/* Update `disk`. */
void raft_disk_turn(struct raft *raft);

/* Begin to discard the log, so that it continues the newest snapshot. */
void raft_restart_log(struct raft *raft);

/* Continue a rewrite. Returns the next deadline in monotonic ms. */
int64_t raft_rewrite_turn(struct raft *raft);

/* Send the held responses, or close their connections if the log has stopped. */
void raft_release_responses(struct raft *raft);

/* One step of RAFT_OPENING or RAFT_SCANNING. True if the next can follow without an event. */
bool raft_load(struct raft *raft);

/* Find the latest committed batch: call the first at startup, the second with the log's batches
 * after the snapshot, in order, and the third with batches that are published. */
void raft_history_load(struct raft *raft, bool log_reaches_snapshot);
void raft_history_scan(struct raft *raft, struct view batches);
void raft_history_published(struct raft *raft, struct view batches);

/* The same from snapshot `id`: from one of its control records, or from the whole file. */
void raft_history_snapshot_control(struct raft *raft,
                                   struct metadata_checkpoint id,
                                   const struct batch_header *batch,
                                   struct view key,
                                   struct view value);
void raft_history_snapshot(struct raft *raft, struct metadata_checkpoint id, struct view bytes);

/* Set process.disk_broker_epoch and remove its file, before any fetch. Blocks. 0 or -errno. */
MUST_USE int raft_history_take_broker_epoch(struct raft *raft);

/* Store that batch's identity and the broker epoch, and log a refused leader. Returns the next
 * deadline. */
int64_t raft_history_turn(struct raft *raft);

/* May the leader's snapshot replace this node's metadata? It must share a topic id or a broker's
 * directory id with it, or the leader is refused. 1: yes; 0: no, or not yet; or -errno. */
MUST_USE int raft_history_check_snapshot(struct raft *raft, struct view snapshot);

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
