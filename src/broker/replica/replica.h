/* replica.h - the partitions that this node holds a replica of, and what waits on them.
 *
 * A replica joins a partition's log with its part in the partition (leader, ISR, high watermark).
 * It follows the metadata image: made when the image places it here, led when the image says so,
 * deleted with its topic.
 *
 * A replica can be deleted between any two callbacks. The only place where a parked request or a
 * background job may keep a pointer to it is a `struct replica_wait`, which deletion clears.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "broker/raft/follow.h"
#include "broker/replica/aside.h"
#include "broker/replica/assignments.h"
#include "broker/replica/comparison.h"
#include "broker/replica/damage.h"
#include "broker/replica/early_acks.h"
#include "broker/replica/isolation.h"
#include "broker/replica/isr.h"
#include "broker/replica/repair.h"
#include "broker/replica/replacement.h"
#include "broker/replica/replica_history.h"
#include "broker/replica/throttle.h"
#include "broker/replica/traffic.h"
#include "core/replication/catch_up.h"
#include "core/replication/log_comparison.h"
#include "core/replication/partition.h"
#include "core/replication/replica_status.h"
#include "log/log_manager.h"

/* How long a request waits for this node's own disk, to open a log or to finish a sync, even if the
 * client's timeout is shorter: Kafka has no such waits. */
#define REPLICA_WAIT_MS 5000

struct follower;
struct followers;
struct healer;
struct node;
struct replica;

struct replica_key {
    struct uuid topic_id;
    int32_t partition;
};
_Static_assert(sizeof(struct replica_key) == 20, "all of it is hashed and compared");

struct replica_wait {
    struct list link;        /* On itself: waits on nothing. */
    struct replica *replica; /* NULL after replica_wait_end(), or when it has been deleted. */
    int16_t deleted_error;   /* Kafka's error code once it has been deleted; NONE before. */
    bool early;              /* See replica_wake_early(). Cleared by replica_wait_on(). */
    /* Something moved; `events` is a set of log_event, or 0 for a change of leadership or high
     * watermark. It may take itself off, end its request, and wait anew. On deletion it is called
     * once more with LOG_EVENT_FAILED, after the wait has ended; the `replica` argument has no log
     * then and is valid only during the call. */
    void (*wake)(struct replica_wait *wait, struct replica *replica, int events);
};

/* A consumer's offset beyond the log, and the barrier that began for it. */
struct refused_fetch {
    uint64_t connection_id, barrier;
    int64_t offset;
    int64_t until_ms; /* Then another consumer may take this place. */
};

struct replica {
    struct map_node by_id;
    union {
        struct replica_key key;
        struct {
            struct uuid topic_id;
            int32_t partition;
        };
    };
    enum replica_status status; /* Only replica_set_status() changes it. */
    struct node *node;
    struct log *log; /* NULL: its directory is offline, or it is lost. */
    struct partition *state;
    struct log_watch watch;
    struct list waits;
    struct list opening;       /* Requests that wait for the log to open, in order (produce/). */
    struct list link;          /* In replicas.all, in the order of creation. */
    struct list isr;           /* In a list of replicas.isr. */
    struct list review;        /* In replicas.to_review, .to_retry or .reviewed. */
    struct follower *follower; /* Owned by follower/. NULL unless it fetches from a leader. */
    struct assignment assignment;
    int log_error;             /* If `log` is NULL: a result of logs_replica(). */
    enum disk_condition aside; /* Why it has stepped aside (aside.c). */
    bool fetch_paused;         /* It is aside, and its leader would not keep it out of the ISR. */
    bool lacks_room;           /* A full disk has refused the records that it fetched last. */
    bool current;              /* `state` has the image's latest change. */
    bool replicated;           /* The partition has other replicas. */
    bool had_files;            /* Its partition directory existed when the replica was created. */
    bool caught_up;            /* As a follower, it has reached a leader's high watermark. */
    bool was_in_sync;          /* It has led, or been in a leader's ISR, in this process. */
    bool tier_logged;          /* REPLICA_NO_TIER has been logged. */
    bool throttled[THROTTLE_SIDES]; /* Looked up at `throttled_seen`. */
    uint8_t schema_rules;    /* Owned by validation/, and looked up at `schema_rules_seen`. */
    uint32_t throttled_seen; /* Both are values of the node's config_changes. */
    uint32_t schema_rules_seen;
    int32_t min_insync;          /* min.insync.replicas, looked up when the node's */
    uint32_t min_insync_seen;    /* config_changes was this. */
    uint32_t unrestricted_seen;  /* config_changes when it was last found not to be restoring. */
    uint32_t config_epoch;       /* replicas.config_epoch when the log was last configured. */
    int32_t in_sync_epoch;       /* See isr_history_removal_is_verified(); 0: unknown. */
    int32_t unknown_epoch;       /* Of its log, which the metadata had not reached; or 0. */
    int64_t acked_end;           /* End offset of acknowledged records, including acks=0. */
    int64_t demotion_retry_ms;   /* Owned by demotion.c; monotonic. */
    uint64_t awaited_room_bytes; /* What its copy needs below the disk limit, or 0. */
    struct refused_fetch *refused_fetch; /* Set by fetch/, and freed with the replica; or NULL. */
    struct repair repair;
    struct replacement replacement;
    struct replica_damage damage;
    struct comparison comparison;
    struct catch_up catch_up; /* Owned by follower/. */
};

struct replicas {
    struct map by_id;
    struct list all;
    bool following;             /* Since replicas_loaded(). */
    struct follow_again unmade; /* There was no memory for one of the image's. */
    struct list deferred;       /* New partitions whose replicas are still to be created. */
    uint32_t created_count;     /* New partitions handled since the last replicas_turn(). */
    bool loaded;     /* Every replica assigned before this process started has been created. */
    bool registered; /* The image has this process's registration; see replicas_registered(). */
    struct list to_review; /* Replicated ones whose metadata or log state has changed. */
    struct list to_retry;  /* To be reviewed again at `retry_ms`. */
    struct list reviewed;  /* For follower/, which starts and stops their fetching. */
    int64_t retry_ms;
    struct list replacing;        /* Those that are being replaced, */
    int64_t replacing_ms;         /* and when the first of them is due. */
    uint64_t repair_count;        /* Damaged replicas replaced since startup. */
    uint32_t leader_checks;       /* In flight, for damaged replicas (repair.c). */
    int64_t outdated_ms;          /* When recopy_turn() looks at the previous copies again, */
    bool has_outdated;            /* and whether there were any. */
    struct list damaged;          /* Those with damaged ranges, for healing/, */
    int64_t damaged_ms;           /* and when the first of them is due. */
    int64_t notice_ms;            /* The earliest `damage.notice_ms` among them. */
    struct healer *healer;        /* Owned by healing/. NULL unless it is at work. */
    struct list missed_deletions; /* Owned by missed_deletions.c. */
    struct comparisons comparisons;
    struct histories histories;
    struct isr_changes isr;
    struct assignments assignments;
    struct aside aside;
    struct early_acks early_acks;
    struct isolation isolation;
    struct throttles throttles;
    struct traffic traffic;
    struct followers *followers; /* Owned by follower/. NULL until a replica follows. */
    uint32_t config_epoch;       /* Counts calls of replicas_configure_all(). */
    struct list *configure_next; /* Its position in `all`; `&all` when it has finished. */
    struct replica_config {      /* Cache for the topic that was configured last. */
        struct uuid topic_id;
        uint32_t config_changes; /* The node's, when this was filled. */
        int64_t replica_lag_ms;
        struct log_config log;
    } config;
};

/* Whether this node leads the partition, and the log has begun the leader epoch. */
static inline bool replica_leads(const struct replica *replica)
{
    return replica->status == REPLICA_LEADING;
}

/* Whether its log has been opened. It may be reloading, or have failed since. */
static inline bool replica_is_opened(const struct replica *replica)
{
    return replica_status_is_opened(replica->status);
}

void replicas_init(struct node *node);
void replicas_free(struct node *node);

struct replicas_figures {
    uint32_t replicas, leaders, offline, aside;
    uint32_t under_replicated, at_min_isr, under_min_isr, reassigning; /* Of those it leads. */
};

/* Count one replica. O(1). */
void replica_figures_add(struct replica *replica, struct replicas_figures *figures);

/* By topic id and index; NULL: not here. O(1). */
struct replica *replica_find(const struct node *node, struct uuid topic_id, int32_t partition);

/* As replica_find(), for requests. The replicas of a large metadata batch are created over several
 * event-loop iterations; this creates the wanted one now. Not from a callback of a log. */
struct replica *replica_get(struct node *node, const struct image_topic *topic, int32_t partition);

/* Create the next of those replicas. False: there are none left. */
bool replicas_create_deferred(struct node *node);

/* The image has been loaded whole: from now on it is followed, first as it stands. A deletion
 * that was replayed before is applied now, by topic ID: a later topic may have the same name. */
void replicas_loaded(struct node *node);

/* In each turn: make what there was no memory for, and continue replicas_configure_all(). When to
 * be called next. */
int64_t replicas_turn(struct node *node);

/* Apply changed settings to the logs of one topic. node->config_changes must have been raised. */
void replicas_configure_topic(struct node *node, struct view name);

/* The same for all topics, in slices driven by replicas_turn(). A replica that is used meanwhile
 * is configured first. */
void replicas_configure_all(struct node *node);

/* The image has changed: make, lead, or delete. */
void replicas_follow(struct node *node, const struct image_change *change);

/* The first shard's image is whole for the first time, and all turn on one thread still: folders of
 * partitions that it does not give to this node and whose deletion it has not read
 * are renamed to -stray, as Kafka does, and left for the operator; a line each. */
void replicas_settle(struct node *node);

/* Kafka's error for a request that needs the leader of a partition:
 * `epoch` the client's current leader epoch or -1. On NONE `*out` is the replica. */
MUST_USE int16_t replica_leader(struct node *node,
                                const struct image_topic *topic,
                                int32_t partition,
                                int32_t epoch,
                                struct replica **out);

/* Make the log usable for its leader: LOG_OK, LOG_LATER (wait for LOG_EVENT_READY), or a failure.
 * The first time it also tells the log its leader epoch. */
MUST_USE int replica_open(struct replica *replica);

/* Whether records below `offset` are hidden from consumers only because this node has not synced
 * them yet. Kafka's high watermark does not wait for a sync, so a read waits while this holds for
 * the `acked_end` it found on arrival. Waits are woken when it changes. The log must be open. */
bool replica_sync_pending(struct replica *replica, int64_t offset);

/* The partition in the image. NULL only while its deletion is being applied. */
const struct image_partition *replica_metadata(const struct replica *replica);

/* Whether the image has reached this process's registration. Until then it describes an earlier
 * process, whose log may have been longer, so replicated partitions neither lead nor follow. */
bool replicas_registered(struct node *node);

/* The offset below which this node's copy counts as stored, by dohle.ack.durability. */
int64_t replica_stored_end(const struct replica *replica);

/* Of the open log. */
struct log_position replica_position(const struct replica *replica);

/* Whether the metadata has this replica in the ISR or ELR, so that it may be elected. */
bool replica_is_candidate(const struct replica *replica);

/* Whether its log may belong to a deleted topic of the same name: its topic ID is only assumed, and
 * the metadata does not credit it with the committed records. No other replica may rely on it. */
bool replica_is_unidentified(const struct replica *replica);

#define REPLICA_NO_TIER                                                                            \
    "this broker has no tiered storage, so it neither copies nor deletes segments of the topic, and will not start again; set dohle.tier.url, or move the replica"

/* Call this before a leader's log is loaded again. It resumes leading when the log is next open. */
void replica_suspend(struct replica *replica);

/* The leader has received a follower's fetch: move the high watermark and the ISR. */
MUST_USE enum partition_fetched replica_fetched(struct replica *replica,
                                                const struct partition_fetch *fetch);

/* Begin to prove that no other replica has led the partition until now. Returns the number for
 * partition_barrier_status(). Waits are woken when that status changes. Without followers, the
 * barrier has already passed. The replica has a log. */
MUST_USE uint64_t replica_barrier_begin(struct replica *replica);

/* The error code of a log's failure (what is no outcome of its own in the caller). */
int16_t replica_error(int log_result);

/* The topic's min.insync.replicas. O(1) while no setting changes. The replica has a log. */
int32_t replica_min_insync(struct replica *replica);

/* Whether `dohle restore` is filling the topic (core/restore.h). It is not while
 * `unrestricted_seen` is current. The replica has a log. */
bool replica_is_restoring(struct replica *replica);

/* Wait on the replica; be told by `wake`. The wait must not be on a list. */
void replica_wait_on(struct replica *replica, struct replica_wait *wait);
void replica_wait_end(struct replica_wait *wait);

/* For a change whose response may reach the client before the log's event is delivered. Wakes the
 * `early` waits from within this call; they must not end a request or another wait. */
void replica_wake_early(struct replica *replica);

/* Raise `acked_end`. Records that are not written yet have caused no event, so this may call
 * replica_wake_early(). */
void replica_acknowledge(struct replica *replica, int64_t offset_end);

/* What the high watermark rests on has moved: it is computed anew, and who waits is told in the
 * next logs_turn(), never from inside: the caller may be one of them, whose request then ends. */
void replica_moved(struct replica *replica);
