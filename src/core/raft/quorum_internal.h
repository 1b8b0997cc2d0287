/* quorum_internal.h - what the files quorum*.c share: the machine's state. */
#pragma once

#include "core/raft/quorum_client.h"
#include "core/raft/quorum_voters.h"

#define QUORUM_HOST_BYTES  255u
#define QUORUM_REPORTS_MAX 16U

/* A voter or observer that fetches from this leader. */
struct quorum_replica {
    struct list link; /* In `replicas`, the one that fetched last at the end. */
    int32_t id;
    struct uuid directory;
    int64_t end;        /* Its log end: where it fetched last; -1: unknown. */
    int64_t leader_end; /* This log's end then. */
    int64_t fetched_ms; /* Monotonic. */
    int64_t fetched_wall_ms;
    int64_t caught_up_wall_ms; /* When it had all that there was; -1: not yet. */
    enum disk_condition disk;
};

/* What a node with a sick disk has told this leader. */
struct quorum_report {
    int32_t id;
    enum disk_condition condition;
    int64_t at_ms;
    uint32_t size_bytes; /* 0: unused. */
    uint8_t text[QUORUM_DISK_TEXT_BYTES];
};

/* A voter's response in the current role. */
enum quorum_reply { REPLY_NONE, REPLY_UNREACHABLE, REPLY_GRANTED, REPLY_REJECTED };

struct quorum_channel {
    const struct wire_message *pending; /* The request in flight, or NULL. */
    int64_t due_ms;                     /* Nothing is sent earlier. */
    enum quorum_reply reply;
    bool stale; /* The request is from an earlier role. */
};

/* What a follower knows of its exchange with the leader. Zeroed at every change of role. */
struct quorum_fetcher {
    bool has_fetched;
    bool leader_failed; /* The next Fetch goes to another node. */
    bool discovering;   /* The Fetch in flight did. */
    bool bypass;        /* It, or the last one, bypasses the log. */
    bool voter_updated; /* kraft.version 0: the leader has our UpdateRaftVoter. */
    bool verified;      /* The leader had this node's committed batch at `verified_ms`. */
    int64_t verified_ms;
    struct quorum_batch verifying; /* The Fetch in flight asks for it, unless `end` is 0. */
    int64_t fetched_ms;
    int64_t ahead_ms;                   /* When to tell the voters this node's epoch; 0: never. */
    int64_t membership_ms;              /* When to compare the voter set with this node again. */
    struct quorum_snapshot_id snapshot; /* Being fetched, unless `end` is 0. */
    int64_t snapshot_position;
    int64_t snapshot_bytes;
};

enum quorum_change_state {
    VOTERS_IDLE,
    VOTERS_PROBING,     /* What does the node at an added voter's address support? */
    VOTERS_IDENTIFYING, /* Is that node the voter? */
    VOTERS_APPENDING,
    VOTERS_COMMITTING
};

/* The leader's one change of the voter set at a time. */
struct quorum_change {
    enum quorum_change_state state;
    struct voter_set *voters; /* The set to append; an added voter is its last. */
    int64_t deadline_ms;      /* 0 until the next tick. */
    bool ack_on_append;
    bool awaited; /* A request waits for the result. */
    int16_t error;
    struct view message;
};

/* A voter's UpdateRaftVoter with an address that the leader has not stored. */
struct quorum_new_address {
    struct voter_set *voter; /* One voter; NULL: unused. */
    bool works;
    int64_t requested_ms;
    int64_t due_ms; /* Of the next probe. */
};

enum quorum_probe_target {
    PROBE_NONE,
    PROBE_ADDED_VOTER,
    PROBE_OTHER_VOTER,
    PROBE_OWN_STORED,
    PROBE_OWN_ADVERTISED
};

/* What the request on QUORUM_CHANNEL_PROBE tries. */
struct quorum_probe {
    enum quorum_probe_target target;
    struct quorum_new_address *address; /* For PROBE_OTHER_VOTER. */
};

/* At which address this node reaches itself, if it advertises another than the stored one. */
struct quorum_own_address {
    enum { OWN_UNKNOWN, OWN_STORED_WORKS, OWN_ADVERTISED_WORKS } state;
    enum quorum_probe_target last_probe;
    int64_t due_ms;
};

struct quorum {
    struct mem *mem;
    struct view cluster_id;
    struct quorum_config config;
    struct voter_set *self; /* One voter: this node, as it is now. */
    struct voter_set *servers; /* Those that the settings name. */
    bool is_voter; /* It may become one. */
    bool standalone;
    uint64_t random;
    const char *failure;

    struct list sets; /* Of voter_set, oldest first; never empty. */
    int16_t kraft_version;
    int64_t kraft_version_offset; /* Where it became 1. */

    bool started;
    enum quorum_role role;
    int32_t epoch;
    int32_t leader_id;
    int32_t voted_id;
    struct uuid voted_directory;
    struct quorum_endpoint leader; /* Its host is in `leader_host`, and empty if unknown. */
    uint8_t leader_host[QUORUM_HOST_BYTES];
    int64_t timeout_ms;         /* When the role times out. */
    struct quorum_heard heard;  /* The last useful response of a leader; its epoch is 0 if none. */
    int64_t repeat_pre_vote_ms; /* Until then, other voters may not have noticed a crash yet. */
    bool stopping;
    int64_t hand_over_ms; /* Until when to wait for a successor; INT64_MAX: not waiting. */

    bool dirty;              /* A QUORUM_PERSIST is due. */
    bool persisting;         /* One was taken and is not durable yet. */
    int32_t persisted_epoch; /* At most that of quorum-state. */
    int32_t led_epoch;       /* Of the last QUORUM_LEAD; -1 after QUORUM_DROP. */
    int64_t high_watermark;
    int64_t committed; /* In the local log; never falls. */
    int64_t committed_reported;

    struct quorum_channel channels[QUORUM_CHANNELS];
    int64_t send_ms; /* When the next request is due. */
    struct quorum_fetcher fetcher;
    struct quorum_probe probe;
    struct quorum_own_address own_address;
    uint32_t discovery;       /* The last node asked: one of `servers`, or a voter after them. */
    uint64_t foreign_servers; /* By that index: it has another cluster id. */
    bool cluster_confirmed;   /* Some node has accepted ours. */

    bool update_failed;          /* The log did not take the leader's last response, */
    int64_t update_failed_ms;    /* at this time. */
    int64_t bypass_ms;           /* From when a blocked log is bypassed; INT64_MAX: not blocked. */
    uint32_t elections_deferred; /* For a sick disk, since there last was a leader. */
    bool resigned_for_disk;

    struct quorum_refusal refused;
    int32_t other_quorum_id; /* For quorum_take_other_quorum(). */
    int64_t split_since_ms,
        split_ms;       /* The first and the latest announcement; see quorum_is_split(). */
    uint32_t elections; /* Begun since this node last had a leader. */
    uint8_t routes[QUORUM_VOTERS_MAX]; /* By voter: 0, or 1 + the configured server to ask. */

    /* Of the leader. */
    int64_t epoch_start;
    int64_t elected_ms;
    int64_t resign_damaged_ms; /* From when it may resign over damage again. */
    uint32_t granted;          /* By index in the voter set. */
    struct list replicas;
    uint32_t replica_count;
    struct quorum_change change;
    struct voter_set *reported; /* kraft.version 0: the voters by UpdateRaftVoter, or NULL. */
    struct quorum_new_address new_addresses[QUORUM_VOTERS_MAX];
    struct quorum_report reports[QUORUM_REPORTS_MAX];
};

/* The newest voter set. */
static inline const struct voter_set *quorum_set(const struct quorum *q)
{
    return (const struct voter_set *)(const void *)((const char *)q->sets.previous -
                                                    offsetof(struct voter_set, link));
}

static inline const struct quorum_voter *quorum_self(const struct quorum *q)
{
    return &q->self->voters[0];
}

/* The listener on which nodes contact each other. */
static inline struct view quorum_listener(const struct quorum *q)
{
    return quorum_self(q)->endpoints[0].name;
}

static inline bool quorum_same_address(const struct quorum_endpoint *a,
                                       const struct quorum_endpoint *b)
{
    return a->port == b->port && view_equal(a->host, b->host);
}

static inline uint32_t quorum_count_bits(uint64_t bits)
{
    uint32_t count = 0;
    for (; bits != 0; bits >>= 1)
        count += bits & 1;
    return count;
}

/* A null id is accepted, an empty one is not. */
static inline bool quorum_cluster_matches(const struct quorum *q, struct view cluster_id)
{
    return cluster_id.null || view_equal(cluster_id, q->cluster_id);
}

/* Give a message's `list` one element of the struct `name`, with its defaults, and return it. */
#define QUORUM_ONE(arena, list, name)                                                              \
    ((struct name *)quorum_list_of_one(arena, list, &wire_##name##_shape, sizeof(*(list)->items)))

/* The same for a list of topics; returns the one partition of its one topic. NULL: no memory. */
#define QUORUM_ONE_PARTITION(arena, list, topic, partition)                                        \
    (QUORUM_ONE(arena, list, topic) == NULL                                                        \
         ? NULL                                                                                    \
         : QUORUM_ONE(arena, &(list)->items[0].partitions, partition))

#define QUORUM_HAS_ONE_PARTITION(topics)                                                           \
    ((topics).count == 1 && (topics).items[0].partitions.count == 1)

void *quorum_list_of_one(struct arena *arena,
                         void *list,
                         const struct wire_struct *shape,
                         size_t size_bytes);

/* ---- quorum_election.c ---- */

/* The leader of an epoch according to another node. */
struct quorum_claim {
    int32_t epoch;
    int32_t leader_id; /* Negative: unknown. */
    struct view host;  /* Empty: unknown. */
    uint16_t port;
};

/* False for an epoch so far ahead that it could use up the 31 bits. In the upper half of the range,
 * requests advance by one epoch for each sync of quorum-state, as elections do. */
bool quorum_request_epoch_plausible(const struct quorum *q, int32_t epoch);

/* The same for a response. The limit is much higher, so that a new or returning node can follow a
 * quorum whose epoch a request has raised. */
bool quorum_response_epoch_plausible(const struct quorum *q, int32_t epoch);

/* Change role as the claim requires. False, without a change, if it names a second leader. */
bool quorum_learn(struct quorum *q, const struct quorum_event *event, struct quorum_claim claim);

/* Decide a vote or pre-vote in the current epoch. */
struct vote_request_partition_data;
bool quorum_grant(struct quorum *q,
                  const struct quorum_event *event,
                  const struct vote_request_partition_data *vote);

void quorum_count_votes(struct quorum *q, const struct quorum_event *event);
void quorum_become_candidate(struct quorum *q, const struct quorum_event *event);

/* Only for a node that never votes: return to the epoch of its log, without a leader. */
void quorum_forget_epoch(struct quorum *q, const struct quorum_event *event);

/* ---- quorum_history.c ---- */

/* Must the next Fetch ask for the committed batch instead of new records? */
bool quorum_must_verify(const struct quorum *q, const struct quorum_event *event);

/* Node `leader_id` has sent a BeginQuorumEpoch with this cluster's id. */
void quorum_note_announcement(struct quorum *q, int32_t leader_id, int64_t now_ms);

/* The leader's response to that Fetch, which has no error. */
struct fetch_response;
void quorum_verify(struct quorum *q,
                   const struct quorum_event *event,
                   const struct fetch_response *response);

bool quorum_is_refused(const struct quorum *q, int32_t epoch, int32_t leader_id);

/* Does a node outside the voter set address this voter by another directory id? Then neither may
 * adopt the other's epoch. */
bool quorum_is_from_another_quorum(const struct quorum *q,
                                   int32_t sender_id,
                                   int32_t voter_id,
                                   struct uuid voter_directory);

/* ---- quorum_route.c ---- */

/* Where to send the Vote of a voter's channel, or NULL for its address in the voter set. */
const struct quorum_endpoint *quorum_route(const struct quorum *q, uint32_t channel);

/* Try the next address if that Vote missed its voter. Returns the error that counts for it. */
int16_t quorum_route_result(struct quorum *q, uint32_t channel, int16_t error);

/* This node leads, or has fetched from the leader. */
void quorum_leader_found(struct quorum *q);

/* ---- quorum_address.c ---- */

/* On the quorum's listener, which `voter` must have. */
bool quorum_address_differs(const struct quorum *q,
                            const struct quorum_voter *listed,
                            const struct quorum_voter *voter);

/* Is this node a voter that advertises another address than the voter set has? */
bool quorum_own_address_is_new(const struct quorum *q);

/* Must that address still pass a probe before it is stored? */
bool quorum_own_address_in_doubt(const struct quorum *q);

/* What this node announces as the leader: its advertised address, unless only the stored one is
 * known to work. */
const struct quorum_endpoint *quorum_own_endpoint(const struct quorum *q);

/* A voter asks the leader for a new address. Without memory it is ignored, and asks again. */
void quorum_address_requested(struct quorum *q, int64_t now_ms, const struct quorum_voter *voter);
void quorum_address_forget(struct quorum *q, int32_t id);

/* Forget the addresses that their voters no longer ask for; all of them for INT64_MAX. */
void quorum_addresses_expire(struct quorum *q, int64_t now_ms);

/* A voter whose new address has passed its probe, or NULL. */
const struct quorum_voter *quorum_address_to_store(const struct quorum *q);

struct quorum_probe quorum_address_next_probe(struct quorum *q, int64_t *due_ms);

/* The voter of `q->probe`, with the address that is tried. */
const struct quorum_voter *quorum_probed_voter(const struct quorum *q);

/* The result of `q->probe`. Returns the voter if it advertises the address in vain, else NULL. */
const struct quorum_voter *quorum_address_probed(struct quorum *q, int64_t now_ms, bool reached);

/* ---- quorum_leader.c ---- */

struct quorum_position {
    int64_t end; /* -1: it has only shown that it is alive. */
    enum disk_condition disk;
};

/* A replica has fetched. Without memory, or as an observer beyond the cap, it is not recorded. */
void quorum_replica_seen(struct quorum *q,
                         const struct quorum_event *event,
                         int32_t id,
                         struct uuid directory,
                         struct quorum_position position);

/* A fetch was answered with a snapshot or a diverging epoch. Only a voter's disk is recorded. */
void quorum_replica_redirected(struct quorum *q,
                               int32_t id,
                               struct uuid directory,
                               enum disk_condition disk);

const struct quorum_replica *quorum_replica_of(const struct quorum *q,
                                               const struct quorum_voter *voter);

/* Forget the replicas that have been silent for long; all of them for INT64_MAX. */
void quorum_replicas_expire(struct quorum *q, int64_t now_ms);

void quorum_leader_tick(struct quorum *q, const struct quorum_event *event);

/* ---- quorum_disk.c ---- */

/* The RackId of this node's Fetch, in the event's arena. */
struct view quorum_disk_report(const struct quorum *q, const struct quorum_event *event);

/* Record the RackId of a Fetch, and return the condition that it reports. */
enum disk_condition quorum_disk_reported(struct quorum *q,
                                         const struct quorum_event *event,
                                         int32_t replica_id,
                                         struct view rack);

/* What this node has reported lately, also in a Fetch that bypasses its log. */
enum disk_condition quorum_disk_of(const struct quorum *q,
                                   const struct quorum_event *event,
                                   int32_t id);

bool quorum_disk_should_resign(const struct quorum *q, const struct quorum_event *event);

/* At an election timeout: does this voter leave the election to others? Counts the timeout. */
bool quorum_disk_defers_election(struct quorum *q, const struct quorum_event *event);

/* How a Fetch would be sent now. It also keeps the time for which the log has been blocked. */
enum quorum_fetch_mode { FETCH_NOT_YET, FETCH_TO_LOG, FETCH_BYPASS };
enum quorum_fetch_mode quorum_fetch_mode(struct quorum *q, const struct quorum_event *event);

/* ---- quorum_change.c ---- */

void quorum_change_tick(struct quorum *q, const struct quorum_event *event);

/* `response` is NULL if the new voter could not be reached. */
struct api_versions_response;
void quorum_change_probed(struct quorum *q, const struct api_versions_response *response);
void quorum_change_identified(struct quorum *q, bool reached);

/* ---- quorum_answer.c ---- */

/* The leader's endpoint on a listener, or NULL. */
const struct quorum_endpoint *quorum_leader_endpoint(const struct quorum *q, struct view listener);

/* The error for a request that only the leader of `epoch` may handle. */
int16_t quorum_check_leader(const struct quorum *q, int32_t epoch);

/* The epoch and leader for a response that is sent at once: nothing that a crash could undo. */
struct quorum_claim quorum_announced(const struct quorum *q);
