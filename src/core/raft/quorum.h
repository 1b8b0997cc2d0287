/* quorum.h - who leads the metadata log, and how far it is committed: KRaft's state machine.
 *
 *                  timeout              pre-votes             votes
 *      UNATTACHED ---------> PROSPECTIVE ---------> CANDIDATE ------> LEADER
 *          ^                  ^   |    ^   timeout      |               | shutdown, removal,
 *          |    fetch timeout |   v    +----------------+               v check-quorum
 *          |                 FOLLOWER                                RESIGNED
 *          +------------------------------------------------------------+ timeout, epoch + 1
 *
 * A higher epoch leads from any state to UNATTACHED or FOLLOWER, the only states of an observer. A
 * sole voter becomes the leader without waiting. Inbound requests are in quorum_answer.h, outbound
 * ones in quorum_client.h.
 *
 * A leader with a sick disk resigns when a majority of the voters have better ones, and a sick
 * voter lets the others stand first. A node whose log is blocked *bypasses* it: it fetches without
 * a replica id, which acknowledges nothing, and only applies what is committed.
 *
 * The machine does no I/O. After any event the owner calls quorum_tick(), carries out every
 * quorum_effect(), and sends every quorum_next_request().
 *
 * Pure. Memory: the struct mem of quorum_new(). Thread: the node's control part. */
#pragma once

#include "base/mem.h"
#include "core/disk/disk_health.h"
#include "core/step.h"

#define QUORUM_VOTERS_MAX      32u /* Also of bootstrap servers. */
#define QUORUM_DISK_TEXT_BYTES 240U

struct quorum;

enum quorum_role {
    QUORUM_UNATTACHED,
    QUORUM_PROSPECTIVE,
    QUORUM_CANDIDATE,
    QUORUM_LEADER,
    QUORUM_FOLLOWER,
    QUORUM_RESIGNED
};

struct quorum_endpoint {
    struct view name; /* Of the listener. */
    struct view host;
    uint16_t port;
};

struct quorum_voter {
    int32_t id;
    struct uuid directory; /* Zero: unknown (kraft.version 0). */
    const struct quorum_endpoint *endpoints;
    uint32_t endpoint_count;
    int16_t kraft_min; /* Levels of kraft.version that it can run. */
    int16_t kraft_max;
};

/* Parse "id@host:port,..." or "host:port,..." (the ids are then -1) into the arena; views borrow
 * from the arguments. Returns NULL if the list is invalid or too long, or without memory. */
MUST_USE struct quorum_voter *quorum_voters_parse(struct view text,
                                                  struct view listener,
                                                  struct arena *arena,
                                                  uint32_t *count);

/* The voter's endpoint on this listener, or NULL. `voter` may be NULL. */
const struct quorum_endpoint *quorum_voter_endpoint(const struct quorum_voter *voter,
                                                    struct view listener);

/* The content of the file quorum-state. */
struct quorum_stored {
    int32_t leader_id; /* -1: unknown. */
    int32_t leader_epoch;
    int32_t voted_id;            /* -1: none. */
    struct uuid voted_directory; /* Zero: unknown. */
};

/* Read the file's text, of data version 0 or 1. False: it is not one. */
MUST_USE bool quorum_stored_read(struct view text, struct quorum_stored *out);

/* Does the file list a static voter other than node `id`? */
bool quorum_stored_has_other_voter(struct view text, int32_t id);

/* Does the file show that node `id` was not the only voter? If it lists static voters, they decide,
 * because its leader may be any id that a request has named. Otherwise another leader shows it. */
bool quorum_stored_shows_others(struct view text, int32_t id);

/* Its text as Kafka writes it, in the arena: data version 0 with the voters' ids (kraft.version 0),
 * else 1. Null: no memory. */
MUST_USE struct view quorum_stored_write(const struct quorum *quorum,
                                         const struct quorum_stored *stored,
                                         struct arena *arena);

/* Identifies a batch. The timestamp tells it from one of another history. */
struct quorum_batch {
    int64_t offset;
    int64_t end; /* 0: there is none. */
    int32_t epoch;
    /* Only a snapshot's header describes it: `offset` is its last one, and `timestamp_ms` is an
     * upper bound, because earlier releases stored the time of the snapshot there. */
    bool from_snapshot;
    int64_t timestamp_ms;
};

/* The metadata log as it stands at this call. Snapshots never count the bootstrap one, (0,0). */
struct quorum_log {
    int64_t start;
    int64_t end;        /* Assigned. */
    int64_t durable;    /* The leader counts itself with this. */
    int32_t last_epoch; /* Of the last record; of the snapshot if the log begins at one; else 0. */
    bool busy; /* It is being truncated or replaced; the fields describe it as it was before. */
    int64_t snapshot_end; /* The newest snapshot's id; -1: there is none. */
    int32_t snapshot_epoch;
    int64_t first_snapshot_end; /* The oldest one's. */
    int32_t first_snapshot_epoch;
    struct quorum_batch committed_batch; /* The latest known one; every leader must have it. */
    /* Largest known epoch <= `epoch`, and the offset where it ends; epoch -1: none. */
    void (*epoch_end)(void *context, int32_t epoch, int32_t *found, int64_t *end);
    void *context;
    enum disk_condition disk; /* Of its directory. */
    struct view
        disk_text;       /* Unless healthy: one line for operators, up to QUORUM_DISK_TEXT_BYTES. */
    bool may_bypass;     /* The owner handles updates with `bypass`, */
    int64_t applied_end; /* and has applied the committed records below this offset, */
    int32_t applied_epoch; /* the last of which has this epoch. */
};

/* What every call is told. */
struct quorum_event {
    const struct quorum_log *log;
    int64_t now_ms;
    int64_t wall_ms;
    int16_t version;      /* Of the request, if there is one. */
    struct view listener; /* On which it came: says which endpoints the answer names. */
    struct arena *arena;  /* For the answer. */
    bool repeated;        /* A Fetch that has waited: it is no new sign of life. */
};

/* The controller.quorum.* settings of the same names. */
struct quorum_config {
    int64_t election_timeout_ms;
    int64_t election_backoff_max_ms;
    int64_t fetch_timeout_ms;
    int64_t request_timeout_ms;
    int64_t retry_backoff_ms;
    int32_t fetch_max_bytes;
    int32_t fetch_snapshot_max_bytes;
    bool auto_join;
};

struct quorum_options {
    /* Its first endpoint names the listener on which other nodes are contacted. */
    struct quorum_voter self;
    struct view cluster_id;
    bool is_voter;   /* The node has the controller role. */
    bool standalone; /* It would format itself again after a disk loss, so it adds no voter. */
    const struct quorum_voter *voters; /* In force until quorum_control() brings a voter set. */
    uint32_t voter_count;
    const struct quorum_voter *bootstrap_servers;
    uint32_t bootstrap_server_count;
    int16_t kraft_version; /* Likewise until quorum_control(). */
    struct quorum_config config;
    uint64_t seed; /* Of the election timeouts. */
};

/* The machine as it comes up: `stored` is NULL without a quorum-state file. What the options point
 * to is copied. NULL: no memory. Pass the control records of the snapshot and the log
 * to quorum_control() before the first quorum_tick(). */
MUST_USE struct quorum *quorum_new(struct mem *mem,
                                   const struct quorum_options *options,
                                   const struct quorum_stored *stored,
                                   const struct quorum_log *log);

/* Before the first tick: make this node the only voter. False without memory. */
MUST_USE bool quorum_assume_sole_voter(struct quorum *quorum);

/* Returns NULL. */
struct quorum *quorum_free(struct quorum *quorum);

enum quorum_effect_kind {
    QUORUM_NOTHING,
    QUORUM_PERSIST, /* Write quorum-state durably, then call quorum_persisted(). */
    QUORUM_LEAD,    /* This node leads `epoch`: log_epoch_begin(), append quorum_begin_records() as
                       one control batch, make it durable, then quorum_durable(). */
    QUORUM_DROP, /* This node does not lead any more: answer what waits with NOT_CONTROLLER (on the
                    raft listener NOT_LEADER_OR_FOLLOWER), undo what is not committed. */
    QUORUM_COMMIT, /* The high watermark rose: apply, answer, complete waiting fetches. */
};

struct quorum_effect {
    enum quorum_effect_kind kind;
    int32_t epoch;               /* QUORUM_LEAD, QUORUM_DROP */
    int64_t high_watermark;      /* QUORUM_COMMIT */
    struct quorum_stored stored; /* QUORUM_PERSIST */
};

/* Take the next effect. False: there is none (now). */
bool quorum_effect(struct quorum *quorum, struct quorum_effect *out);

/* The last QUORUM_PERSIST is durable. */
void quorum_persisted(struct quorum *quorum);

/* Is quorum-state up to date? Responses to Vote, BeginQuorumEpoch and EndQuorumEpoch wait for it.
 */
bool quorum_is_persisted(const struct quorum *quorum);

/* Run the timers. Call after every event and at quorum_deadline(). */
void quorum_tick(struct quorum *quorum, const struct quorum_event *event);

/* When the next tick is due; INT64_MAX: no timer runs. */
int64_t quorum_deadline(const struct quorum *quorum);

/* The log's durable end has moved: the high watermark may. */
void quorum_durable(struct quorum *quorum, const struct quorum_event *event);

/* Give up leadership (shutting down, or the controller met a fault). */
void quorum_resign(struct quorum *quorum, const struct quorum_event *event);

/* Stand in no more elections. A leader with other voters resigns; quorum_handed_over() is then
 * false until a successor is known, cannot be elected, or has not appeared in time. */
void quorum_hand_over(struct quorum *quorum, const struct quorum_event *event);
bool quorum_handed_over(const struct quorum *quorum);

/* The control records that open the epoch of QUORUM_LEAD, added to the step as key and value:
 * LEADER_CHANGE, and KRAFT_VERSION with KRAFT_VOTERS where the log lacks the voter set or the
 * leader's own entry is out of date. STEP_DONE or STEP_E_MEMORY. */
MUST_USE enum step_result quorum_begin_records(const struct quorum *quorum, struct step *step);

/* Is a change of the voters waiting to be appended? Then append quorum_change_records() as one
 * control batch and pass them to quorum_control(). The change times out if that keeps failing. */
bool quorum_change_due(const struct quorum *quorum);
MUST_USE enum step_result quorum_change_records(const struct quorum *quorum, struct step *step);

/* The control records at the head of a snapshot (SNAPSHOT_HEADER with this timestamp, and at
 * kraft.version 1 the voter set below the snapshot's `end` offset), and the one at its end. Also of
 * the bootstrap checkpoint. */
MUST_USE enum step_result quorum_snapshot_head(const struct quorum *quorum,
                                               struct step *step,
                                               int64_t end,
                                               int64_t last_contained_ms);
MUST_USE enum step_result quorum_snapshot_foot(struct step *step);

/* The same head for formatting a directory, where no quorum runs yet. NULL `voters` selects
 * kraft.version 0; a count of 0 omits the voter set. */
MUST_USE enum step_result quorum_format_head(struct step *step,
                                             int64_t wall_ms,
                                             const struct quorum_voter *voters,
                                             uint32_t voter_count);

/* A control record that was appended or loaded, or that stands in a snapshot that was loaded
 * (`offset` -1 for the bootstrap checkpoint, else the snapshot's last offset): voter sets and
 * kraft.version act from the append on. `key` and `value` are the record's bytes. False: no memory,
 * or see quorum_failure(). Types that are not known are skipped. */
MUST_USE bool quorum_control(struct quorum *quorum,
                             struct view key,
                             struct view value,
                             int64_t offset);

/* The log was cut at `offset`: voter sets and versions from there on are forgotten. */
void quorum_truncated(struct quorum *quorum, int64_t offset);

/* Is this node the only member of the current voter set? */
bool quorum_sole_voter(const struct quorum *q);

/* Is this node, with its directory id, in the current voter set? */
bool quorum_is_voter(const struct quorum *q);

/* Does this node lead, or has its leader responded within the fetch timeout? */
bool quorum_has_leader(const struct quorum *quorum, int64_t now_ms);

/* Where the leader is contacted; the host is empty if unknown. Valid until the next event. */
struct quorum_endpoint quorum_leader_address(const struct quorum *quorum);

/* The last leader that lacked records which this node has committed. It is tried again, and the
 * refusal ends when this node leads or has appended from a leader. */
struct quorum_refusal {
    int32_t leader_id; /* -1: there is none. */
    int32_t epoch;
    int64_t retry_ms; /* Until then a broker ignores it. */
};
struct quorum_refusal quorum_refusal(const struct quorum *quorum);

/* As a follower: refuse the leader, because its snapshot is not of this node's history. */
void quorum_refuse_leader(struct quorum *quorum, const struct quorum_event *event);

/* The leader of this epoch even if it is refused, unlike quorum_leader(). -1: unknown. */
int32_t quorum_followed(const struct quorum *quorum);

#define QUORUM_SPLIT_TEXT                                                                          \
    "the only voter is also a voter of another quorum with this cluster id; see `dohle help quorum-diverged`"

/* Whether this node is the only voter, and the leader of another quorum keeps announcing itself. */
bool quorum_is_split(const struct quorum *quorum, int64_t now_ms);

/* Once after its request: that leader, or one outside the voter set that knows this voter by
 * another directory id. -1: none. */
int32_t quorum_take_other_quorum(struct quorum *quorum);

/* An advertised address at which the leader has not reached its voter, and that it does not store.
 * The views are valid until the next event. */
struct quorum_unreached {
    int32_t id;
    struct quorum_endpoint address;
};

/* Returns their count, which is 0 unless this node is the leader. */
uint32_t quorum_unreached_voters(const struct quorum *quorum,
                                 struct quorum_unreached out[static QUORUM_VOTERS_MAX + 1]);

/* A literal that says why this node must stop, or NULL. */
const char *quorum_failure(const struct quorum *quorum);

/* The `disk_text` of this node if it is sick, and of each that has lately reported to it as the
 * leader, separated by newlines. In the event's arena; empty without memory. */
struct view quorum_disk_reports(const struct quorum *q, const struct quorum_event *event);

/* Did this node resign from its last leadership because of its disk? */
bool quorum_resigned_for_disk(const struct quorum *quorum);

/* What the leader knows of a voter: -1 in both if it has not fetched in this epoch. */
struct quorum_progress {
    int64_t end;
    int64_t fetched_ms; /* Monotonic. */
};
struct quorum_progress quorum_voter_progress(const struct quorum *quorum,
                                             const struct quorum_voter *voter);

enum quorum_role quorum_role(const struct quorum *quorum);
bool quorum_leads(const struct quorum *quorum);
int32_t quorum_epoch(const struct quorum *quorum);
int32_t quorum_leader(const struct quorum *quorum);         /* -1: unknown. */
int64_t quorum_epoch_start(const struct quorum *quorum);    /* Of the leader: its first offset. */
int32_t quorum_voted_id(const struct quorum *quorum);       /* In this epoch; -1: none. */
int64_t quorum_high_watermark(const struct quorum *quorum); /* The leader's; -1: unknown. */
int16_t quorum_kraft_version(const struct quorum *quorum);
const struct quorum_voter *quorum_voters(const struct quorum *quorum, uint32_t *count);

/* The metadata partition's topic: its name and its id (0,1). */
#define QUORUM_TOPIC "__cluster_metadata"
extern const struct uuid quorum_topic_id;
