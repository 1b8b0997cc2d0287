/* restore_inside.h - the checks before and after a restore, and what they know of each partition.
 * All of it is in the restore's arena. */
#pragma once

#include "copy/restore/holes.h"
#include "copy/restore/restore.h"

#define RESTORE_CONFIG_HINT                                                                        \
    "--topic-config NAME=VALUE overrides a config, such as remote.storage.enable=false"

struct restore_partition {
    struct backup_topic *topic;
    struct backup_partition *stored;
    int32_t index;
    int64_t chunk_bytes; /* Of its intact chunks. */
    int64_t size_bytes;  /* The same without their offsets outside the point; an estimate. */
    struct holes holes;
    int64_t surveyed_end; /* Of the chunks that the survey has read. */
};

struct restore_topic {
    struct restore_partition *partitions;
    /* A topic with losses has another restore id, so that only a restore that reports the same
     * losses can finish it. This is its id without them, or empty. */
    struct view plain_id;
    bool has_plain_id; /* In the cluster. */
    struct restore_adoption adoption;
    bool is_writable; /* With `is_tail`: the topic was, when this restore began. */
};

static inline struct restore_topic *restore_topic_of(const struct restore *restore,
                                                     const struct backup_topic *topic)
{
    return &restore->topics[topic - restore->state.topics.items];
}

static inline struct restore_partition *restore_partition_of(const struct restore *restore,
                                                             const struct backup_chunk *chunk)
{
    return &restore_topic_of(restore, backup_find_topic(&restore->state, chunk->topic))
                ->partitions[chunk->partition];
}

/* restore_survey.c */

/* For iterating over all partitions: NULL gives the first, and the last gives NULL. */
struct restore_partition *restore_next(const struct restore *restore,
                                       struct restore_partition *partition);

/* Whether the chunk is in a hole. */
bool restore_is_lost(const struct restore *restore, const struct backup_chunk *chunk);

/* Does nothing for an empty range. */
void restore_add_loss(struct restore *restore,
                      const struct restore_partition *partition,
                      struct archive_span range,
                      enum restore_reason reason);

/* Sets `topics`, and the manifests and size of `from`. With --accept-loss, it reads all records to
 * find the losses. False: a failure was reported. */
MUST_USE bool restore_survey(struct restore *restore);

/* restore_retention.c: after restore_check_topics(). Warns of records that retention would delete
 * at once. False: that is all of a topic, or the store has failed, which was reported. */
MUST_USE bool restore_check_retention(struct restore *restore);

/* restore_intact.c: passes on the intact chunks, and the markers for the holes. */
MUST_USE enum copy_result restore_copy_intact(struct restore *restore,
                                              struct copier_destination *to);

/* restore_adopt.c. The last two are parts of a step. */

/* For a topic in the cluster that lacks this restore's id: sets its `adoption`. False: it belongs
 * to another restore or a mirror. */
bool restore_plan_adoption(struct restore *restore,
                           const struct backup_topic *topic,
                           const topic_configs *configs);

/* Fails if a writable topic has had records, or any has too many partitions. */
MUST_USE enum copy_result restore_check_adoptions(struct restore *restore);

/* Gives the topics their configs, partitions and restore ids, and sets their `exists`. */
MUST_USE enum copy_result restore_adopt_topics(struct restore *restore);

/* restore_tail.c. The last two are parts of a step. */

/* For a topic in the cluster with this restore id: whether the archive has the records that a
 * demotion has removed from it. Then it sets `is_tail` and `exists`. */
bool restore_plan_tail(struct restore *restore, struct backup_topic *topic, struct view id);

/* Fails unless each such topic ends where its tail begins, or has a part of the tail. */
MUST_USE enum copy_result restore_check_tails(struct restore *restore);

/* Closes those topics to producers and mirrors, and checks them again. */
MUST_USE enum copy_result restore_lock_tails(struct restore *restore);

/* restore_topics.c */

/* Reports that the topic is in the way; and, once for all such topics, what to do. */
void restore_refuse_existing(struct copy_job *job, struct view topic);
void restore_hint_at_existing(const struct restore *restore);

/* restore_groups.c: part of a step. Sets the offsets of the groups of `state`. */
MUST_USE enum copy_result restore_commit_groups(struct restore *restore,
                                                const struct backup_state *state);

/* restore_origin.c: part of a step. Fails unless each topic of the state is the archived one or a
 * copy of it. Each row has `start`, `end`, and the highest offset to restore as `committed`. It
 * overwrites `target`. */
MUST_USE enum copy_result restore_check_origins(struct restore *restore, struct offset_rows *rows);

/* The same without messages. Sets `*differs` unless each row with a `target` has the archive's
 * batch at that offset. */
MUST_USE enum copy_result restore_compare_batches(struct restore *restore,
                                                  const struct backup_topic *topic,
                                                  struct offset_rows *rows,
                                                  bool *differs);

/* Sets `*found` unless the row has only transaction markers from its `target` to its `end`. It
 * needs the row's `start`. */
MUST_USE enum copy_result restore_find_records(struct brokers *brokers,
                                               struct offset_row row,
                                               bool *found);

/* restore_room.c: after a failed copy, names the brokers that have no room for the rest. */
void restore_explain_room(struct restore *restore);

/* The others are steps for brokers_retry(), and change nothing in the cluster. */

/* restore_room.c: whether the brokers have room for what is still to be restored; and, after the
 * copy, for what their followers lack. */
MUST_USE enum copy_result restore_check_room(void *context);
MUST_USE enum copy_result restore_check_followers(void *context);

/* restore_compare.c: adds to `losses` what the cluster has deleted, or is about to. */
MUST_USE enum copy_result restore_compare(void *context);

/* A step for brokers_retry(): waits until the created topics are visible. Fails if ACLs hide one.
 */
MUST_USE enum copy_result restore_await_topics(void *context);
