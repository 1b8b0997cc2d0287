/* streams_topology.h - checks a topology against the topics that exist, and decides the partition
 * counts of its internal topics. Pure. */
#pragma once

#include "core/names.h"
#include "core/streams_group/streams_group.h"
#include "gen/streams_group_topology_value.h"

typedef struct streams_group_topology_value_subtopology streams_subtopology;
typedef struct streams_group_topology_value_copartition_group streams_copartition_group;

struct streams_topic {
    struct view name;
    const struct streams_group_topology_value_topic_info *internal; /* NULL: only a source. */
    int32_t existing; /* Its partitions; 0: it does not exist. */
    int32_t wanted;   /* The partitions that an internal topic needs; 0: undecided. */
    bool source, repartition;
    bool fixed; /* The topology sets its partition count. */
};

/* In an arena. */
struct streams_topology {
    const struct streams_group_topology_value
        *value;                 /* A sorted copy, unless it is too large to be stored. */
    bool ready;                 /* Tasks can be assigned. */
    bool invalid;               /* No change of topics would make it ready. */
    enum streams_status status; /* If it is neither. */
    struct view problem;        /* Unless it is ready. */
    int64_t hash;               /* Kafka's metadata hash. */
    struct streams_topic *topics;
    struct names topic_names; /* Gives the index into `topics`, and their count. */
    struct names subtopology_ids;
    uint32_t
        *first_task; /* If ready: tasks are numbered by subtopology. The last entry is the total. */
    int64_t task_inputs;
    struct arena *arena;
};

/* NULL: no memory. */
const struct streams_topology *streams_topology_configure(
    const struct groups *groups,
    struct arena *arena,
    const struct streams_group_topology_value *value);

/* A source, repartition source or changelog topic, or NULL. */
struct streams_topic *streams_topology_topic(const struct streams_topology *topology,
                                             struct view name);

/* The number of a task of a ready topology; -1: there is no such task. */
int32_t streams_topology_task(const struct streams_topology *topology,
                              struct view subtopology,
                              int32_t partition);

/* The source topics and then the repartition source topics; null past the last. */
struct view streams_topology_input(const streams_subtopology *subtopology, int32_t index);

bool streams_topology_reads(const streams_subtopology *subtopology, struct view topic);

/* "a, b, c and 2 additional topics". Sorts `names`. */
struct view streams_topology_summary(struct arena *arena, struct view *names, uint32_t count);
