/* modern_internal.h - the interface between modern_*.c and the share and streams group types.
 *
 * Functions that allocate from an arena and return nothing report failure in arena->failed. */
#pragma once

#include "core/consumer_group/consumer_group_internal.h"
#include "core/group/modern_group.h"

struct offsets_commit;
struct offsets_put;

/* A target assignment is one batch, with a record for each member. */
#define MODERN_MEMBERS_MAX (STEP_RECORDS_MAX - 1)

enum modern_key {
    MODERN_GROUP,      /* Group metadata. */
    MODERN_ASSIGNMENT, /* Target assignment metadata. */
    MODERN_TOPICS,     /* The topology, or the state partition metadata. */
    MODERN_MEMBER,     /* Member metadata. This and the following have a member id. */
    MODERN_TARGET,
    MODERN_CURRENT,
    MODERN_KEYS
};

/* A message, decoded and encoded, in one block. Zeroed: none. */
struct modern_record {
    void *value;
    size_t size_bytes;
    struct view body; /* Without the version. */
};

struct modern_member {
    struct map_node by_id;
    struct list link;
    struct modern_group *group;
    struct view id; /* Stored behind the struct. */
    struct modern_record records[MODERN_KEYS - MODERN_MEMBER];
    /* From the records, by modern_type.read_member. */
    struct view instance, client_id, client_host;
    int32_t epoch, previous_epoch, rebalance_ms;
    bool revoking;
    /* Not logged. */
    struct group_timer session, rebalance;
    struct member_connections connections;
    enum group_event_kind removal;     /* The event to record when its records are deleted. */
    struct modern_record task_offsets; /* Streams groups. */
};

struct modern_group {
    const struct modern_type *type;
    struct groups *groups;
    struct group *base; /* NULL until its first record is applied. */
    struct view id;
    struct modern_record records[MODERN_MEMBER];
    struct map members;
    struct list member_list;
    /* From the records, by modern_record_read_epochs(). */
    int32_t epoch, assignment_epoch;
    int64_t assigned_wall_ms;
    /* Not logged. */
    int64_t topics_applied_ms;
    uint64_t topics_checked; /* groups->topics_version when the epoch was last found up to date. */
    /* Not logged, and only of streams groups. */
    int64_t delayed_until_ms;
    int32_t endpoint_epoch;
    struct view shutdown_member; /* Who requested it, in a block of its own; null: nobody. */
};

/* The names of a group setting, of its default on the broker, and of its bounds (NULL: none). */
struct modern_setting {
    const char *name, *broker, *min, *max;
};

struct modern_type {
    struct group_type base;
    struct {
        const struct wire_message *key, *value;
        const void *initial; /* The value while there is no record. */
    } records[MODERN_KEYS];
    struct modern_setting session, heartbeat, assignment_interval;
    const char *max_size_setting;
    bool replaces_classic; /* It can take the id of an empty classic group. */
    int32_t (*read_epoch)(const struct modern_group *group); /* Of the group record. */
    void (*read_member)(struct modern_member *member);
    /* Add the group record of the next epoch, which `leaving` is not part of. */
    void (*put_next_epoch)(const struct modern_member *leaving, struct step *step);
    /* May a member commit this offset with an older epoch? NULL: the type has no offsets. */
    bool (*owned_since)(const struct modern_member *member,
                        const struct offsets_put *put,
                        int32_t epoch);
    /* The stages of a heartbeat. `update` also validates the request and handles leaving. */
    void (*update)(struct modern_heartbeat *h);
    void (*updated)(struct modern_heartbeat *h); /* Sets state that is not logged; may be NULL. */
    void (*assign)(struct modern_heartbeat *h);
    void (*reconcile)(struct modern_heartbeat *h);
    void (*respond)(struct modern_heartbeat *h);
};

static inline struct modern_member *modern_member_at(struct list *link)
{
    return container_of(link, struct modern_member, link);
}

/* A zeroed array, also for a count of 0 or -1. NULL: no memory. */
static inline void *modern_array(struct arena *arena, int64_t count, size_t item_bytes)
{
    return arena_get(arena, (size_t)MAX(count, 1) * item_bytes);
}

/* Allocate the items of a message's array, without changing its count. False: no memory. */
#define MODERN_RESERVE(arena, array, capacity)                                                     \
    (((array).items = modern_array((arena), (capacity), sizeof(*(array).items))) != NULL)

/* ---- modern_group.c */
void modern_group_init(struct modern_group *group,
                       const struct modern_type *type,
                       struct groups *groups,
                       struct view id);
void modern_group_free(struct group *group);
/* NULL: there is no such group of this type. */
struct modern_group *modern_group_find(const struct groups *groups,
                                       const struct modern_type *type,
                                       struct view id);
struct modern_member *modern_group_member(const struct modern_group *group, struct view id);
MUST_USE struct modern_member *modern_group_add_member(struct modern_group *group, struct view id);
void modern_group_free_member(struct modern_member *member);
/* The group's value, else the broker's. Valid until the metadata changes. */
struct view modern_group_text(const struct modern_group *group, const struct modern_setting *of);
int64_t modern_group_number(const struct modern_group *group, const struct modern_setting *of);
void modern_group_event(const struct modern_member *member, enum group_event_kind kind);
void modern_group_renew_session(struct modern_member *member, int64_t contact_ms);
void modern_group_time_revocation(struct modern_member *member);
/* Add the records that remove a member. */
void modern_group_remove(struct modern_member *member,
                         struct step *step,
                         enum group_event_kind why);
struct modern_member *modern_group_timer_member(struct group_timer *timer);
void modern_group_timeout(struct group_timer *timer, struct step *step);
enum kafka_error modern_group_check_commit(const struct modern_group *group,
                                           const struct offsets_commit *in,
                                           int16_t version);
enum kafka_error modern_group_check_offset(const struct modern_group *group,
                                           const struct offsets_commit *in,
                                           const struct offsets_put *put);
enum kafka_error modern_group_check_fetch(const struct modern_group *group,
                                          struct view member_id,
                                          int32_t epoch);
/* Operations of struct group_type. */
uint32_t modern_group_member_count(const struct group *group);
int32_t modern_group_epoch(const struct group *group);
void modern_group_loaded(struct group *group);
enum step_result modern_group_tombstones(const struct group *group, struct step *step);

/* ---- modern_record.c */
/* The latest value of a key, or the type's initial one. */
const void *modern_record_of_group(const struct modern_group *group, enum modern_key key);
const void *modern_record_of_member(const struct modern_member *member, enum modern_key key);
/* Version 0 of a message, without the version; null on failure. */
struct view modern_record_encode(struct arena *arena,
                                 const struct wire_message *message,
                                 const void *value);
/* A deep copy. NULL on failure, or if `value` is NULL. */
void *modern_record_copy(struct arena *arena,
                         const struct wire_message *message,
                         const void *value);
/* Replace `record` by a copy of `body`. On failure it is unchanged. */
MUST_USE enum groups_result modern_record_store(struct modern_record *record,
                                                struct mem *mem,
                                                struct arena *scratch,
                                                const struct wire_message *message,
                                                struct view body);
void modern_record_free(struct modern_record *record, struct mem *mem);
/* Add a record, or a tombstone if `value` is NULL. `member_id` is ignored in keys of the group. */
void modern_record_put(const struct modern_group *group,
                       struct step *step,
                       enum modern_key key,
                       struct view member_id,
                       const void *value);
/* The same for a member's key, unless it has this value already. True: it was added. */
bool modern_record_update(const struct modern_heartbeat *h,
                          enum modern_key key,
                          struct view member_id,
                          const void *value);
/* Add the target assignment metadata record. */
void modern_record_put_assignment(const struct modern_group *group,
                                  struct step *step,
                                  int32_t epoch,
                                  int64_t wall_ms);
/* Update the fields of the group that come from its records. */
void modern_record_read_epochs(struct modern_group *group);
void modern_record_delete_member(const struct modern_member *member, struct step *step);
/* Apply or load a record. GROUPS_SKIPPED: it is not of a share or streams group. */
MUST_USE enum groups_result modern_record_apply(struct groups *groups,
                                                struct arena *arena,
                                                struct view key,
                                                struct view value);

/* ---- modern_stages.c. Functions that return false have failed the heartbeat. */
bool modern_stages_fail(struct modern_heartbeat *h, enum kafka_error error, struct view message);
/* Validate h->member_id, h->group_id and these two, which may be null. */
bool modern_stages_check_ids(struct modern_heartbeat *h, struct view instance, struct view rack);
/* Set h->group, to an empty one if the request creates it, and h->member if it exists. */
bool modern_stages_find_group(struct modern_heartbeat *h);
/* Check the group's size for a new member and the epoch of a known one. `owns_only_assigned`: the
 * previous epoch is accepted too, because the response may have been lost. */
bool modern_stages_check_member(struct modern_heartbeat *h, bool owns_only_assigned);
