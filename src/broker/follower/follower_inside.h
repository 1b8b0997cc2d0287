/* follower_inside.h - a followed partition (follower.c) and the fetcher of its leader (fetcher.c).
 *
 *   LOADING -> SYNCING <-> READY --diverging epoch--------------------> LOADING (truncates)
 *                            |----out of range--> FIND_START -> FIND_END --^
 *                            |----moved to tiered storage--> FIND_REMOTE -> REBUILDING -> LOADING
 *                            `----error, throttle--> DELAYED -> SYNCING
 *
 * The fetch offset tells the leader what this replica has stored, so SYNCING partitions leave the
 * session, unless the request fetches ahead (gen/tags/fetch_ahead.h). A follower lives for
 * one leader epoch.
 *
 * A replica that starts to follow outside the ISR and ELR first verifies its log: it fetches from
 * its high watermark and compares the batches (verify.h) instead of appending them. It never
 * truncates below an offset that it has fetched at, with which the leader may add it to the ISR. */
#pragma once

#include "broker/broker.h"
#include "broker/follower/followers.h"
#include "broker/follower/remote_copies.h"
#include "broker/peer_limits.h"
#include "gen/fetch_response.h"
#include "io/device.h"
#include "log/directory/pace.h"
#include "net/client/client.h"

#define FOLLOWER_VERIFIED INT64_MAX

/* Replicas outside the ISR have their own fetchers, so that no acknowledgement waits for a copy.
 * With a leader at PEER_LIMIT_LOW, all replicas use FETCHER_IN_SYNC. */
enum fetcher_kind { FETCHER_IN_SYNC, FETCHER_CATCH_UP };

enum follower_state {
    FOLLOWER_LOADING, /* The log is being opened or truncated, or has failed. */
    FOLLOWER_SYNCING, /* Appended records are not stored yet. */
    FOLLOWER_READY,
    FOLLOWER_DELAYED,     /* Until `retry_ms`. */
    FOLLOWER_FIND_START,  /* Needs the leader's log start offset. */
    FOLLOWER_FIND_END,    /* Needs the leader's log end offset. */
    FOLLOWER_FIND_REMOTE, /* Needs an offset in the leader's remote segments, and its epoch. */
    FOLLOWER_REBUILDING,  /* Waits for that segment's producer state, until `retry_ms`. */
};

/* What `verified_end` says about the records above the high watermark. */
enum follower_tail {
    TAIL_UNKNOWN, /* It is not set yet. */
    TAIL_ASSUMED, /* It includes them only because the replica was in the ISR or ELR. */
    TAIL_KNOWN,
};

struct follower {
    struct replica_wait wait;
    struct fetcher *fetcher;
    struct list member;            /* In fetcher.members. */
    struct list changed;           /* In fetcher.changed. */
    struct list queue;             /* In the fetcher's list for its state, if there is one. */
    struct truncation *truncation; /* In progress, or NULL. */
    enum follower_state state;
    int32_t leader_epoch;
    enum follower_tail tail : 8;
    bool in_session;
    bool listing;         /* It is in fetcher.listing. */
    bool warned;          /* About the current run of failures. */
    bool checks_start;    /* It starts with FIND_START, because of log_may_lack_head(). */
    bool copied;          /* Its copy from the start has reached the high watermark and kept up. */
    int64_t verified_end; /* The log matches the leader's below this; FOLLOWER_VERIFIED: all. */
    int64_t fetch_offset; /* From which the last request reads. */
    int64_t min_offset;   /* The leader's log start offset, if that is inside the first batch. */
    /* From the last OFFSET_OUT_OF_RANGE; -1 unless the leader may lack its oldest segments. */
    int64_t leader_known_start;
    int64_t high_watermark, log_start; /* The leader's, as of the last response that matched. */
    struct {
        int64_t log_start; /* The leader's. */
        int64_t offset;    /* The log restarts at the end of the segment with this offset */
        int32_t epoch;     /* and leader epoch. */
        uint32_t attempts; /* Since the last response that matched. */
        uint32_t waited;   /* The last attempt whose divergence has been waited out. */
        bool
            inconclusive; /* This attempt has shown no fault of its choice, so the next keeps it. */
        bool last_tiered; /* Ask for the highest remote offset, not for the local log start. */
        struct remote_copies copies;
    } rebuild;
    int64_t lag;
    int64_t retry_ms, backoff_ms;
    int64_t failing_since_ms;
    const char *problem; /* Constant text; NULL after a success. */
};

/* Whether the leader may hold the request in flight for long. */
enum fetcher_poll {
    FETCHER_POLL_NONE,      /* It will not, or the fetcher waits for the response anyway. */
    FETCHER_POLL_LONG,      /* It may. The spare connection has no call. */
    FETCHER_POLL_SWITCHING, /* The spare connection takes over when its ApiVersions succeeds. */
};

struct fetcher {
    struct list link;
    struct node *node;
    struct followers *all;
    int32_t leader;
    enum peer_limit limit; /* The leader's, as of when the members were assigned. */
    enum fetcher_kind kind;
    uint32_t slot; /* Among the fetchers of this leader and kind on this shard. */
    uint32_t member_count;
    struct net_client *client;
    struct net_client *spare;           /* NULL until the first long poll is interrupted. */
    struct net_call *call, *spare_call; /* Of these two clients; they point into `calls`. */
    struct net_call calls[2];
    enum fetcher_poll poll;
    struct list members; /* Least recently served first. */
    struct list changed; /* To be updated in, or removed from, the session. */
    struct list syncing; /* SYNCING and in the session: the next fetch waits for these. */
    struct list delayed;
    struct list out_of_range; /* FIND_START, FIND_END and FIND_REMOTE. */
    struct list listing;      /* Those of them in the ListOffsets in flight. */
    uint32_t ready_count;
    int32_t session_id, session_epoch; /* Of the next fetch; epoch 0 is a full fetch. */
    bool session_stale;                /* It has a partition that is no member any more. */
    bool copying;                      /* A member may be copying its log from the start. */
    uint64_t received_bytes;           /* The client's total when the request was sent. */
    int64_t sent_ms;                   /* When the last Fetch was built. */
    int64_t send_ms;                   /* No request is sent earlier. */
    int64_t sync_until_ms;             /* End of the wait for `syncing`. */
    struct logs_feed feed;
    bool has_unsent; /* The last response ended at a size limit. */
    /* The rest of this group is for FETCHER_CATCH_UP. */
    struct io_device *task; /* The device that is storing the last response, or NULL. */
    int64_t needed_bytes;   /* The smallest response with which the copy keeps moving. */
    struct fetcher_response {
        struct io_device *device; /* Of its last partition with records, or NULL. */
        uint64_t bytes;
        int64_t received_ms;
        int64_t copied, produced; /* How far the logs and their high watermarks have advanced. */
    } last;
    int64_t retry_ms;     /* The earliest of `delayed`; INT64_MAX: none. */
    int64_t interrupt_ms; /* When to interrupt the long poll; INT64_MAX: never. */
    const char *problem;  /* Constant text, for the whole fetcher; NULL after a success. */
};

struct followers {
    struct list fetchers;
    uint32_t per_leader;     /* This shard's part of num.replica.fetchers, */
    uint32_t config_changes; /* as of the node's. */
    int32_t wait_ms, timeout_ms, backoff_ms;
    int32_t min_bytes, partition_bytes, response_bytes;
    struct peer_limits limits;
    struct say_limit lines;
    uint64_t fetched_bytes, truncations;
};

/* ---- follower.c ------------------------------------------------------------------------------ */

/* Follow the fetcher's leader in the replica's current leader epoch. False: no memory. */
MUST_USE bool follower_start(struct fetcher *fetcher, struct replica *replica);
void follower_stop(struct follower *follower, struct replica *replica);

/* Continue with another fetcher of the same leader, in the same state. */
void follower_move(struct follower *follower, struct fetcher *to);

/* Enter the state that the log and the throttle allow. */
void follower_resume(struct follower *follower);

/* Back off. `problem` is constant text. */
void follower_fail(struct follower *follower, const char *problem);

/* The partition_max_bytes of the next fetch. */
int32_t follower_max_bytes(const struct follower *follower);

/* Whether a SYNCING partition may ask for more: only its last response is not stored yet. */
bool follower_may_fetch_ahead(const struct follower *follower);

/* Apply a READY or SYNCING partition's part of a Fetch response, whose records lie in `buf`. */
void follower_fetched(struct follower *follower,
                      const struct fetch_response_partition_data *data,
                      struct buf *buf);

/* The leader has responded, perhaps without this partition because it is throttled. Returns whether
 * the follower is copying its log from the start. */
bool follower_note_contact(struct follower *follower);

/* Apply the offset that a FIND state asked for, with its leader epoch. */
void follower_listed(struct follower *follower, int64_t offset, int32_t epoch);

/* ---- tail.c ---------------------------------------------------------------------------------- */

/* Set `verified_end` at first, and later note when it has reached the end. The log is ready. */
void tail_update(struct follower *follower);

/* `data` has no error. True: it cannot confirm an assumed tail, so `verified_end` is now the high
 * watermark, and its records and offsets must not be used. */
MUST_USE bool tail_check_assumption(struct follower *follower,
                                    const struct fetch_response_partition_data *data);

/* ---- fetcher.c ------------------------------------------------------------------------------- */

/* Adds itself to all->fetchers. NULL: no memory. */
MUST_USE struct fetcher *fetcher_new(struct node *node,
                                     struct followers *all,
                                     int32_t leader,
                                     enum fetcher_kind kind,
                                     uint32_t slot);

/* Stops its followers too. */
void fetcher_free(struct fetcher *fetcher);

/* Send the next request if it is due. Returns when to be called next. */
int64_t fetcher_turn(struct fetcher *fetcher);
