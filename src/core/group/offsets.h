/* offsets.h - the offsets that groups commit: part of the machine of group.h.
 *
 * A commit leaves one record for each partition; groups_apply() puts them in place, the same
 * function that loads them. Reads show the newest state and must be held like every answer.
 * Offsets of an open transaction count when its marker says
 * so; until then RequireStable asks clients to wait for them. */
#pragma once

#include "core/group/group.h"

struct offset_commit_request_offset_commit_request_partition;

/* OffsetCommit and TxnOffsetCommit: the committer, and the retention. */
struct offsets_commit {
    struct view group_id;
    struct view member_id;
    struct view instance_id; /* Null: none. */
    int32_t generation;
    int64_t retention_ms; /* Of versions 2-4; -1: the setting. */
    int64_t arrived_ms;
    bool transactional; /* It may lack a member, and does not renew the session. */
};

/* May this request commit? NONE (and the member's session is renewed), or the error of all its
 * partitions. */
MUST_USE enum kafka_error offsets_commit_check(struct groups *groups,
                                               const struct step *step,
                                               const struct offsets_commit *in);

/* One partition of a request that may commit: its record, into the step. */
struct offsets_put {
    struct view topic;
    struct uuid topic_id;
    const struct offset_commit_request_offset_commit_request_partition *in;
};

/* NONE; OFFSET_METADATA_TOO_LARGE: this partition alone fails; STALE_MEMBER_EPOCH or
 * ILLEGAL_GENERATION: the member does not hold it, the request fails; UNKNOWN_SERVER_ERROR: there
 * is no memory or no room in the step, the request fails as a whole. */
MUST_USE enum kafka_error offsets_commit_put(const struct groups *groups,
                                             struct step *step,
                                             const struct offsets_commit *commit,
                                             const struct offsets_put *put);

/* The error for the client, if offsets_commit_put() or the append of the step ended with `error`.
 */
enum kafka_error offsets_commit_error(const struct step *step, enum kafka_error error);

/* May this request of version 9 or above fetch? NONE, or the error of the group: UNKNOWN_MEMBER_ID,
 * STALE_MEMBER_EPOCH, ILLEGAL_GENERATION. Classic groups accept any member. */
MUST_USE enum kafka_error offsets_fetch_check(const struct groups *groups,
                                              struct view group_id,
                                              struct view member_id,
                                              int32_t epoch);

/* A committed offset as a client sees it. */
struct offsets_found {
    int64_t offset; /* -1: none. */
    int32_t leader_epoch;
    struct view metadata; /* Lasts until the next step. */
    bool unstable;        /* An open transaction holds one for this partition. */
};

/* What the group has committed for a partition. A zero `topic_id`, here or in the record, fits all.
 */
struct offsets_found offsets_find(const struct groups *groups,
                                  struct view group_id,
                                  struct view topic,
                                  int32_t partition,
                                  struct uuid topic_id);

/* Load a transaction marker: the producer's offsets take effect or are dropped. */
MUST_USE enum groups_result offsets_load_marker(struct groups *groups,
                                                int64_t producer_id,
                                                bool committed);

/* What open transactions hold. */
struct offsets_open {
    uint32_t count;        /* Offsets; 0: the rest is not set. */
    int64_t producer_id;   /* Of the oldest, */
    int64_t record_offset; /* and where its record is in the partition of __consumer_offsets. */
};

/* Of a group's partitions; the null view: of all groups. O(what they hold). */
struct offsets_open offsets_open(const struct groups *groups, struct view group_id);

/* The `*count` topics that the group has offsets for, copied to `arena` (check arena->failed). */
struct view *offsets_topics(const struct groups *groups,
                            struct view group_id,
                            struct arena *arena,
                            int32_t *count);

/* The same for the partitions of one topic; none if the topic was deleted. */
int32_t *offsets_partitions(const struct groups *groups,
                            struct view group_id,
                            struct view topic,
                            struct arena *arena,
                            int32_t *count);

/* OffsetDelete: NONE, GROUP_ID_NOT_FOUND or NON_EMPTY_GROUP for the whole request. */
MUST_USE enum kafka_error offsets_delete_check(const struct groups *groups, struct view group_id);

/* One topic of it: NONE or GROUP_SUBSCRIBED_TO_TOPIC. O(subscriptions of the group). */
MUST_USE enum kafka_error offsets_delete_check_topic(const struct groups *groups,
                                                     struct view group_id,
                                                     struct view topic);

/* One partition of a topic that passed: a tombstone if there is an offset. NONE, or
 * UNKNOWN_SERVER_ERROR: no memory or no room. */
MUST_USE enum kafka_error offsets_delete_put(const struct groups *groups,
                                             struct step *step,
                                             struct view group_id,
                                             struct view topic,
                                             int32_t partition);

/* Tombstones for what has expired by `wall_ms`, and for groups that are left without anything.
 * One slice of a pass over all groups. STEP_MORE: append, apply, call again; other steps may come
 * in between. What a failed append leaves is found by the next pass. */
MUST_USE enum step_result offsets_expire(struct groups *groups, struct step *step, int64_t wall_ms);

/* The topic was deleted: reads no longer see its offsets. True: there are some, call
 * offsets_purge(). O(offsets of open transactions), no allocation. */
MUST_USE bool offsets_topic_deleted(struct groups *groups, struct view topic, struct uuid topic_id);

/* One slice of tombstones for the offsets of deleted topics. STEP_MORE as above; after a failed
 * append it makes the same records again. STEP_DONE: none is left, the step has no records. */
MUST_USE enum step_result offsets_purge(struct groups *groups, struct step *step);
