/* group_type.h - the operations that differ between classic, consumer, share and streams groups.
 * This folder knows the types through these tables only. */
#pragma once

#include "core/group/group_history.h"

struct group_member;
struct group_timer;
struct offsets_commit;
struct offsets_put;

enum group_usage {
    GROUP_UNUSED,   /* It can be deleted or replaced, and it expires with its last offset. */
    GROUP_AWAITING, /* The same, but it does not expire: a client is about to join. */
    GROUP_IN_USE
};

/* Operations marked "optional" may be NULL. */
struct group_type {
    struct view name;  /* As in ListGroups. */
    bool logs_members; /* A member is removed when its records are applied, not by the step. */

    /* Set up the type's struct, which begins with the struct group and is otherwise zero. */
    void (*init)(struct group *group);
    /* Free the members and all that the type has allocated. */
    void (*clear)(struct group *group);
    /* The log is loaded: start the timers. */
    void (*loaded)(struct group *group);
    /* Optional: fail the requests that wait in the group. */
    void (*unload)(struct group *group, enum kafka_error error);
    /* Add the records that delete a group without members. STEP_MORE: the step has no room. */
    enum step_result (*tombstones)(const struct group *group, struct step *step);
    struct view (*state)(const struct group *group);
    /* Optional: without it a group is in use while it has members. */
    enum group_usage (*usage)(const struct group *group);
    /* Optional: add the details that only this type has. */
    void (*explain)(const struct group *group, struct view member_id, struct group_explained *out);

    int64_t (*session_ms)(const struct group_member *member);
    /* Does this timer of a member, which has run out, still call for its removal? */
    bool (*timeout_applies)(const struct group_timer *timer);
    /* These two return false, and leave no records, if there is no memory. */
    bool (*remove)(struct group_member *member, struct step *step, enum group_event_kind reason);
    bool (*rebalance)(struct group *group, struct step *step);

    /* Offsets of a subscribed topic neither expire nor can be deleted. NULL: the type has no
     * offsets, and its groups never expire. */
    bool (*subscribed)(const struct group *group, struct view topic);
    /* The type's part of offsets_commit_check() and, optionally, of offsets_commit_put(),
     * offsets_fetch_check() and offsets_delete_check(). */
    enum kafka_error (*check_commit)(struct group *group,
                                     const struct offsets_commit *in,
                                     int16_t version);
    enum kafka_error (*check_offset)(const struct group *group,
                                     const struct offsets_commit *in,
                                     const struct offsets_put *put);
    enum kafka_error (*check_fetch)(const struct group *group, struct view member, int32_t epoch);
    enum kafka_error (*check_delete)(const struct group *group);
    /* Optional: when an offset's retention begins, if not at its commit. INT64_MAX: not yet. */
    int64_t (*retention_start_ms)(const struct group *group, int64_t commit_wall_ms);
};

/* What the upper layers provide to a struct groups. */
struct group_types {
    const struct group_type *initial; /* Of a new group, and of one that has only offsets. */
    size_t group_bytes;               /* The largest of the types' structs. */
    const struct group_conversion *conversion; /* Defined and used by core/consumer_group. */
};
