/* partition.h - one replica's part in its partition: leader, ISR, high watermark.
 *
 * The leader keeps, for each other replica, how far it has fetched and when it last had all, and
 * decides when the ISR has to change; the change itself is the controller's (AlterPartition). The
 * high watermark is the lowest end among the replicas that count: the ISR and those whose joining
 * is on its way. The leader counts itself with its *durable* end, or with its *written* end where
 * the user chose Kafka's promise; a replica list of one is no special case.
 *
 *     OFFLINE --become_leader--> LEADER --become_follower--> FOLLOWER --...--> (either)
 *
 * All offsets are those of the log; nothing here does I/O. Pure. Memory: the struct mem of
 * partition_new(). Thread: the shard that owns the partition. */
#pragma once

#include "base/list.h"
#include "base/mem.h"
#include "core/metadata/image.h"

struct partition;

enum partition_role { PARTITION_OFFLINE, PARTITION_FOLLOWER, PARTITION_LEADER };

/* The ends of the local log. */
struct partition_ends {
    int64_t start;
    int64_t assigned;
    int64_t written;
    int64_t durable;
};

struct partition_options {
    int64_t replica_lag_ms; /* replica.lag.time.max.ms */
    int32_t node_id;
    bool count_written; /* dohle.ack.durability=replicated: the leader counts written bytes. */
};

/* NULL: no memory. */
MUST_USE struct partition *partition_new(struct mem *mem, const struct partition_options *options);

/* Returns NULL. */
struct partition *partition_free(struct partition *partition);

enum partition_change {
    PARTITION_SAME = 0,    /* Nothing new: not a higher leader or partition epoch. */
    PARTITION_NEW_EPOCH,   /* A new leader epoch: of a leader, call log_epoch_begin() with it; of a
                              follower, truncate by the new leader's epochs and fetch from it. */
    PARTITION_NEW_MEMBERS, /* The same leadership with other replicas or another ISR. */
    PARTITION_E_MEMORY,    /* Nothing has changed. */
};

/* Take over what the metadata log says. `state` is read, not kept; brokers' activity is asked from
 * the image when the ISR is to grow. `high_watermark` is the log's, from which a new
 * leader epoch starts. Leading begins with every other replica unknown. */
MUST_USE enum partition_change partition_follow(struct partition *partition,
                                                const struct image_partition *state,
                                                const struct partition_ends *ends,
                                                int64_t high_watermark,
                                                int64_t now_ms);

/* The leader epoch has ended: the role is OFFLINE until partition_follow() gets a later one. */
void partition_resign(struct partition *partition);

enum partition_role partition_role(const struct partition *partition);
int32_t partition_leader(const struct partition *partition); /* IMAGE_NO_LEADER */
int32_t partition_leader_epoch(const struct partition *partition);
int32_t partition_epoch(const struct partition *partition);
int64_t partition_leader_epoch_start(const struct partition *partition); /* The end at its start. */
int64_t partition_high_watermark(const struct partition *partition);

/* The check that opens Produce, Fetch, ListOffsets and others: `epoch` is the client's current
 * leader epoch, -1 if it has none.
 *
 *   NONE   this replica leads    NOT_LEADER_OR_FOLLOWER   it does not
 *   FENCED_LEADER_EPOCH          the client's is older   UNKNOWN_LEADER_EPOCH   it is newer */
int16_t partition_check_leader(const struct partition *partition, int32_t epoch);

/* The same for readers that a follower may serve too (Fetch from followers). */
int16_t partition_check_epoch(const struct partition *partition, int32_t epoch);

/* May acks=all be taken: is the ISR as large as min.insync.replicas (never more than the replicas)
 * asks? */
bool partition_enough_in_sync(const struct partition *partition, int32_t min_insync);

/* The leader's own log has moved. True: the high watermark rose; tell the log, complete what waits
 * for it. With an ISR below `min_insync` it stands still, as in Kafka. */
bool partition_local_end(struct partition *partition,
                         const struct partition_ends *ends,
                         int32_t min_insync,
                         int64_t now_ms);

/* A follower asks for data from `fetch_offset`: it has everything below. `epoch` is its broker
 * epoch, -1 if it told none. */
struct partition_fetch {
    int32_t replica;
    int64_t epoch;
    int64_t fetch_offset;
    uint32_t unstored; /* Offsets above it that the replica has received, and is syncing. */
    int64_t log_start; /* Its own, for DeleteRecords. */
    int64_t now_ms;
    const struct image *image; /* Read only for a new epoch, or outside the ISR. */
    uint64_t connection_id;    /* These two identify the request. */
    int32_t correlation_id;
    bool needs_response; /* The replica may not join the ISR before it has read a response. */
    bool repeated;       /* A waiting request is read again; the replica may have failed since. */
};

enum partition_fetched {
    PARTITION_FETCHED = 0,
    PARTITION_HW_ROSE,   /* And the high watermark rose. */
    PARTITION_MOVED,     /* Its log start offset rose, its end fell, or it confirmed a barrier. */
    PARTITION_E_REPLICA, /* Not one of the partition's replicas (UNKNOWN_LEADER_EPOCH, as Kafka). */
    PARTITION_E_STALE,   /* Its broker epoch is an earlier one, or is not registered. */
};

MUST_USE enum partition_fetched partition_fetched(struct partition *partition,
                                                  const struct partition_fetch *fetch,
                                                  const struct partition_ends *ends,
                                                  int32_t min_insync);

/* When a follower that is copying the whole log last fetched. -1: none is, or this replica does not
 * lead. */
int64_t partition_last_copy_ms(const struct partition *partition);

int64_t partition_replica_lag_ms(const struct partition *partition); /* From the options. */

/* The smallest log start offset among the replicas that DeleteRecords waits for: those on unfenced
 * brokers that have not stepped aside. -1: one of them has not fetched yet. */
int64_t partition_low_watermark(const struct partition *partition,
                                const struct image *image,
                                int64_t log_start);

/* The in-sync replica in `rack` that a consumer at `offset` should read from (KIP-392): the one
 * with the longest log. -1: this leader. */
int32_t partition_read_replica(const struct partition *partition,
                               const struct image *image,
                               struct view rack,
                               struct view listener,
                               int64_t offset);

/* ---- proving leadership -------------------------------------------------------------------------
 *
 * A leader may have a successor without knowing it. A barrier passes when every replica that could
 * have been elected has sent a fetch in this leader epoch since the barrier began. Those are the
 * members of the ISR, the proposed ISR and the ELR. No other replica had led by then, except after
 * an unclean election.
 *
 * A member of the ELR is usually stopped, so the controller confirms in its place: the leader
 * proposes its ISR, even if that is unchanged, and only the current leader's proposal is accepted.
 * That writes no record, so a controller that has just been replaced may accept it too.
 *
 * A fetch may have been in a socket buffer for any time. But a follower sends its next request on a
 * connection only after the response to the previous one. So a request confirms the barriers that
 * had begun when the previous request of its connection was last read. */

enum partition_barrier {
    PARTITION_BARRIER_PENDING,
    PARTITION_BARRIER_PASSED,
    PARTITION_BARRIER_FAILED, /* The leader epoch has ended. */
};

/* Returns the new barrier's number, which is never 0. A follower that does not confirm it within
 * replica_lag_ms leaves the ISR, as it would after a write. */
MUST_USE uint64_t partition_barrier_begin(struct partition *partition, int64_t now_ms);

enum partition_barrier partition_barrier_status(const struct partition *partition,
                                                uint64_t barrier);

/* Whether that follower has a barrier to confirm, so that its fetch must not wait. */
bool partition_barrier_awaits(const struct partition *partition, int32_t replica);

/* Since when the slowest follower has kept barriers pending. INT64_MAX: none is pending. */
int64_t partition_barrier_since_ms(const struct partition *partition);

/* ---- changing the ISR ---------------------------------------------------------------------------
 *
 *   none --partition_propose--> unsent --partition_altered--> awaiting metadata, unsent or none
 *
 * Only partition_follow() changes the ISR, and it ends any proposal. Until then the members of both
 * the ISR and the proposal count for the high watermark. */

/* Whether an AlterPartition must be sent; partition_member() gives its members. A replica joins
 * when it has reached the high watermark and the start of the leader epoch, and its broker is
 * active with the epoch that it fetched with. It leaves after lagging for replica_lag_ms. Call
 * partition_local_end() before and after. */
bool partition_propose(struct partition *partition, const struct image *image, int64_t now_ms);

/* The controller's result for the proposal made at `proposed_epoch`, with the partition epoch of
 * the response. An error that leaves the outcome unknown keeps the proposal, to be sent again. */
void partition_altered(struct partition *partition,
                       int32_t proposed_epoch,
                       int16_t error,
                       int32_t partition_epoch);

/* The leader has appended records up to `end` with acks=0 or acks=1, so no producer repeats them.
 */
void partition_acknowledge_early(struct partition *partition, int64_t end);

/* Whether a new leader might lack such records. */
bool partition_has_uncommitted_acks(const struct partition *partition);

/* Whether the proposal would stop acks=all writes, and every member of the ISR has all acknowledged
 * records. One of them may then be elected instead (core/controller/handover.h). */
bool partition_may_hand_over(const struct partition *partition, int32_t min_insync);

/* The proposal is being sent with that offer. Until it ends, nothing may be acknowledged early. */
void partition_offer_handover(struct partition *partition);
bool partition_has_offered_handover(const struct partition *partition);

/* When partition_propose() must be called next. 0: now. INT64_MAX: only after another event. */
int64_t partition_deadline(const struct partition *partition, int64_t now_ms);

/* What the leader knows of a replica. */
struct partition_member {
    int32_t id;
    bool in_isr;
    bool in_elr;
    bool proposed;
    bool aside;             /* It has stepped aside (core/disk/step_aside.h) and must not join. */
    bool lost;              /* Its log is being replaced, so it must not join. */
    bool joining;           /* Outside the ISR but keeping up: the high watermark waits for it. */
    bool copying;           /* Outside the ISR, and has fetched with an empty log. */
    int64_t end;            /* Its fetch offset. -1: it has not fetched in this leader epoch. */
    int64_t log_start;      /* -1: as above. */
    int64_t epoch;          /* The broker epoch of its fetches. -1: none. */
    int64_t proposed_epoch; /* `epoch` when it was proposed: a restart since may have wiped it. */
    int64_t caught_up_ms;   /* When it last had the whole log. Not updated while it still has. */
    int64_t last_end;       /* The leader's end at its last fetch, */
    int64_t last_ms;        /* and when that was. */
    struct partition_confirmation {
        uint64_t confirmed; /* The latest barrier that it has confirmed, */
        int64_t awaited_ms; /* and since when a later one waits, if there is one. */
        uint64_t offered;   /* The latest barrier when this request was last read: */
        uint64_t connection_id;
        int32_t correlation_id;
    } barrier;
};

/* By position in the assignment, or by broker id. NULL: none. Valid until partition_follow(). */
const struct partition_member *partition_member(const struct partition *partition, uint32_t index);
const struct partition_member *partition_replica(const struct partition *partition, int32_t id);
