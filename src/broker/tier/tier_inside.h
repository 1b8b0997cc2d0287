/* tier_inside.h - the state that the files of this folder share. README.md describes the design. */
#pragma once

#include "broker/broker.h"
#include "broker/tier/tier.h"
#include "core/tier/remote_plan.h"
#include "core/tier/remote_record.h"
#include "log/log_remote.h"
#include "tier/format.h"

#define TIER_DELETED_TOPICS_MAX 1024U

/* TIER_STAMP updates the fence (core/tier/remote_fence.h). */
enum tier_task_kind : uint8_t { TIER_COPY, TIER_DELETE, TIER_VERIFY, TIER_STAMP, TIER_TASK_KINDS };

/* The tasks of one kind that run on a shard, and the partitions that wait for their turn. */
struct tier_slots {
    uint32_t running;
    struct list waiting;
};

/* The last time that this node was seen to be in contact with the active controller. */
struct tier_contact {
    uint64_t count; /* Of such times, from 1; they are a quorum fetch timeout apart or more. */
    int64_t high_watermark; /* Of the controller's metadata log. */
};

struct tier {
    struct node *node;
    struct io_object_config store_config;
    struct tier_store store;
    struct tier_identity *identity;
    struct tier_totals totals;
    struct map partitions;
    struct tier_slots slots[TIER_TASK_KINDS];
    struct list comparisons; /* Partitions with a copy to compare; it is the first one's turn, */
    int64_t turn_end_ms;     /* until then; 0: it has not begun. */
    struct budget_account copies; /* Running copies, and at most one slot taken in advance. */
    struct setting_number interval_ms;
    struct say_limit failure_log, invalid_log;
    struct shard_timer timer, contact_timer;
    struct arena scratch; /* Reset by whoever uses it, before returning to the event loop. */

    struct tier_metadata **metadata; /* By partition of the metadata topic; NULL until needed. */
    int32_t metadata_count;
    struct uuid metadata_id; /* Of the topic that they read; zero: there is none. */

    struct uuid *deleted; /* The topics most recently deleted, as a ring; may be NULL. */
    uint32_t deleted_count;
    struct map retention_changes; /* By topic id; see tier_retention_offset(). */
    int64_t retention_floor;      /* The last change that did not fit in there. */
    int64_t defaults_offset;      /* Of the last record that changed the cluster-wide retention. */
    struct tier_contact contact;  /* The first shard's serves all, under process.quota_lock. */
    uint32_t marking_rounds;      /* For which the creation of the metadata topic has waited. */
    struct round_member startup;  /* Joined until the tiered partitions have been found. */
    bool started, stopped;
    bool rescan;       /* A tiered partition may lack its tier_partition. */
    bool topic_wanted; /* The cluster has a tiered topic. */
};

/* Why the last attempt of one kind failed, and when the next may start. */
struct tier_failure {
    int64_t since_ms; /* Of the first failure in a row. */
    char *text;       /* TIER_FAILURE_BYTES; NULL after a success. */
    int64_t retry_ms;
    int32_t backoff_ms;
    struct uuid broken_copy; /* That `text` is about; zero if it is about none. */
};
#define TIER_FAILURE_BYTES 640U

/* A partition that has remote segments, or a tiered replica here. */
struct tier_partition {
    struct map_node by_key;
    struct replica_key key;
    struct tier *tier;
    struct remote_partition name; /* Its topic is a view of `topic`. */
    struct remote_index index;
    struct remote_fence fence;
    struct tier_metadata *metadata;
    struct list of_metadata;
    struct list waiting[TIER_TASK_KINDS]; /* In tier.slots[].waiting. */
    bool queued[TIER_TASK_KINDS];         /* The running review wants to keep that place. */
    struct list comparison;               /* In tier.comparisons. */
    bool wants_comparison;                /* The running review wants to keep that place. */
    struct replica_wait wait; /* To notice rolls, retention, and data for a comparison. */
    uint32_t local_segments;  /* At the last review. */
    int64_t recheck_offset;   /* Likewise. */
    struct shard_timer timer;
    int64_t review_ms;      /* When `timer` fires; INT64_MAX: it is not set. */
    struct tier_task *task; /* At most one runs. */

    enum remote_phase phase; /* Of the last review. */
    enum remote_mode mode;   /* Of the log, at the last review. */
    uint64_t load_sync;      /* Lookups wait for this sync of the metadata; 0: not requested yet. */
    uint64_t fresh_sync;     /* Decisions wait for this one. */
    int32_t leader_epoch;    /* In which this broker leads; -1: it does not. */
    int32_t condemned_epoch; /* In which it last condemned a segment. */
    int64_t retention_ms;    /* When the total retention is applied next. */
    int64_t deleted_ms;      /* When the topic was found to be deleted, or 0. */
    uint64_t contact_wanted; /* The tier_contact.count that confirms the image; 0: none yet. */
    int64_t removed_end;     /* Highest end of a finished segment whose deletion is recorded. */
    struct tier_failure failures[TIER_TASK_KINDS];
    const char *delay; /* Why a sealed segment is not copied, if not for a failure. */
    struct {
        struct uuid copy; /* The one that is being compared; zero: no pass is under way. */
        int64_t offset;   /* How far it has the local records. */
        int64_t from; /* The verified offset at the last review. It falls if the log is replaced. */
        int64_t end;  /* Of the pass. The copies before that one are compared up to here. */
        struct log_content_crc crc; /* Of the local batches at the offsets of that copy. */
    } match;
    struct {
        struct round_member member; /* Joined while a review is expected. */
        uint64_t sync;              /* Of the metadata, which the pass waits for; 0: none. */
        int64_t until_ms;           /* Then it waits for the steps that are put off until then. */
    } round;
    int64_t match_logged_base;
    int64_t suspected_end; /* Of the last segment whose gap a copy has had checked. */
    uint64_t lag_bytes;
    uint32_t lag_segments;
    enum tier_task_kind last_kind; /* The other one goes first next time. */
    uint8_t match_logged; /* Why the local segment at `match_logged_base` was said to be kept. */
    bool undecided;       /* Segments were kept because the topic's configs asked for nothing. */
    bool lost_snapshot;   /* The copy failure is about log_lost_snapshot(). */
    bool prepaid;         /* The quota was charged for a copy that has to start again. */
    bool saw_deletion;    /* The record that deletes the topic was applied. */
    bool gap_logged;      /* The log has said that neither tier has some offsets. */
    bool kept_logged;     /* The log has said why the segments are kept. */
    bool announced;       /* The replica's waits know that the metadata is loaded. */
    char topic[];
};

static inline int64_t tier_now_ms(const struct tier *tier)
{
    return io_now_ms(tier->node->io);
}

static inline struct rounds *tier_rounds(const struct tier *tier)
{
    return logs_rounds(tier->node->logs, BACKGROUND_TIERING);
}

static inline int64_t tier_interval_ms(struct tier *tier)
{
    return MIN(broker_setting_kept(tier->node, &tier->interval_ms), INT32_MAX);
}

/* ---- tier.c ---------------------------------------------------------------------------------- */

struct tier_partition *tier_partition_find(const struct tier *tier, struct uuid id, int32_t index);

/* Whether the topic is tiered, or its remote segments are to be deleted because it no longer is. */
bool tier_topic_tracked(const struct node *node, struct view topic);

/* The last offset of __cluster_metadata at which a record has changed a topic's own retention or
 * tiering. A snapshot proves no change: it may be of a restored controller. */
int64_t tier_retention_offset(const struct tier *tier, struct uuid topic_id);

/* Whether this shard has lately applied the record that deletes the topic. */
bool tier_saw_deletion(const struct tier *tier, struct uuid topic_id);

/* tier_identity_propose() has succeeded or failed. */
void tier_marking_ended(struct tier *tier);

struct tier_contact tier_last_contact(const struct tier *tier);

/* ---- tier_partition.c ------------------------------------------------------------------------ */

/* Find or create one. NULL: no memory. */
struct tier_partition *tier_partition_get(struct tier *tier, const struct remote_partition *name);
void tier_partition_free(struct tier_partition *p);

/* Have the partition reviewed soon, from the event loop. */
void tier_partition_wake(struct tier_partition *p);

/* Make the plan for `facts`, and enter its phase. */
struct remote_plan tier_partition_plan(struct tier_partition *p, const struct remote_facts *facts);

/* Have it reviewed within that time. */
void tier_partition_review_in(struct tier_partition *p, int64_t delay_ms);

/* Whether a task of this kind may start now. If not, the partition is reviewed when one may. */
bool tier_partition_may_start(struct tier_partition *p, enum tier_task_kind kind);

/* Whether the index has every record from before the last change of the partition's role. */
bool tier_partition_fresh(struct tier_partition *p);

/* Apply a record of the metadata topic. False: no memory. */
MUST_USE bool tier_partition_apply(struct tier_partition *p, const struct remote_record *record);

/* Drop the index, because the metadata is read again from its start. */
void tier_partition_reset(struct tier_partition *p);

/* Whether the index has every record that existed when this was first called. */
bool tier_partition_loaded(struct tier_partition *p);

/* The replica, if it is on this broker and its log is open. */
struct replica *tier_partition_replica(const struct tier_partition *p);

/* Whether this broker still leads in `epoch`, and may copy. */
bool tier_partition_may_copy(const struct tier_partition *p, int32_t epoch);

/* Forget a failure, without a line in the log. */
void tier_partition_clear(struct tier_partition *p, enum tier_task_kind kind);

/* Log a failure and delay the next attempt. NULL records a success. */
void tier_partition_report(struct tier_partition *p, enum tier_task_kind kind, const char *problem);

/* The log's history, in the scratch arena. False: no memory. */
MUST_USE bool tier_lineage(struct tier *tier, const struct log *log, struct remote_lineage *out);

/* ---- tier_removal.c -------------------------------------------------------------------------- */

/* For a record that is written now by the leader of `leader_epoch`, or with -1 by another broker.
 */
struct remote_stamp tier_removal_stamp(const struct tier_partition *p, int32_t leader_epoch);

/* Add what the fence, the configs and the controller say to `facts`. `state` is NULL unless the
 * topic is present and the index is fresh. */
void tier_removal_facts(const struct tier_partition *p,
                        const struct remote_log *state,
                        struct remote_facts *facts);

/* Report why segments are kept, if they are. Only REMOTE_KEEP_GAP needs `state`. */
void tier_removal_keep(struct tier_partition *p,
                       enum remote_keep reason,
                       const struct remote_log *state);

/* Carry out the steps of `plan` up to REMOTE_STEP_VERIFY. */
void tier_removal_secure(struct tier_partition *p,
                         const struct remote_plan *plan,
                         struct log *log,
                         const struct remote_log *state);

/* REMOTE_STEP_EXPIRE. False: the log start offset has moved, so `state` is out of date. */
bool tier_removal_retention(struct tier_partition *p,
                            struct log *log,
                            const struct remote_log *state,
                            uint64_t uncopied_bytes);

/* REMOTE_STEP_DELETE on the leader, unless a task has started meanwhile. */
void tier_removal_next(struct tier_partition *p,
                       const struct remote_plan *plan,
                       struct replica *replica,
                       const struct remote_log *state);

/* Review a partition whose topic the image lacks. */
void tier_removal_without_topic(struct tier_partition *p);

/* ---- tier_repair.c --------------------------------------------------------------------------- */

/* On the leader, while log_lost_snapshot() holds: restore the snapshot from remote storage, or
 * report why not. The log may not be open afterwards. False: it is being downloaded. */
bool tier_repair_snapshot(struct tier_partition *p,
                          struct replica *replica,
                          const struct remote_lineage *lineage);

/* For a replica that is damaged: if it has lost its leader epochs and no other broker leads,
 * restore them from the index. This may free the replica. True: review the partition again soon. */
bool tier_repair_lost_epochs(struct tier_partition *p, struct replica *replica);

/* On a follower: if no segment covers `offset` only because the log knows other epochs for offsets
 * that compaction has removed, take the segment's. A result of log_adopt_gap_epochs(). */
int tier_repair_epochs(struct tier_partition *p, struct log *log, int64_t offset);

/* ---- tier_task.c ----------------------------------------------------------------------------- */

/* Whether a task of this kind may start now. If not, the partition is woken when a slot is free. */
bool tier_task_admit(struct tier_partition *p, enum tier_task_kind kind);

/* Wake the next waiting partition for each kind that has a free slot. */
void tier_task_offer_slots(struct tier *tier);

/* Each sets p->task, or reports a failure. The partition is woken when the task has ended. */
void tier_task_copy(struct tier_partition *p, struct log *log, int64_t base);
void tier_task_delete(struct tier_partition *p, struct remote_removal removal);

/* With `recheck_end` above 0, this is the check for log_recheck_offset(), up to that offset. */
void tier_task_verify(struct tier_partition *p,
                      const struct remote_segment *segment,
                      int64_t recheck_end);

/* Repeat the last record of a finished segment, to put this leader's stamp in the topic. */
void tier_task_stamp(struct tier_partition *p, const struct remote_segment *segment);

/* Whether the task, which may be NULL, uploads that segment, and it has no hole that could be
 * healed later. */
bool tier_task_copies(const struct tier_task *task, struct uuid id);

/* End the task early if the node is stopping, or if it is a copy that is no longer allowed. */
void tier_task_review(struct tier_task *task);
