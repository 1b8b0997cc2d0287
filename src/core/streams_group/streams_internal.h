/* streams_internal.h - shared by the files of this folder. Failure to allocate is reported in
 * arena->failed, as in engine_internal.h. */
#pragma once

#include "core/group_assignment/engine_internal.h"
#include "core/streams_group/streams_topology.h"
#include "gen/streams_group_current_member_assignment_value.h"
#include "gen/streams_group_heartbeat_request.h"
#include "gen/streams_group_heartbeat_response.h"
#include "gen/streams_group_member_metadata_value.h"
#include "gen/streams_group_metadata_value.h"
#include "gen/streams_group_target_assignment_member_value.h"

typedef struct streams_group_heartbeat_request streams_request;
typedef struct streams_group_heartbeat_response streams_response;
typedef struct streams_group_metadata_value streams_metadata;
typedef struct streams_group_member_metadata_value streams_member;
typedef struct streams_group_target_assignment_member_value streams_target;
typedef struct streams_group_current_member_assignment_value streams_current;

enum streams_member_state { STREAMS_STABLE = 1, STREAMS_UNREVOKED, STREAMS_UNRELEASED };

/* What a streams group and its members add to the engine's. None of it is logged. */
struct streams_group {
    struct engine_group engine;
    int64_t delayed_until_ms; /* The end of the initial rebalance delay. */
    int32_t endpoint_epoch;
    struct view shutdown_member; /* Who requested it, in a block of its own; null: nobody. */
};

struct streams_group_member {
    struct engine_member engine;
    struct engine_record task_offsets;
};

static inline struct streams_group *streams_group_of(const struct engine_group *group)
{
    assert(group->type == &streams_group_type);
    return (struct streams_group *)(uintptr_t)group;
}

static inline struct streams_group_member *streams_member_of(const struct engine_member *member)
{
    return (struct streams_group_member *)(uintptr_t)member;
}

enum task_role {
    ROLE_ACTIVE = 1,
    ROLE_STANDBY = 2,
    ROLE_WARMUP = 4,
    ROLE_REPLICA = ROLE_STANDBY | ROLE_WARMUP
};

enum task_column {
    TASK_ASSIGNED,
    TASK_PENDING, /* Pending revocation. */
    TASK_TARGET,
    TASK_OWNED,   /* As the request reports. */
    TASK_BLOCKED, /* Not yet released by another member. */
    TASK_COLUMNS
};

/* What is known about one task of one member. */
struct streams_task {
    struct view subtopology;
    int32_t partition;
    int32_t epoch;               /* When it was assigned as active. */
    uint8_t roles[TASK_COLUMNS]; /* Sets of enum task_role. */
};

/* Set `arena` and zero the rest. */
struct streams_tasks {
    struct arena *arena;
    struct streams_task *items;
    uint32_t count, capacity;
};

/* ---- streams_tasks.c */
void streams_tasks_add(struct streams_tasks *tasks, struct streams_task task);
/* Fill TASK_ASSIGNED and TASK_PENDING. */
void streams_tasks_read_current(struct streams_tasks *tasks, const struct engine_member *member);
/* Sort, and merge the rows of each task. Finding and writing need this. */
void streams_tasks_sort(struct streams_tasks *tasks);
struct streams_task *streams_tasks_find(const struct streams_tasks *tasks,
                                        const struct streams_task *key);
/* Is every role in column `part` also in column `whole`? */
bool streams_tasks_within(const struct streams_tasks *tasks,
                          enum task_column part,
                          enum task_column whole);
/* Fill the six lists of `out`. */
void streams_tasks_write_current(const struct streams_tasks *tasks, streams_current *out);

/* The other messages have lists of one layout, under different type names. Writing copies the ids.
 */
void streams_tasks_read(struct streams_tasks *tasks,
                        enum task_column column,
                        enum task_role role,
                        const void *items,
                        int32_t count);
void *streams_tasks_write(const struct streams_tasks *tasks,
                          enum task_column column,
                          enum task_role role,
                          int32_t *count);

#define TASKS_READ_LIST(tasks, column, role, list)                                                 \
    streams_tasks_read(tasks, column, role, (list).items, (list).count)
#define TASKS_WRITE_LIST(tasks, column, role, list)                                                \
    ((list).items = streams_tasks_write(tasks, column, role, &(list).count))
#define TASKS_EACH_ROLE(action, tasks, column, message)                                            \
    (action(tasks, column, ROLE_ACTIVE, (message)->active_tasks),                                  \
     action(tasks, column, ROLE_STANDBY, (message)->standby_tasks),                                \
     action(tasks, column, ROLE_WARMUP, (message)->warmup_tasks))
#define TASKS_READ(tasks, column, message) TASKS_EACH_ROLE(TASKS_READ_LIST, tasks, column, message)
#define TASKS_WRITE(tasks, column, message)                                                        \
    TASKS_EACH_ROLE(TASKS_WRITE_LIST, tasks, column, message)

/* The current tasks of the heartbeat's member and those that it reports, sorted. */
struct streams_tasks streams_tasks_reported(const struct engine_heartbeat *h);

/* ---- streams_canonical.c */
/* A deep copy with all lists sorted, except the topics' configs. NULL on failure. */
struct streams_group_topology_value *streams_canonical(
    struct arena *arena,
    const struct streams_group_topology_value *value);
/* Do they differ at most in the order of their lists? */
bool streams_canonical_equal(struct arena *arena,
                             const struct streams_group_topology_value *a,
                             const struct streams_group_topology_value *b);

/* ---- streams_topology.c. These two set the topology's problem, and return false. */
bool streams_topology_invalid(struct streams_topology *t, struct view problem);
bool streams_topology_not_ready(struct streams_topology *t,
                                enum streams_status status,
                                struct view problem);

/* ---- streams_repartition.c */
/* Set `wanted` of all repartition topics. False: the topology has a problem, or no memory. */
MUST_USE bool streams_repartition_decide(struct streams_topology *t);

/* ---- streams_group.c */
extern const struct engine_setting streams_group_standby_replicas, streams_group_required_tags;
/* Orders structs whose first field is a view. */
int streams_group_compare_keys(const void *a, const void *b);
/* Set h->topology, unless it is set, from the group's topology. False: the heartbeat has failed. */
bool streams_group_configure(struct engine_heartbeat *h);

/* ---- the stages of a heartbeat, one in each file */
void streams_update(struct engine_heartbeat *h);
void streams_update_applied(struct engine_heartbeat *h);
void streams_assign(struct engine_heartbeat *h);
void streams_reconcile(struct engine_heartbeat *h);
void streams_respond(struct engine_heartbeat *h);
