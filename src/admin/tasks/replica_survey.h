/* replica_survey.h - what the brokers of a running cluster report about their replicas and
 * set-aside records (core/replication/repair_report.h), and the requests that act on them.
 *
 * Everything is allocated in the talk's arena. Blocking. */
#pragma once

#include "admin/talk.h"
#include "core/replication/log_comparison.h"
#include "core/replication/repair_report.h"
#include "gen/describe_log_dirs_response.h"

struct survey_broker {
    int32_t id;
    bool reached;
    uint32_t connections; /* talk_broker_connections() at its response. */
    const struct describe_log_dirs_response *report; /* NULL: it gives none, as Apache Kafka. */
};

struct survey {
    struct talk *talk;
    struct survey_broker *brokers; /* The unfenced ones. */
    int32_t broker_count;
    bool denied; /* The user may not describe the cluster. */
};

struct survey_partition {
    struct view topic;
    const partition_metadata *state; /* As it was at the survey. */
    struct replica_copy *copies;     /* In the order of the assignment. */
    uint32_t count;
    struct repair_plan plan;
};

struct survey_set_aside {
    struct view directory, name;
    /* The caller parses these from the name. The topic is empty for a journal, and may be
     * shortened. */
    struct view topic;
    int32_t partition;
    uint64_t size_bytes;
    int64_t offset_first; /* -1: unknown. */
    bool whole;           /* On a stopped node: it was a whole partition directory. */
};

struct survey_target {
    int32_t broker;
    struct view directory; /* Only for REPAIR_ACTION_DELETE. */
    struct view topic;
    int32_t partition;
};

/* Ask every broker. False: no memory, or the user may not describe the cluster; see
 * `talk->problem`. */
MUST_USE bool survey_take(struct talk *talk, struct survey *out);

/* False: no memory. `state` has at least one replica. */
MUST_USE bool survey_partition(const struct survey *survey,
                               struct view topic,
                               const partition_metadata *state,
                               struct survey_partition *out);

/* Where the log of a broker's replica ends, also on Apache Kafka. False: it does not say. */
MUST_USE bool survey_position(struct talk *talk,
                              struct talk_destination to,
                              const struct survey_target *replica,
                              struct log_position *out);

/* Call `each` for the set-aside records in a broker's report. */
void survey_each_set_aside(const struct describe_log_dirs_response *report,
                           void (*each)(void *context, const struct survey_set_aside *entry),
                           void *context);

/* Call `each` for the replicas in a broker's report. Their `broker` and `eligible` are not set. */
void survey_each_copy(const struct describe_log_dirs_response *report,
                      void (*each)(void *context,
                                   struct view topic,
                                   int32_t partition,
                                   const struct replica_copy *copy),
                      void *context);

/* Have a broker carry out the action. False: it failed, which was reported. */
MUST_USE bool survey_act(const struct survey *survey,
                         enum repair_action action,
                         const struct survey_target *target);

/* The same for `count` partitions of the target's topic, in place of its one. */
MUST_USE bool survey_act_on_all(const struct survey *survey,
                                enum repair_action action,
                                const struct survey_target *target,
                                int32_t *partitions,
                                int32_t count);

/* After the loss of this broker's replica was accepted: wait until it can be elected, or the
 * partition has a new leader. Returns the partition's state then, or NULL after reporting why not.
 */
MUST_USE const partition_metadata *survey_await_electable(const struct survey *survey,
                                                          const struct survey_partition *partition,
                                                          int32_t broker);

/* Whether a leader of this offline partition can have written in `epoch`. If not, the epoch is
 * corrupt or the metadata was restored, and it cannot be compared with one that had a leader. */
bool survey_epoch_had_leader(const partition_metadata *state, int32_t epoch);
