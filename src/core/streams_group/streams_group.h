/* streams_group.h - streams groups (KIP-1071), a type of core/group_assignment.
 *
 * The unit of assignment is a task: a subtopology and a partition number. A task is active on at
 * most one member, and a process has it on at most one of its members. Pure. */
#pragma once

#include "core/group_assignment/engine_heartbeat.h"

/* Limits that bound the work of one heartbeat. */
#define STREAMS_TOPOLOGY_ITEMS_MAX 20000 /* Subtopologies and their references to topics. */
#define STREAMS_TASKS_MAX          100000
#define STREAMS_TASK_INPUTS_MAX    1000000 /* Pairs of a task and one of its input topics. */
#define STREAMS_ID_BYTES_MAX       255     /* Of a subtopology. */

struct streams_group_describe_response_described_group;

extern const struct engine_type streams_group_type;

/* The status codes of StreamsGroupHeartbeat. */
enum streams_status {
    STREAMS_STALE_TOPOLOGY,
    STREAMS_MISSING_SOURCE_TOPICS,
    STREAMS_INCORRECTLY_PARTITIONED_TOPICS,
    STREAMS_MISSING_INTERNAL_TOPICS,
    STREAMS_SHUTDOWN_APPLICATION,
    STREAMS_ASSIGNMENT_DELAYED,
    STREAMS_MISSING_CLIENT_TAGS,
    STREAMS_STATUS_COUNT
};

/* Describe out->group_id, except for the authorized operations, in `arena`. False: no memory. */
MUST_USE bool streams_group_describe(const struct groups *groups,
                                     struct arena *arena,
                                     struct streams_group_describe_response_described_group *out);
