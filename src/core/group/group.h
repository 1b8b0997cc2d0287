/* group.h - the groups of one partition of __consumer_offsets, whatever their type.
 *
 * A state machine in the shape of step.h; README.md describes it. core/group_dispatch creates it,
 * applies its records and takes the requests of the classic protocol.
 *
 * Pure. Memory: the struct mem of groups_new(). Thread: one owner. */
#pragma once

#include "base/list.h"
#include "core/step.h"
#include "gen/errors.h"

struct group;
struct groups;
struct group_event;
struct image;

/* ---- settings -------------------------------------------------------------------------------- */

/* Fixed for the life of a struct groups. */
struct group_options {
    int64_t session_min_ms;      /* group.min.session.timeout.ms */
    int64_t session_max_ms;      /* group.max.session.timeout.ms */
    int64_t initial_delay_ms;    /* group.initial.rebalance.delay.ms */
    uint32_t size_max;           /* group.max.size */
    uint32_t metadata_max_bytes; /* offset.metadata.max.bytes, in UTF-16 units as Kafka counts */
    int64_t retention_ms;        /* offsets.retention.minutes */
    /* Called for each event that is added to a group's history (group_history.h). May be NULL. */
    void (*on_event)(void *context, struct view group, const struct group_event *event);
    void *on_event_context;
    /* The current value of a broker setting. */
    struct view (*setting)(void *context, struct view name);
    void *setting_context;
};

/* The broker's value of a setting that a group can override, and its bounds. */
struct consumer_group_interval {
    int64_t value_ms, min_ms, max_ms;
};

enum consumer_group_migration { CONSUMER_GROUP_UPGRADE = 1, CONSUMER_GROUP_DOWNGRADE = 2 };

/* Parsed in advance, so that a heartbeat does not look them up. */
struct consumer_group_options {
    struct consumer_group_interval session;    /* group.consumer.session.timeout.ms */
    struct consumer_group_interval heartbeat;  /* group.consumer.heartbeat.interval.ms */
    struct consumer_group_interval assignment; /* group.consumer.assignment.interval.ms */
    int64_t regex_refresh_ms;                  /* group.consumer.regex.refresh.interval.ms */
    uint32_t size_max;                         /* group.consumer.max.size */
    uint32_t migration;    /* group.consumer.migration.policy: a set of the two flags above. */
    struct view assignors; /* group.consumer.assignors. Must outlive the groups. */
};

/* Set the metadata image, which must outlive the groups (NULL: no topics), and copy `options`. */
void groups_configure(struct groups *groups,
                      const struct image *image,
                      const struct consumer_group_options *options);

/* Topics, partitions or racks have changed. Each group checks its own at its next heartbeat. */
void groups_topics_changed(struct groups *groups);

/* ---- loading and unloading ------------------------------------------------------------------- */

/* Functions that visit all groups or offsets do so in slices: a call returns after about so many
 * groups, members and offsets. */
#define GROUPS_SLICE_WORK 128u

/* The work done since the last call, in units of about a microsecond. */
uint64_t groups_work_take(struct groups *groups);

/* The result of loading or applying a record. */
enum groups_result {
    GROUPS_OK = 0,
    GROUPS_SKIPPED,  /* The key's type is unknown. It is ignored, as in Kafka. */
    GROUPS_E_FAULT,  /* The record is invalid, so the load has failed. */
    GROUPS_E_MEMORY, /* The record is not applied: unload, and load again. */
};

/* The position of a record in the log. */
struct groups_place {
    int64_t offset;
    int64_t producer_id; /* Of a transactional batch, else -1. */
};

/* The log is loaded: start all sessions. One slice: call it until it returns true. */
MUST_USE bool groups_loaded(struct groups *groups, const struct step *step);

/* Fail every waiting JoinGroup and SyncGroup with `error`. One slice: call it until it returns
 * true. Only groups_answer(), groups_release() and groups_free() may follow. */
MUST_USE bool groups_unload(struct groups *groups, enum kafka_error error);

/* Free one slice of the unloaded groups. True: none is left, so groups_free() is cheap. */
MUST_USE bool groups_release(struct groups *groups);

/* No request may be waiting. Accepts and returns NULL. */
struct groups *groups_free(struct groups *groups);

/* ---- timers (member_expiry.c) ---------------------------------------------------------------- */

/* When to call groups_tick(); it may be before the earliest deadline. INT64_MAX: never. */
int64_t groups_deadline(struct groups *groups);

/* Handle one deadline at or before step->horizon_ms. False: there is none, and the step is unused.
 * Otherwise finish the step like any other, and call it again. */
MUST_USE bool groups_tick(struct groups *groups, struct step *step);

/* Null ids match every member. */
struct group_member_filter {
    struct view group_id, member_id, client_id;
};

/* For fault injection: remove one matching member as its session timeout would, or begin a
 * rebalance. After NONE, finish the step like any other. Otherwise: GROUP_ID_NOT_FOUND,
 * UNKNOWN_MEMBER_ID (no member matches, or the group is empty), or COORDINATOR_NOT_AVAILABLE (no
 * memory). */
MUST_USE enum kafka_error group_force_expiry(struct groups *groups,
                                             struct step *step,
                                             const struct group_member_filter *filter);
MUST_USE enum kafka_error group_force_rebalance(struct groups *groups,
                                                struct step *step,
                                                struct view id);

/* ---- ListGroups and DeleteGroups ------------------------------------------------------------- */

/* The views are valid until the next step. */
struct group_listed {
    struct view id;
    struct view protocol_type; /* Empty if there is none. */
    struct view state;         /* "Stable" */
    struct view type;          /* "classic", "consumer", "share", "streams" */
};

/* A position among the groups that stays valid while groups are added and removed. It visits each
 * group at most once, and none that was created after it was opened. The caller owns it and closes
 * it before freeing it. */
struct groups_cursor {
    struct list link;
    struct group *next; /* NULL: at the end. */
    uint64_t serial_end;
};

void groups_cursor_open(struct groups *groups, struct groups_cursor *cursor);

/* Harmless for a cursor that is zeroed or closed, or whose groups were freed. */
void groups_cursor_close(struct groups_cursor *cursor);

/* The cursor's next group. False: there is none. */
MUST_USE bool groups_list(struct groups_cursor *cursor, struct group_listed *out);

/* DeleteGroups for one group: tombstones for its offsets and itself. `*out`: NONE, or
 * GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP. STEP_MORE: append, apply, call again. */
MUST_USE enum step_result group_delete(struct groups *groups,
                                       struct step *step,
                                       struct view id,
                                       enum kafka_error *out);

/* True between two steps of group_delete(), unless the append has failed. The caller must let
 * nobody join meanwhile, or the deletion would fail after it has removed some offsets. */
bool group_is_being_deleted(const struct groups *groups, struct view id);

uint32_t groups_count(const struct groups *groups);
bool groups_have(const struct groups *groups, struct view id);
