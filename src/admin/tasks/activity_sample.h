/* activity_sample.h - one reading of a cluster; private to the activity*.c files. */
#pragma once

#include "admin/tasks/activity.h"
#include "admin/tasks/topic_usage.h"

struct activity_reading {
    enum activity_source source;
    struct view report;
};

struct activity_sample {
    const struct metadata_response *metadata;
    struct activity_reading *readings; /* In the order of the metadata's brokers. */
    int64_t start_ms, wall_ms;
    struct offset_rows ends;    /* Of the partitions that ACTIVITY_LOGS brokers lead. */
    struct topic_usage *usages; /* In the order of the metadata's topics; NULL: no sizes. */
    int64_t ends_ms, sizes_ms;  /* When those were read. */
    struct activity_groups groups;
    struct view request_tags;
    bool has_topic_clients, sees_cluster, complete;
};

/* With ACTIVITY_NO_RESPONSE if the sample has no such broker. */
struct activity_reading activity_reading_of(const struct activity_sample *sample, int32_t broker);
