/* engine_internal.h - the interface between the engine and the consumer, share and streams types.
 *
 * A function that allocates from an arena or adds a record, and returns no result, reports failure
 * in arena->failed. */
#pragma once

#include "core/group/group_internal.h"
#include "core/group_assignment/engine_heartbeat.h"
#include "core/group_assignment/partition_set.h"

struct image_topic;

#define ENGINE_EPOCH_LEAVE        (-1)
#define ENGINE_EPOCH_LEAVE_STATIC (-2)
#define ENGINE_EPOCH_FIRST        1 /* Of a new group, before its first member. */

/* A target assignment is one batch, with a record for each member. */
#define ENGINE_MEMBERS_MAX (STEP_RECORDS_MAX - 1)

enum engine_key {
    ENGINE_GROUP,      /* Group metadata. */
    ENGINE_ASSIGNMENT, /* Target assignment metadata. */
    ENGINE_TOPICS,     /* The topology, or the (state) partition metadata. */
    ENGINE_MEMBER,     /* Member metadata. This and the next two have a member id. */
    ENGINE_TARGET,
    ENGINE_CURRENT,
    ENGINE_REGEX, /* A resolved regular expression, in place of the member id. */
    ENGINE_KEYS
};

/* A message, decoded and encoded, in one block. Zeroed: none. */
struct engine_record {
    void *value;
    size_t size_bytes;
    struct view body; /* Without the version. */
};

struct engine_member {
    struct group_member base; /* The id follows the type's struct. */
    struct engine_group *group;
    struct engine_record records[ENGINE_REGEX - ENGINE_MEMBER];
    /* From the records, like the client, instance, timeout and epoch in `base`. */
    int32_t previous_epoch;
    bool revoking;
    bool classic; /* It uses the classic protocol. */
    /* Not logged. */
    struct group_timer rebalance;
    int32_t rebalance_epoch;       /* Its epoch when that timer was set. */
    enum group_event_kind removal; /* The event to record when its records are deleted. */
};

struct engine_group {
    struct group base;
    const struct engine_type *type;
    struct engine_record records[ENGINE_MEMBER];
    /* From the records, like base.epoch. */
    int32_t assignment_epoch;
    int64_t assigned_wall_ms; /* 0: the next assignment need not wait. */
    int64_t metadata_hash;
    /* Not logged. */
    int64_t applied_ms[ENGINE_MEMBER]; /* When each record was applied or loaded. */
    uint64_t topics_checked; /* groups->topics_version when the hash was last found up to date. */
    /* Share groups: the same, when all subscribed partitions were last found initialized. */
    uint64_t initialized_checked;
};

/* Members that one step removes. */
struct engine_leaving {
    struct engine_member **members;
    uint32_t count;
};

/* A record that is being applied or loaded. */
struct engine_change {
    struct engine_group *group;
    struct arena *arena;
    enum engine_key key;
    struct view member_id;
    struct view value; /* Null: a tombstone. */
};

/* The names of a group setting, of its default on the broker, and of its bounds (NULL: none). */
struct engine_setting {
    const char *name, *broker, *min, *max;
};

enum engine_batching {
    ENGINE_BATCH_PER_STAGE,    /* Each stage sees the records of the previous ones applied. */
    ENGINE_BATCH_PER_HEARTBEAT /* The type passes what is not applied yet from stage to stage. */
};

/* Operations marked "optional" may be NULL. */
struct engine_type {
    struct group_type base;
    struct {
        const struct wire_message *key, *value; /* NULL: the type has no such record. */
        const void *initial;                    /* The value while there is no record. */
    } records[ENGINE_KEYS];
    size_t member_bytes; /* Of the type's struct, which begins with the struct engine_member. */
    struct engine_setting session, heartbeat, assignment_interval;
    const char *max_size_setting;
    bool replaces_classic; /* It can take the id of an empty classic group. */
    bool downgrades; /* A classic record directly after its group tombstone continues the group. */

    /* Optional: replaces the default, which stores every record. */
    enum groups_result (*apply)(const struct engine_change *change);
    /* Update the member's fields from its stored records. */
    void (*read_member)(struct engine_member *member);
    /* Optional: free what the type has added to a member, which is no longer in the group. */
    void (*release_member)(struct engine_member *member);
    /* Add the group record of the epoch without these members. Optional: by default only the epoch
     * changes. */
    void (*put_next_epoch)(const struct engine_group *group,
                           struct step *step,
                           const struct engine_leaving *leaving);
    /* Has the member owned this partition since `epoch` or earlier? Only for types with offsets. */
    bool (*owned_since)(const struct engine_member *member,
                        const struct offsets_put *put,
                        int32_t epoch);
    /* Optional: replaces the lookup of `assignment_interval`. */
    int64_t (*assignment_interval_ms)(const struct engine_group *group);

    /* The stages of a heartbeat. */
    enum engine_batching batching;
    void (*update)(struct engine_heartbeat *h);
    void (*updated)(struct engine_heartbeat *h); /* Optional: sets state that is not logged. */
    void (*assign)(struct engine_heartbeat *h);
    void (*reconcile)(struct engine_heartbeat *h);
    void (*respond)(struct engine_heartbeat *h); /* Only with one batch per stage. */
};

/* The operations of struct group_type that are the same for every type. */
#define ENGINE_OPERATIONS                                                                          \
    .base.logs_members = true, .base.loaded = engine_group_loaded,                                 \
    .base.timeout_applies = engine_member_timeout_applies,                                         \
    .base.rebalance = engine_group_rebalance, .base.check_commit = engine_check_commit,            \
    .base.check_offset = engine_check_offset, .base.check_fetch = engine_check_fetch

/* These two accept NULL. */
static inline struct engine_group *engine_group_of(const struct group *group)
{
    return (struct engine_group *)(uintptr_t)group;
}

static inline struct engine_member *engine_member_of(const struct group_member *member)
{
    return (struct engine_member *)(uintptr_t)member;
}

static inline struct engine_member *engine_member_at(struct list *link)
{
    return container_of(link, struct engine_member, base.link);
}

/* NULL: there is no such group of this type. */
static inline struct engine_group *engine_group_find(const struct groups *groups,
                                                     const struct engine_type *type,
                                                     struct view id)
{
    const struct group *group = groups_find(groups, id);
    return group != NULL && group->type == &type->base ? engine_group_of(group) : NULL;
}

static inline struct engine_member *engine_member_find(const struct engine_group *group,
                                                       struct view id)
{
    return engine_member_of(group_find_member(&group->base, id));
}

/* The latest value of a key, or the type's initial one. */
static inline const void *engine_record_of_group(const struct engine_group *group,
                                                 enum engine_key key)
{
    assert(key < ENGINE_MEMBER);
    const void *value = group->records[key].value;
    return value != NULL ? value : group->type->records[key].initial;
}

static inline const void *engine_record_of_member(const struct engine_member *member,
                                                  enum engine_key key)
{
    assert(key >= ENGINE_MEMBER && key < ENGINE_REGEX);
    const void *value = member->records[key - ENGINE_MEMBER].value;
    return value != NULL ? value : member->group->type->records[key].initial;
}

/* ---- engine_group.c */
/* Operations of struct group_type. */
void engine_group_init(struct group *base);
void engine_group_clear(struct group *base);
void engine_group_loaded(struct group *base);
enum step_result engine_group_tombstones(const struct group *base, struct step *step);
bool engine_group_rebalance(struct group *base, struct step *step);
enum kafka_error engine_check_commit(struct group *base,
                                     const struct offsets_commit *in,
                                     int16_t version);
enum kafka_error engine_check_offset(const struct group *base,
                                     const struct offsets_commit *in,
                                     const struct offsets_put *put);
enum kafka_error engine_check_fetch(const struct group *base, struct view member_id, int32_t epoch);
/* "Empty", "Assigning", "Reconciling" or "Stable". `is_stable` looks at a member's state. */
struct view engine_group_state(const struct engine_group *group,
                               bool (*is_stable)(const struct engine_member *member));
/* The group's value, else the broker's. Valid until the metadata changes. */
struct view engine_group_text(const struct engine_group *group, const struct engine_setting *of);
int64_t engine_group_number(const struct engine_group *group, const struct engine_setting *of);

/* ---- engine_member.c */
/* NULL: no memory. */
MUST_USE struct engine_member *engine_member_add(struct engine_group *group, struct view id);
void engine_member_free(struct engine_member *member);
void engine_member_renew(struct engine_member *member, int64_t contact_ms);
/* Start its rebalance timeout if it is revoking, else stop it. */
void engine_member_time_revocation(struct engine_member *member);
bool engine_member_is_leaving(const struct engine_member *member,
                              const struct engine_leaving *leaving);
/* Add the records that remove members and raise the group epoch. */
void engine_members_remove(struct engine_group *group,
                           struct step *step,
                           const struct engine_leaving *leaving);
/* Operations of struct group_type. */
int64_t engine_member_session_ms(const struct group_member *member);
bool engine_member_timeout_applies(const struct group_timer *timer);
bool engine_member_remove(struct group_member *base,
                          struct step *step,
                          enum group_event_kind reason);

/* ---- engine_record.c */
/* Version 0 of a message, without the version; null on failure. */
struct view engine_record_encode(struct arena *arena,
                                 const struct wire_message *message,
                                 const void *value);
/* A deep copy. NULL on failure, or if `value` is NULL. */
void *engine_record_copy(struct arena *arena,
                         const struct wire_message *message,
                         const void *value);
/* Replace `record` by a copy of `body`. On failure it is unchanged. */
MUST_USE enum groups_result engine_record_store(struct engine_record *record,
                                                struct mem *mem,
                                                struct arena *scratch,
                                                const struct wire_message *message,
                                                struct view body);
void engine_record_free(struct engine_record *record, struct mem *mem);
/* Add a record, or a tombstone if `value` is NULL. `member_id` is ignored in keys of the group. */
void engine_record_put(const struct engine_group *group,
                       struct step *step,
                       enum engine_key key,
                       struct view member_id,
                       const void *value);
/* The same for a member's key, unless it has this value already. True: it was added. */
bool engine_record_update(const struct engine_heartbeat *h,
                          enum engine_key key,
                          struct view member_id,
                          const void *value);
/* Add the group record with the next epoch and this hash, and otherwise as it is. */
void engine_record_put_epoch(const struct engine_group *group, struct step *step, int64_t hash);
/* Add the target assignment metadata record. */
void engine_record_put_assignment(const struct engine_group *group,
                                  struct step *step,
                                  int32_t epoch,
                                  int64_t wall_ms);
void engine_record_delete_member(const struct engine_member *member, struct step *step);
/* Did all allocations succeed, and all records fit? If not, it takes the records back. */
MUST_USE bool engine_records_complete(struct step *step);
/* A stored record may have any epoch, so it stops at INT32_MAX. */
int32_t engine_group_next_epoch(const struct engine_group *group);
/* Apply or load a record of this type, to `draft` unless that is NULL. GROUPS_SKIPPED: the type
 * has no such key. */
MUST_USE enum groups_result engine_record_apply(struct groups *groups,
                                                const struct engine_type *type,
                                                struct engine_group *draft,
                                                struct arena *arena,
                                                const struct step_record *record);
/* For engine_type.apply: replace or free a stored record; apply one of the group's own keys. */
MUST_USE enum groups_result engine_record_replace(const struct engine_change *c,
                                                  struct engine_record *record);
MUST_USE enum groups_result engine_record_apply_to_group(const struct engine_change *c);

/* ---- engine_heartbeat.c. Functions that return false have failed the heartbeat. */
/* Run the remaining stages, as far as the type's batching allows; results as engine_heartbeat(),
 * except that with one batch per heartbeat STEP_DONE comes with the records, and the
 * caller responds. After STEP_E_MEMORY the caller discards the records. */
MUST_USE enum step_result engine_heartbeat_run(struct engine_heartbeat *h);
bool engine_heartbeat_fail(struct engine_heartbeat *h, enum kafka_error error, struct view message);
/* Validate h->member_id, h->group_id and these two, which may be null. */
bool engine_heartbeat_check_ids(struct engine_heartbeat *h, struct view instance, struct view rack);
/* Set h->group, to an empty draft if the request creates it, and h->member if it exists. */
bool engine_heartbeat_find_group(struct engine_heartbeat *h);
/* Check the group's size for a new member and the epoch of a known one. `owns_only_assigned`: the
 * previous epoch is accepted too, because the response may have been lost. */
bool engine_heartbeat_check_member(struct engine_heartbeat *h, bool owns_only_assigned);
/* The test of the epoch alone, for h->member. It does not fail the heartbeat. */
bool engine_heartbeat_epoch_is_valid(const struct engine_heartbeat *h, bool owns_only_assigned);
/* Fail with UNKNOWN_MEMBER_ID. */
bool engine_heartbeat_fail_unknown(struct engine_heartbeat *h);

/* ---- engine_topics.c */
/* Existing topics, sorted by name. */
struct engine_topics {
    const struct image_topic **items;
    uint32_t count;
};
/* Kafka's metadata hash of the topics. False: no memory. */
MUST_USE bool engine_topics_hash(const struct groups *groups,
                                 struct arena *arena,
                                 const struct engine_topics *topics,
                                 int64_t *out);
/* A sorted copy of the array, without duplicates; `*count` is updated. NULL: no memory. */
struct view *engine_topics_sort_names(struct arena *arena,
                                      const struct view *names,
                                      int32_t *count);

/* ---- engine_partitions.c. Many messages list partitions in these layouts, each with its own type.
 */
struct engine_topic_partitions {
    struct uuid topic_id;
    struct {
        int32_t *items;
        int32_t count;
    } partitions;
    struct view tags;
};
/* A sorted set; empty on failure. */
struct partition_set engine_partitions_read(struct arena *arena, const void *items, int32_t count);
void *engine_partitions_write(struct arena *arena, const struct partition_set *set, int32_t *count);
/* In the layout of the describe responses, with names. Deleted topics are left out. */
void *engine_partitions_describe(const struct groups *groups,
                                 struct arena *arena,
                                 const struct partition_set *set,
                                 int32_t *count);

#define ENGINE_PARTITIONS_LAYOUT(type)                                                             \
    _Static_assert(sizeof(type) == sizeof(struct engine_topic_partitions), "same layout")
