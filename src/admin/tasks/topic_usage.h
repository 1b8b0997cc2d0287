/* topic_usage.h - the disk space that topics take, and the groups that read them.
 *
 * Results are in the client's arena. After a failure, which is reported, they have what could be
 * read. */
#pragma once

#include "admin/tasks/group.h"
#include "gen/tags/remote_report.h"

struct topic_partition_size {
    int64_t leader_bytes; /* -1: unknown. */
    int64_t total_bytes;  /* Of the replicas that were reported. */
    int32_t replicas;     /* How many that is. */
    bool tiered;          /* The leader has sent `remote`. */
    struct remote_report remote;
};

struct topic_consumer {
    struct topic_consumer *next; /* By group id. */
    struct view group, type, state;
    uint32_t members;
    struct group_lag lag; /* In this topic. */
};

struct topic_usage {
    const topic_metadata *topic;        /* Set by the caller; the rest starts zeroed. */
    struct topic_partition_size *sizes; /* In the order of the topic's partitions. */
    int64_t growth_bytes_per_hour;      /* With replicas. */
    struct topic_consumer *consumers;   /* Groups with an assignment or an offset in the topic. */
};

/* Each covers all `count` topics, which are sorted by name and distinct. Sizes need Describe on the
 * cluster. */
MUST_USE bool topic_usage_sizes(struct talk *talk, struct topic_usage *usages, size_t count);
MUST_USE bool topic_usage_consumers(struct talk *talk, struct topic_usage *usages, size_t count);

/* Adds the growth that the brokers report. Apache Kafka and release 0.7.0 report none. */
void topic_usage_growth(struct talk *talk, struct topic_usage *usages, size_t count);

/* The sizes on the leaders of one topic. Reports nothing: those that cannot be had stay unknown.
 * False: out of memory. */
MUST_USE bool topic_usage_leader_sizes(struct talk *talk, struct topic_usage *usage);

/* As topic_usage_sizes(), but it reports nothing either. False: out of memory. */
MUST_USE bool topic_usage_try_sizes(struct talk *talk, struct topic_usage *usages, size_t count);
