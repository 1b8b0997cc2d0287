/* activity.h - the load of a cluster's brokers, topics, partitions and clients, and its groups'
 * lag.
 *
 * Rates come from two samples. A broker that sends the report of core/activity has all of them. Of
 * any other, such as Apache Kafka, only the growth of the logs that it leads is known.
 *
 * Results are in the client's arena. Errors are reported, and leave what they affect unknown. */
#pragma once

#include "admin/talk.h"
#include "core/activity/activity_rates.h"
#include "text/json_writer.h"

#define ACTIVITY_DOWN_MAX 256

/* What to sample beside the rates. A set. */
enum { ACTIVITY_WITH_GROUPS = 1, ACTIVITY_WITH_SIZES = 2 };

enum activity_source {
    ACTIVITY_NO_RESPONSE,
    ACTIVITY_LOGS, /* The broker has no report, so the offsets and sizes of its logs are read. */
    ACTIVITY_REPORT,
};

/* Every kind of entry starts with this. */
struct activity_load {
    struct activity_rates rates;
    int64_t size_bytes; /* Of the leaders' logs; -1: unknown. */
};

struct activity_broker {
    struct activity_load load;
    int32_t id;
    enum activity_source source;
    double busiest_shard_cpu;    /* Microseconds per second; NaN: unknown. */
    double follower_bytes_per_s; /* What consumers read from its followers. */
};

struct activity_topic {
    struct activity_load load;
    struct view topic;
};

struct activity_partition {
    struct activity_load load;
    struct view topic;
    int32_t partition, leader;
    double follower_bytes_per_s; /* What consumers read from its followers; part of `load`. */
};

struct activity_user {
    struct activity_load load;
    struct view user, client_id, address;
};

struct activity_users {
    struct activity_user *items;
    uint32_t count, capacity;
};

struct activity_group {
    struct view group;
    int64_t lag;         /* -1: that of a partition is unknown, or nothing is committed. */
    double growth_per_s; /* NaN: unknown. */
    double lag_seconds;  /* Negative: unknown. */
};

/* Consumers commit only every few seconds, so a short lag in seconds is normal. */
static inline bool activity_is_behind(const struct activity_group *group)
{
    return group->growth_per_s > 0 || group->lag_seconds >= 60;
}

struct activity_groups {
    struct activity_group *items; /* Sorted by id; those with offsets or partitions. */
    uint32_t count;
    int64_t time_ms; /* talk_now_ms() */
};

/* Topics and partitions are all those of the metadata, in its order. */
struct activity {
    int64_t wall_ms, interval_ms;
    struct activity_broker *brokers;
    struct activity_topic *topics;
    struct activity_partition *partitions;
    uint32_t broker_count, topic_count, partition_count;
    struct activity_users clients;       /* Those that have sent a request. */
    struct activity_users topic_clients; /* With their traffic in the sampled topic, */
    bool has_topic_clients;              /* if all brokers that responded have counted it. */
    int32_t down[ACTIVITY_DOWN_MAX];     /* Brokers that have replicas, and are fenced or gone. */
    int32_t down_count;
    struct activity_groups groups;
    bool sees_cluster; /* The user has Describe on it. Else the only clients are the user's own. */
    bool complete;     /* No error was reported. */
};

struct activity_sample;

/* Of the cluster in talk->metadata, with the clients of `topic` unless that is empty. NULL: out of
 * memory. */
MUST_USE const struct activity_sample *activity_sample(struct talk *talk,
                                                       unsigned parts,
                                                       struct view topic);

/* The samples are at most ACTIVITY_INTERVAL_MAX_MS apart. False: out of memory. */
MUST_USE bool activity_compare(struct talk *talk,
                               const struct activity_sample *before,
                               const struct activity_sample *after,
                               struct activity *out);

/* Takes two samples, `interval_ms` apart, and compares them. False: out of memory. */
MUST_USE bool activity_measure(struct talk *talk,
                               int64_t interval_ms,
                               unsigned parts,
                               struct activity *out);

/* By id. */
void activity_groups_sort(struct activity_groups *groups);

/* Sets the growth of each group that has a known lag in both. Consumers commit only every few
 * seconds, so an older `before` than the previous sample gives a better figure. */
void activity_groups_compare(const struct activity_groups *before, struct activity_groups *after);

/* ---- activity_list.c ------------------------------------------------------------------------- */

enum activity_order {
    ACTIVITY_BY_BYTES,
    ACTIVITY_BY_RECORDS,
    ACTIVITY_BY_REQUESTS,
    ACTIVITY_BY_CPU,
    ACTIVITY_BY_THROTTLE,
    ACTIVITY_BY_SIZE,
};

/* By the lower-case end of its name; ACTIVITY_BY_BYTES for any other text. */
enum activity_order activity_order_named(struct view name);

/* Puts the highest first in each list. Groups are ordered by lag in seconds, and no longer by id.
 */
void activity_sort(struct activity *activity, enum activity_order order);

/* The most entries of each list; brokers have no limit. */
struct activity_limits {
    uint32_t topics, partitions, clients, groups;
    struct view topic; /* Not empty: no other topic or its partitions. */
};

/* Writes the members of an object, as `dohle top --json` prints them. */
void activity_put_json(struct json_writer *w,
                       const struct activity *activity,
                       const struct activity_limits *limits);
